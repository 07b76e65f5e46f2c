// What the console says about snapshot schedules after an operator has ended or narrowed access.

import { expect, test } from '@jest/globals';
import { validateRequest } from '../../../../src/contracts/validators.ts';
import { stoppedSchedulesText } from '../../../../src/tools/console/identities/stopped-schedules.ts';

const schedule = (Name, AccessProblem) => ({ Name, Owner: '111122223333', AccessProblem });

function sessionWith(...pages) {
  return {
    async admin(operation, request) {
      expect(validateRequest(operation, request)).toBeUndefined();
      expect(request.ListSnapshotSchedules.CheckAccess).toBe(true);
      const at = Number(request.ListSnapshotSchedules.ContinuationToken ?? 0);
      const next = at + 1 < pages.length && { ContinuationToken: String(at + 1) };
      return { ListSnapshotSchedules: { Schedules: pages[at], ...next } };
    },
  };
}

test('it names the schedules of every page whose creator lacks access, and no others', async () => {
  const text = await stoppedSchedulesText(sessionWith([schedule('kept')], [schedule('daily', 'denied')]));
  expect(text).toMatch(/lack access: daily of account 111122223333\.$/);
  expect(await stoppedSchedulesText(sessionWith([schedule('kept')]))).toBeUndefined();
});

test('a failed check is a warning', async () => {
  const session = { admin: () => Promise.reject(new Error('no answer')) };
  expect(await stoppedSchedulesText(session)).toContain('could not be checked (no answer)');
});

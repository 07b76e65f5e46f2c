// A revocation is kept until its session must have expired, whatever the wall clocks say.

import { beforeEach, expect, test } from '@jest/globals';
import { SESSION_SECONDS_MAX } from '../../../../src/contracts/roles.ts';
import { RevokedSessions } from '../../../../src/metadata/tables/revoked-sessions.ts';
import { SessionNotes } from '../../../../src/metadata/view/session-notes.ts';
import { rowOf } from '../../../../src/metadata/view/view-batch.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { REVOCATIONS } from '../../../../src/metadata/records/kinds.ts';
import { Sessions } from '../../../../src/auth/sessions/sessions.ts';
import { SessionTokens } from '../../../../src/auth/sessions/session-tokens.ts';
import { ConfiguredCredentials } from '../../../../src/auth/credentials.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';

const HOUR_MS = 3_600_000;
let clock;
let parts;
let sequence;

beforeEach(() => {
  clock = new TestClock();
  clock.nowMs = () => 4e12 + clock.monotonicMs() * 1_000;
  sequence = 0;
  const records = new Map();
  const sessions = new SessionNotes(() => undefined);
  const commit = async ({ subject, record, expected }) => {
    if (expected !== 'any' && expected.revision !== records.get(subject)?.revision)
      return { kind: 'conflict' };
    sequence += 1;
    records.set(subject, record && { record, revision: sequence });
    sessions.take(subject, rowOf({ subject, payload: record ?? Buffer.alloc(0), sequence }));
    return { kind: 'committed', revision: sequence };
  };
  const read = async (subject) => records.get(subject);
  const delivered = { reached: async () => true };
  parts = { log: { commit }, view: { decoded: { sessions } }, read, delivered, clock, logger: silentLogger };
});

/** Runs three nodes for some hours and stops them. */
async function runFor(hours) {
  const stop = new AbortController();
  const running = [1, 2, 3].map(() => new RevokedSessions(parts).run(stop.signal));
  await clock.advance(hours * HOUR_MS);
  stop.abort();
  await Promise.all(running);
}

test('nodes with wrong clocks that restart often remove a revocation after its time, and then write nothing', async () => {
  const table = new RevokedSessions(parts);
  await table.add('first');
  await runFor(SESSION_SECONDS_MAX / 3_600 + 6);
  await table.add('second');
  expect(table.has('first')).toBe(true);
  for (let restarts = 0; restarts < 4; restarts += 1) await runFor(5);
  expect([table.has('first'), table.has('second')]).toEqual([false, true]);
  await runFor(48);
  expect(table.has('second')).toBe(false);
  const last = sequence;
  await runFor(3);
  expect(sequence).toBe(last);
});

test("the revocation of a subject outlasts a user's, because its tokens may", async () => {
  const table = new RevokedSessions(parts);
  await table.addHolder('ann', clock.nowMs());
  await table.addHolder('key');
  const atMs = clock.nowMs();
  await runFor(72);
  expect([table.timeOf('ann'), table.has('key')]).toEqual([atMs, false]);
});

test('a revocation that cannot be read still revokes', async () => {
  await parts.log.commit({ subject: REVOCATIONS.subject('id'), record: Buffer.from('{'), expected: 'any' });
  expect(new RevokedSessions(parts).has('id')).toBe(true);
});

test('no number of revocations keeps another from being stored', async () => {
  const table = new RevokedSessions(parts);
  for (let n = 0; n < 10_000; n += 1) await table.add(`id${n}`);
  expect([await table.add('more'), await table.add('id1'), table.has('more')]).toEqual([
    'added',
    'present',
    true,
  ]);
});

test('a revoked session stays invalid when the wrong date of its issue arrives', async () => {
  const revokedSessions = new RevokedSessions(parts);
  const wrongClock = { nowMs: () => 4e12 };
  const key = { accessKeyId: 'KEY', secretAccessKey: 'secret', accountId: '111122223333' };
  const sessions = new Sessions({
    tokens: new SessionTokens(Buffer.alloc(32), wrongClock),
    tables: { revokedSessions, roles: { catchUp: async () => undefined } },
    keys: new ConfiguredCredentials([key]),
    clock: wrongClock,
    random: systemRandom,
  });
  const issue = () =>
    sessions.issueSession({ account: key.accountId, accessKeyId: 'KEY', durationSeconds: 900 });
  const { claims, credential } = await issue();
  await revokedSessions.add(claims.id);
  await runFor(72);
  expect(revokedSessions.has(claims.id)).toBe(false);
  await expect(sessions.identityOf(credential.sessionToken)).rejects.toThrow('older than any session');
  expect(await sessions.identityOf((await issue()).credential.sessionToken)).toBeDefined();
});

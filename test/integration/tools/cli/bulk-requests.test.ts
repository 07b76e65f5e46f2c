// A dry run sends no change and writes no file, and a command without --dry-run removes one thing at most. Both
// follow from the requests that reach a fake cluster, and from what the contracts declare about them.

import { expect, test } from '@jest/globals';
import { selectAction } from '../../../../src/contracts/admin-actions.ts';
import { operations } from '../../../../src/contracts/operations.ts';
import { BULK_LINES } from '../../../support/bulk-commands.ts';
import { linesOf, RUNNABLE, wordsOf } from '../../../support/command-lines.ts';
import { declarationOf } from '../../../support/command-options.ts';
import { traceOf, useFakeCluster } from '../../../support/fake-cluster.ts';

useFakeCluster();

const REMOVES_ONE = ['DeleteObject', 'DeleteBucket', 'DeleteSnapshot', 'AbortMultipartUpload'];
const REMOVES_MANY = ['DeleteObjects', 'RestoreSnapshot', 'AdminDiscardLost'];

const ownOptionsOf = (path) => declarationOf(path).options.filter((one) => !one.isShared && !one.isBorrowed);
const hasDryRun = (path) => ownOptionsOf(path).some(({ name }) => name === 'dry-run');

/** The sample lines, each also with each further option. */
function variantsOf(path) {
  const further = ownOptionsOf(path)
    .filter(({ name }) => name !== 'dry-run')
    .map(wordsOf);
  return linesOf(path).flatMap((line) => [
    line,
    ...further.filter(([flag]) => !line.includes(flag)).map((words) => [...line, ...words]),
  ]);
}

/** The operations that a line sends to change something, and `files` if it writes or deletes any. */
async function changesOf(line) {
  const { requests, hasChangedFiles } = await traceOf(line);
  const sent = requests.flatMap(({ name, request }) => {
    const { actions, readOnly } = operations[name];
    if (actions === undefined) return readOnly || request.DryRun === true ? [] : name;
    const action = selectAction(actions, request);
    if (action.effect === 'read') return [];
    return action.name in operations ? action.name : name;
  });
  return hasChangedFiles ? [...sent, 'files'] : sent;
}

// dry-run.test.ts runs those of BULK_LINES against real objects.
test.each(RUNNABLE.filter((path) => hasDryRun(path) && !(path in BULK_LINES)))(
  '%s --dry-run changes nothing, although the real run does',
  async (path) => {
    for (const line of linesOf(path)) expect(await changesOf(line)).not.toEqual([]);
    for (const line of variantsOf(path))
      expect([line, await changesOf([...line, '--dry-run'])]).toEqual([line, []]);
  },
);

test.each(RUNNABLE.filter((path) => !hasDryRun(path)))(
  '%s has no --dry-run, so it removes one object, bucket or snapshot at most',
  async (path) => {
    for (const line of variantsOf(path)) {
      const removals = (await changesOf(line)).filter((name) =>
        [...REMOVES_ONE, ...REMOVES_MANY].includes(name),
      );
      const isBulk = removals.length > 1 || REMOVES_MANY.includes(removals[0]);
      expect([line, isBulk ? removals : []]).toEqual([line, []]);
    }
  },
);

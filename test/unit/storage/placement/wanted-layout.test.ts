// Which blobs move, given the definitions of the storage classes and whether `rs set` has run.

import { expect, test } from '@jest/globals';
import { withFullCopies } from '../../../../src/storage/placement/blob-layout.ts';
import { moveOf } from '../../../../src/storage/placement/wanted-layout.ts';

const erasure = { dataShards: 2, parityShards: 1, writeFloor: 2, degradedWrites: true };
const HOT = { name: 'STANDARD', diskKind: 'ssd' };
const COLD = { name: 'GLACIER_IR', diskKind: 'hdd', code: { k: 4, m: 2 } };
const OLD = { k: 1, m: 0 };
const pending = (definition) => ({ ...definition, pending: true });

test.each([
  ['an old blob gets the code, but not the pending kind', [pending(HOT)], undefined, OLD, { k: 2, m: 1 }],
  ['so does one of a pending class', [pending(COLD)], COLD.name, OLD, { k: 2, m: 1 }],
  [
    'a blob keeps its kind',
    [pending(HOT)],
    undefined,
    { ...OLD, diskKind: 'hdd' },
    { k: 2, m: 1, diskKind: 'hdd' },
  ],
  [
    'a blob that a pending class has placed stays',
    [pending(COLD)],
    COLD.name,
    { ...OLD, diskKind: 'hdd' },
    undefined,
  ],
])('after rs set, %s', (_name, ...row) => {
  const [storageClasses, storageClass, blob, code] = row;
  const move = (isCodeSet) => moveOf({ erasure, storageClasses, isCodeSet }, storageClass, blob);
  expect([move(false), move(true)]).toEqual([undefined, code && { name: 'STANDARD', floor: 2, ...code }]);
});

test.each([
  ['is widened', undefined, { k: 1, m: 1 }, 2],
  ['waits for a pending class', [pending(HOT)], { k: 1, m: 1 }, undefined],
  ['stays if it is a full copy', undefined, { k: 1, m: 1, fullCopy: true }, undefined],
  ['stays if it has more parity', undefined, { k: 1, m: 2 }, undefined],
])('without rs set, a blob with fewer data shards %s', (_name, storageClasses, blob, k) => {
  expect(moveOf({ erasure, storageClasses }, undefined, blob)?.k).toBe(k);
});

test('a blob that has moved has no further move, and a full copy stays one', () => {
  const definitions = [HOT, pending(HOT), undefined].flatMap((hot) =>
    [COLD, pending(COLD), undefined].map((cold) => [hot, cold].filter(Boolean)),
  );
  const blobs = [undefined, 'ssd', 'hdd'].flatMap((diskKind) =>
    [OLD, COLD.code, { ...OLD, fullCopy: true }].map((code) => ({ ...code, diskKind })),
  );
  const allRules = definitions.flatMap((storageClasses) =>
    [false, true].map((isCodeSet) => ({ erasure, storageClasses, isCodeSet })),
  );
  for (const rules of allRules)
    for (const storageClass of [undefined, 'STANDARD_IA', COLD.name])
      for (const blob of blobs) {
        const destination = moveOf(rules, storageClass, blob);
        const moved = destination === undefined ? blob : withFullCopies(destination, blob.fullCopy);
        expect([moveOf(rules, storageClass, moved), moved.fullCopy]).toEqual([undefined, blob.fullCopy]);
      }
});

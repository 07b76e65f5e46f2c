// When `class apply` changes nothing: while counting, and without room.

import { expect, test } from '@jest/globals';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { Census } from '../../../../src/objects/survey/census.ts';
import { answerClasses } from '../../../../src/features/storage-classes/class-admin.ts';
import { ringWith } from '../../../support/placement.ts';

const GIB = 2 ** 30;
const name = 'STANDARD_IA';
const ring = ringWith([{ id: 1, disks: 3, kinds: { ssd: { disks: 1 }, hdd: { disks: 2 } } }]);
const disk = (kind, free) => ({
  kind,
  state: 'active',
  capacity_bytes: 100 * GIB,
  free_bytes: free * GIB,
  used_bytes: 0,
});

function censusOf(gib: number): Census {
  const census = new Census();
  census.addUse({ storageClass: name, blob: { k: 1, m: 0, diskKind: 'ssd', size: gib * GIB }, objects: 1 });
  return census;
}

/** The hard disks have 20 GiB above their reserve, and the class stores two copies. */
function clusterWith({ movesGib = 0, transitionsGib = 0, isCounted = true }) {
  const config = {
    erasure: { dataShards: 1, parityShards: 0, writeFloor: 1, degradedWrites: true },
    storageClasses: [{ name, diskKind: 'hdd', code: { k: 1, m: 1 }, pending: true }],
  };
  const status = {
    ready: true,
    disks: [disk('ssd', 100), disk('hdd', 20), disk('hdd', 20)],
    storage_classes: [{ disk_kind: 'hdd', capacity_bytes: 200 * GIB, free_bytes: 40 * GIB, used_bytes: 0 }],
  };
  const parts = {
    layout: { config, change: async (edit) => Object.assign(config, edit(config)) },
    metadata: { blobs: { catchUp: async () => undefined } },
    reencoding: {
      progress: async () => undefined,
      census: async () => (isCounted ? censusOf(movesGib) : undefined),
      observe: async () => ({
        ring,
        reports: new Map([[1, status]]),
        watermark: { full: 0.05, nearFull: 0.15 },
      }),
    },
    transitionsInto: async () => censusOf(transitionsGib),
    logger: silentLogger,
  };
  return {
    apply: () => answerClasses(parts, { action: 'apply', name }),
    isPending: () => config.storageClasses[0].pending === true,
  };
}

test.each([
  [{ movesGib: 11 }, 'more on the hdd disks of node 1'],
  [{ movesGib: 6, transitionsGib: 5 }, 'more on the hdd disks of node 1'],
])('%j is refused', async (state, cause) => {
  const { apply, isPending } = clusterWith(state);
  await expect(apply()).rejects.toThrow(cause);
  expect(isPending()).toBe(true);
});

test.each([false, true])('a class that fits is applied once the count has ended: %s', async (isCounted) => {
  const { apply, isPending } = clusterWith({ movesGib: 5, transitionsGib: 4, isCounted });
  expect([(await apply()).change.done, isPending()]).toEqual([isCounted, !isCounted]);
});

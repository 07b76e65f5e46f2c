// `rs set` in a cluster with storage classes does not lower the parity of stored objects unnoticed.

import { expect, test } from '@jest/globals';
import { answerErasure } from '../../../../src/cluster/reencoding/erasure-admin.ts';
import { ringWith } from '../../../support/placement.ts';

test('a new code is refused while the parity of the stored objects is unknown', async () => {
  const erasure = { dataShards: 2, parityShards: 1, writeFloor: 2, degradedWrites: true };
  const parts = {
    layout: { config: { erasure, storageClasses: [{ name: 'STANDARD', diskKind: 'ssd' }] } },
    metadata: { blobs: { catchUp: async () => undefined } },
    survey: { recent: async () => undefined },
    observe: async () => ({ ring: ringWith([]), reports: new Map() }),
  };
  const request = { action: 'set', data_shards: 4, parity_shards: 1 };
  await expect(answerErasure(parts, request)).rejects.toThrow('still being counted');
  await expect(answerErasure(parts, { ...request, force: true })).rejects.toThrow('needs 5 disks');
});

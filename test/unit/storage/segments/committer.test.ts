import { expect, test } from '@jest/globals';
import { nodeId } from '../../../../src/base/core/ids.ts';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import {
  Committer,
  type CommitRequest,
  type CommitterParts,
} from '../../../../src/storage/segments/write/committer.ts';
import { keyOf } from '../../../support/segment-stores.ts';

test('an unreadable index fails the affected commits, and the committer continues', async () => {
  const damaged = new PredastoreError('shard-corrupt', 'the index is damaged');
  const index = {
    lateRows: 0,
    has: () => {
      throw damaged;
    },
  };
  const poison = new PredastoreError('shards-unavailable', 'the segment is given up');
  const batchDelay = { waitMs: () => 0, begin: () => undefined };
  const parts = {
    batchDelay,
    index,
    lateness: {},
    segments: {},
    logger: silentLogger,
    onBatch: () => undefined,
  };
  const committer = new Committer(parts as unknown as CommitterParts);
  const request = {
    segment: { poison },
    extent: { isInline: false },
    identity: { key: keyOf(1), node: nodeId(1) },
    expects: { kind: 'absent' },
    written: Promise.resolve(),
  } as unknown as CommitRequest;
  await expect(committer.commit(request)).rejects.toBe(poison);
  await expect(committer.commit(request)).rejects.toBe(poison);
  await committer.close();
});

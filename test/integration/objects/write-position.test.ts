// Shards record the position of the metadata stream, so that a recovery can order them without a clock.

import { expect, test } from '@jest/globals';
import { decodeEmbeddedRecord } from '../../../src/objects/write/embedded-record.ts';
import { ReencodingBench } from '../../support/reencoding-bench.ts';

test('a shard has the position before its commit', async () => {
  const bench = await ReencodingBench.start();
  const positionOfPut = async () => {
    await bench.put('key', Buffer.from('bytes'));
    const [blob] = await bench.blobs();
    const shard = await bench.shards.describe(blob.nodes[0], { writeId: blob.write, index: 0 });
    return decodeEmbeddedRecord(shard.record).at;
  };
  try {
    const before = bench.plane.lineage.point;
    const [streamMs, position] = await positionOfPut();
    expect(streamMs).toBe(Date.parse(before.stream));
    expect(position).toBeGreaterThanOrEqual(before.position);
    expect(position).toBeLessThan(bench.plane.lineage.point.position);
  } finally {
    await bench.close();
  }
});

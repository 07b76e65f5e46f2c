// A shard that is rebuilt equals the lost one, and is trusted only when it was read back.

import { expect, jest, test } from '@jest/globals';
import { copyShard, describeBlob, rebuildShard } from '../../../src/objects/repair/rebuild-shard.ts';
import { ObjectBench } from '../../support/object-bench.ts';
import { TestClock } from '../../support/test-clock.ts';
import { verifiableBytes } from '../../support/verifiable-bytes.ts';

test('every shard can be rebuilt from the others, and a rebuild that the disk did not keep fails', async () => {
  const bench = new ObjectBench();
  await bench.put('key', verifiableBytes(300_000));
  const [blob] = bench.record('key')!.blobs;
  const pace = () => Promise.resolve();
  for (const [index, target] of blob!.nodes.entries()) {
    const shards = bench.shards.stored.get(target)!;
    const [[name, lost]] = [...shards] as [[string, Buffer]];
    const rebuild = () =>
      rebuildShard(bench.context, { blob: blob!, index, target, pace, signal: bench.signal });
    shards.clear();
    await rebuild();
    expect(shards.get(name)!.equals(lost)).toBe(true);

    shards.clear();
    const put = bench.shards.put.bind(bench.shards);
    bench.shards.put = async (...call) => ({
      ...(await put(...call)),
      commit: () => Promise.resolve({ nearFull: false }),
    });
    await expect(rebuild()).rejects.toMatchObject({ code: 'shards-unavailable' });
    bench.shards.put = put;
    shards.set(name, lost);
  }
});

test('a rebuild tells its pace how long it has waited for bytes, without its pauses', async () => {
  const bench = new ObjectBench();
  await bench.put('key', verifiableBytes(300_000));
  const [blob] = bench.record('key').blobs;
  const times = { source: 0, paused: 0, reported: 0 };
  const clock = Object.assign(new TestClock(), { monotonicMs: () => times.source + times.paused });
  const get = bench.shards.get.bind(bench.shards);
  async function* slowly(bytes) {
    for await (const chunk of bytes) {
      times.source += 10;
      yield chunk;
    }
  }
  bench.shards.get = async (...call) => {
    const { kind, download } = await get(...call);
    return { kind, download: { ...download, bytes: slowly(download.bytes) } };
  };
  const pace = async (_bytes, waitedMs = 0) => {
    times.reported += waitedMs;
    times.paused += 10_000;
  };
  const work = { blob, index: 0, target: blob.nodes[0], pace, signal: bench.signal };
  await rebuildShard({ ...bench.context, clock }, work);
  expect(times.reported).toBeGreaterThan(0);
  expect(times.reported).toBeLessThan(times.source);
});

test('a copy leaves no download open if its source appears meanwhile', async () => {
  const bench = new ObjectBench();
  await bench.put('key', verifiableBytes(300_000));
  const [blob] = bench.record('key')!.blobs;
  const [from, target] = blob!.nodes;
  bench.shards.describe = () => Promise.resolve(undefined);
  const work = { blob, index: 0, from, target, pace: () => Promise.resolve(), signal: bench.signal };
  expect(await copyShard(bench.context, work)).toBeUndefined();
  expect(bench.shards.openDownloads).toBe(0);
});

test('a node that is down is not asked for the record while another one has it', async () => {
  const bench = new ObjectBench();
  await bench.put('key', verifiableBytes(300_000));
  const [blob] = bench.record('key').blobs;
  bench.shards.fault(blob.nodes[0], { down: true });
  const asked = jest.spyOn(bench.shards, 'describe');
  await describeBlob(bench.context, blob);
  expect(asked.mock.calls.map(([node]) => node)).toEqual([blob.nodes[1]]);
});

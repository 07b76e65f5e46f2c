// ShardClient.read and the short exchange that carries it, with real engines and transports.

import { open, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, describe, expect, jest, test } from '@jest/globals';
import type { ByteRange } from '../../../../src/base/core/body.ts';
import { bodyBuffers } from '../../../../src/base/core/buffer-pool.ts';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import type { NodeId } from '../../../../src/base/core/ids.ts';
import { SHARD_IDLE_TIMEOUT_MS, SHORT_READ_BYTES_MAX } from '../../../../src/base/core/limits.ts';
import { systemFiles, type Files } from '../../../../src/base/platform/files.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { encodeRequest } from '../../../../src/storage/shards/wire-format.ts';
import { bytesOf, keyOf } from '../../../support/segment-stores.ts';
import { putShard, REMOTE, SELF, ShardNodes } from '../../../support/shard-nodes.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { until } from '../../../support/until.ts';

jest.setTimeout(60_000);

let nodes: ShardNodes;
afterEach(() => nodes.close());

const KEY = keyOf(1);
const SHARD_BYTES = 200_000;
const SHARD = bytesOf(KEY, SHARD_BYTES);
const RANGE = { start: 5000, end: 9096 };

async function read(node: NodeId, range: ByteRange = RANGE, key = KEY): Promise<Buffer | undefined> {
  const bytes = await nodes.client.read(node, key, range);
  if (bytes === undefined) return undefined;
  const copy = Buffer.from(bytes);
  bodyBuffers.give(bytes);
  return copy;
}

/** Files that are always or never in the page cache. Reads from the disk wait for `gate`. */
function filesWith(isCached: boolean, gate: () => Promise<void> | undefined = () => undefined): Files {
  const openFile: Files['open'] = async (path, mode) => {
    const file = await systemFiles.open(path, mode);
    const pread = file.pread.bind(file);
    file.preadCached = (into, position) => isCached && file.preadSync(into, position) === into.length;
    file.pread = async (into, position) => {
      await gate();
      return pread(into, position);
    };
    return file;
  };
  return new Proxy(systemFiles, {
    get: (files, name) => (name === 'open' ? openFile : Reflect.get(files, name)),
  });
}

async function segmentOf(node: NodeId): Promise<string> {
  const directory = nodes.directories.get(node)!;
  return join(
    directory,
    (await readdir(directory, { recursive: true })).find((name) => name.endsWith('.seg'))!,
  );
}

describe.each([
  ['this process', SELF, 'pipe', true],
  ['this process, uncached', SELF, 'pipe', false],
  ['a node over QUIC', REMOTE, 'quic', true],
  ['a node over TLS, uncached', REMOTE, 'tls', false],
] as const)('a short read from %s', (_where, node, kind, isCached) => {
  let corruptReads = 0;
  async function start(): Promise<void> {
    corruptReads = 0;
    const counter = (name: string) => ({
      add: () => void (corruptReads += Number(name.includes('corrupt'))),
      clear: () => undefined,
    });
    const engine = { files: filesWith(isCached), metrics: { ...noMetrics, counter } };
    nodes = await ShardNodes.start({ kind, engine, readsMax: 16 });
    await putShard(nodes.client, node, KEY, SHARD_BYTES);
  }

  test('returns exactly the range, also when reads overlap and queue', async () => {
    await start();
    const lengths = [0, 1, 4096, 8192, 8193, 65_536, SHORT_READ_BYTES_MAX];
    for (const from of [0, 1, 8191, 8192, 100_000, SHARD_BYTES - SHORT_READ_BYTES_MAX]) {
      const ranges = [...lengths, ...lengths, ...lengths].map((length) => ({
        start: from,
        end: from + length,
      }));
      const results = await Promise.all(ranges.map((range) => read(node, range)));
      const isRight = ranges.map((range, at) => results[at]?.equals(SHARD.subarray(range.start, range.end)));
      expect(isRight).toEqual(ranges.map(() => true));
    }
    expect(await read(node, RANGE, keyOf(2))).toBeUndefined();
    const beyond = read(node, { start: SHARD_BYTES - 1, end: SHARD_BYTES + 1 });
    await expect(beyond).rejects.toMatchObject({ code: 'shard-corrupt' });
  });

  test('reports a missing file and a damaged fragment once each, and releases the segment', async () => {
    await start();
    const path = await segmentOf(node);
    const file = await open(path, 'r+');
    const whole = await file.readFile();
    await file.close();
    await rm(path);
    await expect(read(node)).rejects.toMatchObject({ code: 'shard-corrupt' });
    const damaged = await open(path, 'w');
    await damaged.writeFile(whole.fill(0, 10_000, 10_100));
    await damaged.close();
    expect(await read(node, { start: 50_000, end: 50_010 })).toEqual(SHARD.subarray(50_000, 50_010));
    await expect(read(node)).rejects.toMatchObject({ code: 'shard-corrupt' });
    const { pinnedSegments } = await nodes.stores.get(node)!.status();
    expect([corruptReads, pinnedSegments]).toEqual([2, 0]);
  });
});

test('cached bytes are read synchronously here, and a whole request is answered synchronously', async () => {
  nodes = await ShardNodes.start({ engine: { files: filesWith(true) } });
  for (const node of [SELF, REMOTE]) {
    await putShard(nodes.client, node, KEY, SHARD_BYTES);
    await read(node);
  }
  expect(nodes.client.read(SELF, KEY, RANGE)).toEqual(SHARD.subarray(RANGE.start, RANGE.end));

  const { address, peerId } = nodes.locations.get(REMOTE)!;
  const connection = await nodes.transport.connect(address, peerId);
  const [whole, split] = [await connection.openStream(), await connection.openStream()];
  const request = encodeRequest({ kind: 'get', key: KEY, range: RANGE });
  void whole.end(request);
  const reply = whole.peekMessage();
  expect(reply).toHaveLength(9 + 4096);
  await split.write(request.subarray(0, 10));
  await split.end(request.subarray(10));
  expect(await split.read()).toEqual(reply);
});

test('a read that waits for the disk is reported as late, times out, and keeps its segment', async () => {
  const clock = new TestClock();
  let gate: Promise<void> | undefined = undefined;
  let release = (): void => undefined;
  nodes = await ShardNodes.start({ clientClock: clock, engine: { files: filesWith(false, () => gate) } });
  const store = nodes.stores.get(SELF)!;
  await putShard(nodes.client, SELF, KEY, SHARD_BYTES);
  await read(SELF);
  gate = new Promise((resolve) => (release = resolve));
  const onLate = jest.fn();
  const stalls = expect(nodes.client.read(SELF, KEY, RANGE, onLate)).rejects.toMatchObject({
    code: 'peer-stalled',
  });
  await clock.advance(nodes.client.pace(SELF).stallMs);
  expect(onLate).toHaveBeenCalledTimes(1);
  await clock.advance(SHARD_IDLE_TIMEOUT_MS);
  await stalls;

  const reading = read(SELF);
  await store.delete([KEY]);
  expect((await store.status()).pinnedSegments).toBe(1);
  release();
  expect(await reading).toEqual(SHARD.subarray(RANGE.start, RANGE.end));
  await until(async () => (await store.status()).pinnedSegments === 0);
});

test.each([
  ['has an answer', (onAnswer) => setImmediate(onAnswer, Buffer.from('published')), 'published'],
  ['has no answer', (onAnswer) => setImmediate(onAnswer, undefined), 'asked'],
  ['is lost', () => undefined, 'asked'],
])('a query is answered if its lookup %s', async (_, reply, expected) => {
  nodes = await ShardNodes.start({ answerQuery: () => Buffer.from('asked') });
  const connect = nodes.transport.connect.bind(nodes.transport);
  const lookUp = jest.fn((_question, onAnswer) => {
    reply(onAnswer);
    return () => undefined;
  });
  nodes.transport.connect = async (...to) => Object.assign(await connect(...to), { lookUp });
  await nodes.client.stat(REMOTE, [KEY]);
  expect(Buffer.from(await nodes.client.query(REMOTE, Buffer.from('?'))).toString()).toBe(expected);
  expect(lookUp).toHaveBeenCalledTimes(1);
});

test('hard disks have their own latency', async () => {
  nodes = await ShardNodes.start();
  const { client } = nodes;
  await client.read(REMOTE, { ...KEY, diskKind: 'hdd' }, RANGE);
  expect([
    client.pace(REMOTE, { diskKind: 'hdd' }).medianMs(0),
    client.pace(REMOTE, { diskKind: 'ssd' }).medianMs(0),
  ]).toEqual([expect.any(Number), undefined]);
});

test('a query returns the answer or the error of the other node', async () => {
  const answerQuery = (question: Uint8Array): Uint8Array => {
    if (question.length === 0) throw new PredastoreError('metadata-unavailable', 'no question');
    return Buffer.from(question).reverse();
  };
  nodes = await ShardNodes.start({ answerQuery });
  expect(await nodes.client.query(REMOTE, Buffer.from('abc'))).toEqual(Buffer.from('cba'));
  const refused = nodes.client.query(REMOTE, Buffer.alloc(0));
  await expect(refused).rejects.toMatchObject({ code: 'metadata-unavailable' });
});

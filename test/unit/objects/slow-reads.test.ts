// Reads from nodes with slow links and disks, in the time of a test clock.

import { describe, expect, test } from '@jest/globals';
import { PredastoreError } from '../../../src/base/core/errors.ts';
import { KIB, MIB } from '../../../src/base/core/limits.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { BodyTurns } from '../../../src/objects/body-turns.ts';
import { openDownload } from '../../../src/objects/read/download.ts';
import { readBlob } from '../../../src/objects/read/short-read.ts';
import { PeerLatency } from '../../../src/storage/shards/client/peer-latency.ts';
import { testAdmission } from '../../support/admission.ts';
import { TestClock } from '../../support/test-clock.ts';
import { verifiableBytes } from '../../support/verifiable-bytes.ts';

const BODY = verifiableBytes(2 * MIB);
const PIECE_BYTES = 64 * KIB;
/** In bytes per millisecond. */
const MBIT = 125;

/** Every node has a full copy, so that no read waits for another thread. */
class Nodes {
  clock = new TestClock();
  context = { clock: this.clock, shards: this, logger: silentLogger, bodyTurns: new BodyTurns(this.clock) };
  nodes;
  openDownloads = 0;

  constructor(...mbits) {
    this.nodes = mbits.map((mbit) => ({
      link: { mbit, freeMs: 0 },
      pace: new PeerLatency(),
      requests: 0,
      sentBytes: 0,
      /** Called before each piece, with its offset. */
      disk: () => undefined,
    }));
  }

  isLocal = () => false;
  condition = (id) => this.nodes[id].condition ?? 'up';
  pace = (id) => this.nodes[id].pace;

  async get(id, _, range) {
    const node = this.nodes[id];
    node.requests += 1;
    await this.#send(node, 0);
    if (node.failure?.()) throw new PredastoreError('store-failed', 'a disk is unavailable');
    let isOpen = true;
    this.openDownloads += 1;
    const cancel = () => {
      if (isOpen) this.openDownloads -= 1;
      isOpen = false;
    };
    return { kind: 'found', download: { bytes: this.#pieces(node, range), cancel } };
  }

  async read(id, _, range, onLate) {
    const [node, startedMs] = [this.nodes[id], this.clock.nowMs()];
    node.requests += 1;
    const late = this.clock.after(node.pace.hedgeDelayMs, onLate);
    const { value } = await this.#pieces(node, range).next();
    late.cancel();
    node.pace.answered(this.clock.nowMs() - startedMs, this.clock.nowMs());
    return value;
  }

  async *#pieces(node, { start, end }) {
    for (let at = start; at < end; at += PIECE_BYTES) {
      const piece = BODY.subarray(at, Math.min(end, at + PIECE_BYTES));
      await node.disk(at);
      await this.#send(node, piece.length);
      yield piece;
    }
  }

  #send(node, bytes) {
    const [{ link }, nowMs] = [node, this.clock.nowMs()];
    node.sentBytes += bytes;
    link.freeMs = Math.max(link.freeMs, nowMs) + bytes / (link.mbit * MBIT);
    return this.clock.sleep(link.freeMs - nowMs + 1);
  }

  /** Each caller reads `count` blobs, whose first nodes alternate. Returns the time of every read. */
  async load({ callers = 1, count = 1, bytes = BODY.length } = {}) {
    const { clock, context } = this;
    const times = [];
    const call = async (_, caller) => {
      for (let n = 0; n < count; n += 1) {
        const nodes = this.nodes.map((_, at) => (at + caller + n) % this.nodes.length);
        const blob = { size: BODY.length, k: 1, m: nodes.length - 1, cell: 64 * KIB, nodes };
        const startedMs = clock.nowMs();
        const read = await readBlob(context, blob, { start: 0, end: bytes });
        expect(BODY.subarray(0, bytes).equals(read.bytes)).toBe(true);
        times.push(clock.nowMs() - startedMs);
      }
    };
    let isDone = false;
    const all = Promise.all(Array.from({ length: callers }, call));
    void Promise.allSettled([all]).then(() => (isDone = true));
    while (!isDone) await clock.advance(100);
    await all;
    return times;
  }
}

const never = () => new Promise(() => {});

describe.each([
  ['a short read', 4 * KIB],
  ['a long read', 700_000],
])('%s', (_, bytes) => {
  test.each([2_000, 30_000])('waits %d ms for a shard whose spare is on a failed disk', async (delayMs) => {
    const cluster = new Nodes(100, 100);
    const [slow, failed] = cluster.nodes;
    slow.disk = (at) => at === 0 && cluster.clock.sleep(delayMs);
    failed.failure = () => true;
    await cluster.load({ bytes });
    expect([slow.requests, failed.requests, cluster.openDownloads]).toEqual([1, 1, 0]);
  });

  test('goes around two disks that hang', async () => {
    const cluster = new Nodes(100, 100, 100);
    cluster.nodes[0].disk = cluster.nodes[1].disk = never;
    expect((await cluster.load({ bytes }))[0]).toBeLessThan(1_000);
    expect(cluster.openDownloads).toBe(0);
  });
});

describe('a long read', () => {
  test('returns to a late shard when its replacement fails', async () => {
    const cluster = new Nodes(100, 100);
    const [late, spare] = cluster.nodes;
    late.disk = (at) => at === PIECE_BYTES && cluster.clock.sleep(2_000);
    spare.disk = (at) => at === MIB && Promise.reject(new Error('lost'));
    await cluster.load();
    expect([late.requests, spare.requests, cluster.openDownloads]).toEqual([2, 1, 0]);
  });

  test('asks a spare again that refused a hedged read, when it is the last shard', async () => {
    const cluster = new Nodes(100, 100);
    const [late, spare] = cluster.nodes;
    late.disk = () => cluster.clock.sleep(2_000).then(() => Promise.reject(new Error('lost')));
    spare.failure = () => spare.requests === 1;
    await cluster.load();
    expect(spare.requests).toBe(2);
  });

  test('uses a node that is down, when it has the last shard', async () => {
    const cluster = new Nodes(100, 100);
    cluster.nodes[0].condition = 'down';
    cluster.nodes[1].failure = () => true;
    await cluster.load();
    expect(cluster.nodes.map(({ requests }) => requests)).toEqual([1, 1]);
  });

  test('leaves a slow link midway, for a node that was never read', async () => {
    expect((await new Nodes(4, 100).load())[0]).toBeLessThan(1_500);
  });
});

describe('with one link at a tenth', () => {
  test.each([4, 16])('%d callers keep 80 % of their rate without that node', async (callers) => {
    const clusters = [new Nodes(10, 100), new Nodes(100)];
    for (const cluster of clusters) await cluster.load({ callers, count: 32 / callers });
    expect(clusters[1].clock.nowMs() / clusters[0].clock.nowMs()).toBeGreaterThan(0.8);
  });

  test('no read waits for a trial, and the trials find that the link has recovered', async () => {
    const cluster = new Nodes(10, 100);
    const [slow] = cluster.nodes;
    await cluster.load({ count: 2 });
    await cluster.clock.advance(60_000);
    slow.sentBytes = 0;
    expect(Math.max(...(await cluster.load({ count: 20 })))).toBeLessThan(210);
    expect(slow.sentBytes).toBeLessThan(MIB);
    slow.link.mbit = 100;
    await cluster.load({ count: 20 });
    expect(slow.sentBytes).toBeGreaterThan(8 * MIB);
  });
});

test.each([
  ['long', { callers: 32, count: 2, bytes: MIB }],
  ['short', { callers: 128, count: 8, bytes: 64 * KIB }],
])('%s reads waste under 5 % of our own link when it becomes full', async (_, load) => {
  const cluster = new Nodes(1_000, 1_000);
  await cluster.load({ count: 2, bytes: load.bytes });
  const link = { mbit: 20, freeMs: 0 };
  for (const node of cluster.nodes) Object.assign(node, { link, sentBytes: 0 });
  await cluster.load(load);
  expect((cluster.nodes[0].sentBytes + cluster.nodes[1].sentBytes) / (64 * MIB)).toBeLessThan(1.05);
});

test('a download keeps its read-ahead if its shard is slow and its client is not', async () => {
  const { clock, context, nodes } = new Nodes(2);
  const opening = openDownload(context, {
    blobs: [{ size: MIB, k: 1, m: 0, cell: 64 * KIB, nodes: [0] }],
    range: { start: 0, end: MIB },
    admission: await testAdmission().admit(undefined),
    isReplaced: () => false,
  });
  let bytes = 0;
  const reading = opening.then(async (opened) => {
    for await (const chunk of opened.read().bytes) {
      bytes += chunk.length;
      await clock.sleep(50);
    }
  });
  await clock.advance(10_000);
  await reading;
  expect([bytes, nodes[0].requests]).toEqual([MIB, 1]);
});

test('short reads return to a node whose disk hung during a long read', async () => {
  const cluster = new Nodes(100, 100);
  const [recovered] = cluster.nodes;
  recovered.disk = never;
  await cluster.load();
  recovered.disk = () => undefined;
  await cluster.clock.advance(60_000);
  recovered.requests = 0;
  await cluster.load({ count: 20, bytes: 16 * KIB });
  expect(recovered.requests).toBe(10);
});

test('long reads avoid a local disk while it hangs, although its shards open', async () => {
  const cluster = new Nodes(100, 100);
  const [local] = cluster.nodes;
  cluster.isLocal = (id) => id === 0;
  const recovery = cluster.clock.sleep(60_000);
  local.disk = () => recovery;
  const times = await cluster.load({ count: 40, bytes: 256 * KIB });
  expect(times.filter((ms) => ms > 100)).toHaveLength(3);
  await cluster.clock.advance(60_000);
  local.requests = 0;
  await cluster.load({ count: 10, bytes: 256 * KIB });
  expect(local.requests).toBe(10);
});

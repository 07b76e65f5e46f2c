import { beforeEach, describe, expect, test } from '@jest/globals';
import { SHARD_TURN_TIMEOUT_MS } from '../../../../src/base/core/limits.ts';
import { PeerJudge } from '../../../../src/storage/shards/client/peer-judge.ts';
import { DiskProgress } from '../../../../src/storage/shards/disk-progress.ts';
import { decodeReport, encodeErrorReply, encodeReport } from '../../../../src/storage/shards/wire-format.ts';
import { TestClock } from '../../../support/test-clock.ts';

const MIB = 1024 * 1024;
let clock: TestClock;
let nodes: JudgedNode[];
let node: JudgedNode;

/** A judge, and the node as it appears through its connection. */
class JudgedNode {
  answers = true;
  drops = 0;
  readonly traffic = { receivedBytes: 0, acknowledgedBytes: 0 };
  readonly disk = new DiskProgress(clock);
  readonly failures: string[] = [];
  readonly log: string[] = [];
  readonly judge = new PeerJudge({
    node: 2,
    clock,
    logger: { warn: (message, { reason }) => this.log.push(`${message}: ${reason}`) },
    ask: () => {
      const { servedBytes, state } = this.disk;
      const queues = { read: 'short', write: state, hardDiskWrite: 'short' };
      if (this.answers) this.judge.reported(decodeReport(encodeReport({ servedBytes, queues })));
    },
    remote: {
      traffic: () => this.traffic,
      slowNodeRules: () => nodes.map(({ judge }) => judge.slowRule),
      onCondition: () => undefined,
      onGivenUp: () => (this.drops += 1),
    },
  });

  /** Starts a write, and returns the function that completes it. */
  write(lengthBytes = 2 * MIB, stream?) {
    const wait = this.judge.watch(
      { queue: 'write', lengthBytes },
      ({ code }) => this.failures.push(code),
      stream,
    );
    wait.begin();
    return () => {
      this.judge.succeeded(wait);
      wait.close();
    };
  }

  take(bytes: number): void {
    this.traffic.acknowledgedBytes += bytes;
    this.disk.servedBytes += bytes;
  }
}

async function eachSecond(seconds: number, step: (second: number) => void): Promise<void> {
  for (let second = 0; second < seconds; second += 1) {
    step(second);
    await clock.advance(1000);
  }
}

beforeEach(() => {
  clock = new TestClock();
  node = new JudgedNode();
  nodes = [node, new JudgedNode()];
});

test('a silent node is left out after 3 s, and loses its connection after 10 s', async () => {
  node.answers = false;
  node.write();
  await clock.advance(2999);
  expect(node.judge.isLeftOut('write', 0)).toBe(false);
  await clock.advance(1);
  expect([node.judge.isLeftOut('write', 0), node.failures, node.drops]).toEqual([true, [], 0]);
  expect(node.log).toEqual(['node is down: it has sent nothing for 3.0 s']);
  await clock.advance(7000);
  expect([node.failures, node.drops, clock.pending]).toEqual([['peer-stalled'], 1, 0]);
});

test('a node that pauses for 5 s keeps its operations, and is up with its next byte', async () => {
  node.answers = false;
  node.write();
  await clock.advance(5000);
  node.traffic.receivedBytes += 1;
  await clock.advance(250);
  expect([node.judge.condition, node.failures, node.drops]).toEqual(['up', [], 0]);
});

test('only large writes give a rate, with the part of their time in which they wait', async () => {
  const endSmall = node.write(4096);
  await eachSecond(5, () => node.take(100_000));
  expect(node.judge.judgement.sendBytesPerSecond).toBeUndefined();
  endSmall();
  const endLarge = node.write();
  node.judge.watch({ queue: 'write', lengthBytes: MIB }, () => undefined);
  await eachSecond(5, () => node.take(100_000));
  expect(node.judge.judgement.sendWaitingPercent).toBe(50);
  endLarge();
  await eachSecond(40, () => node.take(100_000));
  expect(node.judge.judgement.sendWaitingPercent).toBe(0);
});

test('a connection that moves is kept, and an operation that gets no turn ends as overloaded', async () => {
  node.answers = false;
  node.write();
  node.write(MIB, { progress: node.traffic });
  await eachSecond(SHARD_TURN_TIMEOUT_MS / 1000 - 1, () => node.take(100_000));
  expect(node.failures).toEqual([]);
  await eachSecond(2, () => node.take(100_000));
  expect([node.failures, node.log, node.drops]).toEqual([['overloaded'], [], 0]);
  expect(node.judge.judgement.sendBytesPerSecond / 100_000).toBeCloseTo(1, 0);
});

test.each([
  ['ends if later ones of its size overtake it', 2 * MIB, false, ['overloaded']],
  ['goes on if only small ones overtake it', 20_000, false, []],
  ['goes on while it is in our own queue', 2 * MIB, true, []],
])('a write %s', async (_, laterBytes, isQueued, failures) => {
  node.write(2 * MIB, { progress: { ...node.traffic }, isQueued });
  await eachSecond(12, () => node.write(laterBytes)());
  expect(node.failures).toEqual(failures);
});

test('a write waits for a disk that works through the calls of other senders', async () => {
  const calls = Array.from({ length: 60 }, () => node.disk.begin());
  node.write();
  await eachSecond(59, (second) => node.disk.end(calls[second]));
  expect([node.failures, node.log]).toEqual([[], []]);
});

test('a write waits for a disk that takes the acknowledged bytes in many short calls', async () => {
  const calls = [node.disk.begin()];
  node.write();
  for (let step = 0; step < 60; step += 1) {
    calls.push(node.disk.begin());
    await clock.advance(500);
    node.disk.end(calls.shift());
  }
  expect([node.failures, node.log]).toEqual([[], []]);
});

test('a hung disk beside a working one costs 10 s once, and then 1 s, until it returns', async () => {
  const hung = node.disk.begin();
  node.write();
  await eachSecond(11, () => {
    node.take(MIB);
    node.disk.end(node.disk.begin());
  });
  const { judge } = node;
  expect([node.failures, node.drops, judge.judgement.fault]).toEqual([['peer-stalled'], 0, 'disk']);
  expect([judge.isLeftOut('write', 750), judge.isLeftOut('write', 1000)]).toEqual([false, true]);
  expect(judge.isLeftOut('hardDiskWrite', 1000)).toBe(false);
  node.disk.end(hung);
  await clock.advance(2000);
  expect([judge.judgement.fault, clock.pending]).toEqual([undefined, 0]);
});

test('the refusal of an earlier release is no report', () => {
  expect(decodeReport(encodeErrorReply('peer-protocol', 'a header has 1 bytes'))).toBeUndefined();
});

describe('the rule for slow nodes', () => {
  /** Each second starts a write on both nodes. Rates are in MiB/s. */
  function load(seconds: number, { rate = 0.1, writeMs = 20_000, otherRate = 10, forOthers = 0 } = {}) {
    return eachSecond(seconds, () => {
      if (!node.judge.isLeftOut('write', 0)) clock.after(writeMs, node.write());
      node.take(Math.round(rate * MIB));
      node.disk.servedBytes += forOthers * MIB;
      if (otherRate > 0) clock.after(2000 / otherRate, nodes[1].write());
      nodes[1].take(Math.round(otherRate * MIB));
    });
  }

  test.each([
    ['its link has a tenth of the rate', { rate: 1 }],
    ['its syncs make a write take 2 s', { writeMs: 2000 }],
    ['it is busy with other senders', { forOthers: 5 }],
    ['all nodes are slow', { otherRate: 0.1 }],
    ['there is no node to compare it with', { otherRate: 0 }],
  ])('keeps a node if %s', async (_, shape) => {
    await load(100, shape);
    expect([node.log, nodes[1].log, node.failures]).toEqual([[], [], []]);
  });

  test('fails a node at a hundredth after a minute, tries it ever less often, and takes it back', async () => {
    const states: string[] = [];
    for (const [seconds, rate] of [[55], [10], [60], [30], [110], [10, 10], [30, 10]]) {
      await load(seconds, { rate });
      states.push(`${node.judge.condition} ${node.judge.judgement.fault ?? 'sound'}`);
    }
    expect(states).toEqual([
      'up sound',
      'down slow',
      'up slow',
      'down slow',
      'down slow',
      'up slow',
      'up sound',
    ]);
    expect(node.log[0]).toMatch(/^node is down: it serves 10\d.* and the other nodes at least 10/);
    expect(node.drops).toBe(0);
  });
});

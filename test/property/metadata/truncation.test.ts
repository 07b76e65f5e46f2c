// No conditional commit replaces anything but what it expects, whatever has left the stream meanwhile: two nodes with views that lag, messages that
// are on their way for any time, answers that get lost, and a stream that is truncated again and again.

import { expect, test } from '@jest/globals';
import { nodeId } from '../../../src/base/core/ids.ts';
import { MetadataLog } from '../../../src/metadata/log/metadata-log.ts';
import { StreamTruncation } from '../../../src/metadata/space/stream-truncation.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { noMetrics } from '../../../src/base/platform/metrics.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { ModelFeed } from '../../support/model-feed.ts';
import { SeededChance } from '../../support/seeded-chance.ts';
import fc from '../../support/fast-check.ts';

const KEYS = ['$KV.s3.o.b.k', '$KV.s3.o.b.l'];
const KEEP = 4;
const WRITES = 12;

class World {
  history = [];
  first = 1;
  ms = 0;

  constructor(chance) {
    this.chance = chance;
  }

  /** Others go on meanwhile; now and then for long. */
  async pause() {
    const turns = this.chance.chance(0.04) ? 500 : this.chance.integer(0, 6);
    for (let turn = 0; turn < turns; turn += 1) await Promise.resolve();
  }

  last(subject, among = this.history) {
    return among.findLast((entry) => entry.subject === subject);
  }

  get kept() {
    return this.history.filter((entry) => entry.sequence >= this.first);
  }

  take(messages, messageId) {
    const isMet = messages.every(({ subject, expectedSequence, expectedSubject = subject }) => {
      if (this.ignoresGuards && subject.includes('._g.')) return true;
      const last = this.last(expectedSubject, this.kept)?.sequence ?? 0;
      return expectedSequence === undefined || last === expectedSequence;
    });
    if (!isMet) return { kind: 'conflict' };
    const sequence = this.history.length + 1;
    for (const { subject, payload } of messages)
      this.history.push({
        subject,
        payload: Buffer.from(payload),
        messageId,
        isSingle: messages.length === 1,
        sequence: this.history.length + 1,
      });
    return { kind: 'stored', sequence, duplicate: false };
  }

  client = {
    append: async (message) => {
      await this.pause();
      const known =
        message.messageId &&
        this.history.find(({ messageId, isSingle }) => isSingle && messageId === message.messageId);
      const outcome = known
        ? { kind: 'stored', sequence: known.sequence, duplicate: true }
        : this.take([message], message.messageId);
      return this.answer(outcome);
    },
    appendBatch: async ({ messages, messageId }) => {
      await this.pause();
      return this.answer(this.take(messages, messageId));
    },
    last: async (subject) => {
      await this.pause();
      return this.found(this.last(subject, this.kept));
    },
    next: async (subject, from) => {
      await this.pause();
      return this.found(this.kept.find((entry) => entry.subject === subject && entry.sequence >= from));
    },
    extent: async () => {
      await this.pause();
      return { kind: 'extent', created: '', lastSequence: this.history.length, leader: '', group: '' };
    },
  };

  admin = {
    state: async () => ({
      firstSequence: this.first,
      lastSequence: this.history.length,
      messages: this.kept.length,
    }),
    limitSubjects: async () => undefined,
    truncate: async (_stream, sequence) => {
      await this.pause();
      this.first = Math.max(this.first, sequence + 1);
    },
  };

  async answer(outcome) {
    await this.pause();
    return this.chance.chance(0.1) ? { kind: 'unanswered', reason: 'lost' } : outcome;
  }

  found(message) {
    return message === undefined ? { kind: 'none' } : { kind: 'message', message };
  }

  clock = {
    nowMs: () => this.ms,
    monotonicMs: () => this.ms,
    after: () => ({ cancel: () => undefined }),
    sleep: async (delayMs) => {
      this.ms += Math.max(1, delayMs) / 10;
      await this.pause();
    },
  };
}

class Node {
  constructor(world, id) {
    this.world = world;
    this.id = id;
    this.follower = new ModelFeed(world.clock);
    this.log = new MetadataLog({
      client: world.client,
      self: id,
      trust: {
        throwIfFenced: () => undefined,
        applied: 0,
        check: async () => undefined,
        pictures: () => true,
      },
      believesLeader: true,
      room: { refuses: () => false },
      feed: this.follower.feed,
      clock: world.clock,
      random: { ...systemRandom, fraction: () => world.chance.fraction() },
      logger: silentLogger,
      metrics: noMetrics,
    });
  }

  get position() {
    return this.follower.feed.position;
  }

  /** Is delivered some of what it lacks. */
  follow(most) {
    const { history } = this.world;
    this.follower.follow(history, history.length, most);
  }

  async write(subject, name, expectations) {
    const { world } = this;
    await this.follower.feed.reach(world.history.length);
    const seen = this.follower.feed.recordAt(subject);
    await world.pause();
    const expected = seen === undefined ? 'absent' : { revision: seen.revision };
    expectations.set(name, expected === 'absent' ? undefined : expected.revision);
    const removes = expected !== 'absent' && world.chance.chance(0.2);
    const record = removes ? undefined : Buffer.from(name);
    const outcome = await this.log.commit({ subject, record, expected });
    return { name, outcome, removes };
  }
}

/** What no test may find: a record over something else than its writer expected. */
async function violations(seed, ignoresGuards = false) {
  const chance = new SeededChance(seed);
  const world = new World(chance.fork('world'));
  world.ignoresGuards = ignoresGuards;
  const nodes = [new Node(world, nodeId(1)), new Node(world, nodeId(2))];
  const truncation = new StreamTruncation({
    log: nodes[0].log,
    admin: world.admin,
    connection: {
      ask: async (subject) => {
        const node = nodes[Number(subject.at(-1)) - 1];
        const { id, position: applied } = node;
        return Buffer.from(JSON.stringify({ node: id, applied }));
      },
    },
    comparison: { compare: async () => Math.min(...nodes.map(({ position }) => position)) },
    self: nodeId(1),
    nodes: () => nodes,
    room: { isLow: false },
    keep: KEEP,
    clock: world.clock,
    logger: silentLogger,
    metrics: noMetrics,
  });
  const expectations = new Map();
  const counts = { committed: 0, conflict: 0, truncated: 0 };
  let working = true;
  const writer = async (node, writerName) => {
    for (let write = 0; write < WRITES; write += 1) {
      const name = `${writerName}/${write}`;
      try {
        const { outcome } = await node.write(chance.pick(KEYS), name, expectations);
        counts[outcome.kind] += 1;
      } catch (error) {
        expect(error).toMatchObject({ code: 'metadata-unavailable' });
      }
    }
  };
  const follower = async (node) => {
    while (working) {
      node.follow(chance.integer(0, 5));
      await world.pause();
    }
  };
  const truncator = async () => {
    while (working) {
      const before = world.first;
      await truncation.look().catch(() => undefined);
      if (world.first > before) counts.truncated += 1;
      await world.pause();
    }
  };
  const beside = [...nodes.map(follower), truncator()];
  await Promise.all(nodes.flatMap((node, at) => [writer(node, `a${at}`), writer(node, `b${at}`)]));
  working = false;
  await Promise.all(beside);
  const found = [];
  for (const subject of KEYS) {
    let before;
    for (const { payload, sequence } of world.history.filter((entry) => entry.subject === subject)) {
      const name = payload.toString();
      if (name !== '' && expectations.get(name) !== before)
        found.push(`${name} at ${sequence} over ${before}`);
      before = name === '' ? undefined : sequence;
    }
  }
  return { found, counts };
}

test('after any truncation, a commit replaces the expected record or nothing', async () => {
  const total = { committed: 0, conflict: 0, truncated: 0 };
  await fc.assert(
    fc.asyncProperty(fc.integer(), async (seed) => {
      const { found, counts } = await violations(seed);
      for (const kind of Object.keys(total)) total[kind] += counts[kind];
      expect(found).toEqual([]);
    }),
    { numRuns: 100 },
  );
  expect(Math.min(total.committed, total.conflict, total.truncated)).toBeGreaterThan(50);
});

test('without guards records are lost, so the test above can fail', async () => {
  // About one history in a hundred loses a record. The first of these seeds is known to.
  for (let seed = 122; seed < 700; seed += 1) if ((await violations(seed, true)).found.length > 0) return;
  throw new Error('nothing was lost');
});

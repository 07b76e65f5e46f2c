// Long and short messages between a pool and an acceptor, over a modelled link with an unlimited buffer.

import { describe, expect, test } from '@jest/globals';
import { KIB, MIB, TRANSPORT_CREDIT_BYTES } from '../../../../src/base/core/limits.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { settled } from '../../../../src/base/platform/task.ts';
import { ChannelAcceptor } from '../../../../src/net/transport/framing/channel-acceptor.ts';
import { ChannelPool } from '../../../../src/net/transport/framing/channel-pool.ts';
import { PREFACE } from '../../../../src/net/transport/framing/frame.ts';
import type { RawPipe } from '../../../../src/net/transport/framing/raw-pipe.ts';
import { LinkLoad } from '../../../../src/base/core/link-load.ts';
import type { TransportStream } from '../../../../src/net/transport/transport.ts';
import { ScriptPipe } from '../../../support/script-pipe.ts';
import { SeededChance } from '../../../support/seeded-chance.ts';
import { TestClock } from '../../../support/test-clock.ts';

const REQUESTS = { send: 0, receive: 1, short: 2, unread: 3 };
const CHUNK = Buffer.alloc(512 * KIB);
const POOL = { peer: 'b', channelsMax: 99, openingMax: 8, pipesAreSockets: false, release: () => {} };

async function sendForever(stream: TransportStream): Promise<void> {
  for (;;) await stream.write(CHUNK);
}

async function discard(stream: TransportStream): Promise<void> {
  while ((await stream.read()) !== null);
}

async function serve(stream: TransportStream): Promise<void> {
  const request = (await stream.read())![0];
  if (request === REQUESTS.unread) return;
  await discard(stream);
  await (request === REQUESTS.receive ? sendForever(stream) : stream.end(CHUNK.subarray(0, 4 * KIB)));
}

class Link {
  readonly clock = new TestClock();
  readonly load = new LinkLoad();
  readonly pool: ChannelPool;
  mbit: number;
  roundTripMs: number;
  /** The pipes that were opened before this one lose everything. */
  firstLivePipe = 0;
  /** Each end runs only after pauses of one of these lengths, as on a busy processor. */
  pausesMs = [0];
  readonly #chance = new SeededChance(1);
  readonly #runsMs = [0, 0];
  #pipes = 0;
  readonly #freeMs = [0, 0];
  readonly #acceptor = new ChannelAcceptor({
    clock: this.clock,
    logger: silentLogger,
    onStream: (stream) => settled(serve(stream), 'the dialer sees a failure'),
  });

  constructor(mbit: number, roundTripMs = 1) {
    this.mbit = mbit;
    this.roundTripMs = roundTripMs;
    const openPipe = (): Promise<RawPipe> => Promise.resolve(this.#openPipe());
    this.pool = new ChannelPool({ ...POOL, clock: this.clock, links: this.load, openPipe });
  }

  #openPipe(): RawPipe {
    const ends = [new ScriptPipe(), new ScriptPipe()];
    const inFlight: Buffer[][] = [[], []];
    const number = this.#pipes++;
    for (const [side, end] of ends.entries())
      end.write = (bytes, done) => {
        const [copy, nowMs] = [Buffer.from(bytes), this.clock.monotonicMs()];
        queueMicrotask(done);
        if (number < this.firstLivePipe) return;
        const sentMs = Math.max(nowMs, this.#freeMs[side]!) + bytes.length / (125 * this.mbit);
        this.#freeMs[side] = sentMs;
        const arrivedMs = sentMs + this.roundTripMs / 2;
        if (arrivedMs > this.#runsMs[side]!)
          this.#runsMs[side] = arrivedMs + this.#chance.pick(this.pausesMs);
        inFlight[side]!.push(copy);
        this.clock.after(this.#runsMs[side]! - nowMs, () => ends[1 - side]!.push(inFlight[side]!.shift()!));
      };
    this.#acceptor.accept(ends[1]!, 'a');
    return ends[0]!;
  }

  async start(kind: keyof typeof REQUESTS, count: number): Promise<TransportStream[]> {
    if (this.#pipes === 0) await Promise.all([this.pool.greet(this.#openPipe()), this.clock.advance(200)]);
    const streams = await Promise.all(Array.from({ length: count }, () => this.pool.openStream()));
    for (const stream of streams) {
      const sends = kind === 'send' || kind === 'unread';
      await stream[sends ? 'write' : 'end'](Buffer.of(REQUESTS[kind]));
      settled(sends ? sendForever(stream) : discard(stream), 'a failure shows in the rate');
    }
    return streams;
  }

  /** The share of the link that is used during the next `ms`. */
  async usedShare(ms: number): Promise<number> {
    const moved = (): number => this.load.sample('send').movedBytes + this.load.sample('receive').movedBytes;
    const before = moved();
    await this.clock.advance(ms);
    return (moved() - before) / (125 * this.mbit * ms);
  }

  async answersWithin(ms: number): Promise<boolean> {
    const { progress } = (await this.start('short', 1))[0]!;
    const before = progress.receivedBytes;
    await this.clock.advance(ms);
    return progress.receivedBytes === before + 4 * KIB;
  }
}

describe('the send window', () => {
  test.each([
    ['send', 20],
    ['receive', 100],
  ] as const)('streams that %s share %d Mbit/s, and short requests pass them', async (direction, mbit) => {
    const link = new Link(mbit);
    const streams = await link.start(direction, 16);
    expect(await link.usedShare(1_000)).toBeGreaterThan(0.9);
    for (let request = 0; request < 10; request += 1) expect(await link.answersWithin(50)).toBe(true);
    const moved = streams.map(({ progress }) => progress.receivedBytes + progress.acknowledgedBytes);
    expect(Math.min(...moved)).toBeGreaterThan(Math.max(...moved) / 2);
    expect(link.load.sample(direction).waitingStreams).toBe(16);
    expect(link.load.sample(direction === 'send' ? 'receive' : 'send').waitingStreams).toBe(0);
  });

  test.each([
    [100, 80, 4_000],
    [1_000, 40, 800],
  ])('fills %d Mbit/s with a round trip of %d ms', async (mbit, roundTripMs, warmUpMs) => {
    const link = new Link(mbit, roundTripMs);
    await link.start('send', 12);
    await link.clock.advance(warmUpMs);
    expect(await link.usedShare(20 * roundTripMs)).toBeGreaterThan(0.95);
  });

  test('follows a link that becomes slower, and its queue does not creep up', async () => {
    const link = new Link(100);
    await link.start('send', 4);
    await link.clock.advance(300);
    link.mbit = 10;
    expect(await link.usedShare(15_000)).toBeGreaterThan(0.9);
    expect(await link.answersWithin(100)).toBe(true);
  });

  test('does not yield the link to a lasting queue of other traffic', async () => {
    const link = new Link(20);
    await link.start('send', 4);
    await link.clock.advance(300);
    link.roundTripMs = 60;
    await link.clock.advance(7_000);
    expect(await link.usedShare(2_000)).toBeGreaterThan(0.7);
  });

  test('does not take the pauses of busy processors for a queue, and shrinks after them', async () => {
    const link = new Link(100);
    await link.start('receive', 4);
    await link.clock.advance(300);
    link.pausesMs = [2, 10, 30, 60];
    await link.clock.advance(3_000);
    expect(await link.usedShare(4_000)).toBeGreaterThan(0.5);
    link.pausesMs = [0];
    await link.clock.advance(3_000);
    expect(await link.answersWithin(30)).toBe(true);
  });

  test('a stream that is not read is acknowledged, and holds no part of the window', async () => {
    const link = new Link(100);
    const [unread] = await link.start('unread', 1);
    expect(unread!.isQueued).toBe(true);
    expect(unread!.progress.acknowledgedBytes).toBe(0);
    await link.start('send', 1);
    expect(await link.usedShare(1_000)).toBeGreaterThan(0.9);
    expect(unread!.isQueued).toBe(false);
    expect(unread!.progress.acknowledgedBytes).toBeGreaterThan(1.5 * MIB);
  });

  test('dead pipes that hold the whole window delay a new one only briefly', async () => {
    const link = new Link(20);
    await link.start('send', 40);
    await link.clock.advance(300);
    link.firstLivePipe = 40;
    await link.clock.advance(100);
    await link.start('send', 1);
    await link.clock.advance(1_500);
    expect(await link.usedShare(500)).toBeGreaterThan(0.9);
  });

  test('an earlier release, which sends no receipts, is limited by its credit alone', async () => {
    const [pipe, clock] = [new ScriptPipe(), new TestClock()];
    const pool = new ChannelPool({ ...POOL, clock, openPipe: () => Promise.resolve(pipe) });
    const greeting = pool.greet(pipe);
    pipe.push(Buffer.from(PREFACE));
    await greeting;
    await (await pool.openStream()).write(Buffer.alloc(TRANSPORT_CREDIT_BYTES));
    await clock.advance(0);
    expect(pipe.bytes.length).toBeGreaterThan(TRANSPORT_CREDIT_BYTES);
  });
});

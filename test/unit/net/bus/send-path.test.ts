// Body streams share a link with a rate, a latency and an unlimited queue, as NATS has.

import { expect, test } from '@jest/globals';
import type { Msg, ServerInfo } from '@nats-io/transport-node';

import { bodyOf } from '../../../../src/base/core/body.ts';
import { BodySender } from '../../../../src/net/bus/body/body-sender.ts';
import type { BulkLink } from '../../../../src/net/bus/body/bulk-link.ts';
import { SendPaths } from '../../../../src/net/bus/body/send-paths.ts';
import { TestClock } from '../../../support/test-clock.ts';

const BODY = Buffer.alloc(64 * 1024 * 1024);
const SHAPE = { chunkBytes: 128 * 1024, windowChunks: 32 };

class Link {
  readonly clock = new TestClock();
  readonly paths = new SendPaths(this.clock);
  mbit: number;
  latencyMs: number;
  #freeMs = 0;
  #queueMs = 0;
  #bytes = 0;

  constructor(mbit: number, latencyMs: number) {
    this.mbit = mbit;
    this.latencyMs = latencyMs;
  }

  carry(bytes: number, onAnswer: () => void): void {
    const nowMs = this.clock.monotonicMs();
    this.#freeMs = Math.max(this.#freeMs, nowMs) + bytes / (this.mbit * 125);
    this.#queueMs = Math.max(this.#queueMs, this.#freeMs - nowMs);
    this.clock.after(this.#freeMs - nowMs + this.latencyMs, () => {
      this.#bytes += bytes;
      onAnswer();
    });
  }

  stream({ reads = true, answersPings = true } = {}): BodySender {
    const answer = (tail: string): void =>
      sender.onMessage({ data: Buffer.from('0') } as unknown as Msg, tail);
    const link = {
      clock: this.clock,
      shape: SHAPE,
      add: () => 'ack',
      remove() {},
      publish() {},
      isPeerSubject: () => true,
      paths: this.paths,
      sendPing: () => this.carry(100, () => answersPings && answer('p')),
      sendChunk: (_: string, reply: string, { length }: Buffer) =>
        this.carry(length, () => reads && answer(reply.slice('ack.'.length))),
    };
    const sender = new BodySender(link as unknown as BulkLink, bodyOf(BODY), 'owner');
    sender.start('data', { chunk: undefined, window: undefined });
    sender.run().catch((error: Error) => expect(error.message).toBe('given up'));
    return sender;
  }

  /** The used share of the link, and the longest wait of another message. */
  async measure(ms: number): Promise<{ share: number; queueMs: number }> {
    [this.#bytes, this.#queueMs] = [0, 0];
    await this.clock.advance(0);
    await this.clock.advance(ms);
    return { share: this.#bytes / (ms * this.mbit * 125), queueMs: this.#queueMs };
  }
}

test.each([
  { mbit: 0.5, latencyMs: 1, streams: 4, queueMs: 700 },
  { mbit: 20, latencyMs: 1, streams: 128, queueMs: 70 },
  { mbit: 100, latencyMs: 1, streams: 16, queueMs: 20 },
  { mbit: 100, latencyMs: 80, streams: 1, queueMs: 140 },
])('$streams streams fill $mbit Mbit/s at $latencyMs ms with a short queue', async (row) => {
  const link = new Link(row.mbit, row.latencyMs);
  const senders = Array.from({ length: row.streams }, () => link.stream());
  expect((await link.measure(1_100)).queueMs).toBeLessThan(row.queueMs);
  const { share, queueMs } = await link.measure(1_200);
  expect(share).toBeGreaterThan(0.9);
  expect(queueMs).toBeLessThan(row.queueMs);
  expect(senders.filter((sender) => sender.acknowledgedChunks === 0)).toEqual([]);
});

test('the queue shrinks again when the link becomes slower', async () => {
  const link = new Link(1_000, 1);
  link.stream();
  await link.measure(50);
  link.mbit = 20;
  await link.measure(2_500);
  expect((await link.measure(500)).queueMs).toBeLessThan(40);
});

test('a delay that others cause does not starve a stream', async () => {
  const link = new Link(20, 1);
  link.stream();
  await link.measure(100);
  link.latencyMs = 100;
  await link.measure(5_000);
  // The smallest limit would give a quarter.
  expect((await link.measure(2_000)).share).toBeGreaterThan(0.6);
});

test('streams that are not read, or that are given up, hold nothing', async () => {
  const link = new Link(20, 1);
  link.stream({ reads: false });
  await link.measure(1_000);
  const lost = link.stream({ reads: false, answersPings: false });
  await link.measure(100);
  link.stream();
  lost.abort(new Error('given up'));
  expect((await link.measure(500)).share).toBeGreaterThan(0.9);
});

test('messages with a body take turns, and one that is withdrawn is never sent', async () => {
  const link = new Link(20, 1);
  const bytes = 100_000;
  const arrived: number[] = [];
  const ping = (): Promise<void> => new Promise((resolve) => link.carry(100, resolve));
  const numbers = Array.from({ length: 50 }, (_, number) => number);
  const withdrawals = numbers.map((number) =>
    link.paths.send(`_INBOX.caller.${number}`, {
      bytes,
      ping,
      send: () => link.carry(bytes, () => arrived.push(number)),
    }),
  );
  withdrawals[30]!();
  expect((await link.measure(2_200)).queueMs).toBeLessThan(130);
  expect(arrived).toEqual(numbers.toSpliced(30, 1));
});

test('a peer that confirms no message delays them only once', async () => {
  const { clock, paths } = new Link(20, 1);
  const ping = (): Promise<void> => new Promise((_, reject) => clock.after(5_000, reject));
  let sent = 0;
  for (let n = 0; n < 50; n += 1) paths.send('caller', { bytes: 200_000, ping, send: () => (sent += 1) });
  expect(sent).toBe(1);
  await clock.advance(5_001);
  expect(sent).toBe(50);
});

test('messages still move after a peer has missed a confirmation', async () => {
  const { clock, paths } = new Link(20, 1);
  const pings: { resolve(): void; reject(): void }[] = [];
  const ping = (): Promise<void> => new Promise((resolve, reject) => pings.push({ resolve, reject }));
  const settle = (outcome: 'resolve' | 'reject'): Promise<void> => {
    for (const open of pings.splice(0)) open[outcome]();
    return clock.advance(600);
  };
  let sent = 0;
  const send = (bytes: number) => paths.send('caller', { bytes, ping, send: () => (sent += 1) });
  send(500_000);
  pings.pop()!.resolve();
  await clock.advance(0);
  send(500_000);
  await settle('reject');
  // The first ends the period, and the second is too small for a ping of its own.
  send(500_000);
  send(20_000);
  await settle('resolve');
  send(20_000);
  expect(sent).toBe(5);
});

test.each([
  [5, true],
  [1_000, false],
])('at %d Mbit/s, a body that fits a message is streamed: %s', async (mbit, isStreamed) => {
  const link = new Link(mbit, 1);
  const streams = (server_name: string): boolean =>
    link.paths.tooSlowFor('data', 200_000, { server_name, auth_required: true } as ServerInfo) !== undefined;
  expect([streams('predastore-1'), streams('shared')]).toEqual([true, false]);
  link.stream();
  await link.measure(100);
  expect(streams('predastore-1')).toBe(isStreamed);
});

test('a receiver that ignores pings is paced by its acknowledgements', async () => {
  const link = new Link(20, 1);
  link.stream({ answersPings: false });
  const { share, queueMs } = await link.measure(1_500);
  expect(share).toBeGreaterThan(0.9);
  expect(queueMs).toBeLessThan(70);
});

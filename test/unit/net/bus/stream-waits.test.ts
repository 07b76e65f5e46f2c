// Who waits how long for whom: a place in a line is no standstill, silence is.

import { beforeEach, describe, expect, test } from '@jest/globals';
import { headers, type Msg } from '@nats-io/transport-node';

import type { BulkLink } from '../../../../src/net/bus/body/bulk-link.ts';
import { BodyReceiver } from '../../../../src/net/bus/body/body-receiver.ts';
import { BodySender } from '../../../../src/net/bus/body/body-sender.ts';
import { HEADER } from '../../../../src/net/bus/rpc/envelope.ts';
import { SendPaths } from '../../../../src/net/bus/body/send-paths.ts';
import { StreamWindows } from '../../../../src/net/bus/body/stream-windows.ts';
import { once } from '../../../../src/base/core/body.ts';
import type { PredastoreError } from '../../../../src/base/core/errors.ts';
import { TestClock } from '../../../support/test-clock.ts';

const SHAPE = { chunkBytes: 1024, windowChunks: 4 };
const HALF_MINUTE_MS = 30_000;

let clock: TestClock;
let sentTo: string[];
let link: BulkLink;

beforeEach(() => {
  clock = new TestClock();
  sentTo = [];
  link = {
    clock,
    shape: SHAPE,
    add: () => '_INBOX.stream',
    isPeerSubject: () => true,
    remove() {},
    paths: new SendPaths(clock),
    sendPing() {},
    publish: (subject: string) => sentTo.push(subject),
    sendChunk: (_: string, reply: string) => sentTo.push(reply),
  } as unknown as BulkLink;
});

function message(tail: string, kind?: string): Msg {
  const head = headers();
  if (kind !== undefined) head.set(HEADER.stream, kind);
  const own = kind === undefined ? {} : { headers: head };
  return { subject: `_INBOX.stream.${tail}`, data: Buffer.alloc(0), ...own } as unknown as Msg;
}

/** What became of a promise by now. */
async function state(promise: Promise<unknown>): Promise<string> {
  const outcome = promise.then(
    () => 'done',
    (error: unknown) => (error as PredastoreError).code,
  );
  await clock.advance(0);
  return Promise.race([outcome, Promise.resolve('open')]);
}

describe('the windows of a connection', () => {
  const WIDEST = { chunkBytes: 128 * 1024, windowChunks: 32 };
  const MIB = 1024 * 1024;

  /** The sizes of all windows that the account can still get. */
  function takeAll(windows: StreamWindows, account: string): number[] {
    const sizes: number[] = [];
    expect(() => {
      for (;;) {
        const { shape } = windows.take(account, WIDEST);
        sizes.push(shape.chunkBytes * shape.windowChunks);
      }
    }).toThrow('too many body streams');
    return sizes;
  }

  test('hold at most 48 MiB, and tenants leave wide ones to the system account', () => {
    const windows = new StreamWindows();
    const tenants = ['1', '2', '3', '4'].flatMap((account) => takeAll(windows, account));
    const system = takeAll(windows, '000000000000');
    expect([tenants[0], tenants.at(-1), system[0]]).toEqual([4 * MIB, MIB / 16, MIB / 2]);
    expect([...tenants, ...system].reduce((sum, bytes) => sum + bytes)).toBeLessThanOrEqual(48 * MIB);
  });

  test('are released once, and a narrow stream takes no wide window', () => {
    const windows = new StreamWindows();
    const { release } = windows.take('1', WIDEST);
    release();
    release();
    const narrow = { chunkBytes: 1024, windowChunks: 2 };
    expect(windows.take('1', narrow).shape).toEqual(narrow);
    expect(takeAll(windows, '1').slice(0, 3)).toEqual([4 * MIB, 4 * MIB, MIB]);
  });
});

describe('a sender', () => {
  const body = { lengthBytes: 3, bytes: once(Buffer.from('abc')) };

  test('that its owner starts waits in the queue of the node as long as the owner does', async () => {
    const sender = new BodySender(link, { ...body, bytes: once(Buffer.from('abc')) }, 'owner');
    sender.onTick(20 * HALF_MINUTE_MS);
    sender.start('_INBOX.data', { chunk: 1024, window: 4 });
    const running = sender.run();
    expect(await state(running)).toBe('open');
    expect(sentTo).toEqual(['_INBOX.stream.1', '_INBOX.data']);
  });

  test('that its receiver starts waits half a minute, and longer after a keep-alive', async () => {
    const sender = new BodySender(link, body, 'receiver');
    const running = sender.run();
    await clock.advance(20_000);
    sender.onMessage(message('q'), 'q');
    sender.onTick(40_000);
    expect(await state(running)).toBe('open');
    sender.onTick(20_000 + HALF_MINUTE_MS);
    expect(await state(running)).toBe('peer-stalled');
  });
});

test.each([
  ['a download waits five minutes for a node that waits for its peers', false, 330],
  ['an upload cannot hold a node in the same way', true, 30],
])('%s', async (_, ownerFinishes, expectedSeconds) => {
  const receiver = new BodyReceiver({
    link,
    ack: 'ack',
    lengthBytes: 3,
    shape: SHAPE,
    ownerFinishes,
    onClose() {},
  });
  receiver.onMessage({ reply: 'ack.1', data: Buffer.from('a') } as unknown as Msg, undefined);
  await receiver.next();
  const publish = (_to: string, payload: string): void =>
    receiver.onMessage({ ...message('', 'ping'), data: Buffer.from(payload) }, undefined);
  const bytes = { [Symbol.asyncIterator]: () => ({ next: () => new Promise<never>(() => undefined) }) };
  const sender = new BodySender({ ...link, publish } as BulkLink, { lengthBytes: 3, bytes }, 'receiver');
  sender.start('_INBOX.data', { chunk: 1024, window: 4 });
  void sender.run();
  const reading = receiver.next();
  while ((await state(reading)) === 'open') {
    await clock.advance(3_000);
    for (const end of [sender, receiver]) end.onTick(clock.monotonicMs());
  }
  expect(clock.monotonicMs() / 1000).toBeCloseTo(expectedSeconds, -1);
});

describe('a receiver', () => {
  const receive = (): BodyReceiver =>
    new BodyReceiver({ link, ack: 'ack', lengthBytes: 3, shape: SHAPE, ownerFinishes: true, onClose() {} });

  test('waits at most five minutes for a queued sender that pings', async () => {
    const receiver = receive();
    const reading = receiver.next();
    for (let n = 0; n < 11; n += 1) {
      await clock.advance(29_000);
      receiver.onMessage(message('', 'ping'), undefined);
      receiver.onTick(clock.monotonicMs());
    }
    expect(await state(reading)).toBe('open');
    await clock.advance(29_000);
    receiver.onMessage(message('', 'ping'), undefined);
    receiver.onTick(clock.monotonicMs());
    expect(await state(reading)).toBe('body-stalled');
  });

  test('allows a sender half a minute between chunks, regardless of pings', async () => {
    const receiver = receive();
    const first = receiver.next();
    const piece = { subject: 'd', reply: 'ack.1', sizeBytes: 1, bytes: Buffer.from('a') };
    receiver.onPiece({ ...piece, isFirst: true, isLast: true });
    expect(await first).toMatchObject({ done: false });
    const reading = receiver.next();
    await clock.advance(20_000);
    receiver.onMessage(message('', 'ping'), undefined);
    await clock.advance(10_000);
    receiver.onTick(clock.monotonicMs());
    expect(await state(reading)).toBe('body-stalled');
  });

  test('waits for a chunk whose pieces arrive over a slow link, and delivers it whole', async () => {
    const receiver = receive();
    const reading = receiver.next();
    const bytes = Buffer.alloc(1);
    for (const [at, letter] of [...'abc'].entries()) {
      await clock.advance(20_000);
      receiver.onTick(clock.monotonicMs());
      bytes.write(letter);
      receiver.onPiece({
        subject: 'd',
        reply: 'ack.1',
        sizeBytes: 3,
        bytes,
        isFirst: at === 0,
        isLast: at === 2,
      });
    }
    expect(await reading).toEqual({ done: false, value: Buffer.from('abc') });
  });

  test('delivers nothing of a chunk whose last piece has not come before the end', async () => {
    const receiver = receive();
    const piece = { subject: 'd', reply: 'ack.1', sizeBytes: 3, bytes: Buffer.from('a') };
    receiver.onPiece({ ...piece, isFirst: true, isLast: false });
    receiver.onMessage({ ...message('', 'end'), data: Buffer.from('{"chunks":1,"bytes":3}') }, undefined);
    expect(await state(receiver.next())).toBe('ServiceUnavailable');
  });

  test.each([true, false])('reuses a consumed chunk only if it was borrowed (%s)', async (isBorrowed) => {
    const sizeBytes = 8192;
    const shape = { ...SHAPE, chunkBytes: sizeBytes };
    const options = { link, ack: 'ack', lengthBytes: 3 * sizeBytes, shape, ownerFinishes: true };
    const receiver = new BodyReceiver({ ...options, isBorrowed, onClose() {} });
    const arrive = (n: number): void =>
      receiver.onMessage(
        { reply: `ack.${n}`, data: Buffer.alloc(sizeBytes, n) } as unknown as Msg,
        undefined,
      );
    arrive(1);
    const { value: first } = await receiver.next();
    arrive(2);
    expect(first[0]).toBe(1);
    await receiver.next();
    arrive(3);
    expect(first[0]).toBe(isBorrowed ? 3 : 1);
  });

  test.each([true, false])('that stops ends a read that waits (finished by its owner: %s)', async (owner) => {
    const receiver = new BodyReceiver({
      link,
      ack: 'ack',
      lengthBytes: 3,
      shape: SHAPE,
      ownerFinishes: owner,
      onClose() {},
    });
    const reading = receiver.next();
    await receiver.return();
    expect(await reading).toEqual({ done: true, value: undefined });
    expect(await state(receiver.next())).toBe(owner ? 'done' : 'cancelled');
  });

  test('acknowledges a quarter of the window at once, and a lone chunk a moment later', async () => {
    const receiver = new BodyReceiver({
      link,
      ack: 'ack',
      lengthBytes: 9,
      shape: { ...SHAPE, windowChunks: 8 },
      ownerFinishes: true,
      onClose() {},
    });
    const arrive = (n: number): void =>
      receiver.onPiece({
        subject: 'd',
        reply: `ack.${n}`,
        sizeBytes: 1,
        bytes: Buffer.from('a'),
        isFirst: true,
        isLast: true,
      });
    for (const n of [1, 2, 3]) {
      arrive(n);
      await receiver.next();
    }
    void receiver.next();
    expect(sentTo).toEqual(['ack.2']);
    await clock.advance(2);
    expect(sentTo).toEqual(['ack.2', 'ack.3']);
  });
});

test.each([
  ['There is no such stream here, or it has ended.', 'peer-unreachable'],
  ['The checksum header is wrong.', 'InvalidRequest'],
])('the abort "%s" fails either end with %s', async (Message, code) => {
  const data = Buffer.from(JSON.stringify({ Code: 'InvalidRequest', Message }));
  const sender = new BodySender(link, { lengthBytes: 3, bytes: once(Buffer.from('abc')) }, 'owner');
  sender.start('_INBOX.data', { chunk: 1024, window: 4 });
  const running = sender.run();
  sender.onMessage({ ...message('x'), data }, 'x');
  expect(await state(running)).toBe(code);

  const receiver = new BodyReceiver({
    link,
    ack: 'ack',
    lengthBytes: 3,
    shape: SHAPE,
    ownerFinishes: false,
    onClose() {},
  });
  const reading = receiver[Symbol.asyncIterator]().next();
  receiver.onMessage({ ...message('', 'abort'), data }, undefined);
  expect(await state(reading)).toBe(code);
});

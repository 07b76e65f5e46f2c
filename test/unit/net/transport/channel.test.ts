// A channel against peers that are honest, greedy, lying or silent; the pipe is in the test's hand.

import { describe, expect, test } from '@jest/globals';
import { errorCodeOf, PredastoreError } from '../../../../src/base/core/errors.ts';
import {
  TRANSPORT_ABORT_LINGER_MS,
  TRANSPORT_CREDIT_BYTES,
  TRANSPORT_FRAME_BYTES_MAX,
} from '../../../../src/base/core/limits.ts';
import type { Clock } from '../../../../src/base/platform/clock.ts';
import * as frame from '../../../../src/net/transport/framing/frame.ts';
import type { FramedStream } from '../../../../src/net/transport/framing/framed-stream.ts';
import { Channel } from '../../../../src/net/transport/framing/channel.ts';
import { readAll } from '../../../support/read-all.ts';
import { ChannelPool } from '../../../../src/net/transport/framing/channel-pool.ts';
import { ScriptPipe } from '../../../support/script-pipe.ts';
import { clockWithoutTimeouts, TestClock } from '../../../support/test-clock.ts';

const PREFACE = Buffer.from(frame.PREFACE);
const FIN = frame.controlFrame(frame.FIN, 0);
const CREDIT_FRAMES = TRANSPORT_CREDIT_BYTES / TRANSPORT_FRAME_BYTES_MAX;
const tick = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function header(type: number, value: number): Buffer {
  const bytes = Buffer.alloc(frame.FRAME_HEADER_BYTES);
  frame.putHeader(bytes, 0, type, value);
  return bytes;
}

function data(payload: string | Uint8Array): Buffer {
  const bytes = Buffer.from(payload as Uint8Array);
  return Buffer.concat([header(frame.DATA, bytes.length), bytes]);
}

interface Rig {
  readonly pipe: ScriptPipe;
  readonly channel: Channel;
  readonly streams: FramedStream[];
  readonly log: string[];
}

function rig(role: 'dialer' | 'acceptor', clock: Clock = clockWithoutTimeouts()): Rig {
  const pipe = new ScriptPipe();
  const streams: FramedStream[] = [];
  const log: string[] = [];
  const channel = new Channel(pipe, {
    role,
    clock,
    events: {
      stream: (stream) => streams.push(stream),
      welcomed: () => log.push('welcomed'),
      idle: () => log.push('idle'),
      gone: (_channel, error, ending) => log.push(`gone ${ending} ${errorCodeOf(error)}`),
    },
  });
  channel.start();
  return { pipe, channel, streams, log };
}

describe('a channel between well-behaved peers', () => {
  test('a small reply with its end is one raw write', async () => {
    const { pipe, streams } = rig('acceptor');
    pipe.push(PREFACE, data('question'), FIN);
    await tick();
    pipe.written.length = 0;
    await streams[0]!.end(Buffer.from('answer'));
    expect(pipe.written).toEqual([Buffer.concat([data('answer'), FIN])]);
  });

  test('writes during a raw write go out together afterwards', async () => {
    const { pipe, channel } = rig('dialer');
    await tick();
    pipe.written.length = 0;
    pipe.stuck = true;
    const stream = channel.open();
    await stream.write(Buffer.from('a'));
    await stream.write(Buffer.from('b'));
    await stream.end(Buffer.from('c'));
    expect(pipe.written).toHaveLength(1);
    pipe.unstick();
    await tick();
    expect(pipe.written).toEqual([data('a'), Buffer.concat([data('b'), data('c'), FIN])]);
  });

  test('a chunk may be reused as soon as its write has resolved', async () => {
    const { pipe, channel } = rig('dialer');
    const stream = channel.open();
    const chunk = Buffer.from('first');
    await stream.write(chunk);
    chunk.fill(0);
    await tick();
    expect(pipe.bytes.includes('first')).toBe(true);
  });

  test('streams follow one another, and a late ABORT of the last cannot hit the next', async () => {
    const { pipe, streams, log } = rig('acceptor');
    pipe.push(PREFACE, data('1'), FIN);
    await streams[0]!.end();
    pipe.push(data('2'), frame.abortFrame(1, new PredastoreError('cancelled', 'late')), FIN);
    expect(await readAll(streams[1]!)).toEqual(Buffer.from('2'));
    await streams[1]!.end();
    expect(log).toEqual(['welcomed', 'idle', 'idle']);
  });

  test('a stream that is aborted before its first byte sends nothing and frees the channel', async () => {
    const { pipe, channel, log } = rig('dialer');
    await tick();
    channel.open().abort(new PredastoreError('cancelled', 'never mind'));
    expect(log).toEqual(['idle']);
    expect(pipe.bytes).toEqual(PREFACE);
  });

  test('after an abort the channel is free once the other end has acknowledged it', async () => {
    const { pipe, channel, log } = rig('dialer');
    const stream = channel.open();
    await stream.write(Buffer.from('x'));
    stream.abort(new PredastoreError('cancelled', 'enough'));
    expect(log).toEqual([]);
    pipe.push(
      PREFACE,
      data('on its way'),
      frame.abortFrame(1, new PredastoreError('stream-aborted', 'enough')),
    );
    expect(log).toEqual(['welcomed', 'idle']);
  });

  test('credit comes back only as the reader reads', async () => {
    const { pipe, streams } = rig('acceptor');
    pipe.push(PREFACE);
    await tick();
    pipe.written.length = 0;
    const grantFrames = TRANSPORT_CREDIT_BYTES / 4 / TRANSPORT_FRAME_BYTES_MAX;
    for (let i = 0; i < 2 * grantFrames; i += 1) pipe.push(data(Buffer.alloc(TRANSPORT_FRAME_BYTES_MAX)));
    await tick();
    expect(pipe.written).toEqual([]);
    for (let i = 0; i < grantFrames; i += 1) await streams[0]!.read();
    await tick();
    expect(pipe.bytes).toEqual(header(frame.WINDOW, TRANSPORT_CREDIT_BYTES / 4));
  });

  test('a fast reader returns credit half as often as a slow one', async () => {
    const clock = new TestClock();
    const { pipe, streams } = rig('acceptor', clock);
    pipe.push(PREFACE);
    const grantsFor = async (frames, pauseMs) => {
      await tick();
      pipe.written.length = 0;
      for (let i = 0; i < frames; i += 1) {
        pipe.push(data(Buffer.alloc(TRANSPORT_FRAME_BYTES_MAX)));
        await clock.advance(pauseMs);
        await streams[0]!.read();
      }
      await tick();
      return pipe.bytes.length / frame.FRAME_HEADER_BYTES;
    };
    expect(await grantsFor(CREDIT_FRAMES, 100)).toBe(4);
    expect(await grantsFor(CREDIT_FRAMES, 0)).toBe(2);
  });

  test.each([
    ['asks for more', (stream) => void stream.read()],
    ['aborts', (stream) => stream.abort(new PredastoreError('cancelled', 'enough'))],
  ])('a large piece is credited only when its reader %s', async (_what, finish) => {
    const { pipe, channel, streams } = rig('acceptor');
    pipe.push(PREFACE);
    channel.receivePayload(Buffer.alloc(TRANSPORT_CREDIT_BYTES / 2));
    await streams[0]!.read();
    await tick();
    const grant = header(frame.WINDOW, TRANSPORT_CREDIT_BYTES / 2);
    expect(pipe.bytes.includes(grant)).toBe(false);
    finish(streams[0]);
    await tick();
    expect(pipe.bytes.includes(grant)).toBe(true);
  });

  test('pieces without frame headers count against the credit', () => {
    const { pipe, channel, log } = rig('acceptor');
    pipe.push(PREFACE);
    for (let i = 0; i < 3; i += 1) channel.receivePayload(Buffer.alloc(TRANSPORT_CREDIT_BYTES / 2));
    expect(log.at(-1)).toBe('gone violation peer-protocol');
  });
});

describe('a channel whose other end breaks the protocol', () => {
  const violations: [string, Buffer[]][] = [
    ['speaks another protocol', [Buffer.from('GET / HTTP/1.1\n')]],
    ['speaks another version', [Buffer.from('predastore-shard/2\n')]],
    ['never ends its preface', [Buffer.alloc(40, 0x61)]],
    ['sends an unknown frame', [PREFACE, header(9, 0)]],
    ['announces an oversized frame', [PREFACE, header(frame.DATA, TRANSPORT_FRAME_BYTES_MAX + 1)]],
    ['announces an endless frame', [PREFACE, header(frame.DATA, 0xffffffff)]],
    ['sends an empty frame', [PREFACE, header(frame.DATA, 0)]],
    ['sends data after its end', [PREFACE, data('x'), FIN, data('y')]],
    ['ends twice', [PREFACE, data('x'), FIN, FIN]],
    ['gives credit that cannot be', [PREFACE, header(frame.WINDOW, 1)]],
    ['gives a huge credit', [PREFACE, header(frame.WINDOW, 0xffffffff)]],
    ['aborts a stream to come', [PREFACE, data('x'), frame.abortFrame(2, new Error('?'))]],
    ['sends a malformed abort', [PREFACE, data('x'), header(frame.ABORT, 2), Buffer.from('xx')]],
    ['sends an endless abort', [PREFACE, data('x'), header(frame.ABORT, 1 << 20)]],
    [
      'sends more than its credit',
      [
        PREFACE,
        ...Array.from({ length: CREDIT_FRAMES + 1 }, () => data(Buffer.alloc(TRANSPORT_FRAME_BYTES_MAX))),
      ],
    ],
  ];

  test.each(violations)('a peer that %s loses the channel', async (_what, parts) => {
    const { pipe, streams, log } = rig('acceptor');
    pipe.push(...parts);
    expect(log.at(-1)).toBe('gone violation peer-protocol');
    await tick();
    expect(pipe.ended).toBe(true);
    expect(pipe.bytes.includes('peer-protocol')).toBe(true);
    if (streams[0] !== undefined)
      await expect(streams[0].read()).rejects.toMatchObject({ code: 'peer-protocol' });
    const said = pipe.written.length;
    pipe.push(data('more'));
    expect(pipe.written).toHaveLength(said);
  });

  test('a dialler accepts nothing before it has asked', () => {
    const { pipe, log } = rig('dialer');
    pipe.push(PREFACE, data('unasked'));
    expect(log.at(-1)).toBe('gone violation peer-protocol');
  });

  test('a peer that provokes answers and reads none of them is cut off', () => {
    const { pipe, log } = rig('acceptor');
    pipe.stuck = true;
    pipe.push(PREFACE);
    for (let i = 1; i < 20_000 && !pipe.destroyed; i += 1) {
      pipe.push(data('x'), frame.abortFrame(i, new PredastoreError('cancelled', 'no')));
    }
    expect(pipe.destroyed).toBe(true);
    expect(log.at(-1)).toBe('gone violation peer-stalled');
  });

  test('a peer that never acknowledges an abort loses the channel after a while', async () => {
    const clock = new TestClock();
    const { pipe, channel, log } = rig('dialer', clock);
    const stream = channel.open();
    await stream.write(Buffer.from('x'));
    stream.abort(new PredastoreError('cancelled', 'enough'));
    expect(clock.pending).toBe(1);
    await clock.advance(TRANSPORT_ABORT_LINGER_MS - 1);
    expect(pipe.destroyed).toBe(false);
    await clock.advance(1);
    expect(pipe.destroyed).toBe(true);
    expect(log).toEqual(['gone retired peer-stalled']);
  });

  test('a million one-byte frames take memory for a million bytes, not for a million buffers', async () => {
    const { pipe, streams } = rig('acceptor');
    pipe.push(PREFACE);
    const burst = Buffer.concat(Array.from({ length: 10_000 }, () => data('z')));
    for (let i = 0; i < 100; i += 1) pipe.push(burst);
    pipe.push(FIN);
    let portions = 0;
    let bytes = 0;
    for (let part = await streams[0]!.read(); part !== null; part = await streams[0]!.read()) {
      portions += 1;
      bytes += part.length;
    }
    expect(bytes).toBe(1_000_000);
    expect(portions).toBeLessThan(100);
  });
});

describe('a channel whose pipe fails', () => {
  test('its stream fails with peer-unreachable', async () => {
    const { pipe, streams, log } = rig('acceptor');
    pipe.push(PREFACE, data('x'));
    await streams[0]!.read();
    const reading = expect(streams[0]!.read()).rejects.toMatchObject({ code: 'peer-unreachable' });
    pipe.pushEnd();
    await reading;
    expect(log.at(-1)).toBe('gone pipe peer-unreachable');
  });

  test('a refusal instead of a preface is reported as the peer not knowing us', () => {
    const { pipe, log } = rig('dialer');
    pipe.push(Buffer.from(frame.REFUSAL));
    expect(log).toEqual(['gone violation peer-rejected']);
  });
});

test('a dialer opens 1000 channels to an acceptor that announces no number, and more once it does', async () => {
  const pipes = [new ScriptPipe()];
  const connection = new ChannelPool({
    peer: 'peer',
    clock: clockWithoutTimeouts(),
    channelsMax: 1002,
    openingMax: 8,
    openPipe: () => Promise.resolve(pipes[pipes.push(new ScriptPipe()) - 1]),
    pipesAreSockets: false,
    release: () => {},
  });
  const greeted = connection.greet(pipes[0]);
  pipes[0].push(PREFACE);
  await greeted;
  const streams = Promise.allSettled(Array.from({ length: 1005 }, () => connection.openStream()));
  await tick();
  expect(pipes).toHaveLength(1000);
  pipes[0].push(Buffer.from('\x03\0\0\0\x0e\0\0\0\0\x05lanes4096', 'latin1'));
  await tick();
  expect(pipes).toHaveLength(1002);
  await connection.close();
  await streams;
});

test('a socket that the peer has given up fails no stream, and the last one in use ends the connection', async () => {
  const pipes = [new ScriptPipe()];
  const connection = new ChannelPool({
    peer: 'peer',
    clock: new TestClock(),
    channelsMax: 8,
    openingMax: 8,
    openPipe: () => Promise.resolve(pipes[pipes.push(new ScriptPipe()) - 1]),
    pipesAreSockets: true,
    release: () => {},
  });
  const greeted = connection.greet(pipes[0]);
  pipes[0].push(PREFACE);
  await greeted;
  const running = await connection.openStream();
  await running.write(Buffer.from('request'));
  const opening = connection.openStream();
  await tick();
  pipes[1].pushEnd();
  await expect(opening).rejects.toMatchObject({ code: 'peer-unreachable' });
  pipes[0].push(data('reply'));
  expect(Buffer.from(await running.read()).toString()).toBe('reply');
  pipes[0].pushEnd();
  expect(errorCodeOf(await connection.closed)).toBe('peer-unreachable');
});

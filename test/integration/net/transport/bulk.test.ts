// Large streams over the native core: the main thread copies none of their bytes, and lent buffers are safe.

import { randomBytes } from 'node:crypto';
import { afterEach, describe, expect, jest, test } from '@jest/globals';
import { bodyBuffers } from '../../../../src/base/core/buffer-pool.ts';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import { KIB, MIB, TRANSPORT_FRAME_BYTES_MAX } from '../../../../src/base/core/limits.ts';
import { nativeCore, QuicEvent, QuicOrder } from '../../../../src/base/native/addon.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { FrameParser } from '../../../../src/net/transport/framing/frame-parser.ts';
import * as frame from '../../../../src/net/transport/framing/frame.ts';
import { generateNodeKey } from '../../../../src/net/transport/node-key.ts';
import { CoreQuic } from '../../../../src/net/transport/quic/quic-core.ts';
import { createQuicTransport } from '../../../../src/net/transport/quic/quic-transport.ts';
import { sendPooled, sha256 } from '../../../support/transport-pair.ts';
import { readAll } from '../../../support/read-all.ts';
import { until } from '../../../support/until.ts';
import fc from '../../../support/fast-check.ts';

const HERE = '127.0.0.1';
const BODY = randomBytes(16 * MIB);
const LOANS = [QuicOrder.LEND, QuicOrder.LEND_BRIEFLY, QuicOrder.STOCK];
const cleanups = [];

/** The core, with counts of what passes between it and the main thread. */
function countedCore() {
  const counts = { writtenBytes: 0, fetchedBytes: 0, loans: 0, briefLoans: 0 };
  const core = {
    ...nativeCore,
    quicOpen: (listener, ...rest) =>
      nativeCore.quicOpen(
        (event, ...values) => {
          if (event === QuicEvent.FILLED || event === QuicEvent.RETURNED) counts.loans -= 1;
          listener(event, ...values);
        },
        ...rest,
      ),
    quicOrder: (...values) => {
      const [, order, , , bytes] = values;
      if (LOANS.includes(order)) counts.loans += 1;
      else for (const part of bytes) counts.writtenBytes += part.length;
      if (order === QuicOrder.LEND_BRIEFLY) counts.briefLoans += 1;
      return nativeCore.quicOrder(...values);
    },
    quicTake: (endpoint, into) => {
      counts.fetchedBytes += into.length;
      nativeCore.quicTake(endpoint, into);
    },
  };
  return { core, counts };
}

async function connected() {
  const { core, counts } = countedCore();
  const options = { membership: () => true, clock: systemClock, logger: silentLogger };
  const [server, client] = [1, 2].map(() =>
    createQuicTransport({ ...options, nodeKey: generateNodeKey() }, core),
  );
  const close = () => Promise.all([client.close(), server.close()]);
  cleanups.push(close);
  const { promise: arrived, resolve } = withResolver();
  const { port } = await server.listen({ host: HERE, port: 0 }, resolve);
  const connection = await client.connect({ host: HERE, port }, server.self);
  return { stream: await connection.openStream(), arrived, connection, counts, close };
}

function withResolver() {
  let resolve;
  return { promise: new Promise((settle) => (resolve = settle)), resolve };
}

/** The reference parser, and what it has reported. Where DATA frames begin and end makes no difference. */
function parsing() {
  const events = [];
  const parser = new FrameParser({
    preface: () => events.push('preface'),
    beginData: () => {},
    data: (bytes) => (Array.isArray(events.at(-1)) ? events.at(-1).push(bytes) : events.push([bytes])),
    window: (credit) => events.push(`window ${credit}`),
    fin: () => events.push('fin'),
    aborted: (reason) => events.push(`abort ${reason.ordinal}`),
  });
  let refusal;
  const untilRefused = (push) => (bytes) => {
    try {
      if (refusal === undefined) push(bytes);
    } catch (error) {
      refusal = error.message;
    }
  };
  return {
    receive: untilRefused((bytes) => parser.push(bytes)),
    receivePayload: untilRefused((bytes) => parser.pushPayload(bytes)),
    result: () => [...events.map((one) => (Array.isArray(one) ? sha256(Buffer.concat(one)) : one)), refusal],
  };
}

const dataFrame = (length) =>
  Buffer.concat([frame.controlFrame(frame.DATA, length), BODY.subarray(0, length)]);

/** Returns a function that opens a QUIC stream without a channel, whose bytes go to `sink`. */
async function rawPipes() {
  const windows = { streamWindowBytes: 8 * MIB, connectionWindowBytes: 8 * MIB, socketBufferBytes: 4 * MIB };
  const limits = { idleTimeoutMs: 60_000, keepAliveMs: 1000, streams: 100, ...windows };
  const library = new CoreQuic(nativeCore, generateNodeKey(), limits);
  const server = await library.listen(HERE, 0);
  cleanups.push(() => Promise.all([library.close(), server.abort()]));
  const [near, far] = await Promise.all([library.dial(HERE, server.port), server.inboundConnection()]);
  return async (sink) => {
    const { promise: ended, resolve } = withResolver();
    void far.inboundPipe().then((pipe) => {
      pipe.start({ ...sink, ended: () => resolve(pipe.destroy()), failed: resolve });
    });
    const pipe = await near.outboundPipe();
    return { pipe, ended, write: (bytes) => new Promise((done) => pipe.write(bytes, done)) };
  };
}

(nativeCore === null ? describe.skip : describe)('a large stream over the native core', () => {
  afterEach(async () => {
    jest.restoreAllMocks();
    await Promise.all(cleanups.splice(0).map((cleanup) => cleanup()));
  });

  test('arrives intact in large pieces, and the main thread copies almost none of it', async () => {
    const { stream, arrived, counts } = await connected();
    const sending = sendPooled(stream, BODY, MIB);
    const far = await arrived;
    const parts = [];
    for (let part = await far.read(); part !== null; part = await far.read()) {
      parts.push(Buffer.from(part));
      bodyBuffers.give(part);
    }
    await sending;
    expect(sha256(Buffer.concat(parts))).toBe(sha256(BODY));
    expect(Math.max(...parts.map(({ length }) => length))).toBeLessThanOrEqual(MIB);
    expect(parts.length).toBeLessThan(BODY.length / TRANSPORT_FRAME_BYTES_MAX);
    expect(counts.writtenBytes).toBeLessThan(KIB);
    // The first pieces of each size come before the stock has a buffer for them.
    expect(counts.fetchedBytes).toBeLessThan(BODY.length / 2);
  });

  test('gives every buffer back once it is over', async () => {
    const { stream, arrived, counts } = await connected();
    await Promise.all([sendPooled(stream, BODY.subarray(0, 4 * MIB), MIB), arrived.then(readAll)]);
    await until(async () => counts.loans === 0);
    expect(counts.loans).toBe(0);
  });

  test.each([
    ['an abort', ({ stream }) => stream.abort(new PredastoreError('cancelled', 'enough'))],
    ['the loss of its connection', ({ connection }) => connection.close()],
    ['the end of the transport', ({ close }) => close()],
  ])('gives a lent buffer back exactly once after %s', async (_what, end) => {
    const pair = await connected();
    const give = jest.spyOn(bodyBuffers, 'give');
    const chunk = bodyBuffers.take(MIB);
    await pair.stream.write(chunk);
    expect(pair.counts.loans).toBe(1);
    await end(pair);
    await until(async () => pair.counts.loans === 0);
    expect(give.mock.calls.filter(([part]) => part.buffer === chunk.buffer)).toHaveLength(1);
  });

  test('does not keep many large buffers for small parts of them', async () => {
    const { stream, arrived, counts } = await connected();
    const partBytes = 128 * KIB;
    const writes = Array.from({ length: 8 }, (_, at) => {
      const buffer = bodyBuffers.take(2 * MIB);
      buffer.set(BODY.subarray(at * partBytes, (at + 1) * partBytes));
      return stream.write(buffer.subarray(0, partBytes));
    });
    const [received] = await Promise.all([arrived.then(readAll), ...writes, stream.end()]);
    expect(sha256(received)).toBe(sha256(BODY.subarray(0, MIB)));
    expect(counts.briefLoans).toBeGreaterThanOrEqual(1);
  });

  test('hands on the part of a frame whose rest does not come', async () => {
    const open = await rawPipes();
    let payloadBytes = 0;
    const { write } = await open({ receive() {}, receivePayload: (part) => (payloadBytes += part.length) });
    await write(Buffer.concat([Buffer.from(frame.PREFACE), dataFrame(200_000).subarray(0, 1005)]));
    await until(async () => payloadBytes > 0);
    expect(payloadBytes).toBe(1000);
  });

  test('is decoded as by the TypeScript parser, whatever its frames and however it is cut', async () => {
    const open = await rawPipes();
    const lengths = [1, 5, 70_000, 200_000, TRANSPORT_FRAME_BYTES_MAX];
    const frames = fc.oneof(
      { arbitrary: fc.constantFrom(...lengths).map(dataFrame), weight: 20 },
      { arbitrary: fc.constant(frame.controlFrame(frame.WINDOW, 9)), weight: 2 },
      { arbitrary: fc.constant(frame.controlFrame(frame.FIN, 0)), weight: 2 },
      { arbitrary: fc.constant(frame.abortFrame(1, new Error('no'))), weight: 1 },
      { arbitrary: fc.constantFrom(0, TRANSPORT_FRAME_BYTES_MAX + 1).map(dataFrame), weight: 1 },
      { arbitrary: fc.uint8Array({ maxLength: 7 }), weight: 1 },
    );
    const cuts = fc.array(fc.integer({ min: -6, max: 6 }), { minLength: 16, maxLength: 16 });
    const property = fc.asyncProperty(fc.array(frames, { maxLength: 14 }), cuts, async (these, shifts) => {
      const parts = [Buffer.from(frame.PREFACE), ...these];
      const wire = Buffer.concat(parts);
      const [native, reference] = [parsing(), parsing()];
      reference.receive(wire);
      const { pipe, ended, write } = await open(native);
      let [sent, boundary] = [0, 0];
      for (const [at, part] of parts.entries()) {
        boundary += part.length;
        const end = Math.max(sent, boundary + shifts[at]);
        await write(wire.subarray(sent, end));
        if (at % 2 === 0) await new Promise((resolve) => setImmediate(resolve));
        sent = end;
      }
      await write(wire.subarray(sent));
      pipe.end();
      await ended;
      expect(native.result()).toEqual(reference.result());
    });
    const { FUZZ_RUNS, FUZZ_SEED } = process.env;
    await fc.assert(property, { numRuns: Number(FUZZ_RUNS || 60), seed: Number(FUZZ_SEED || 1) });
  });
});

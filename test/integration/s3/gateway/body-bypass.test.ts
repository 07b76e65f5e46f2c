// A large body comes past the socket, and the server still sees exactly the requests that the client sent.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:tls';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import { nativeCore } from '../../../../src/base/native/addon.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { Listener } from '../../../../src/s3/gateway/listener.ts';
import { endAfterDraining, expectsContinue, SocketBody } from '../../../../src/s3/gateway/socket-body.ts';
import { until } from '../../../support/until.ts';
import fc from '../../../support/fast-check.ts';

const MIB = 1024 * 1024;
/** A parser that lost its place would find requests in it. */
const BODY = Buffer.concat(
  Array.from({ length: 100_000 }, (_, n) =>
    Buffer.from(`GET /smuggled/${n} HTTP/1.1\r\nHost: x\r\n\r\n0\r\n\r\n`),
  ),
).subarray(0, 4 * MIB);
const md5 = (length) => createHash('md5').update(BODY.subarray(0, length)).digest('hex');

let listener;
let seen;

/** Reads as a PUT does. The headers that begin with `x-` say how. */
async function handle(request, response) {
  const { headers } = request;
  const entry = { url: request.url, bytes: 0, chunks: 0, copies: [] };
  seen.push(entry);
  const onFirstRead = () => expectsContinue(request) && response.writeContinue();
  const idleTimeoutMs = Number(headers['x-idle-ms'] ?? 60_000);
  const body = new SocketBody(request, { clock: systemClock, idleTimeoutMs, onFirstRead });
  const [sender, hash, before] = [{ isSlow: false }, createHash('md5'), request.socket.bytesRead];
  const limit = Number(headers['x-stop-at'] ?? Infinity);
  body.expect(Number(headers['x-payload'] ?? headers['content-length'] ?? 0));
  if (headers['x-keeps'] === undefined) body.borrow(sender);
  try {
    for await (const chunk of limit === 0 ? [] : body) {
      hash.update(chunk);
      entry.bytes += chunk.length;
      entry.chunks += 1;
      recordCopies(request, entry);
      if (headers['x-flaps'] !== undefined) sender.isSlow = entry.chunks % 5 < 2;
      if (entry.bytes >= limit) break;
    }
    entry.outcome = limit === Infinity ? hash.digest('hex') : 'stopped';
  } catch (error) {
    entry.outcome = error.code;
  }
  entry.socketBytes = request.socket.bytesRead - before;
  await body.return();
  response.writeHead(200, { 'Content-Length': 5 }).write('done.');
  await endAfterDraining(request, response, systemClock, false);
}

/** Collects what the parser pushes after the first chunk. */
function recordCopies(request, { chunks, copies }) {
  if (chunks > 1) return;
  const push = request.push.bind(request);
  request.push = (chunk) => {
    if (chunk !== null) copies.push(chunk);
    return push(chunk);
  };
}

function requestOf(url, length, { isChunked = false, headers = {}, chunkBytes = 100_000 } = {}) {
  const framing = isChunked
    ? { 'Transfer-Encoding': 'chunked', 'x-payload': length }
    : { 'Content-Length': length };
  const lines = Object.entries({ Host: 'x', ...framing, ...headers }).map((line) => `${line.join(': ')}\r\n`);
  const parts = [`PUT ${url} HTTP/1.1\r\n${lines.join('')}\r\n`];
  for (let at = 0; at < length; at += chunkBytes) {
    const chunk = BODY.subarray(at, Math.min(length, at + chunkBytes));
    parts.push(...(isChunked ? [`${chunk.length.toString(16)}\r\n`, chunk, '\r\n'] : [chunk]));
  }
  return Buffer.concat([...parts, isChunked ? '0\r\n\r\n' : ''].map((part) => Buffer.from(part)));
}

function dial() {
  const socket = connect({ host: '127.0.0.1', port: listener.port, rejectUnauthorized: false });
  const client = { socket, text: '', replies: () => client.text.split('done.').length - 1 };
  socket.on('data', (data) => (client.text += data)).on('error', () => socket.destroy());
  return client;
}

const outcomes = () => seen.map(({ url, outcome }) => [url, outcome]);

/** CI sets it for the configuration of the packages, in which no branch may be left out. */
const isAsShipped = process.env.TEST_AS_SHIPPED !== undefined;
const canDetach = isAsShipped || 'transfer' in ArrayBuffer.prototype;

// Only the native TLS front has a way past the socket.
(nativeCore === null && !isAsShipped ? describe.skip : describe)('a large body', () => {
  beforeAll(async () => {
    const kind = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-subj', '/CN=x'];
    const pem = execFileSync('openssl', ['req', '-x509', ...kind, '-keyout', '-'], { stdio: 'pipe' });
    const options = { host: '127.0.0.1', port: 0, tls: { key: pem, cert: pem } };
    listener = await Listener.open(handle, { clock: systemClock, logger: silentLogger }, options);
  });
  afterAll(() => listener.close(0));
  beforeEach(() => void (seen = []));

  test.each([false, true])('does not go through the socket (chunked: %s)', async (isChunked) => {
    const client = dial();
    const request = requestOf('/a', 4 * MIB, { isChunked, headers: { Expect: '100-continue' } });
    const headBytes = request.indexOf('\r\n\r\n') + 4;
    client.socket.write(request.subarray(0, headBytes));
    await until(() => client.text.includes('100 Continue'));
    client.socket.write(request.subarray(headBytes));
    await until(() => client.replies() === 1);
    expect(outcomes()).toEqual([['/a', md5(4 * MIB)]]);
    expect(seen[0].socketBytes).toBeLessThan(1000);
    // A copy that was freed has no length. Node.js 20 cannot free one.
    const keptBytes = seen[0].copies.reduce((sum, copy) => sum + copy.length, 0);
    expect(seen[0].copies.length).toBeGreaterThan(0);
    expect(keptBytes < 1000).toBe(!isChunked && canDetach);
    expect(seen[0].copies.some((copy) => copy.buffer.detached)).toBe(!isChunked && canDetach);
    client.socket.destroy();
  });

  test('ends where its headers say, among pipelined requests of any kind', async () => {
    const request = fc.record({
      length: fc.oneof(fc.nat(2000), fc.integer({ min: 380_000, max: 2_500_000 }), fc.constant(MIB)),
      isChunked: fc.boolean(),
      chunkBytes: fc.constantFrom(999, 65_536, 3 * MIB),
      headers: fc.constantFrom(
        {},
        {},
        { 'x-flaps': 1 },
        { 'x-keeps': 1 },
        { 'x-stop-at': 0 },
        { 'x-stop-at': 200_000 },
      ),
    });
    const requests = fc.array(request, { minLength: 1, maxLength: 6 });
    const property = fc.asyncProperty(requests, fc.boolean(), async (all, isHalfClosed) => {
      seen = [];
      const client = dial();
      client.socket.write(Buffer.concat(all.map((one, n) => requestOf(`/${n}`, one.length, one))));
      if (isHalfClosed) client.socket.end();
      await until(() => client.replies() === all.length || client.socket.destroyed);
      client.socket.destroy();
      const expected = all.map(({ length, headers }, n) => [
        `/${n}`,
        'x-stop-at' in headers ? 'stopped' : md5(length),
      ]);
      expect(outcomes()).toEqual(expected);
    });
    await fc.assert(property, { seed: Number(process.env.FUZZ_SEED || 60), numRuns: 30, endOnFailure: true });
  });

  test('reaches its reader while the sender pauses, and times out when it stays silent', async () => {
    const client = dial();
    const request = requestOf('/a', 4 * MIB, { headers: { 'x-idle-ms': 2000 } });
    client.socket.write(request.subarray(0, request.length - 4 * MIB + 1_500_001));
    await until(() => seen[0]?.outcome !== undefined);
    expect(seen).toMatchObject([{ bytes: 1_500_001, outcome: 'body-stalled' }]);
    client.socket.destroy();
  });

  test.each(['end', 'destroy'])('is incomplete if the client calls %s in the middle', async (how) => {
    const client = dial();
    client.socket.write(requestOf('/a', 4 * MIB).subarray(0, 1_500_000));
    await until(() => seen[0]?.bytes > MIB);
    client.socket[how]();
    await until(() => seen[0].outcome !== undefined);
    expect(outcomes()).toEqual([['/a', 'body-incomplete']]);
    client.socket.destroy();
  });

  test('with broken chunks ends the connection', async () => {
    const client = dial();
    const request = requestOf('/a', 4 * MIB, { isChunked: true });
    request.write('zz', request.indexOf('\r\n186a0\r\n', 2 * MIB) + 2);
    const closed = new Promise((resolve) => client.socket.once('close', resolve));
    client.socket.write(request);
    await closed;
    await until(() => seen[0].outcome !== undefined);
    expect(outcomes()).toEqual([['/a', 'body-incomplete']]);
  });

  test('that is shorter than announced ends with its last chunk', async () => {
    const client = dial();
    client.socket.write(requestOf('/a', 1_500_000, { isChunked: true, headers: { 'x-payload': 4 * MIB } }));
    await once(client.socket, 'data');
    client.socket.write(requestOf('/b', 10));
    await until(() => client.replies() === 2);
    expect(outcomes()).toEqual([
      ['/a', md5(1_500_000)],
      ['/b', md5(10)],
    ]);
    client.socket.destroy();
  });
});

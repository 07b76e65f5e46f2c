// InvalidRequest, which SDKs do not retry, is sent only for bytes that are not HTTP, and says what is wrong.

import { once } from 'node:events';
import { connect as connectTcp } from 'node:net';
import { text } from 'node:stream/consumers';
import { connect } from 'node:tls';
import { afterEach, expect, test } from '@jest/globals';
import { Listener } from '../../../../../src/s3/gateway/listener.ts';
import { systemClock } from '../../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../../src/base/platform/log.ts';
import { createAuthority } from '../../../../support/endpoint-relay.ts';
import { until } from '../../../../support/until.ts';

let listener;
afterEach(() => listener.close(100));

async function open(context, options = {}) {
  listener = await Listener.open(
    (_request, response) => response.end('served'),
    { clock: systemClock, logger: silentLogger, ...context },
    { host: '127.0.0.1', port: 0, ...options },
  );
  const socket = connectTcp(listener.port, '127.0.0.1').on('error', () => undefined);
  await once(socket, 'connect');
  return socket;
}

/** Node.js terminates TLS, as it does without the native core. */
async function withoutFront() {
  return { tls: await (await createAuthority()).issue('guest'), openFront: () => Promise.resolve(undefined) };
}

/** Resolves with the reply to a valid request, or with '' if the connection is closed instead. */
function replyOn(socket) {
  if (socket.destroyed) return '';
  const secured = connect({ socket, rejectUnauthorized: false });
  secured.write('GET / HTTP/1.1\r\nHost: store\r\nConnection: close\r\n\r\n');
  return text(secured).catch(() => '');
}

test('a client that misses the handshake timeout is disconnected, and its valid request gets no 400', async () => {
  const failures = [];
  const handshakeFailures = { record: ({ reason }) => failures.push(reason) };
  const socket = await open({ handshakeFailures }, await withoutFront());
  await until(async () => failures.length > 0, 100_000);
  expect(await replyOn(socket)).toBe('');
  expect(failures).toEqual(['timeout']);
}, 120_000);

test('a connection that is never used gets 408, whatever terminates its TLS', async () => {
  const fallback = await withoutFront();
  const listeners: Listener[] = [];
  const replies: Promise<string>[] = [];
  for (const options of [{}, { tls: fallback.tls }, fallback]) {
    const socket = await open({}, options);
    listeners.push(listener);
    replies.push(text(options.tls ? connect({ socket, rejectUnauthorized: false }) : socket));
  }
  try {
    for (const reply of replies) expect(await reply).toMatch(/^HTTP\/1.1 408 Request Timeout\r/);
  } finally {
    await Promise.all(listeners.slice(0, -1).map((other) => other.close(100)));
  }
}, 120_000);

test('the handshake timeout does not count the time in which the node itself was stalled', async () => {
  const timeouts = [];
  const withoutLag = { after: (delayMs) => (timeouts.push(delayMs), { cancel: () => timeouts.pop() }) };
  const clock = Object.create(systemClock, { withoutLag: { value: withoutLag } });
  const socket = await open({ clock }, await withoutFront());
  await until(async () => timeouts.length > 0);
  expect(await replyOn(socket)).toMatch(/^HTTP\/1.1 200/);
  expect(timeouts).toEqual([]);
});

test('bytes that are not HTTP get the reason in the reply and in the log', async () => {
  const warnings = [];
  const socket = await open({
    logger: { ...silentLogger, warn: (_message, fields) => warnings.push(fields) },
  });
  socket.write('GET / HTTP/1.1\r\nContent-Length: secret\r\n\r\n');
  expect(await text(socket)).toMatch(/<Code>InvalidRequest<.*not valid HTTP.*Content-Length/);
  expect(warnings).toMatchObject([{ reason: 'HPE_INVALID_CONTENT_LENGTH', peer: '127.0.0.1' }]);
  expect(JSON.stringify(warnings)).not.toContain('secret');
});

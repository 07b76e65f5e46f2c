// The native core answers a published question by itself, and never with an answer that was replaced.

import { afterEach, describe, expect, test } from '@jest/globals';
import { nativeCore } from '../../../../src/base/native/addon.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { generateNodeKey } from '../../../../src/net/transport/node-key.ts';
import { CoreQuic } from '../../../../src/net/transport/quic/quic-core.ts';
import { createQuicTransport } from '../../../../src/net/transport/quic/quic-transport.ts';
import { echo } from '../../../support/transport-pair.ts';

const HOST = '127.0.0.1';
const opened = [];
afterEach(() => Promise.all(opened.splice(0).map((close) => close())));

function transport(core) {
  const options = { membership: () => true, clock: systemClock, logger: silentLogger };
  const created = createQuicTransport({ nodeKey: generateNodeKey(), ...options }, core);
  opened.push(() => created.close());
  return created;
}

async function connected(acceptorCore = nativeCore) {
  const [client, server] = [transport(nativeCore), transport(acceptorCore)];
  const listener = await server.listen({ host: HOST, port: 0 }, echo);
  return { listener, connection: await client.connect({ host: HOST, port: listener.port }, server.self) };
}

const entry = (question, answer) => ({ question: Buffer.from(question), answer: Buffer.from(answer) });
const lookUp = (connection, question) =>
  new Promise((resolve) => connection.lookUp(Buffer.from(question), (answer) => resolve(answer?.toString())));

(nativeCore === null ? describe.skip : describe)('lookups, which need the native core', () => {
  test('only the published question has an answer, until it is withdrawn', async () => {
    const { listener, connection } = await connected();
    expect(await lookUp(connection, 'position')).toBeUndefined();
    listener.publish(entry('position', '7'));
    expect(await lookUp(connection, 'position')).toBe('7');
    expect(await lookUp(connection, 'positio')).toBeUndefined();
    listener.publish(undefined);
    expect(await lookUp(connection, 'position')).toBeUndefined();
  });

  test('a lookup never gets the answer to an earlier one that was cancelled', async () => {
    const { listener, connection } = await connected();
    const late = [];
    for (let round = 0; round < 200; round += 1) {
      connection.lookUp(Buffer.from('position'), (answer) => late.push(answer))();
      await new Promise(setImmediate);
      listener.publish(entry('position', String(round)));
      expect(await lookUp(connection, 'position')).toBe(String(round));
    }
    expect(late).toEqual([]);
  });

  test('a peer without the core is known to have no answer', async () => {
    const { listener, connection } = await connected(null);
    listener.publish(entry('position', '7'));
    expect(await lookUp(connection, 'position')).toBeUndefined();
  });

  test('a peer that was not admitted gets no answer', async () => {
    const windows = { streamWindowBytes: 65_536, connectionWindowBytes: 65_536, socketBufferBytes: 65_536 };
    const limits = { idleTimeoutMs: 30_000, keepAliveMs: 0, streams: 4, ...windows };
    const [client, host] = [0, 1].map(() => new CoreQuic(nativeCore, generateNodeKey(), limits));
    const server = await host.listen(HOST, 0);
    opened.push(
      () => client.close(),
      () => server.abort(),
    );
    server.publish(entry('position', '7'));
    const connection = await client.dial(HOST, server.port);
    const accepted = await server.inboundConnection();
    const early = [];
    connection.lookUp(Buffer.from('position'), (answer) => early.push(answer));
    // The stream arrives after the question.
    (await connection.outboundPipe()).write(Buffer.from('x'), () => undefined);
    await accepted.inboundPipe();
    accepted.allowLookups();
    await new Promise(setImmediate);
    expect(await lookUp(connection, 'position')).toBe('7');
    expect(early).toEqual([]);
  });
});

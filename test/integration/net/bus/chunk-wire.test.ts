// The short way of chunks over a real server: beside the library's own messages, and again after a reconnect.

import { afterAll, beforeAll, beforeEach, expect, test } from '@jest/globals';
import { connect } from '@nats-io/transport-node';

import { bodyBuffers } from '../../../../src/base/core/buffer-pool.ts';
import type { ChunkPiece } from '../../../../src/net/bus/body/chunk-filter.ts';
import { ChunkWire, connectWired } from '../../../../src/net/bus/body/chunk-wire.ts';
import { BulkLink } from '../../../../src/net/bus/body/bulk-link.ts';
import { BusFixture, patternBytes } from '../../../support/bus-fixture.ts';
import { startNats, type TestNats } from '../../../support/nats-server.ts';
import { until } from '../../../support/until.ts';

const BASE = '_INBOX.wire.';
let nats: TestNats;
let wire: ChunkWire;
let pieces: ChunkPiece[];

beforeAll(async () => {
  nats = await startNats();
});
afterAll(async () => nats.stop());
beforeEach(() => {
  pieces = [];
  wire = new ChunkWire(BASE);
  wire.onPiece = (piece) => pieces.push({ ...piece, bytes: Buffer.from(piece.bytes) });
});

const bytesOf = (): Buffer => Buffer.concat(pieces.map(({ bytes }) => bytes));

test('chunks are sent and received in order among other messages, also after a server restart', async () => {
  const connection = await connectWired({ servers: [...nats.urls], reconnectTimeWait: 50 }, wire);
  try {
    const heard: string[] = [];
    connection.subscribe(`${BASE}>`, {
      callback: (_, msg) => void heard.push(`${msg.subject} ${msg.string()}`),
    });
    for (const round of [1, 2]) {
      const big = patternBytes(100_000, round);
      pieces = [];
      heard.length = 0;
      // A flush that waits while the connection breaks fails: the library has not noticed the restart, or is on its way back.
      await until(() => connection.flush().then(() => true));
      connection.publish(`${BASE}a.note`, 'before');
      await connection.flush();
      expect(wire.send(`${BASE}a`, 'r.1', big)).toBe(true);
      expect(wire.send(`${BASE}a`, 'r.2', Buffer.from('small'))).toBe(true);
      connection.publish(`${BASE}a`, 'no reply, so no chunk');
      await until(() => heard.length === 2);
      expect(heard).toEqual([`${BASE}a.note before`, `${BASE}a no reply, so no chunk`]);
      expect(bytesOf()).toEqual(Buffer.concat([big, Buffer.from('small')]));
      expect(pieces.filter(({ isFirst }) => isFirst).map(({ reply }) => reply)).toEqual(['r.1', 'r.2']);
      if (round === 1) await nats.server.restart();
    }
  } finally {
    await connection.close();
  }
  expect(wire.send(`${BASE}a`, 'r.3', Buffer.from('late'))).toBe(false);
});

test('every server is checked, also if the application opens connections of its own', async () => {
  let checks = 0;
  const servers = [...nats.urls];
  const checked = connectWired({ servers, reconnectTimeWait: 50, checkServer: () => void (checks += 1) });
  const [connection, own] = await Promise.all([checked, connect({ servers })]);
  try {
    expect(checks).toBe(1);
    await connection.reconnect();
    await until(() => checks === 2);
  } finally {
    await Promise.all([connection.close(), own.close()]);
  }
});

test('the buffer of a chunk is reused, but only after the socket has written it', async () => {
  const connection = await connectWired({ servers: [...nats.urls] }, wire);
  try {
    const chunk = bodyBuffers.take(100_000);
    const isReused = () => bodyBuffers.take(chunk.length).buffer === chunk.buffer;
    wire.send(`${BASE}a`, 'r.1', chunk);
    expect(isReused()).toBe(false);
    await connection.flush();
    expect(isReused()).toBe(true);
  } finally {
    await connection.close();
  }
});

test('a chunk goes to exactly the subject that was checked, also if that is not ASCII', async () => {
  const connection = await connectWired({ servers: [...nats.urls] }, wire);
  try {
    const heard: string[] = [];
    connection.subscribe('peer.>', { callback: (_, msg) => void heard.push(msg.subject) });
    await connection.flush();
    // The low byte of U+012E is a dot, and that of other letters is a space or a line end.
    wire.send('peer.a\u012eb', 'r.1', Buffer.from('chunk'));
    await until(() => heard.length === 1);
    expect(heard).toEqual(['peer.a\u012eb']);
  } finally {
    await connection.close();
  }
});

test('a body stream fails at once if the server denies its subscription', async () => {
  const user = 'user: a, password: b, permissions: { subscribe: { deny: "deaf.>" } }';
  const strict = await startNats({ config: `authorization { users: [{ ${user} }] }` });
  const fixture = new BusFixture(strict.urls);
  try {
    const bus = await fixture.bus('deaf', { auth: { kind: 'password', user: 'a', password: 'b' } });
    const refusal = { code: 'peer-unreachable', message: expect.stringMatching(/for body streams/) };
    await expect(BulkLink.open(bus, 'deaf')).rejects.toMatchObject(refusal);
    await expect(BulkLink.open(bus, 'heard')).resolves.toBeInstanceOf(BulkLink);
  } finally {
    await fixture.close();
    await strict.stop();
  }
});

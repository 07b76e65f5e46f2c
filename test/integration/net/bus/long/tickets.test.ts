// Bodies past NATS: a real nats-server, real QUIC on loopback, and the node's own listener for clients.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createHash } from 'node:crypto';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import {
  END_RECORD_BYTES_MAX,
  PipeReader,
  readAdmission,
  ticketFrame,
} from '../../../../../src/net/bus/body/byte-pipe.ts';
import type { Client } from '../../../../../src/net/client/client.ts';
import { QuicBodyClient } from '../../../../../src/net/client/quic-body-client.ts';
import { TICKETS_PER_CLIENT_MAX } from '../../../../../src/base/core/limits.ts';
import { startTickets, type TicketListener } from '../../../../../src/net/start-tickets.ts';
import { systemClock } from '../../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../../src/base/platform/metrics.ts';
import { systemRandom } from '../../../../../src/base/platform/random.ts';
import { createTransport } from '../../../../../src/net/transport/create-transport.ts';
import { generateNodeKey } from '../../../../../src/net/transport/node-key.ts';
import type { Transport, TransportStream } from '../../../../../src/net/transport/transport.ts';
import { BusFixture, CONTEXT, inPieces, patternBytes } from '../../../../support/bus-fixture.ts';
import { startNats, type TestNats } from '../../../../support/nats-server.ts';
import { call, request } from '../../../../support/plain-s3.ts';
import { until } from '../../../../support/until.ts';

const MIB = 1024 * 1024;
const HERE = '127.0.0.1';
const runtime = { clock: systemClock, random: systemRandom, logger: silentLogger, metrics: noMetrics };

let nats: TestNats;
let fixture: BusFixture;
let listener: TicketListener;
let way: QuicBodyClient;
let client: Client;

beforeAll(async () => {
  nats = await startNats();
});
afterAll(async () => nats.stop());
beforeEach(async () => {
  fixture = new BusFixture(nats.urls);
  listener = await startTickets({ host: HERE, port: await freeUdpPort() }, runtime);
  await fixture.node(1, { tickets: listener.registry });
  way = await QuicBodyClient.open(systemClock, silentLogger);
  client = await fixture.client({ quic: way });
});
afterEach(async () => {
  await way.close();
  await fixture.close();
  await listener.close();
});

async function freeUdpPort(): Promise<number> {
  const socket = createSocket('udp4').bind(0, HERE);
  await once(socket, 'listening');
  const { port } = socket.address();
  await new Promise<void>((resolve) => socket.close(resolve));
  return port;
}

async function put(key: string, bytes: Buffer, pieces = inPieces(bytes, 100_000)): Promise<unknown> {
  const digest = createHash('sha256').update(bytes).digest();
  const body = {
    lengthBytes: bytes.length,
    bytes: pieces,
    announced: ['sha256'] as const,
    claims: () => [{ algorithm: 'sha256', digest } as const],
  };
  const { result } = await client.call('PutObject', { Bucket: 'b', Key: key }, { context: CONTEXT, body });
  return result;
}

async function get(key: string): Promise<Buffer> {
  const { body } = await client.call('GetObject', { Bucket: 'b', Key: key }, { context: CONTEXT });
  const parts: Uint8Array[] = [];
  for await (const part of body!.bytes) parts.push(Uint8Array.from(part));
  return Buffer.concat(parts);
}

/** Bytes that the nats-server took from its clients. */
async function bytesOverNats(): Promise<number> {
  const { in_bytes: bytes } = (await (await fetch(`${nats.server.monitorUrl}/varz`)).json()) as {
    in_bytes: number;
  };
  return bytes;
}

describe('a client with QUIC and a node that grants tickets', () => {
  test('bodies bypass NATS in both directions, intact and with their digests; small ones stay inline', async () => {
    const bytes = patternBytes(24 * MIB + 17);
    const before = await bytesOverNats();
    await put('large', bytes);
    expect(fixture.store.objects.get('large')?.equals(bytes)).toBe(true);
    expect(fixture.store.calls[0]?.body?.claims().map(({ algorithm }) => algorithm)).toEqual(['sha256']);
    expect((await get('large')).equals(bytes)).toBe(true);
    await put('small', bytes.subarray(0, 1000));
    expect((await get('small')).equals(bytes.subarray(0, 1000))).toBe(true);
    expect((await bytesOverNats()) - before).toBeLessThan(MIB);
    expect(listener.registry.open).toBe(0);
    expect(fixture.store.openReads).toBe(0);
  });

  test('all bodies arrive, over QUIC or NATS, when there are more of them than tickets', async () => {
    const bytes = patternBytes(3 * MIB);
    const keys = Array.from({ length: TICKETS_PER_CLIENT_MAX + 8 }, (_, at) => `k${at}`);
    await Promise.all(keys.map((key) => put(key, bytes)));
    for (const read of await Promise.all(keys.map(get))) expect(read.equals(bytes)).toBe(true);
    expect(listener.registry.open).toBe(0);
  });

  test('a slow reader applies back-pressure to the node, and one that stops releases it', async () => {
    fixture.store.objects.set('large', patternBytes(64 * MIB));
    const { body } = await client.call('GetObject', { Bucket: 'b', Key: 'large' }, { context: CONTEXT });
    for await (const part of body!.bytes) {
      expect(part.length).toBeGreaterThan(0);
      break;
    }
    await until(() => fixture.store.openReads === 0);
    await put('after', patternBytes(MIB));
  });

  test('a source that fails, or is too short or too long, leaves nothing behind', async () => {
    const bytes = patternBytes(4 * MIB);
    async function* failing(): AsyncGenerator<Uint8Array> {
      yield* inPieces(bytes.subarray(0, MIB), 64 * 1024);
      throw new Error('the disk of the caller');
    }
    await expect(put('k', bytes, failing())).rejects.toMatchObject({ name: 'S3Error' });
    await expect(put('k', bytes, inPieces(bytes.subarray(1), 100_000))).rejects.toMatchObject({
      code: 'IncompleteBody',
    });
    const more = Buffer.concat([bytes, bytes.subarray(0, 1)]);
    await expect(put('k', bytes, inPieces(more, 100_000))).rejects.toMatchObject({ name: 'S3Error' });
    await until(() => fixture.store.calls.length === 3);
    expect(fixture.store.objects.has('k')).toBe(false);
    await put('k', bytes);
  });

  test('a handler that refuses mid-transfer returns its own error message', async () => {
    fixture.store.beforeRead = () => Promise.reject(new Error('no'));
    await expect(put('k', patternBytes(32 * MIB))).rejects.toMatchObject({ code: 'InternalError' });
    fixture.store.beforeRead = () => Promise.resolve();
    await put('k', patternBytes(MIB));
  });

  test('a node that is unreachable over QUIC causes one delay, and the body goes over NATS', async () => {
    await listener.close();
    const bytes = patternBytes(2 * MIB);
    await put('k', bytes);
    expect((await get('k')).equals(bytes)).toBe(true);
    // It is not dialled again meanwhile: the pause is not paid by every body.
    const startedMs = performance.now();
    for (let at = 0; at < 8; at += 1) await put(`k${at}`, patternBytes(MIB));
    expect(performance.now() - startedMs).toBeLessThan(8 * 1_500);
  });
});

describe('a client that', () => {
  let transport: Transport;

  beforeEach(() => {
    transport = clientTransport();
  });
  afterEach(() => transport.close());

  function clientTransport(): Transport {
    const nodeKey = generateNodeKey();
    return createTransport({
      kind: 'quic',
      nodeKey,
      membership: () => true,
      clock: systemClock,
      logger: silentLogger,
    });
  }

  interface Offer {
    readonly ack: string;
    readonly quic?: { readonly address: string; readonly peer: string; readonly ticket: string };
  }

  /** What the node offers a caller of this identity. */
  async function offered(client: string): Promise<Required<Offer>> {
    fixture.store.objects.set('large', patternBytes(2 * MIB));
    const reply = await request(await fixture.plain(), 's3.getobject', '{"Bucket":"b","Key":"large"}', {
      'S3-Accept': JSON.stringify({ v: 1, stream: true, quic: client }),
    });
    return JSON.parse(reply.headers!.get('S3-Body')) as Required<Offer>;
  }

  async function open({ quic }: Required<Offer>, by = transport): Promise<TransportStream> {
    const [host, port] = quic.address.split(':');
    return (await by.connect({ host: host!, port: Number(port) }, quic.peer)).openStream();
  }

  const frameOf = ({ quic }: Required<Offer>, to = '_INBOX.client'): Buffer =>
    ticketFrame(Buffer.from(quic.ticket, 'base64url'), to);

  test('presents its ticket gets the body and its end record', async () => {
    const offer = await offered(transport.self);
    const stream = await open(offer);
    await stream.end(frameOf(offer));
    const reader = new PipeReader(stream);
    await readAdmission(reader);
    expect((await reader.exactly(2 * MIB)).equals(patternBytes(2 * MIB))).toBe(true);
    const end = JSON.parse((await reader.all(END_RECORD_BYTES_MAX)).toString()) as object;
    expect(end).toEqual({ chunks: 0, bytes: 2 * MIB });
    await call(await fixture.plain(), 's3.headbucket', { Bucket: 'b' });
  });

  test('has no ticket is refused', async () => {
    const offer = await offered(transport.self);
    const unknownPeer = clientTransport();
    await expect(open(offer, unknownPeer)).rejects.toMatchObject({ code: 'peer-rejected' });
    await unknownPeer.close();
  });

  test('holds the ticket of another client gets nothing, and the ticket stays valid', async () => {
    const other = clientTransport();
    const theirs = await offered(other.self);
    await offered(transport.self); // lets us in
    const stolen = await open(theirs);
    await stolen.end(frameOf(theirs));
    await expect(stolen.read()).rejects.toMatchObject({ code: 'stream-aborted' });
    const own = await open(theirs, other);
    await own.end(frameOf(theirs));
    await readAdmission(new PipeReader(own));
    await other.close();
  });

  test('reuses a ticket, uses it after the body began over NATS, or forges one gets nothing', async () => {
    const offer = await offered(transport.self);
    const first = await open(offer);
    await first.end(frameOf(offer));
    await readAdmission(new PipeReader(first));
    const again = await offered(transport.self);
    for (const frame of [frameOf(offer), ticketFrame(Buffer.alloc(32, 7), '_INBOX.client')]) {
      const stream = await open(again);
      await stream.end(frame);
      await expect(stream.read()).rejects.toMatchObject({ code: 'stream-aborted' });
    }
    const nc = await fixture.plain();
    const begun = nc.subscribe('_INBOX.client.data', { max: 1 });
    nc.publish(`${again.ack}.0`, '', { reply: '_INBOX.client.data' });
    for await (const chunk of begun) expect(chunk.data.length).toBeGreaterThan(0);
    const late = async (): Promise<unknown> => {
      const stream = await open(again);
      await stream.end(frameOf(again));
      return stream.read();
    };
    // Who has no good ticket left is not let in, and may hear of it at any of these steps.
    const code = expect.stringMatching(/^(peer-rejected|stream-aborted)$/);
    await expect(late()).rejects.toMatchObject({ code });
  });

  test('sends an oversized frame or names a foreign subject is disconnected', async () => {
    const offer = await offered(transport.self);
    const aims = ['$JS.API.STREAM.DELETE.KV_s3', 's3.putobject', 'a b', '*'].map((to) => frameOf(offer, to));
    for (const frame of [...aims, Buffer.alloc(35, 0xff), Buffer.alloc(100_000, 1)]) {
      const stream = await open(offer);
      await stream.write(frame);
      await expect(stream.read()).rejects.toMatchObject({ code: 'stream-aborted' });
    }
    expect(listener.registry.open).toBe(1);
  });
});

// Two members of a little cluster, connected by one kind of transport; everything is closed at the end.

import { createHash } from 'node:crypto';
import { bodyBuffers } from '../../src/base/core/buffer-pool.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { systemClock } from '../../src/base/platform/clock.ts';
import { createTransport } from '../../src/net/transport/create-transport.ts';
import { generateNodeKey, type NodeKey } from '../../src/net/transport/node-key.ts';
import { createPipeTransport, PipeNetwork } from './pipe-transport.ts';
import type {
  PeerFilter,
  StreamHandler,
  Transport,
  TransportConnection,
  TransportListener,
  TransportStream,
} from '../../src/net/transport/transport.ts';

export const TRANSPORT_KINDS = ['quic', 'tls', 'pipe'] as const;
export type TransportKind = (typeof TRANSPORT_KINDS)[number];

export interface TransportPair {
  readonly server: Transport;
  readonly client: Transport;
  readonly listener: TransportListener;
  readonly connection: TransportConnection;
  readonly members: Set<string>;
  close(): Promise<void>;
}

export function newTransport(
  kind: TransportKind,
  membership: PeerFilter,
  network: PipeNetwork,
  nodeKey: NodeKey = generateNodeKey(),
): Transport {
  const options = { nodeKey, membership, clock: systemClock, logger: silentLogger };
  return kind === 'pipe' ? createPipeTransport(options, network) : createTransport({ ...options, kind });
}

export async function transportPair(kind: TransportKind, onStream: StreamHandler): Promise<TransportPair> {
  const network = new PipeNetwork();
  const members = new Set<string>();
  const server = newTransport(kind, (peer) => members.has(peer), network);
  const client = newTransport(kind, (peer) => members.has(peer), network);
  members.add(server.self).add(client.self);
  const listener = await server.listen({ host: '127.0.0.1', port: 0 }, onStream);
  const connection = await client.connect({ host: '127.0.0.1', port: listener.port }, server.self);
  const close = async (): Promise<void> => {
    await client.close();
    await server.close();
  };
  return { server, client, listener, connection, members, close };
}

/** Sends from pooled buffers, and overwrites whatever the pool hands out next, as another request would. */
export async function sendPooled(
  stream: TransportStream,
  body: Uint8Array,
  chunkBytes: number,
): Promise<void> {
  for (let at = 0; at < body.length; at += chunkBytes) {
    const chunk = bodyBuffers.take(Math.min(chunkBytes, body.length - at));
    chunk.set(body.subarray(at, at + chunk.length));
    await stream.write(chunk);
    bodyBuffers.give(chunk);
    bodyBuffers.give(bodyBuffers.take(chunk.length).fill(0));
  }
  await stream.end();
}

export function sha256(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex');
}

/** Sends everything back. */
export function echo(stream: TransportStream): void {
  const work = async (): Promise<void> => {
    for (let part = await stream.read(); part !== null; part = await stream.read()) await stream.write(part);
    await stream.end();
  };
  work().catch((error: unknown) => stream.abort(error as Error));
}

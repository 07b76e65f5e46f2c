// Two clients for the NodeStatus port: the native core's, and the Go program in node-status-client/.

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { nativeCore, QuicRole } from '../../src/base/native/addon.ts';
import { CoreEndpoint, numbersOf, type CoreConnection } from '../../src/net/transport/quic/quic-core.ts';

const GO_CLIENT = fileURLToPath(new URL('../../.cache/node-status-client', import.meta.url));
export const STATUS_REQUEST = Buffer.from('00001005000000027b7d', 'hex');
export const hasGoClient = existsSync(GO_CLIENT);
export const GO_CLIENT_HINT = 'SKIPPED: the NodeStatus client needs Go 1.26 and `make test-tools`\n';

export async function probeWithGo(address: string, caFile: string): Promise<Record<string, unknown>> {
  const { stdout } = await promisify(execFile)(GO_CLIENT, [address, caFile]);
  return JSON.parse(stdout) as Record<string, unknown>;
}

/** The caller aborts it. */
export function statusClient(ca: Buffer, alpn = 'mulga-repl-v1'): CoreEndpoint {
  const numbers = numbersOf({
    handshakeTimeoutMs: 30_000,
    idleTimeoutMs: 30_000,
    keepAliveMs: 1_000,
    streams: 0,
    streamWindowBytes: 65_536,
    connectionWindowBytes: 65_536,
    socketBufferBytes: 1024 * 1024,
  });
  const trust = { certificate: ca, key: Buffer.alloc(0) };
  return new CoreEndpoint(nativeCore!, trust, numbers, { ip: '127.0.0.1', role: QuicRole.VISITOR, alpn });
}

/** Sends one request and returns the reply. Rejects if the server resets the stream. */
export async function request(connection: CoreConnection, bytes: Buffer = STATUS_REQUEST): Promise<unknown> {
  const pipe = await connection.outboundPipe();
  const pieces: Uint8Array[] = [];
  await new Promise<void>((ended, failed) => {
    pipe.start({ receive: (piece) => pieces.push(piece), ended, failed });
    pipe.write(bytes, () => pipe.end());
  });
  return JSON.parse(Buffer.concat(pieces).toString());
}

export async function probe(host: string, port: number, ca: Buffer): Promise<unknown> {
  const client = statusClient(ca);
  try {
    return await request(await client.dial(host, port, host));
  } finally {
    await client.abort();
  }
}

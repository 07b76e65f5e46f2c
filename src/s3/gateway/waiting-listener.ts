// Answers on the S3 port while the node has no gateway yet, so that `/-/readyz` and `predastore status` can
// say why. A container that has yet to find its cluster has no other listener than the one here.

import { once } from 'node:events';
import {
  createServer,
  type IncomingMessage,
  type RequestListener,
  type Server,
  type ServerResponse,
} from 'node:http';
import { createServer as createSecureServer, type ServerOptions } from 'node:https';
import type { Socket } from 'node:net';
import { lagFree, type Clock } from '../../base/platform/clock.ts';
import { MINIO_PROBES, minioProbeOf } from './minio/health-checks.ts';
import { refuseAsWaiting } from './request-gate.ts';

/** Every connection carries one request. */
const CONNECTIONS_MAX = 256;
const CONNECTION_LIFETIME_MS = 10_000;

export interface WaitingListenerOptions {
  readonly host: string;
  readonly port: number;
  /** Absent: plain HTTP. */
  readonly tls: Pick<ServerOptions, 'cert' | 'key' | 'minVersion'> | undefined;
  readonly reason: () => string;
  readonly clock: Clock;
}

/** Answers health checks. Every other request gets 503, which clients retry. */
export function answerWhileWaiting(request: IncomingMessage, response: ServerResponse, reason: string): void {
  const probe = minioProbeOf(request) ?? request.url ?? '';
  if (probe === '/-/healthz' || probe === MINIO_PROBES.live) sendLine(response, 200, 'ok');
  else if (probe.startsWith('/-/readyz')) sendLine(response, 503, reason);
  else refuseAsWaiting(response);
}

function sendLine(response: ServerResponse, status: number, line: string): void {
  const body = Buffer.from(`${line}\n`);
  const headers = { 'Content-Type': 'text/plain', 'Content-Length': body.length, Connection: 'close' };
  response.writeHead(status, headers).end(body);
}

/** Resolves with the function that closes the listener. */
export async function listenWhileWaiting(options: WaitingListenerOptions): Promise<() => Promise<void>> {
  const { host, port, tls, reason, clock } = options;
  const answer: RequestListener = (request, response) => answerWhileWaiting(request, response, reason());
  const server: Server = tls === undefined ? createServer(answer) : createSecureServer(tls, answer);
  server.maxConnections = CONNECTIONS_MAX;
  const sockets = new Set<Socket>();
  server.on('connection', (socket) => {
    const timer = lagFree(clock).after(CONNECTION_LIFETIME_MS, () => socket.destroy());
    sockets.add(socket);
    socket.once('close', () => {
      timer.cancel();
      sockets.delete(socket);
    });
  });
  await once(server.listen({ host, port, exclusive: true }), 'listening');
  return async () => {
    const closed = once(server.close(), 'close');
    for (const socket of sockets) socket.destroy();
    await closed;
  };
}

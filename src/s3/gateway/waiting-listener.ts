// Answers on the S3 port while the node waits for its peers and has no gateway yet, so that `/-/readyz` and
// `predastore status` can say why. S3 requests get 503, which clients retry.

import { once } from 'node:events';
import { createServer, type RequestListener, type Server } from 'node:http';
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

/** Resolves with the function that closes the listener. */
export async function listenWhileWaiting(options: WaitingListenerOptions): Promise<() => Promise<void>> {
  const { host, port, tls, reason, clock } = options;
  const answer: RequestListener = (request, response) => {
    const { url } = request;
    const isLiveProbe = url === '/-/healthz' || minioProbeOf(request) === MINIO_PROBES.live;
    const headers = { 'Content-Type': 'text/plain', Connection: 'close' };
    if (isLiveProbe) response.writeHead(200, headers).end('ok\n');
    else if (url === '/-/readyz') response.writeHead(503, headers).end(`${reason()}\n`);
    else refuseAsWaiting(response);
  };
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

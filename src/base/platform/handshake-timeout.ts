// Limits the time of the TLS handshakes of a Node.js server.
//
// Leave the server's own `handshakeTimeout` at its default of two minutes, because it also counts the time in
// which this process was too busy to read the client's bytes.

import type { Socket } from 'node:net';
import type { Server } from 'node:tls';
import { lagFree, type Clock, type Timer } from './clock.ts';

/** The same as in the native core. */
const HANDSHAKE_TIMEOUT_MS = 10_000;

/**
 * Closes connections whose handshake takes too long, which the server reports as `tlsClientError`. The
 * returned function finds the TCP socket under an unfinished handshake.
 */
export function limitHandshakes(server: Server, clock: Clock): (secured: Socket) => Socket | undefined {
  const handshakes = new Map<string, { readonly socket: Socket; readonly timer: Timer }>();
  const forget = (peer: string): void => {
    handshakes.get(peer)?.timer.cancel();
    handshakes.delete(peer);
  };
  server.on('connection', (socket: Socket) => {
    const peer = peerOf(socket);
    forget(peer);
    const timer = lagFree(clock).after(HANDSHAKE_TIMEOUT_MS, () => socket.destroy(handshakeTimeout()));
    handshakes.set(peer, { socket, timer });
    socket.once('close', () => forget(peer));
    // The TLS socket reports the errors of this one.
    socket.on('error', () => forget(peer));
  });
  // This runs first, because another listener may close the socket, which then has no address.
  server.prependListener('secureConnection', (socket) => forget(peerOf(socket)));
  return (secured) => handshakes.get(peerOf(secured))?.socket;
}

function handshakeTimeout(): Error {
  return Object.assign(new Error('TLS handshake timeout'), { code: 'ERR_TLS_HANDSHAKE_TIMEOUT' });
}

/** One client port may be connected to several addresses of a listener. */
function peerOf({ remoteAddress, remotePort, localAddress }: Socket): string {
  return [remoteAddress, remotePort, localAddress].join(' ');
}

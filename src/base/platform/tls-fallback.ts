// Terminates TLS in Node.js for the connections that the native core hands over because rustls does not
// support the ClientHello or the server's certificate.

import { Socket } from 'node:net';
import { createServer, type SecureContextOptions, type Server, type TLSSocket } from 'node:tls';
import type { Clock } from './clock.ts';
import { limitHandshakes } from './handshake-timeout.ts';

export const ALPN_PROTOCOLS = ['http/1.1', 'http/1.0'];
/** For TLS 1.2: forward secrecy and authenticated encryption, the same suites as in the core. */
const CIPHERS = 'ECDHE+AESGCM:ECDHE+CHACHA20';
/** The same as for sockets of the core. */
const HIGH_WATER_MARK_BYTES = 256 * 1024;

type Certificate = Pick<SecureContextOptions, 'cert' | 'key' | 'minVersion'>;

export interface FallbackEvents {
  secured(socket: TLSSocket): void;
  failed(error: Error, socket: TLSSocket): void;
  /** Called once for each accepted connection, whether its handshake succeeded or not. */
  closed(): void;
}

export class TlsFallback {
  /** Never listens. */
  readonly #server: Server;
  readonly #events: FallbackEvents;
  readonly #sockets = new Set<Socket>();
  #isDestroyed = false;
  #whenDrained: () => void = () => {};

  /** Throws if the certificate cannot be used. */
  constructor(certificate: Certificate, clock: Clock, events: FallbackEvents) {
    this.#events = events;
    this.#server = createServer({
      ...secureContextOf(certificate),
      ALPNProtocols: ALPN_PROTOCOLS,
      highWaterMark: HIGH_WATER_MARK_BYTES,
    });
    limitHandshakes(this.#server, clock);
    this.#server.on('secureConnection', (socket) => events.secured(socket));
    this.#server.on('tlsClientError', (error, socket) => {
      events.failed(error, socket);
      socket.destroy();
    });
  }

  secure(certificate: Certificate): void {
    this.#server.setSecureContext(secureContextOf(certificate));
  }

  /** Takes ownership of a TCP socket, from which `hello` has already been read. */
  accept(descriptor: number, hello: Buffer): void {
    const socket = new Socket({ fd: descriptor, readable: true, writable: true, allowHalfOpen: true });
    this.#sockets.add(socket);
    socket.once('close', () => {
      this.#sockets.delete(socket);
      this.#events.closed();
      if (this.#sockets.size === 0) this.#whenDrained();
    });
    socket.unshift(hello);
    if (this.#isDestroyed) socket.destroy();
    else this.#server.emit('connection', socket);
  }

  /** Resolves when no connection is open. Call once. */
  async drained(): Promise<void> {
    if (this.#sockets.size > 0) await new Promise<void>((resolve) => (this.#whenDrained = resolve));
  }

  /** Closes the open connections, and those that are still on their way from the core. */
  destroyAll(): void {
    this.#isDestroyed = true;
    for (const socket of this.#sockets) socket.destroy();
  }
}

/** The options that make Node.js terminate TLS with the same settings as the core. */
export function secureContextOf({ cert, key, minVersion = 'TLSv1.3' }: Certificate): SecureContextOptions {
  return { cert, key, minVersion, ciphers: CIPHERS };
}

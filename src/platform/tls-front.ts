// TLS ended by threads of the native core, beside the one of JavaScript: every client arrives as a plain socket.
//
// Where there is no core, or where it does not take a certificate, the caller has Node.js end TLS.

import { lookup } from 'node:dns/promises';
import { availableParallelism } from 'node:os';
import { getSystemErrorName } from 'node:util';
import { messageOf } from '../core/errors.ts';
import { FrontEvent, nativeCore, type Front, type NativeCore } from '../native/addon.ts';
import type { Logger } from './log.ts';
import { SecuredSocket } from './secured-socket.ts';

export interface FrontCertificate {
  /** PEM. */
  readonly key: string | Buffer;
  /** PEM, with the chain. */
  readonly cert: string | Buffer;
  readonly minVersion?: 'TLSv1.2' | 'TLSv1.3';
}

export interface FrontOptions extends FrontCertificate {
  readonly host: string;
  readonly port: number;
  readonly connectionsMax: number;
  /** What a client gets that does not begin with TLS. */
  readonly refusal: Buffer;
  readonly logger: Logger;
  /** Hears of every failed handshake; `reason` is the text of the TLS library. */
  readonly onRefused: (address: string, reason: string) => void;
}

/** One thread encrypts a GiB in a second; JavaScript needs cores as well. */
const CORES_PER_THREAD = 2;
const THREADS_MAX = 8;

export class TlsFront {
  readonly #core: NativeCore;
  readonly #front: Front;
  /** By line: who waits for what it has lent. */
  readonly #lenders = new Map<number, (isSent: boolean) => void>();
  /** Resolves when the last connection has ended. */
  readonly closed: Promise<void>;
  /** Takes each client that has shaken hands. */
  onSocket: (socket: SecuredSocket) => void = (socket) => socket.destroy();

  /** Throws what the system or the core has against it. */
  constructor(core: NativeCore, ip: string, options: FrontOptions) {
    this.#core = core;
    const { key, cert, port, connectionsMax, refusal, onRefused } = options;
    const threads = Math.min(THREADS_MAX, Math.ceil(availableParallelism() / CORES_PER_THREAD));
    const numbers = Buffer.alloc(12);
    for (const [at, number] of [versionOf(options), connectionsMax, threads].entries())
      numbers.writeUInt32BE(number, 4 * at);
    let settle = (): void => {};
    this.closed = new Promise((resolve) => (settle = resolve));
    const hear = (event: number, line: number, value: number, payload?: Buffer): void => {
      const text = payload?.toString() ?? '';
      if (event === FrontEvent.CLOSED) settle();
      else if (event === FrontEvent.ARRIVED) this.onSocket(this.#socketOf(line, value, text));
      else if (event === FrontEvent.WRITTEN) this.#written(line, value === 1);
      else onRefused(text.slice(0, text.indexOf(' ')), text.slice(text.indexOf(' ') + 1));
    };
    this.#front = core.frontOpen(hear, Buffer.from(cert), Buffer.from(key), ip, port, numbers, refusal);
  }

  #socketOf(line: number, descriptor: number, peer: string): SecuredSocket {
    return new SecuredSocket(descriptor, peer, {
      write: (head, body) => this.#core.frontWrite(this.#front, line, head, body),
      whenWritten: (lender) => void this.#lenders.set(line, lender),
    });
  }

  #written(line: number, isSent: boolean): void {
    const lender = this.#lenders.get(line);
    this.#lenders.delete(line);
    lender?.(isSent);
  }

  get port(): number {
    return this.#core.frontPort(this.#front);
  }

  /** What new connections are shown; throws when the core does not take it. */
  secure(certificate: FrontCertificate): void {
    const { cert, key } = certificate;
    this.#core.frontSecure(this.#front, Buffer.from(cert), Buffer.from(key), versionOf(certificate));
  }

  /** Takes no more connections. `gently`: those that are open end with their sockets. */
  end(how: 'gently' | 'now'): void {
    this.#core.frontEnd(this.#front, how === 'now' ? 1 : 0);
  }
}

function versionOf({ minVersion }: FrontCertificate): number {
  return minVersion === 'TLSv1.2' ? 12 : 13;
}

/** Undefined where Node.js has to do it. Rejects, as a server of Node.js does, when the address cannot be had. */
export async function openTlsFront(options: FrontOptions, core = nativeCore): Promise<TlsFront | undefined> {
  if (core === null) return undefined;
  const { address } = await lookup(options.host);
  try {
    return new TlsFront(core, address, options);
  } catch (error) {
    const number = /\(os error (\d+)\)/.exec(messageOf(error))?.[1];
    if (number === undefined) {
      options.logger.info('Node.js ends TLS: the native core does not take the certificate', {
        reason: messageOf(error),
      });
      return undefined;
    }
    const code = getSystemErrorName(-Number(number));
    const { host, port } = options;
    throw Object.assign(new Error(`listen ${code}: ${host}:${port}`, { cause: error }), { code });
  }
}

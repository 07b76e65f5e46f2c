// A TLS listener that terminates TLS on threads of the native core, off the JavaScript thread. The HTTP
// server receives each client as a plaintext socket.
//
// Clients and certificates that rustls does not support are passed to Node.js (tls-fallback.ts). Without the
// native core, the caller uses a TLS server of Node.js instead.

import type { Socket } from 'node:net';
import { availableParallelism } from 'node:os';
import { getSystemErrorName } from 'node:util';
import { messageOf, systemCodeOf } from '../core/errors.ts';
import {
  FrontEvent,
  FrontInput,
  HANDSHAKE_REASONS,
  nativeCore,
  type Front,
  type NativeCore,
} from '../native/addon.ts';
import type { Runtime } from './runtime.ts';
import { lagFree } from './clock.ts';
import { descriptorOf, type ListenAddress } from './listening-socket.ts';
import { SecuredSocket, type Lender, type Received } from './secured-socket.ts';
import { TlsFallback } from './tls-fallback.ts';
import { joinHostPort } from '../core/host-port.ts';
import { TransientMap } from '../core/transient.ts';
import { resolveHost } from './host-addresses.ts';

/** `certificate`: the client rejected ours. `closed`: the client hung up during the handshake. */
export type HandshakeReason = (typeof HANDSHAKE_REASONS)[number];

export interface HandshakeFailure {
  /** The IP address of the client. Node.js does not know it once the socket is closed. */
  readonly peer: string | undefined;
  readonly reason: HandshakeReason;
  /** The message of the TLS library or the system. */
  readonly detail: string;
}

export interface FrontCertificate {
  /** PEM. */
  readonly key: string | Buffer;
  /** PEM, with the chain. */
  readonly cert: string | Buffer;
  /** Default TLSv1.2. */
  readonly minVersion?: 'TLSv1.2' | 'TLSv1.3';
}

export interface FrontOptions extends FrontCertificate, ListenAddress, Pick<Runtime, 'clock' | 'logger'> {
  readonly connectionsMax: number;
  /** Do not bind the address, but take connections from the front of another thread that has bound it. */
  readonly assists?: boolean | undefined;
  /** The bytes that are sent to a client that does not begin with a TLS handshake. */
  readonly refusal: Buffer;
  /** Called for every failed handshake, except for a client that closes without having sent a byte. */
  readonly onRefused: (failure: HandshakeFailure) => void;
}

/** One thread encrypts about 1 GiB per second, and JavaScript needs cores too. */
const CORES_PER_THREAD = 2;
const THREADS_MAX = 8;
const NOTHING = Buffer.alloc(0);

export class TlsFront {
  readonly #core: NativeCore;
  readonly #front: Front;
  readonly #options: FrontOptions;
  readonly #fallback: TlsFallback;
  /** The callbacks of pending writes, by connection. */
  readonly #lenders = new TransientMap<number, Lender>();
  /** The callbacks of the buffers that are lent for input, by connection. */
  readonly #receivers = new TransientMap<number, Received>();
  /** Why the core rejected the current certificate; logged once. */
  #rejection = '';
  #settleClosed: () => void = () => {};
  /** Resolves when the last connection has ended. */
  readonly closed: Promise<void>;
  /** Receives each client that has completed the handshake. */
  onSocket: (socket: Socket) => void = (socket) => socket.destroy();

  /** Throws if the address cannot be bound, or Node.js rejects the certificate. */
  constructor(core: NativeCore, ip: string, options: FrontOptions) {
    this.#core = core;
    this.#options = options;
    this.#fallback = new TlsFallback(options, options.clock, {
      secured: (socket) => this.onSocket(socket),
      failed: (error, socket) => options.onRefused(handshakeFailureOf(error, socket)),
      closed: () => core.frontRelease(this.#front),
    });
    const { port, inherited, connectionsMax, refusal } = options;
    const threads = Math.min(THREADS_MAX, Math.ceil(availableParallelism() / CORES_PER_THREAD));
    const coreClosed = new Promise<void>((resolve) => (this.#settleClosed = resolve));
    this.closed = coreClosed.then(() => this.#fallback.drained());
    const descriptor = inherited && descriptorOf(inherited);
    this.#front =
      options.assists === true
        ? core.frontOpen(this.#onEvent, '', 0, connectionsMax, 1, refusal)
        : core.frontOpen(this.#onEvent, ip, port, connectionsMax, threads, refusal, descriptor);
    // The core has made its own copy.
    inherited?.destroy();
    this.#secureCore(options);
    if (options.assists === true) core.frontAssist(this.#front, ip, port);
  }

  readonly #onEvent = (event: number, line: number, value: number, payload: Buffer = NOTHING): void => {
    switch (event) {
      case FrontEvent.WRITTEN:
        this.#written(line, value === 1);
        return;
      case FrontEvent.PROGRESSED:
        this.#lenders.get(line)?.progressed();
        return;
      case FrontEvent.RECEIVED:
      case FrontEvent.RECEIVED_LAST:
        this.#received(line, value, event === FrontEvent.RECEIVED_LAST);
        return;
      case FrontEvent.ARRIVED:
        this.onSocket(this.#socketOf(line, value, payload.toString()));
        return;
      case FrontEvent.HANDED_OVER:
        this.#fallback.accept(value, payload);
        return;
      case FrontEvent.REFUSED:
        this.#refused(value, payload.toString());
        return;
      case FrontEvent.ACCEPT_FAILED:
        this.#options.logger.warn('new S3 connections wait because they cannot be accepted', {
          reason: payload.toString(),
          remedy: 'raise the limit of open files (ulimit -n, LimitNOFILE)',
        });
        return;
      case FrontEvent.CLOSED:
        this.#settleClosed();
    }
  };

  #refused(reason: number, text: string): void {
    const [peer = '', ...words] = text.split(' ');
    const detail = words.join(' ');
    this.#options.onRefused({ peer, reason: HANDSHAKE_REASONS[reason] ?? 'internal', detail });
  }

  #socketOf(line: number, descriptor: number, peer: string): SecuredSocket {
    return new SecuredSocket(descriptor, peer, lagFree(this.#options.clock), {
      write: (head, body) => this.#core.frontWrite(this.#front, line, head, body),
      whenWritten: (lender) => this.#lenders.set(line, lender),
      divert: () => this.#core.frontDivert(this.#front, line),
      lend: (buffer, onReceived) => {
        const outcome = this.#core.frontLend(this.#front, line, buffer);
        if (outcome !== FrontInput.GONE) this.#receivers.set(line, onReceived);
        return outcome;
      },
      recall: () => this.#core.frontRecall(this.#front, line),
      restore: () => this.#core.frontRestore(this.#front, line),
    });
  }

  #received(line: number, count: number, isLast: boolean): void {
    const receiver = this.#receivers.get(line);
    this.#receivers.delete(line);
    receiver?.(count, isLast);
  }

  #written(line: number, isSent: boolean): void {
    const lender = this.#lenders.get(line);
    this.#lenders.delete(line);
    lender?.written(isSent);
  }

  get port(): number {
    return this.#core.frontPort(this.#front);
  }

  /** That of the listening socket, until `end`. */
  get descriptor(): number | undefined {
    return this.#core.frontDescriptor(this.#front) ?? undefined;
  }

  /** Sets the certificate for new connections. Throws, and changes nothing, if Node.js rejects it. */
  secure(certificate: FrontCertificate): void {
    this.#fallback.secure(certificate);
    this.#secureCore(certificate);
  }

  #secureCore({ cert, key, minVersion }: FrontCertificate): void {
    const version = minVersion === 'TLSv1.2' ? 12 : 13;
    try {
      this.#core.frontSecure(this.#front, Buffer.from(cert), Buffer.from(key), version);
      this.#rejection = '';
    } catch (error) {
      this.#core.frontSecure(this.#front, NOTHING, NOTHING, version);
      const reason = messageOf(error);
      if (reason === this.#rejection) return;
      this.#rejection = reason;
      this.#options.logger.info(
        'Node.js terminates TLS, which is slower: the native core rejects the certificate',
        {
          reason,
          remedy: 'use an X.509 version 3 certificate with an RSA, P-256, P-384 or Ed25519 key',
        },
      );
    }
  }

  /** Stops accepting connections. With `gently`, open ones continue until their sockets close. */
  end(how: 'gently' | 'now'): void {
    this.#core.frontEnd(this.#front, how === 'now' ? 1 : 0);
    if (how === 'now') this.#fallback.destroyAll();
  }
}

/**
 * Resolves with undefined if the core is not loaded. Rejects, like a Node.js server, if the address cannot be
 * bound.
 */
export async function openTlsFront(options: FrontOptions, core = nativeCore): Promise<TlsFront | undefined> {
  if (core === null) return undefined;
  const address = await resolveHost(options.host);
  try {
    return new TlsFront(core, address, options);
  } catch (error) {
    const number = /\(os error (\d+)\)/.exec(messageOf(error))?.[1];
    if (number === undefined) throw error;
    const code = getSystemErrorName(-Number(number));
    const { host, port } = options;
    throw Object.assign(new Error(`listen ${code}: ${joinHostPort({ host, port })}`, { cause: error }), {
      code,
    });
  }
}

/** Maps the error codes of Node.js and OpenSSL to reasons. */
const REASONS_BY_CODE: readonly (readonly [RegExp, HandshakeReason])[] = [
  [/UNSUPPORTED_PROTOCOL|VERSION_TOO_LOW|ALERT_PROTOCOL_VERSION/, 'protocol_version'],
  [/NO_SHARED_|NO_SUITABLE_/, 'cipher'],
  [/NO_APPLICATION_PROTOCOL/, 'alpn'],
  [/ALERT_.*(CERTIFICATE|UNKNOWN_CA)/, 'certificate'],
  [/HTTP_REQUEST|PROXY_REQUEST|WRONG_VERSION_NUMBER/, 'not_tls'],
  [/HANDSHAKE_TIMEOUT/, 'timeout'],
  [/ECONNRESET|EPIPE|UNEXPECTED_EOF/, 'closed'],
];

/** Classifies a `tlsClientError` of Node.js as the core classifies its own failures. */
export function handshakeFailureOf(error: Error, socket: Socket): HandshakeFailure {
  const code = systemCodeOf(error) ?? '';
  const reason = REASONS_BY_CODE.find(([pattern]) => pattern.test(code))?.[1] ?? 'other';
  return { peer: socket.remoteAddress, reason, detail: code === '' ? error.message : code };
}

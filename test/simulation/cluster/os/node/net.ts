// `node:net` and `node:tls` on the simulated network. TLS is one round trip in which the two ends learn each
// other's certificate. Nothing is encrypted, and no certificate chain is verified.

import { X509Certificate } from 'node:crypto';
import { EventEmitter } from 'node:events';
import * as realNet from 'node:net';
import { Duplex } from 'node:stream';
import { LRUCache } from 'lru-cache';
import type { Timer } from '../../../../../src/base/platform/clock.ts';
import type { Address, Endpoint, Listener } from '../network.ts';
import type { OsProcess } from '../os-process.ts';
import { runningProcess } from './running-process.ts';

const HELLO = Buffer.from([0x16]);
/** Parsing a certificate costs more than the rest of a connection. */
const CERTIFICATES = new LRUCache({ max: 64, memoMethod: (pem: string) => new X509Certificate(pem) });

export function systemError(code: string, syscall: string, detail = ''): Error {
  return Object.assign(new Error(`${syscall} ${code} ${detail}`.trim()), { code, syscall });
}

export class Socket extends Duplex {
  connecting = true;
  encrypted = false;
  authorized = false;
  alpnProtocol: string | undefined;
  timeout: number | undefined;
  bytesRead = 0;
  bytesWritten = 0;
  readonly #process = runningProcess();
  #endpoint: Endpoint | undefined;
  /** Set until the peer's part of the TLS handshake has arrived. */
  #onHello: (() => void) | undefined;
  /** A write or the end, which waits for the connection. */
  #whenOpen: (() => void) | undefined;
  /** The callback of a write that waits for room in the send buffer. */
  #onWritten: ((error?: Error) => void) | undefined;
  #idle: Timer | undefined;

  constructor(allowHalfOpen = false) {
    super({ allowHalfOpen });
  }

  get remoteAddress() {
    return this.#endpoint?.peer.local.host;
  }

  get remotePort() {
    return this.#endpoint?.peer.local.port;
  }

  get localAddress() {
    return this.#endpoint?.local.host;
  }

  get localPort() {
    return this.#endpoint?.local.port;
  }

  /** `tls` holds the options of `tls.connect`. */
  dial(to: Address, tls?): this {
    this.#process.machine.network.connect(this.#process, to, (result) => {
      if (typeof result === 'string') this.destroy(systemError(result, 'connect', `${to.host}:${to.port}`));
      else if (this.destroyed) result.close();
      else if (tls === undefined) this.open(result).#connected('connect');
      else {
        result.certificate = tls.cert?.toString();
        result.send(HELLO);
        this.open(result, () => this.secure(tls).#connected('secureConnect')).emit('connect');
      }
    });
    return this;
  }

  open(endpoint: Endpoint, onHello?: () => void): this {
    this.#endpoint = endpoint;
    this.#onHello = onHello;
    endpoint.receiveWith({
      data: (bytes) => this.#receive(bytes),
      end: () => {
        if (this.#onHello !== undefined) return void this.destroy(systemError('ECONNRESET', 'read'));
        this.push(null);
        this.read(0);
      },
      failed: (code) => this.destroy(systemError(code, 'read')),
    });
    return this;
  }

  secure({ ALPNProtocols = [] }: { ALPNProtocols?: string[] }): this {
    return Object.assign(this, { encrypted: true, authorized: true, alpnProtocol: ALPNProtocols[0] });
  }

  getPeerX509Certificate(): X509Certificate | undefined {
    const pem = this.#endpoint?.peer.certificate;
    return pem === undefined ? undefined : CERTIFICATES.memo(pem);
  }

  getProtocol(): string {
    return 'TLSv1.3';
  }

  setTimeout(timeoutMs: number, listener?: () => void): this {
    this.timeout = timeoutMs;
    if (listener !== undefined) this.once('timeout', listener);
    this.#noteActivity();
    return this;
  }

  setNoDelay(): this {
    return this;
  }

  /** Nothing is probed, so a peer that has vanished is noticed only by the product's own timeouts. */
  setKeepAlive(): this {
    return this;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  destroySoon(): void {
    this.end(() => this.destroy());
  }

  override _read(): void {}

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    if (this.connecting) return void (this.#whenOpen = () => this._writev(chunks, done));
    const bytes = Buffer.concat(chunks.map(({ chunk }) => chunk));
    this.bytesWritten += bytes.length;
    this.#endpoint!.send(bytes);
    this.#noteActivity();
    this.#onWritten = done;
    this.#endpoint!.whenBuffered(() => this.#endWrite());
  }

  override _final(done: () => void): void {
    if (this.connecting) return void (this.#whenOpen = () => this._final(done));
    this.#endpoint!.end();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#idle?.cancel();
    this.#endpoint?.close();
    if (this.#onWritten !== undefined) this.#endWrite(error ?? systemError('ECANCELED', 'write'));
    done(error);
  }

  #endWrite(error?: Error): void {
    const done = this.#onWritten;
    this.#onWritten = undefined;
    done?.(error);
  }

  #connected(event: string): void {
    this.connecting = false;
    this.#whenOpen?.();
    this.emit(event);
  }

  #receive(bytes: Buffer): void {
    const onHello = this.#onHello;
    this.#onHello = undefined;
    onHello?.();
    const data = onHello === undefined ? bytes : bytes.subarray(HELLO.length);
    this.bytesRead += data.length;
    this.#noteActivity();
    if (data.length > 0) this.push(data);
  }

  #noteActivity(): void {
    this.#idle?.cancel();
    if (this.timeout && !this.destroyed)
      this.#idle = this.#process.after(this.timeout, () => this.emit('timeout'));
  }
}

/** The sockets of a server. It is a class of its own, because HTTP servers extend the real `http.Server`. */
export class Acceptor {
  static readonly #ofServer = new WeakMap<EventEmitter, Acceptor>();
  readonly sockets = new Set<Socket>();
  /** The options of a TLS server. */
  tls;
  readonly #process: OsProcess = runningProcess();
  readonly #server: EventEmitter;
  readonly #allowHalfOpen: boolean;
  #listener: Listener | undefined;

  private constructor(server: EventEmitter, tls, allowHalfOpen: boolean) {
    this.#server = server;
    this.tls = tls;
    this.#allowHalfOpen = allowHalfOpen;
  }

  /** Gives `server` the methods of `net.Server`. */
  static serve(server: EventEmitter, tls, allowHalfOpen: boolean): Acceptor {
    const acceptor = new Acceptor(server, tls, allowHalfOpen);
    Acceptor.#ofServer.set(server, acceptor);
    Object.assign(server, {
      listen: (...parameters) => acceptor.#listen(parameters),
      close: (done) => Acceptor.close(server, done),
      address: () =>
        acceptor.#listener && { address: acceptor.#listener.host, port: acceptor.#listener.port },
      setSecureContext: (options) => (acceptor.tls = { ...acceptor.tls, ...options }),
      unref: () => server,
    });
    return acceptor;
  }

  static close(server: EventEmitter, done?: () => void): EventEmitter {
    const acceptor = Acceptor.#ofServer.get(server)!;
    acceptor.#listener?.close();
    acceptor.#listener = undefined;
    if (done !== undefined) server.once('close', done);
    acceptor.#closeIfUnused();
    return server;
  }

  #listen(parameters: unknown[]): EventEmitter {
    const [address, onListening] = addressIn(parameters, '0.0.0.0');
    const { network } = this.#process.machine;
    const result = network.listen(this.#process, address, (endpoint) => this.#accept(endpoint));
    if (typeof result === 'string') {
      const error = systemError(result, 'listen', `${address.host}:${address.port}`);
      process.nextTick(() => this.#server.emit('error', error));
      return this.#server;
    }
    this.#listener = result;
    if (onListening !== undefined) this.#server.once('listening', onListening);
    process.nextTick(() => this.#server.emit('listening'));
    return this.#server;
  }

  #accept(endpoint: Endpoint): void {
    const socket = Object.assign(new Socket(this.#allowHalfOpen), {
      connecting: false,
      server: this.#server,
    });
    this.sockets.add(socket);
    socket.once('close', () => {
      this.sockets.delete(socket);
      this.#closeIfUnused();
    });
    if (this.tls === undefined) socket.open(endpoint);
    else {
      const onFailure = (error: Error) => this.#server.emit('tlsClientError', error, socket);
      socket.on('error', onFailure).open(endpoint, () => {
        endpoint.certificate = this.tls.cert.toString();
        endpoint.send(HELLO);
        this.#server.emit('secureConnection', socket.off('error', onFailure).secure(this.tls));
      });
    }
    this.#server.emit('connection', socket);
  }

  #closeIfUnused(): void {
    if (this.#listener === undefined && this.sockets.size === 0)
      process.nextTick(() => this.#server.emit('close'));
  }
}

class Server extends EventEmitter {
  /** The product also calls this on HTTP servers. */
  close(done?: () => void): EventEmitter {
    return Acceptor.close(this, done);
  }
}

/** Reads `(options, callback?)` and `(port, host?, options?, callback?)`. */
function addressIn(parameters: unknown[], defaultHost: string) {
  const [first, second] = parameters;
  const options = parameters.find((one) => typeof one === 'object') as Partial<Address> | undefined;
  const host = typeof second === 'string' ? second : (options?.host ?? defaultHost);
  const port = Number(typeof first === 'object' ? options!.port : first);
  const callback = parameters.find((one) => typeof one === 'function') as (() => void) | undefined;
  return [{ host, port }, callback, options] as const;
}

function connect(...parameters: unknown[]): Socket {
  const [address, onConnect] = addressIn(parameters, 'localhost');
  const socket = new Socket().dial(address);
  return onConnect === undefined ? socket : socket.once('connect', onConnect);
}

function connectTls(...parameters: unknown[]): Socket {
  const [address, onSecure, options = {}] = addressIn(parameters, 'localhost');
  const { socket: plain, timeout } = options as { socket?: Socket; timeout?: number };
  // Only NATS connections are upgraded, and the simulated server expects no handshake.
  const socket = plain?.secure({}) ?? new Socket().dial(address, options).setTimeout(timeout ?? 0);
  if (plain !== undefined) runningProcess().after(1, () => socket.emit('secureConnect'));
  return onSecure === undefined ? socket : socket.once('secureConnect', onSecure);
}

function serverOf(event: string, tls, listener?: () => void): Server {
  const server = new Server();
  Acceptor.serve(server, tls, false);
  return listener === undefined ? server : server.on(event, listener);
}

export const net = {
  ...{ isIP: realNet.isIP, isIPv4: realNet.isIPv4, isIPv6: realNet.isIPv6, BlockList: realNet.BlockList },
  Socket,
  Server,
  connect,
  createConnection: connect,
  createServer: (listener?: () => void) => serverOf('connection', undefined, listener),
};

export const tls = {
  TLSSocket: { [Symbol.hasInstance]: (socket) => socket instanceof Socket && socket.encrypted },
  rootCertificates: [],
  connect: connectTls,
  createServer: (options, listener?: () => void) => serverOf('secureConnection', options, listener),
  createSecureContext: (options) => options,
  checkServerIdentity: () => undefined,
};

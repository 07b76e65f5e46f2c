// An S3 client on one bare socket that can be slow or hang up. The overload benchmark, the fault tests and the soak use it.

import { connect as connectTcp, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectTls, type SecureContext } from 'node:tls';
import type { SigningIdentity } from '../../../src/auth/signer.ts';
import { signedHead } from '../load/signer.ts';

export interface Target {
  readonly endpoint: URL;
  /** Trusts the cluster's certificate authority. Unused for plain HTTP. */
  readonly secureContext: SecureContext;
  readonly identity: SigningIdentity;
}

export interface S3Request {
  readonly method: string;
  readonly path: string;
  readonly query?: readonly (readonly [string, string])[];
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Buffer;
  readonly payloadHash?: string;
  readonly isAnonymous?: boolean;
}

export interface Behaviour {
  /** Bodies move at this rate until `until` fires, and at full speed afterwards. */
  readonly slow?: { readonly bytesPerSecond: number; readonly until: AbortSignal };
  /** The client stops at this byte of the request or reply body, waits `afterMs`, and closes the socket. */
  readonly hangUp?: {
    readonly sentBytes?: number;
    readonly receivedBytes?: number;
    readonly afterMs: number;
  };
  /** Sees every piece of the reply body. The piece is valid only during the call. */
  readonly onBytes?: (piece: Buffer) => void;
}

export interface Reply {
  /** `200`, `503 SlowDown`, `hung up`, `no reply` or `200 cut short`. */
  readonly outcome: string;
  readonly isOk: boolean;
  /** The reply's header block, and the start of a body that is not an object. */
  readonly text: string;
}

const TEXT_BYTES_MAX = 2048;
const PIECE_BYTES = 256 * 1024;
/** Longer than every timeout of the node, so that a request that hangs is counted and the run still ends. */
const SILENCE_MAX_MS = 150_000;
/** All sockets read into one buffer, because a new buffer for each TLS record costs more than decrypting it. */
const RECEIVED = Buffer.allocUnsafeSlow(PIECE_BYTES);

export class PacedClient {
  readonly #target: Target;
  #socket: Socket | undefined;
  #call: Call | undefined;

  constructor(target: Target) {
    this.#target = target;
  }

  /** Opens the connection unless it is open. Resolves after a failure too: the next request reports it. */
  async connect(): Promise<Socket> {
    if (this.#socket?.writable === true) return this.#socket;
    const { endpoint, secureContext } = this.#target;
    const isSecure = endpoint.protocol === 'https:';
    const callback = (count: number): boolean => this.#call?.receive(RECEIVED.subarray(0, count)) ?? true;
    const place = {
      host: endpoint.hostname,
      port: Number(endpoint.port),
      onread: { buffer: RECEIVED, callback },
    };
    const socket = isSecure ? connectTls({ ...place, secureContext }) : connectTcp(place);
    this.#socket = socket;
    socket.setNoDelay(true).setTimeout(SILENCE_MAX_MS, () => socket.destroy());
    socket.on('error', () => socket.destroy());
    socket.once('close', () => {
      if (this.#socket === socket) this.#call?.broken();
    });
    await new Promise((resolve) =>
      socket.once(isSecure ? 'secureConnect' : 'connect', resolve).once('close', resolve),
    );
    return socket;
  }

  /** Sends one request and never retries. Like Go's HTTP client, it stops sending when an early reply arrives. */
  async send(request: S3Request, behaviour: Behaviour = {}): Promise<Reply> {
    const head = await headOf(this.#target, request);
    const socket = await this.connect();
    if (socket.destroyed) return { outcome: 'no connection', isOk: false, text: '' };
    const call = new Call(socket, behaviour);
    this.#call = call;
    socket.write(head, 'latin1');
    const [reply] = await Promise.all([call.reply, call.sendBody(request.body ?? Buffer.alloc(0))]);
    this.#call = undefined;
    return reply;
  }

  /** For preparations: throws unless the request succeeds. */
  async require(request: S3Request): Promise<Reply> {
    const reply = await this.send(request);
    if (!reply.isOk) throw new Error(`${request.method} ${request.path}: ${reply.outcome}`);
    return reply;
  }

  close(): void {
    this.#socket?.destroy();
  }
}

/** One request and its reply. */
class Call {
  readonly reply: Promise<Reply>;
  readonly #socket: Socket;
  readonly #behaviour: Behaviour;
  #resolve: ((reply: Reply) => void) | undefined;
  #text = '';
  #status = 0;
  #leftBytes = 0;
  #receivedBytes = 0;
  #readingSinceMs = 0;
  #isSent = false;
  #isPaused = false;

  constructor(socket: Socket, behaviour: Behaviour) {
    this.#socket = socket;
    this.#behaviour = behaviour;
    this.reply = new Promise((resolve) => (this.#resolve = resolve));
  }

  async sendBody(body: Buffer): Promise<void> {
    const { slow, hangUp } = this.#behaviour;
    const endBytes = Math.min(body.length, hangUp?.sentBytes ?? Infinity);
    for (let sent = 0; sent < endBytes && this.#resolve !== undefined;) {
      const isSlow = slow?.until.aborted === false;
      const piece = body.subarray(
        sent,
        Math.min(endBytes, sent + (isSlow ? slow.bytesPerSecond : PIECE_BYTES)),
      );
      sent += piece.length;
      this.#isSent = sent === body.length;
      await new Promise((resolve) => this.#socket.write(piece, resolve));
      if (isSlow) await sleep(1000);
    }
    if (body.length === 0) this.#isSent = true;
    if (hangUp?.sentBytes !== undefined) this.#hangUpAfter(hangUp.afterMs);
  }

  /** Returns false to stop reading from the socket. */
  receive(bytes: Buffer): boolean {
    const piece = this.#status === 0 ? this.#readHead(bytes) : bytes;
    if (piece === undefined) return true;
    if (this.#receivedBytes < TEXT_BYTES_MAX) this.#text += piece.toString('latin1', 0, TEXT_BYTES_MAX);
    this.#behaviour.onBytes?.(piece);
    this.#receivedBytes += piece.length;
    this.#leftBytes -= piece.length;
    if (this.#leftBytes > 0) return this.#mayReadOn();
    const code = this.#status < 300 ? undefined : /<Code>(\w+)</.exec(this.#text)?.[1];
    this.#finish(code === undefined ? String(this.#status) : `${this.#status} ${code}`, this.#status < 300);
    if (!this.#isSent || /\r\n(connection: close|transfer-encoding)/i.test(this.#text))
      this.#socket.destroy();
    else if (this.#isPaused) this.#socket.resume();
    return true;
  }

  broken(): void {
    this.#finish(this.#status === 0 ? 'no reply' : `${this.#status} cut short`, false);
  }

  /** Returns what follows the header block, once that is complete. */
  #readHead(bytes: Buffer): Buffer | undefined {
    const known = this.#text.length;
    this.#text += bytes.toString('latin1', 0, 4 * TEXT_BYTES_MAX);
    const end = this.#text.indexOf('\r\n\r\n');
    if (end < 0) return undefined;
    this.#text = this.#text.slice(0, end + 4);
    this.#status = Number(this.#text.slice(9, 12));
    this.#leftBytes = Number(/\r\ncontent-length: *(\d+)/i.exec(this.#text)?.[1] ?? 0);
    this.#readingSinceMs = performance.now();
    return bytes.subarray(end + 4 - known);
  }

  #mayReadOn(): boolean {
    const { slow, hangUp } = this.#behaviour;
    // TLS hands over the records that it has already read, also after a pause.
    if (this.#isPaused) return false;
    if (hangUp?.receivedBytes !== undefined && this.#receivedBytes >= hangUp.receivedBytes) {
      this.#isPaused = true;
      this.#hangUpAfter(hangUp.afterMs);
      return false;
    }
    if (slow === undefined || slow.until.aborted) return true;
    const waitMs =
      this.#readingSinceMs + (1000 * this.#receivedBytes) / slow.bytesPerSecond - performance.now();
    if (waitMs <= 0) return true;
    this.#isPaused = true;
    setTimeout(() => {
      this.#isPaused = false;
      this.#socket.resume();
    }, waitMs);
    return false;
  }

  #hangUpAfter(delayMs: number): void {
    setTimeout(() => {
      if (this.#resolve === undefined) return;
      this.#finish('hung up', false);
      this.#socket.destroy();
    }, delayMs);
  }

  #finish(outcome: string, isOk: boolean): void {
    this.#resolve?.({ outcome, isOk, text: this.#text });
    this.#resolve = undefined;
  }
}

async function headOf({ endpoint, identity }: Target, request: S3Request): Promise<string> {
  const { method, path, query = [], payloadHash = 'UNSIGNED-PAYLOAD' } = request;
  const headers = { ...request.headers, host: endpoint.host, 'x-amz-content-sha256': payloadHash };
  const signed = await signedHead(identity, { method, path, query: Object.fromEntries(query), headers });
  const head =
    request.isAnonymous === true ? signed.replace(/(authorization|x-amz-[\w-]+): .*\r\n/g, '') : signed;
  return `${head}Content-Length: ${request.body?.length ?? 0}\r\n\r\n`;
}

/** Sends one request on a connection of its own. */
export async function sendOnce(target: Target, request: S3Request, behaviour?: Behaviour): Promise<Reply> {
  const client = new PacedClient(target);
  try {
    return await client.send(request, behaviour);
  } finally {
    client.close();
  }
}

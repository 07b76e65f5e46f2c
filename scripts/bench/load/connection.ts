// One HTTP/1.1 connection that sends one request at a time, on a bare socket: Node's own client would cost the two cores
// of a test machine more than the server under test.

import { connect as connectTcp, isIP, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';

export interface Answer {
  /** 0 when the connection broke. */
  readonly status: number;
  readonly bodyBytes: number;
  /** The first bytes of the body of an error. */
  readonly errorText: string;
}

/** Receives each piece of a reply's body. The bytes are valid only during the call. */
export type BodyListener = (piece: Buffer, offset: number) => void;

/** Stores send only XML in chunks, and that cannot contain these bytes. */
const LAST_CHUNK = '\r\n0\r\n\r\n';
const WRITE_BYTES_MAX = 8 * 1024 * 1024;
const ERROR_TEXT_MAX = 500;
/** All connections read into this: a fresh buffer for each record of TLS costs more than deciphering it. */
const RECEIVED = Buffer.allocUnsafeSlow(256 * 1024);

export class LoadConnection {
  readonly #endpoint: URL;
  readonly #ca: Buffer | undefined;
  #socket: Socket | undefined;
  #settle: ((answer: Answer) => void) | undefined;
  #onBody: BodyListener | undefined;
  #head = '';
  #status = 0;
  #left = -1;
  #received = 0;
  #errorText = '';
  /** The last bytes of a chunked reply; undefined if the reply has a length. */
  #tail: string | undefined;

  constructor(endpoint: URL, ca: Buffer | undefined) {
    this.#endpoint = endpoint;
    this.#ca = ca;
  }

  /** Optional: the first request also opens the connection. */
  async open(): Promise<void> {
    this.#socket ??= await this.#open();
  }

  async request(head: string, body: Buffer | undefined, onBody?: BodyListener): Promise<Answer> {
    this.#socket ??= await this.#open();
    const socket = this.#socket;
    this.#onBody = onBody;
    this.#head = '';
    this.#status = 0;
    this.#left = -1;
    this.#received = 0;
    this.#errorText = '';
    return new Promise((resolve) => {
      this.#settle = resolve;
      socket.cork();
      socket.write(head, 'latin1');
      if (body !== undefined && body.length > 0) writeInSteps(socket, body);
      socket.uncork();
    });
  }

  close(): void {
    this.#socket?.destroy();
    this.#socket = undefined;
  }

  #open(): Promise<Socket> {
    const secure = this.#endpoint.protocol === 'https:';
    const host = this.#endpoint.hostname;
    const port = Number(this.#endpoint.port || (secure ? 443 : 80));
    return new Promise((resolve, reject) => {
      const servername = isIP(host) === 0 ? { servername: host } : {};
      const ca = this.#ca === undefined ? {} : { ca: this.#ca };
      const callback = (count: number): boolean => {
        this.#receive(RECEIVED.subarray(0, count));
        return true;
      };
      const place = { host, port, onread: { buffer: RECEIVED, callback } };
      const socket = secure ? connectTls({ ...place, ...servername, ...ca }) : connectTcp(place);
      socket.setNoDelay(true);
      socket.once(secure ? 'secureConnect' : 'connect', () => resolve(socket));
      socket.once('error', (error: Error) => {
        reject(error);
        this.#finish(0);
      });
      socket.once('close', () => this.#finish(0));
    });
  }

  #receive(bytes: Buffer): void {
    let rest = bytes;
    if (this.#left < 0) {
      this.#head += bytes.toString('latin1');
      const end = this.#head.indexOf('\r\n\r\n');
      if (end < 0) return;
      rest = bytes.subarray(bytes.length - (this.#head.length - end - 4));
      this.#parseHead(this.#head.slice(0, end + 2));
    }
    if (this.#status >= 300 && this.#errorText.length < ERROR_TEXT_MAX)
      this.#errorText += rest.toString('latin1', 0, ERROR_TEXT_MAX);
    this.#onBody?.(rest, this.#received);
    this.#received += rest.length;
    this.#left -= rest.length;
    if (this.#tail !== undefined)
      this.#tail = (this.#tail + rest.subarray(-LAST_CHUNK.length).toString('latin1')).slice(
        -LAST_CHUNK.length,
      );
    if (this.#left <= 0 || this.#tail === LAST_CHUNK) this.#finish(this.#status);
  }

  #parseHead(head: string): void {
    this.#status = Number(head.slice(9, 12));
    const length = /\r\ncontent-length: *(\d+)/i.exec(head);
    const isChunked = length === null && /\r\ntransfer-encoding: *chunked/i.test(head);
    this.#tail = isChunked ? '\r\n' : undefined;
    this.#left = isChunked ? Infinity : Number(length?.[1] ?? 0);
  }

  #finish(status: number): void {
    if (status === 0) this.#socket = undefined;
    const settle = this.#settle;
    this.#settle = undefined;
    settle?.({ status, bodyBytes: this.#received, errorText: this.#errorText });
  }
}

/** Node.js encrypts all of a write before it sends the first byte. */
function writeInSteps(socket: Socket, body: Buffer): void {
  if (body.length <= WRITE_BYTES_MAX) socket.write(body);
  else
    socket.write(body.subarray(0, WRITE_BYTES_MAX), (error) => {
      if (!error) writeInSteps(socket, body.subarray(WRITE_BYTES_MAX));
    });
}

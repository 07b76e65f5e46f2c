// Serves the NodeStatus request of the Go version's RPC protocol over QUIC.
//
// A request is one stream: the opcode and the length of a JSON header, 4 bytes big-endian each, then the
// header, which has no fields. The reply is one JSON object without a frame. Any other request is reset.
//
// Callers are not authenticated, so connections, streams, request size and time all have small limits.

import { QuicRole, type NativeCore } from '../../../base/native/addon.ts';
import type { CertificatePair } from '../../../base/platform/certificate-pair.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { supervise } from '../../../base/platform/task.ts';
import { CoreEndpoint, numbersOf, type CoreConnection } from '../../../net/transport/quic/quic-core.ts';
import type { CorePipe } from '../../../net/transport/quic/core-pipe.ts';
import type { QuicLimits } from '../../../net/transport/quic/quic-library.ts';

const ALPN = 'mulga-repl-v1';
const STATUS_OPCODE = 0x1005;
const PREFIX_BYTES = 8;
const REQUEST_BYTES_MAX = 4096;
/** A caller opens one connection with one stream for each probe, and gives up after 2 s. */
const CONNECTION_LIFETIME_MS = 5_000;
const REQUESTS_PER_CONNECTION_MAX = 16;
const LIMITS: QuicLimits = {
  handshakeTimeoutMs: CONNECTION_LIFETIME_MS,
  idleTimeoutMs: CONNECTION_LIFETIME_MS,
  keepAliveMs: 0,
  connections: 128,
  streams: 4,
  streamWindowBytes: REQUEST_BYTES_MAX,
  connectionWindowBytes: 4 * REQUEST_BYTES_MAX,
  socketBufferBytes: 256 * 1024,
};

export interface StatusServerOptions extends Pick<Runtime, 'clock' | 'logger'> {
  readonly ip: string;
  readonly port: number;
  readonly certificate: CertificatePair;
  readonly answer: () => Promise<object>;
}

export class StatusServer {
  readonly #endpoint: CoreEndpoint;
  readonly #options: StatusServerOptions;

  /** Throws if the address cannot be bound. Handshakes fail until `secure` is called. */
  constructor(core: NativeCore, options: StatusServerOptions) {
    const { ip, port, certificate, logger } = options;
    // The endpoint derives its stateless reset tokens from this. If the S3 endpoint's QUIC port had the same
    // secret, this port would reveal the tokens of that one's connections (RFC 9000 section 21.11).
    const secret = { certificate: Buffer.alloc(0), key: Buffer.concat([certificate.key, Buffer.from(ALPN)]) };
    const place = { ip, port, role: QuicRole.HOST, alpn: ALPN };
    this.#endpoint = new CoreEndpoint(core, secret, numbersOf(LIMITS), place);
    this.#options = options;
    supervise(this.#accept(), logger, 'accepting NodeStatus connections');
  }

  get port(): number {
    return this.#endpoint.port;
  }

  /** Presents this certificate to new connections. Throws if rustls does not support it. */
  secure({ cert, key }: CertificatePair): void {
    this.#endpoint.secure({ certificate: cert, key });
  }

  close(): Promise<void> {
    return this.#endpoint.abort();
  }

  async #accept(): Promise<void> {
    for (;;) {
      // It rejects only when the endpoint has closed.
      const connection = await this.#endpoint.inboundConnection().catch(() => undefined);
      if (connection === undefined) return;
      supervise(this.#serve(connection), this.#options.logger, 'a NodeStatus connection');
    }
  }

  async #serve(connection: CoreConnection): Promise<void> {
    const { clock, logger } = this.#options;
    const lifetime = clock.after(CONNECTION_LIFETIME_MS, () => connection.abort());
    for (let requests = 1; ; requests += 1) {
      // It rejects only when the connection has closed.
      const pipe = await connection.inboundPipe().catch(() => undefined);
      if (pipe === undefined) break;
      if (requests > REQUESTS_PER_CONNECTION_MAX) connection.abort();
      else supervise(this.#reply(pipe), logger, 'a NodeStatus request');
    }
    lifetime.cancel();
  }

  async #reply(pipe: CorePipe): Promise<void> {
    try {
      if (!(await readStatusRequest(pipe))) return;
      const reply = Buffer.from(`${JSON.stringify(await this.#options.answer())}\n`);
      await new Promise((resolve) => pipe.write(reply, resolve));
      pipe.end();
    } finally {
      // After `end` this only stops reading. Otherwise it resets the stream.
      pipe.destroy();
    }
  }
}

/** True once a whole status request has arrived, false as soon as the stream cannot be one. */
function readStatusRequest(pipe: CorePipe): Promise<boolean> {
  return new Promise((resolve) => {
    let prefix = Buffer.alloc(0);
    let receivedBytes = 0;
    const receive = (bytes: Uint8Array): void => {
      receivedBytes += bytes.length;
      prefix = Buffer.concat([prefix, bytes], Math.min(receivedBytes, PREFIX_BYTES));
      if (prefix.length < PREFIX_BYTES) return;
      const requestBytes = PREFIX_BYTES + prefix.readUInt32BE(4);
      const isValid = prefix.readUInt32BE(0) === STATUS_OPCODE && requestBytes <= REQUEST_BYTES_MAX;
      if (isValid && receivedBytes < requestBytes) return;
      pipe.pause();
      resolve(isValid);
    };
    pipe.start({ receive, ended: () => resolve(false), failed: () => resolve(false) });
  });
}

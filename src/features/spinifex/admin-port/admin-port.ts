// Serves the `admin_port` of a node: `/healthz`, `/readyz` and `/repair` over plain HTTP, in the forms of the
// Go version. A `[[storage]]` node adds `/metrics`, because it may have no S3 port. The port has no
// authentication, so replies hold only counters and names of checks, and nothing about tenants.
//
// It opens before the rest of the node, and reports `unready` until `observe` is called. S3 does not depend
// on it, so a failure to open it is logged and retried, and the node starts anyway.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { NodeConfig } from '../../../contracts/config/config.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { messageOf } from '../../../base/core/errors.ts';
import type { Timer } from '../../../base/platform/clock.ts';
import { supervise } from '../../../base/platform/task.ts';
import { ReadinessChecks, UNREADY, type HostObserver } from './readiness-checks.ts';
import { repairReplyOf } from './repair-reply.ts';
import { listeningAddresses } from '../../../base/platform/host-addresses.ts';

const REOPEN_INTERVAL_MS = 5_000;
/** Spinifex's daemon and a few monitors use the port. Above this, the oldest connection is closed. */
const CONNECTIONS_MAX = 64;
/** A connection carries one request, and is closed after this time at the latest. */
const CONNECTION_LIFETIME_MS = 5_000;
const HEADER_BYTES_MAX = 8192;
const PATHS = ['/healthz', '/readyz', '/repair'];

type Address = NonNullable<NodeConfig['adminListener']>;
type Parts = Pick<Runtime, 'clock' | 'logger'> & {
  /** Absent: `/metrics` is not served. */
  readonly exposed?: Runtime['metrics'] | undefined;
};

export class AdminPort {
  readonly #address: Address;
  readonly #parts: Parts;
  readonly #server: Server;
  /** Listens at the second of the `listeningAddresses`, if there is one. */
  readonly #second: Server;
  /** In the order of their arrival. */
  readonly #connections = new Set<IncomingMessage['socket']>();
  #observed: { readonly observer: HostObserver; readonly checks: ReadinessChecks } | undefined;
  #reopening: Timer | undefined;
  #opening: Promise<void> = Promise.resolve();

  private constructor(address: Address, parts: Parts) {
    this.#address = address;
    this.#parts = parts;
    this.#server = this.#createServer().on('error', (error) => this.#report(error));
    this.#second = this.#createServer().on('error', (error) => {
      const details = { ...address, reason: messageOf(error) };
      parts.logger.warn('the admin port is served at only one address of the name', details);
    });
    this.#server.on('listening', () => parts.logger.info('serving the admin port', { ...address }));
  }

  /** Undefined unless the node has an `admin_port`. */
  static async start(address: Address | undefined, parts: Parts): Promise<AdminPort | undefined> {
    if (address === undefined) return undefined;
    const port = new AdminPort(address, parts);
    port.#open();
    await port.#opening;
    return port;
  }

  /** Answers from `observer` until the returned function is called. */
  observe(observer: HostObserver): () => void {
    this.#observed = { observer, checks: new ReadinessChecks(observer.checks, this.#parts) };
    return () => (this.#observed = undefined);
  }

  async stop(): Promise<void> {
    await this.#opening;
    this.#reopening?.cancel();
    const open = [this.#server, this.#second].filter(({ listening }) => listening);
    const closed = Promise.all(open.map((server) => once(server.close(), 'close')));
    for (const socket of this.#connections) socket.destroy();
    await closed;
  }

  #createServer(): Server {
    return createServer({ maxHeaderSize: HEADER_BYTES_MAX }, (request, response) =>
      supervise(this.#answer(request, response), this.#parts.logger, 'answering on the admin port'),
    ).on('connection', (socket) => this.#admit(socket));
  }

  #open(): void {
    this.#opening = this.#listen().then(
      () => undefined,
      // `#report` has logged the error.
      () => void (this.#reopening = this.#parts.clock.after(REOPEN_INTERVAL_MS, () => this.#open())),
    );
  }

  async #listen(): Promise<void> {
    const [host, second] = await listeningAddresses(this.#address.host).catch((error: unknown) => {
      this.#report(error);
      throw error;
    });
    await once(this.#server.listen({ ...this.#address, host, exclusive: true }), 'listening');
    if (second === undefined) return;
    this.#second.listen({ ...this.#address, host: second, exclusive: true });
    // Its error handler logs a failure.
    await Promise.allSettled([once(this.#second, 'listening')]);
  }

  #report(error: unknown): void {
    const isRetry = this.#reopening !== undefined && !this.#server.listening;
    if (isRetry) return;
    const remedy =
      'Check bind_addr and admin_port, and stop any other program on that port. The node keeps trying';
    this.#parts.logger.warn('the admin port is not served', {
      ...this.#address,
      reason: messageOf(error),
      remedy,
    });
  }

  /** Closing the oldest connection rather than the newest keeps idle peers from locking out a probe. */
  #admit(socket: IncomingMessage['socket']): void {
    const [oldest] = this.#connections;
    if (oldest !== undefined && this.#connections.size >= CONNECTIONS_MAX) {
      this.#connections.delete(oldest);
      oldest.destroy();
    }
    this.#connections.add(socket);
    const deadline = this.#parts.clock.after(CONNECTION_LIFETIME_MS, () => socket.destroy());
    socket.once('close', () => {
      deadline.cancel();
      this.#connections.delete(socket);
    });
  }

  async #answer({ method, url = '' }: IncomingMessage, response: ServerResponse): Promise<void> {
    const [status, reply] = await this.#replyTo(method, url.split('?', 1)[0] ?? '');
    const isText = typeof reply === 'string';
    const body = isText ? reply : `${JSON.stringify(reply)}\n`;
    response.writeHead(status, {
      'Content-Type': isText ? 'text/plain; version=0.0.4; charset=utf-8' : 'application/json',
      'Content-Length': Buffer.byteLength(body),
      'Cache-Control': 'no-store',
      Connection: 'close',
      ...(status === 405 && { Allow: 'GET, HEAD' }),
    });
    response.end(body);
  }

  async #replyTo(
    method: string | undefined,
    path: string,
  ): Promise<readonly [status: number, reply: object | string]> {
    const { exposed } = this.#parts;
    const paths = exposed === undefined ? PATHS : [...PATHS, '/metrics'];
    if (!paths.includes(path)) return [404, { error: `Use one of: ${paths.join(', ')}.` }];
    if (method !== 'GET' && method !== 'HEAD') return [405, { error: 'Use GET.' }];
    if (path === '/healthz') return [200, { status: 'ok' }];
    if (path === '/metrics' && exposed !== undefined)
      return [200, await exposed.render({ withTenants: false })];
    return this.#observe(path);
  }

  async #observe(path: string): Promise<readonly [status: number, reply: object]> {
    if (path === '/repair') return [200, repairReplyOf(this.#observed?.observer.repair?.())];
    if (this.#observed?.observer.isEnding?.() === true) return [503, UNREADY];
    const readiness = (await this.#observed?.checks.result()) ?? UNREADY;
    return [readiness.status === 'ready' ? 200 : 503, readiness];
  }
}

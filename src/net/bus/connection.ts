// Manages the NATS connections of this process: authentication, retries of the first connection, detection of
// a lost connection, and shutdown order. Only code in bus/ should use the underlying NatsConnection.
//
// Invariants:
//   C1. An established connection reconnects indefinitely. With the library's default of ten attempts, a long
//       outage would leave the process disconnected until it is restarted.
//   C2. Core NATS delivers at most once, so code that waits for a message learns of a lost connection through
//       `onLost`.
//   C3. Body streams never share a connection with control messages: `openBulk` opens a separate one.
//   C4. `subscribe` logs and drops a message whose handler throws or rejects. An exception that reached
//       the library would stop its read loop, and any sender can make header parsing throw.
//   C5. On a shared system, `subscribe` drops a message whose reply subject is not allowed there.
//   C6. Tenants' messages never share a connection with control messages: `openPaced` opens a separate bus.

import {
  credsAuthenticator,
  PermissionViolationError,
  tokenAuthenticator,
  usernamePasswordAuthenticator,
  type Authenticator,
  type Msg,
  type NatsConnection,
  type PublishOptions,
  type RequestOptions,
  type Status,
  type Subscription,
} from '@nats-io/transport-node';

import { PredastoreError, isPredastoreError, messageOf, systemCodeOf } from '../../base/core/errors.ts';
import { isLoopback } from '../../base/core/ip-range.ts';
import { within, type Clock } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { Logger } from '../../base/platform/log.ts';
import { backoffMs, type Random } from '../../base/platform/random.ts';
import { supervise } from '../../base/platform/task.ts';
import {
  connectWired,
  type ChunkWire,
  type CurrentSocket,
  type DialedServer,
  type Pacing,
  type WiredOptions,
} from './body/chunk-wire.ts';
import {
  isEmbeddedServer,
  loginOptions,
  REFUSAL_CAUSES,
  type AccessKeyLogin,
} from './logins/access-key-login.ts';
import { inboxPrefixOf, loginOf } from './logins/login-subjects.ts';
import { signChallenge } from './nkey.ts';
import { Outbox } from './outbox.ts';
import { forgetFutureAttempts } from './reconnect-times.ts';
import { ServerWatchdog } from './server-watchdog.ts';
import type { FloodGuard } from './logins/floods.ts';
import { PassingCondition } from '../../base/core/passing-condition.ts';

export type BusAuth =
  | { readonly kind: 'token'; readonly token: string }
  | { readonly kind: 'password'; readonly user: string; readonly password: string }
  /** `seed` as `nk` prints it: SU… */
  | { readonly kind: 'nkey'; readonly seed: string }
  /** The text of a `.creds` file. */
  | { readonly kind: 'creds'; readonly creds: string }
  /** Only the embedded servers accept it. */
  | ({ readonly kind: 'access-key' } & AccessKeyLogin);

export interface BusTls {
  readonly caFile?: string;
  /** The authority itself, as PEM. */
  readonly ca?: string;
  readonly certFile?: string;
  readonly keyFile?: string;
  /** Starts TLS before the server's INFO line, for servers that require it. */
  readonly handshakeFirst?: boolean;
}

export interface BusOptions extends Pick<Runtime, 'clock' | 'logger' | 'random'> {
  /** May be a getter: it is read at every attempt to connect, and by `Bus.refreshServers`. */
  readonly servers: readonly string[];
  /** Tries the servers in the given order instead of at random. */
  readonly inOrder?: boolean;
  /** `host:port` of the server that the first attempt goes to, if it is among `servers`. */
  readonly firstServer?: string;
  /** Shown by `nats server report connections`. */
  readonly name: string;
  readonly auth?: BusAuth;
  /** Used without `auth`, and only if the server turns out to be an embedded one. */
  readonly fallbackLogin?: AccessKeyLogin;
  readonly tls?: BusTls;
  /** Reply subjects start with it; permission templates give every role its own. */
  readonly inboxPrefix?: string;
  /** How long the first connection may take, all attempts together. */
  readonly connectTimeoutMs?: number;
  /** For connections that untrusted senders reach (read-pacer.ts). */
  readonly isPaced?: true;
  /** For paced connections to which logins publish (logins/login-queues.ts). */
  readonly floods?: FloodGuard | undefined;
  /** For a NATS system that is not the cluster's own. */
  readonly shared?: {
    /** A peer may have us publish only to subjects that begin with one of these. */
    readonly replyPrefixes: readonly string[];
    /** It throws to end an attempt to connect. */
    readonly checkServer: (server: DialedServer) => void;
  };
}

export interface SubscribeOptions {
  readonly queue?: string;
  readonly onMessage: (msg: Msg) => unknown;
  readonly onError?: (error: Error) => void;
}

type LostListener = (reason: PredastoreError) => void;

const CONNECT_TIMEOUT_MS = 60_000;
const DIAL_TIMEOUT_MS = 5_000;
const RECONNECT_WAIT_MS = 250;
/** A revoked login never stops trying, and each attempt costs a node an auth callout. */
const LOGIN_RECONNECT_WAIT_MS = 2_000;
const RECONNECT_JITTER_MS = 250;
const RETRY_MAX_MS = 5_000;
/** A client that has several servers in no particular order tries the next one after this long. */
const GREETING_TIMEOUT_MS = 2_000;
const LEAVE_INTERVAL_MS = 2_000;
const LAG_ALLOWANCE_MS = 30_000;
const timedOut = (): Error => new PredastoreError('peer-stalled', 'timeout');
const CLOSE_TIMEOUT_MS = 5_000;
const DEFAULT_MAX_PAYLOAD_BYTES = 1024 * 1024;
const LOST_EVENTS: ReadonlySet<Status['type']> = new Set(['disconnect', 'staleConnection', 'forceReconnect']);

/** One connection, and what is known of its health. */
export class BusConnection {
  readonly nats: NatsConnection;
  readonly inboxPrefix: string;
  /** Set if the connection has logged in with an access key or a session. */
  readonly login: AccessKeyLogin | undefined;
  /** For small messages of many requests. */
  readonly outbox = new Outbox();
  /** Resolves when the connection is closed permanently; with an error if `close` was not called. */
  readonly closed: Promise<Error | undefined>;
  /** The last error that a server has reported since the connection was last made. */
  lastError: string | undefined;
  /** The first subject to which a server has refused a subscription. The library does not repeat it. */
  refusedSubscription: string | undefined;
  watchdog: Pick<ServerWatchdog, 'moveOn'> | undefined;
  current: CurrentSocket | undefined;
  readonly #logger: Logger;
  readonly clock: Clock;
  readonly #replyPrefixes: readonly string[] | undefined;
  readonly #pacing: Pacing | undefined;
  readonly #lostListeners = new Set<LostListener>();
  readonly #refusalListeners = new Set<(subject: string) => void>();
  readonly #reconnectWaiters = new Set<() => void>();
  #connected = true;
  #closing = false;
  #maxPayloadBytes: number;

  constructor(nats: NatsConnection, options: BusOptions, pacing?: Pacing) {
    this.nats = nats;
    this.#replyPrefixes = options.shared?.replyPrefixes;
    this.#pacing = pacing;
    this.login = isEmbeddedServer(nats.info) ? accessKeyOf(options) : undefined;
    const ownPrefix = this.login && inboxPrefixOf(loginOf(this.login.accessKeyId));
    this.inboxPrefix = options.inboxPrefix ?? ownPrefix ?? '_INBOX';
    this.#logger = options.logger;
    this.clock = options.clock;
    this.#maxPayloadBytes = nats.info?.max_payload ?? DEFAULT_MAX_PAYLOAD_BYTES;
    this.closed = this.#watchClosed();
    supervise(this.#watchStatus(), options.logger, 'watching a NATS connection');
  }

  /** False while the client is reconnecting. Messages published during that time are lost. */
  get connected(): boolean {
    return this.#connected;
  }

  /** The id of the server, if that runs on this machine. */
  get localServer(): string | undefined {
    const { localAddress, remoteAddress = '' } = this.current?.socket ?? {};
    const isLocal = remoteAddress === localAddress || isLoopback(remoteAddress);
    return isLocal && this.#connected ? this.nats.info?.server_id : undefined;
  }

  /** Whether the server of a paced connection has left much unread. */
  get isBacklogged(): boolean {
    return this.#pacing?.pacer?.isBacklogged === true;
  }

  /** Whether the logins of `account` have more messages waiting here than a node serves. */
  isCrowdedBy(account: string): boolean {
    return this.#pacing?.queues?.isCrowded(account) === true;
  }

  /** Whether this NATS system's own rule lets a peer name `subject`. `isReplySubject` applies as well. */
  allowsReplyTo(subject: string): boolean {
    return this.#replyPrefixes?.some((prefix) => subject.startsWith(prefix)) ?? true;
  }

  /** Resolves when there is a connection; rejects when there is none after `limitMs`. */
  async whenConnected(limitMs: number): Promise<void> {
    if (this.#connected) return;
    let waiter: () => void = () => undefined;
    const reconnected = new Promise<void>((resolve) => {
      waiter = resolve;
      this.#reconnectWaiters.add(resolve);
    });
    const failure = (): Error => new PredastoreError('peer-unreachable', 'not connected to NATS');
    try {
      await within(this.clock, limitMs, reconnected, failure);
    } finally {
      this.#reconnectWaiters.delete(waiter);
    }
  }

  /** Reconnects to the first server of the list that answers. Messages in flight are lost. */
  async reconnect(limitMs: number): Promise<void> {
    await this.nats.reconnect();
    this.#connected = false;
    await this.whenConnected(limitMs);
  }

  /** The largest message that the server accepts, including headers. */
  get maxPayloadBytes(): number {
    return this.#maxPayloadBytes;
  }

  /**
   * Calls `listener` every time messages may have been lost, and once when the connection is closed
   * permanently.
   */
  onLost(listener: LostListener): () => void {
    this.#lostListeners.add(listener);
    return () => this.#lostListeners.delete(listener);
  }

  /** Calls `listener` whenever the server has dropped a message because of this connection's permissions. */
  onRefusedPublish(listener: (subject: string) => void): () => void {
    this.#refusalListeners.add(listener);
    return () => this.#refusalListeners.delete(listener);
  }

  /** Calls `listener` whenever a lost connection is back. */
  onReconnect(listener: () => void): () => void {
    this.#reconnectWaiters.add(listener);
    return () => this.#reconnectWaiters.delete(listener);
  }

  subscribe(subject: string, { queue, onMessage, onError }: SubscribeOptions): Subscription {
    const drop = (error: unknown): void =>
      this.#logger.warn('dropped a NATS message because its handler failed', { subject, error });
    return this.nats.subscribe(subject, {
      ...(queue === undefined ? {} : { queue }),
      callback: (failure, msg) => {
        try {
          if (failure !== null) {
            this.refusedSubscription ??= subject;
            onError?.(failure);
          } else if (this.#replyPrefixes === undefined || !msg.reply || this.allowsReplyTo(msg.reply)) {
            const handled = onMessage(msg);
            if (handled instanceof Promise) handled.catch(drop);
          }
        } catch (error) {
          drop(error);
        }
      },
    });
  }

  /** Sends one message; it is lost when there is no connection just now. */
  publish(subject: string, payload: Uint8Array | string, options?: PublishOptions): void {
    if (this.#connected) this.nats.publish(subject, payload, options);
  }

  /** Like the library's `request`, but the lag of our own event loop does not count towards the timeout. */
  request(subject: string, payload: Uint8Array | string, options: RequestOptions): Promise<Msg> {
    const { timeout } = options;
    // The library's timer runs in real time. It only has to free the entry of a request that is never
    // answered.
    const reply = this.nats.request(subject, payload, { ...options, timeout: timeout + LAG_ALLOWANCE_MS });
    return within(this.clock, timeout, reply, timedOut);
  }

  /** Resolves with the first reply, however many subscribers there are. Rejects if none arrives in time. */
  async ask(subject: string, payload: Uint8Array | string, timeoutMs: number): Promise<Buffer> {
    try {
      const { data } = await this.request(subject, payload, { timeout: timeoutMs });
      return Buffer.from(data.buffer, data.byteOffset, data.byteLength);
    } catch (error) {
      throw new PredastoreError('peer-unreachable', `no answer on ${subject}: ${messageOf(error)}`, error);
    }
  }

  /** Sends what is pending and closes. Ends within seconds, also when no server is there. */
  async close(): Promise<void> {
    if (this.#closing) {
      await this.closed;
      return;
    }
    this.#closing = true;
    try {
      if (this.#connected) await within(this.clock, CLOSE_TIMEOUT_MS, this.nats.drain(), drainTooSlow);
    } catch (error) {
      this.#logger.warn('a NATS connection was closed before it was drained', { reason: messageOf(error) });
    }
    await this.nats.close();
  }

  async #watchStatus(): Promise<void> {
    for await (const status of this.nats.status()) {
      this.#report(status);
      if (LOST_EVENTS.has(status.type)) this.#lose(`connection to NATS: ${status.type}`);
      if (status.type === 'reconnect') {
        this.#connected = true;
        this.lastError = undefined;
        this.#maxPayloadBytes = this.nats.info?.max_payload ?? this.#maxPayloadBytes;
        for (const resolve of this.#reconnectWaiters) resolve();
      }
    }
  }

  #report(status: Status): void {
    switch (status.type) {
      case 'ping':
      case 'reconnecting':
      case 'update':
      case 'close':
        this.#logger.debug(`NATS ${status.type}`);
        return;
      case 'error':
        this.lastError = status.error.message;
        this.#logger.warn('NATS reports an error', { reason: status.error.message });
        this.#noteRefusal(status.error);
        return;
      case 'disconnect':
      case 'reconnect':
      case 'ldm':
        this.#logger.warn(`NATS ${status.type}`, { server: status.server });
        return;
      default:
        this.#logger.warn(`NATS ${status.type}`);
        return;
    }
  }

  #noteRefusal(error: Error): void {
    if (!(error instanceof PermissionViolationError) || error.operation !== 'publish') return;
    for (const listener of this.#refusalListeners) listener(error.subject);
  }

  #lose(message: string): void {
    this.#connected = false;
    const reason = new PredastoreError('peer-unreachable', message);
    for (const listener of [...this.#lostListeners]) listener(reason);
  }

  async #watchClosed(): Promise<Error | undefined> {
    const reason = await this.nats.closed();
    this.#lose('connection to NATS: closed');
    if (this.#closing) return undefined;
    const error =
      reason instanceof Error ? reason : new PredastoreError('internal', 'closed without a reason');
    this.#logger.error('a NATS connection closed permanently', { error });
    return error;
  }
}

function drainTooSlow(): Error {
  return new PredastoreError('peer-stalled', `not drained within ${CLOSE_TIMEOUT_MS} ms`);
}

/** The NATS connections of a process: the control connection, and bulk connections on demand. */
export class Bus {
  readonly control: BusConnection;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly #options: BusOptions;
  readonly #bulk = new Set<BusConnection>();
  readonly #paced: Bus[] = [];
  #closed = false;
  #leftMs = -Infinity;

  constructor(control: BusConnection, options: BusOptions) {
    this.control = control;
    this.clock = options.clock;
    this.random = options.random;
    this.logger = options.logger;
    this.#options = options;
  }

  /** Opens a connection for body streams, whose chunks use `wire`. It is closed together with the bus. */
  async openBulk(wire: ChunkWire): Promise<BusConnection> {
    // The server of the control connection is known to work.
    const own = { name: `${this.#options.name} bulk`, firstServer: this.control.nats.getServer() };
    const connection = await openConnection({ ...this.#options, ...own }, wire);
    if (this.#closed) {
      await connection.close();
      throw new PredastoreError('store-closed', 'the bus is closed');
    }
    this.#bulk.add(connection);
    void connection.closed.then(() => this.#bulk.delete(connection));
    return connection;
  }

  /** Another bus to the same servers, whose reads are paced. It moves and closes together with this one. */
  async openPaced(purpose: string, floods?: FloodGuard): Promise<Bus> {
    const options = this.#options;
    const bus = await connectBus({
      ...options,
      name: `${options.name} ${purpose}`,
      isPaced: true,
      floods,
      get servers() {
        return options.servers;
      },
    });
    if (this.#closed) {
      await bus.close();
      throw new PredastoreError('store-closed', 'the bus is closed');
    }
    this.#paced.push(bus);
    return bus;
  }

  #connections(): readonly BusConnection[] {
    return [this.control, ...this.#bulk, ...this.#paced.flatMap((bus) => bus.#connections())];
  }

  /** Makes the current `servers` of the options the ones to reconnect to. No connection is interrupted. */
  refreshServers(): void {
    for (const { nats } of this.#connections())
      if (!nats.isClosed()) nats.setServers([...this.#options.servers]);
  }

  /**
   * Moves the connections from the embedded server of the control connection to another one. Call it if no
   * node can be reached through that server, because it may be cut off from the others.
   */
  leaveServer(): void {
    const { nats, connected } = this.control;
    const nowMs = this.clock.monotonicMs();
    if (!connected || !isEmbeddedServer(nats.info) || nats.getServers().length < 2) return;
    if (nowMs - this.#leftMs < LEAVE_INTERVAL_MS) return;
    this.#leftMs = nowMs;
    const left = nats.info?.server_name;
    for (const { watchdog } of this.connectionsOutside((name) => name !== left)) watchdog?.moveOn();
  }

  /** The connections to a server whose name `isWanted` rejects. */
  connectionsOutside(isWanted: (serverName: string) => boolean): readonly BusConnection[] {
    return this.#connections().filter(
      ({ connected, nats: { info } }) => connected && info !== undefined && !isWanted(info.server_name),
    );
  }

  /** Closes every connection. Stop the servers and clients that use the bus first. */
  async close(): Promise<void> {
    this.#closed = true;
    await Promise.all([...this.#bulk, ...this.#paced].map((opened) => opened.close()));
    await this.control.close();
  }
}

/** Connects to NATS, trying again until `connectTimeoutMs` is over. Refused credentials fail at once. */
export async function connectBus(options: BusOptions): Promise<Bus> {
  return new Bus(await openConnection(options), options);
}

async function openConnection(options: BusOptions, wire?: ChunkWire): Promise<BusConnection> {
  const { clock, logger, random } = options;
  const deadlineMs = clock.monotonicMs() + (options.connectTimeoutMs ?? CONNECT_TIMEOUT_MS);
  for (let attempt = 0; ; attempt += 1) {
    try {
      return await connectOnce(options, wire);
    } catch (error) {
      const reason = messageOf(error);
      if (isPredastoreError(error) && error.code === 'invalid-config') throw error;
      if (isRefusal(error)) {
        const causes = accessKeyOf(options) === undefined ? '' : `. ${REFUSAL_CAUSES}`;
        throw new PassingCondition(`NATS rejected the credentials: ${reason}${causes}`, error);
      }
      const waitMs = RECONNECT_WAIT_MS / 2 + backoffMs(random, attempt, RECONNECT_WAIT_MS, RETRY_MAX_MS);
      if (clock.monotonicMs() + waitMs > deadlineMs) {
        const servers = options.servers.join(', ');
        throw new PredastoreError('peer-unreachable', `no NATS server at ${servers}: ${reason}`, error);
      }
      logger.warn('cannot connect to NATS yet; retrying', { servers: options.servers, attempt, reason });
      await clock.sleep(waitMs);
    }
  }
}

async function connectOnce(options: BusOptions, wire?: ChunkWire): Promise<BusConnection> {
  const { shared, isPaced, clock, floods } = options;
  const pacing: Pacing = { clock, floods };
  const hasChoice = options.servers.length > 1 && options.inOrder !== true;
  const current: CurrentSocket = {
    greetsFirst: options.tls?.handshakeFirst !== true,
    greetingTimeoutMs: hasChoice ? GREETING_TIMEOUT_MS : undefined,
  };
  const guards = {
    current: () => current,
    ...(shared && { checkServer: shared.checkServer }),
    ...(isPaced && { pacing: () => pacing }),
  };
  const nats = await connectWired({ ...connectionOptions(options), ...guards }, wire);
  forgetFutureAttempts(nats);
  // The library forgets every server that failed before the first connection, and embedded servers announce
  // no others. A complete list is left alone, because a new one makes the announced servers permanent.
  const announced = nats.getServers().flatMap(({ gossiped, listen }) => (gossiped ? listen : []));
  if (options.inOrder === true) nats.setServers([...options.servers]);
  else if (nats.getServers().length - announced.length < options.servers.length)
    nats.setServers([...options.servers, ...announced]);
  const connection = new BusConnection(nats, options, pacing);
  const report = (): void => options.logger.warn('the NATS server is silent', { server: nats.getServer() });
  connection.current = current;
  connection.watchdog = new ServerWatchdog(nats, current, () => connection.connected, report);
  return connection;
}

/** A login that timed out on a busy server has the same error name as a wrong one. */
function isRefusal(error: unknown): boolean {
  const isAboutLogin =
    typeof error === 'object' && error !== null && 'name' in error && error.name === 'AuthorizationError';
  return isAboutLogin && !/timeout/i.test(messageOf(error));
}

function accessKeyOf({ auth, fallbackLogin }: BusOptions): AccessKeyLogin | undefined {
  if (auth === undefined) return fallbackLogin;
  return auth.kind === 'access-key' ? auth : undefined;
}

function isTlsUrl(url: string): boolean {
  return url.startsWith('tls://');
}

function connectionOptions(options: BusOptions): WiredOptions {
  // The library ignores the scheme, and insists on TLS only if it has TLS options.
  const { auth, inboxPrefix, tls = options.servers.some(isTlsUrl) ? {} : undefined } = options;
  const { firstServer } = options;
  const login = accessKeyOf(options);
  const rank = (url: string): number => Number(firstServer === undefined || !url.endsWith(firstServer));
  return {
    servers: options.servers.toSorted((a, b) => rank(a) - rank(b)),
    noRandomize: options.inOrder === true || firstServer !== undefined,
    name: options.name,
    timeout: DIAL_TIMEOUT_MS,
    maxReconnectAttempts: -1,
    reconnectTimeWait: login === undefined ? RECONNECT_WAIT_MS : LOGIN_RECONNECT_WAIT_MS,
    reconnectJitter: RECONNECT_JITTER_MS,
    reconnectJitterTLS: RECONNECT_JITTER_MS,
    // A server may refuse credentials briefly while it reloads. Without this option the client would never
    // reconnect.
    ignoreAuthErrorAbort: true,
    noAsyncTraces: true,
    ...(auth === undefined || auth.kind === 'access-key' ? {} : { authenticator: authenticatorOf(auth) }),
    ...(login && loginOptions(login, auth === undefined)),
    ...(tls === undefined ? {} : { tls }),
    ...(inboxPrefix === undefined ? {} : { inboxPrefix }),
  };
}

function authenticatorOf(auth: Exclude<BusAuth, AccessKeyLogin>): Authenticator {
  switch (auth.kind) {
    case 'token':
      return tokenAuthenticator(auth.token);
    case 'password':
      return usernamePasswordAuthenticator(auth.user, auth.password);
    case 'nkey':
      return (nonce) => signChallenge(auth.seed, nonce);
    case 'creds':
      return credsAuthenticator(new TextEncoder().encode(auth.creds));
  }
}

const ANSWER_LIMIT_MS = 2_000;
/** The TLS error codes for a server certificate that an untrusted CA has signed. */
const UNTRUSTED_CA_CODES: ReadonlySet<unknown> = new Set([
  'CERT_SIGNATURE_FAILURE',
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
]);

export type LoginProbeResult = 'accepted' | 'refused' | 'silent';

/**
 * Checks whether a NATS server accepts our credentials, with one attempt and no retry.
 *
 * `refused`: the server rejects the login or has another CA; `silent`: no NATS server answered.
 */
export async function probeLogin(options: BusOptions): Promise<LoginProbeResult> {
  const once = { timeout: ANSWER_LIMIT_MS, reconnect: false, maxReconnectAttempts: 0 };
  try {
    const connection = await connectWired({ ...connectionOptions(options), ...once });
    await connection.close();
    return 'accepted';
  } catch (error) {
    options.logger.debug('the NATS login probe failed', {
      servers: options.servers,
      reason: messageOf(error),
    });
    return isRefusal(error) || isUntrustedCa(error) ? 'refused' : 'silent';
  }
}

function isUntrustedCa(error: unknown): boolean {
  return UNTRUSTED_CA_CODES.has(systemCodeOf(error));
}

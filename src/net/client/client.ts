// The low-level client for `s3.*` operations, used by the gateway, the CLI and other programs. It chooses how
// a body is transferred and converts failures to S3 errors. It treats all operations alike.
//
// Invariants:
//   T1. Every failure is an S3Error. If no node is subscribed, the call fails immediately with
//       ServiceUnavailable and Retry-After.
//   T2. The client never repeats a write, because only the caller knows whether that is safe. It repeats a
//       read only if its node has gone silent (failover.ts).
//   T3. The client reads a request body to its end or releases it. The caller must read a reply body or call
//       `return()` on it, as `break` does.
//   T4. A body takes the cheapest available path: a direct call within the process, inline in the message, or
//       as a flow-controlled stream.
//   T5. The requests of a login wait in the client, below the amount that counts as a flood.
//   T6. Inline bodies travel at the measured rate (bus/body/send-path.ts). A lone call makes no queue, and
//       is spared the messages that this needs.

import { PredastoreError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import {
  CALL_ALIVE_INTERVAL_MS,
  CALL_SILENCE_TIMEOUT_MS,
  INLINE_BODY_BYTES_MAX,
  LONG_POLL_ALIVE_MS,
} from '../../base/core/limits.ts';
import { getOrCreate } from '../../base/core/maps.ts';
import { LazyBulkLink } from '../bus/body/bulk-link.ts';
import type { SendPath } from '../bus/body/send-path.ts';
import { SendPaths } from '../bus/body/send-paths.ts';
import type { Bus } from '../bus/connection.ts';
import type { AccessKeyLogin } from '../bus/logins/access-key-login.ts';
import { loginOf, requestSubjectOf, withAddress } from '../bus/logins/login-subjects.ts';
import { isAdminOperation } from '../bus/rpc/operation-parts.ts';
import {
  HEADER,
  MALFORMED_ACCOUNT,
  PROTOCOL_VERSION,
  contextHeaders,
  headerJson,
  withSuffix,
} from '../bus/rpc/envelope.ts';
import type { AcceptHeader } from '../../contracts/messages.ts';
import type { DirectCalls } from '../bus/rpc/direct-call.ts';
import type { OriginSigner } from '../bus/rpc/origin-signature.ts';
import type { CallContext } from '../bus/rpc/operation.ts';
import { ReplyInbox, type BusHeaders } from '../bus/rpc/reply-inbox.ts';
import { operations, subjectAtNode, type OperationName } from '../../contracts/operations.ts';
import { s3ErrorOf } from '../../contracts/s3-error-of.ts';
import { deniedBecause, S3Error } from '../../contracts/s3-errors.ts';
import { lagFree } from '../../base/platform/clock.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import type { CallOptions, CallReply, ClientParts } from './call.ts';
import { Failover, type Route, type RoutedCall } from './failover.ts';
import { HomeServer } from './home-server.ts';
import { NearNode } from './near-node.ts';
import { NodeLocator, suffixIn } from './node-locator.ts';
import { PendingExchange, type ExchangeOptions } from './pending-exchange.ts';
import { readReply, type Reader } from './reply.ts';
import { sendRequest } from './request-body.ts';
import { messageSigner, type SigningOptions } from './request-signer.ts';
import { SilenceWatch, type WatchedCall } from './silence-watch.ts';

export interface ClientOptions {
  readonly bus: Bus;
  /** Sends requests to this node, which is the one in this process, instead of to any node. */
  readonly node?: NodeId;
  /** The operations of this very process: called without a message while they are served. */
  readonly direct?: DirectCalls;
  /** Signs the origin of requests. Only processes of the cluster have one. */
  readonly originSigner?: OriginSigner;
  /** Signs every request, as clusters with `[nats] trust = "signed"` require. */
  readonly signing?: SigningOptions;
  /** A login names its address in each request, for policies with `aws:SourceIp`. */
  readonly sendsAddress?: boolean;
  /** Prefers the node on this machine. A gateway does not, because it carries the load of many callers. */
  readonly staysNear?: boolean;
  /** The servers of a bus that only this client uses. It returns to the first, which is on this machine. */
  readonly homeFirst?: readonly [string, ...string[]];
  /** How long to wait for a reply or a heartbeat. */
  readonly silenceTimeoutMs?: number;
}

/** The `S3-Accept` header of a call, and the timeout that matches its heartbeat interval. */
interface Liveness {
  readonly accept: (wantsChecksum: boolean | undefined) => string;
  readonly silenceTimeoutMs: number;
}

function livenessOf(accept: AcceptHeader, silenceTimeoutMs: number): Liveness {
  const [plain, checked] = [headerJson(accept), headerJson({ ...accept, checksum: true })];
  return { accept: (wantsChecksum) => (wantsChecksum === true ? checked : plain), silenceTimeoutMs };
}

/** A login has at most 1,024 requests or 8 MiB of inline bodies unanswered (logins/login-queues.ts). */
const LOGIN_SLOTS = 1024;
const SLOT_BYTES = 8 * 1024;

export class Client {
  readonly #slots = new Limiter(LOGIN_SLOTS, Infinity);
  readonly #parts: ClientParts;
  readonly #node: NodeId | undefined;
  readonly #direct: DirectCalls | undefined;
  readonly #originSigner: OriginSigner | undefined;
  readonly #signing: SigningOptions | undefined;
  readonly #login: AccessKeyLogin | undefined;
  readonly #sendsAddress: boolean;
  readonly #locator: NodeLocator;
  readonly #silence: SilenceWatch;
  readonly #failover: Failover;
  readonly #nearNode: NearNode | undefined;
  readonly #home: HomeServer | undefined;
  readonly #usual: Liveness;
  readonly #confirming: Liveness;
  readonly #longPoll: Liveness;
  readonly #paths: SendPaths;
  readonly #subjects = new Map<OperationName, string>();
  #running = 0;

  constructor(options: ClientOptions) {
    const { bus, node } = options;
    const silenceTimeoutMs = options.silenceTimeoutMs ?? CALL_SILENCE_TIMEOUT_MS;
    this.#node = node;
    this.#direct = options.direct;
    this.#originSigner = options.originSigner;
    this.#login = bus.control.login;
    this.#sendsAddress = options.sendsAddress === true;
    // The connection of a login already proves what a signature would.
    this.#signing = this.#login === undefined ? options.signing : undefined;
    this.#parts = {
      bus,
      inbox: new ReplyInbox(bus.control, bus.clock, bus.random, silenceTimeoutMs),
      offers: new Set(),
      bulk: new LazyBulkLink(bus, bus.control.inboxPrefix),
    };
    this.#locator = new NodeLocator(this.#parts.inbox, bus);
    this.#silence = new SilenceWatch(this.#locator, bus.clock);
    this.#failover = new Failover(this.#locator, bus);
    this.#nearNode = options.staysNear === true ? new NearNode(this.#locator, bus) : undefined;
    const isIdle = (): boolean => this.#running + (this.#parts.bulk.opened?.streams ?? 0) === 0;
    this.#home = options.homeFirst && new HomeServer(options.homeFirst, bus, this.#locator, isIdle);
    const accept: AcceptHeader = {
      v: PROTOCOL_VERSION,
      stream: true,
      alive: Math.min(CALL_ALIVE_INTERVAL_MS, Math.ceil(silenceTimeoutMs / 4)),
      ...(node === undefined && { node: true }),
    };
    this.#usual = livenessOf(accept, silenceTimeoutMs);
    this.#confirming = livenessOf({ ...accept, confirm: true }, silenceTimeoutMs);
    this.#paths = new SendPaths(lagFree(bus.clock));
    // Heartbeats at the usual interval would cost a node more than the polls that wait.
    this.#longPoll = livenessOf(
      { ...accept, alive: LONG_POLL_ALIVE_MS },
      LONG_POLL_ALIVE_MS + silenceTimeoutMs,
    );
  }

  /** Whether requests are authenticated, by a signature or by the connection's login. */
  get signs(): boolean {
    return this.#signing !== undefined || this.#login !== undefined;
  }

  /**
   * Resolves when the server has accepted the subscription for replies, and otherwise rejects with its
   * reason.
   */
  hearsReplies(): Promise<void> {
    return this.#parts.inbox.subscribed();
  }

  /** Calls an operation and resolves with its result; rejects with an S3Error. */
  call<Result = Readonly<Record<string, unknown>>>(
    operation: OperationName,
    parameters: object,
    options: CallOptions,
  ): Promise<CallReply<Result>> {
    const direct =
      options.node === undefined ? this.#direct?.direct(operation, parameters, options) : undefined;
    const reply =
      direct ??
      this.#call(operation, parameters, options).catch((error: unknown) => {
        const failure = s3ErrorOf(error);
        if (options.context.origin?.endpoint === undefined || failure.message !== MALFORMED_ACCOUNT)
          throw failure;
        // A retry may reach an upgraded node.
        throw new S3Error('ServiceUnavailable', 'The node is too old to serve VPC endpoints. Upgrade it.');
      });
    return reply as Promise<CallReply<Result>>;
  }

  /** Fails all pending calls, and releases unread bodies. The bus stays open, because its owner closes it. */
  close(): void {
    for (const decline of this.#parts.offers) decline();
    this.#locator.close();
    this.#parts.inbox.close();
    this.#parts.bulk.opened?.abortAll(new PredastoreError('store-closed', 'the client is closed'));
  }

  async #call(operation: OperationName, parameters: object, options: CallOptions): Promise<CallReply> {
    const moving = this.#home?.moveIfDue();
    if (moving !== undefined) await moving;
    if (operations[operation].longPoll === true) return this.#route(operation, parameters, options);
    this.#running += 1;
    try {
      return await (this.#login === undefined
        ? this.#route(operation, parameters, options)
        : this.#callAsLogin(operation, parameters, options));
    } finally {
      this.#running -= 1;
    }
  }

  async #callAsLogin(operation: OperationName, parameters: object, options: CallOptions): Promise<CallReply> {
    const bytes = options.body?.lengthBytes ?? 0;
    // The queue is in order, so calls that each need several slots cannot block one another.
    const length = bytes > INLINE_BODY_BYTES_MAX ? 1 : Math.max(1, Math.ceil(bytes / SLOT_BYTES));
    const releases = await Promise.all(Array.from({ length }, () => this.#slots.acquire()));
    try {
      return await this.#route(operation, parameters, options);
    } finally {
      for (const release of releases) release();
    }
  }

  #route(operation: OperationName, parameters: object, options: CallOptions): Promise<CallReply> {
    const { node } = options;
    const subject = node === undefined ? this.#subjectOf(operation) : this.#subjectAt(operation, node);
    const send = (attempt: CallOptions, route: Route): Promise<CallReply> =>
      this.#send({ operation, subject, parameters }, attempt, route);
    const description = operations[operation];
    const hasChoice = (node ?? this.#node) === undefined && description.queueGroup !== undefined;
    if (!hasChoice) return send(options, {});
    const nearNode =
      description.longPoll === true || isAdminOperation({ description }) ? undefined : this.#nearNode;
    if (nearNode !== undefined) this.#home?.check(subject);
    return this.#failover.call({ operation, subject, parameters, options, nearNode, send });
  }

  async #send(
    { operation, subject, parameters }: Pick<RoutedCall, 'operation' | 'subject' | 'parameters'>,
    { context, body, signal, canRepeat, wantsChecksum }: CallOptions,
    route: Route,
  ): Promise<CallReply> {
    const { suffix, cancels, confirmMs, near } = route;
    const headers = this.#headersOf(operation, context, route);
    const { accept, silenceTimeoutMs } = this.#livenessOf(operation);
    headers.append(HEADER.accept, accept(wantsChecksum));
    const sign =
      this.#signing && messageSigner(this.#signing, this.#parts.bus.clock, operations[operation].subject);
    const toGeneral = (): string => {
      // Any node may receive it there, also one that ignores the token.
      headers.delete(HEADER.writeToken);
      route.onGeneral?.();
      near?.leave();
      watched?.end();
      return subject;
    };
    const target = suffix === undefined ? subject : withSuffix(subject, suffix);
    const exchange = new PendingExchange(this.#parts.inbox, target, headers, {
      signal,
      sign,
      silenceTimeoutMs,
      onHeartbeat: (msg) => watched?.noteSign(suffixIn(msg)),
      fallback: suffix === undefined || cancels !== undefined ? undefined : toGeneral,
      pace: body && this.#paceTo(target, suffix),
    });
    const watched: WatchedCall | undefined =
      (confirmMs ?? suffix) === undefined
        ? undefined
        : this.#silence.watch({
            subject,
            suffix,
            confirmMs,
            onSilent: (error) => exchange.onFailure(error),
            progress: () => exchange.progress(),
          });
    try {
      const path = this.#slowPathTo(suffix, body);
      const sending = sendRequest(this.#parts, exchange, parameters, { body, path });
      near?.follow(sending);
      const answer = await sending;
      watched?.noteSign();
      watched?.end();
      return await readReply(this.#parts, answer, {
        accountId: context.accountId,
        watch: this.#watchOfBody(subject, suffixIn(answer)),
        canResume: canRepeat === true,
      });
    } finally {
      watched?.end();
      exchange.end();
    }
  }

  #livenessOf(operation: OperationName): Liveness {
    if (operations[operation].longPoll === true) return this.#longPoll;
    // An error of the server is usually a refused subject, which may be that of the confirmations.
    const confirms = this.#running > 1 && this.#parts.bus.control.lastError === undefined;
    return confirms && operation === 'GetObject' ? this.#confirming : this.#usual;
  }

  #paceTo(target: string, suffix: string | undefined): ExchangeOptions['pace'] {
    if (suffix === undefined || this.#running < 2) return undefined;
    return (bytes, send) => this.#paths.send(suffix, { bytes, send, ping: () => this.#locator.ping(target) });
  }

  #slowPathTo(suffix: string | undefined, body: CallOptions['body']): SendPath | undefined {
    if (suffix === undefined || body === undefined || this.#running < 2) return undefined;
    return this.#paths.tooSlowFor(suffix, body.lengthBytes, this.#parts.bus.control.nats.info);
  }

  #watchOfBody(subject: string, suffix: string | undefined): Reader['watch'] {
    return suffix === undefined ? undefined : (body) => this.#silence.watch({ subject, suffix, ...body });
  }

  #headersOf(
    operation: OperationName,
    context: CallContext,
    { writeToken, cancels, near }: Route,
  ): BusHeaders {
    const headers = contextHeaders(context);
    if (near !== undefined) headers.append(HEADER.near, near.server);
    if (writeToken !== undefined) headers.append(HEADER.writeToken, writeToken);
    if (cancels !== undefined) headers.append(HEADER.cancel, cancels);
    if (this.#originSigner !== undefined && context.origin !== undefined) {
      headers.append(HEADER.origin, this.#originSigner.sign(operation, context, context.origin));
      if (context.sessionToken !== undefined) headers.append(HEADER.sessionToken, context.sessionToken);
    }
    if (this.#login?.sessionToken !== undefined) headers.set(HEADER.sessionToken, this.#login.sessionToken);
    return headers;
  }

  #subjectOf(operation: OperationName): string {
    // The address can change when the client reconnects.
    if (this.#sendsAddress) return this.#subjectAt(operation, this.#node);
    return getOrCreate(this.#subjects, operation, () => this.#subjectAt(operation, this.#node));
  }

  #subjectAt(operation: OperationName, node: NodeId | undefined): string {
    const description = operations[operation];
    if (this.#login === undefined)
      return node === undefined ? description.subject : subjectAtNode(description, node);
    // NATS would drop the request, and the call would time out.
    if (node !== undefined || isAdminOperation({ description })) {
      const message =
        'On NATS, an access key cannot call admin operations or a chosen node. Use an operator key.';
      throw deniedBecause(message);
    }
    const login = loginOf(this.#login.accessKeyId);
    const address = this.#sendsAddress ? this.#parts.bus.control.nats.info?.client_ip : undefined;
    return requestSubjectOf(address === undefined ? login : withAddress(login, address), description.subject);
  }
}

export function createClient(options: ClientOptions): Client {
  return new Client(options);
}

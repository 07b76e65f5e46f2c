// Serves a node's operations on NATS: subscriptions, concurrency limits, metrics and graceful shutdown.
//
// Invariants:
//   O1. Each operation is served on its general subject (in a queue group, if it has one), on its aliases,
//       and on a subject specific to this node.
//   O2. The handler of a user request runs only after admission control admits it. Admin operations have
//       separate slots, so that an overloaded node still reports its state.
//   O3. `stop` first unsubscribes, then answers the requests already received, then waits for body streams.
//       It aborts only what is left after the grace period.
//   O4. A direct call (direct-call.ts) is counted, queued and drained like a request over NATS.
//   O5. A request whose reply subject is missing or not allowed (`isReplySubject`) is dropped.
//   O6. While `cannotServe` returns a reason, the node leaves the queue groups of user operations, so NATS
//       routes those requests to other nodes. It still serves admin operations and its node-specific
//       subjects, but sends no sign of life to callers that can move to another node. It tells those that
//       probe it while they wait, because its other transfers may still move.
//   O7. The subjects of logins are served only with `logins`, and only for user operations. Their
//       requests, replies and bodies have paced connections that carry nothing else.
//   O8. With `held`, a request above its limits gets SlowDown before anything of it is parsed.
//   O9. A caller that has reached this node through a queue group can reach it again, alone, on the same
//       subject with a random suffix. Each operation has its own suffix, so a caller that NATS permissions
//       keep from the general subject cannot learn it. These subjects are served until the last request ends.
//   O10. A node confirms `S3-Near` only while it is in the queue group, so that near callers leave too.

import type { Msg, MsgHdrs, Subscription } from '@nats-io/transport-node';

import type { Admission } from '../../admission/admission.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import {
  ADMIN_OPERATIONS_RUNNING_MAX,
  ADMIN_OPERATIONS_WAITING_MAX,
  CALL_ALIVE_INTERVAL_MS,
  CALLS_PENDING_MAX,
  OPERATION_WAIT_MAX_MS,
  OPERATIONS_RUNNING_MAX,
} from '../../../base/core/limits.ts';
import { TransientSet } from '../../../base/core/transient.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';
import { subjectAtNode, type OperationName } from '../../../contracts/operations.ts';
import { untilTickMs, settledWithin } from '../../../base/platform/clock.ts';
import { Limiter } from '../../../base/platform/limiter.ts';
import {
  LATENCY_BUCKETS_S,
  noMetrics,
  type HistogramMetric,
  type Metrics,
} from '../../../base/platform/metrics.ts';
import { settled, supervise } from '../../../base/platform/task.ts';
import { isReplySubject } from '../body/body-stream.ts';
import { LazyBulkLink } from '../body/bulk-link.ts';
import {
  type CallerCheck,
  isAdminOperation,
  type LoginCallers,
  type RequestCounter,
  type ServedOperation,
  type ServerParts,
} from './operation-parts.ts';
import type { Bus, BusConnection } from '../connection.ts';
import { onFloodReport, reportFlood } from '../logins/flood-reports.ts';
import { FloodGuard } from '../logins/floods.ts';
import { LOGIN_STREAMS, ownerOf, requestSubjectOf } from '../logins/login-subjects.ts';
import { callDirectly, type DirectCalls, type DirectOptions, type DirectReply } from './direct-call.ts';
import { CUT_OFF, HEADER, PROBE, singleHeader, SUFFIX_NODE_CHARS, withSuffix } from './envelope.ts';
import { OpenRequests, LOGIN_LIMITS } from './open-requests.ts';
import { MicroService, type EndpointStats } from './micro-service.ts';
import { OperationExchange } from './operation-exchange.ts';
import { PacedReplies } from './paced-replies.ts';
import { Sweep } from '../sweep.ts';

export interface OperationServerOptions {
  readonly bus: Bus;
  readonly node: NodeId;
  readonly operations: readonly ServedOperation[];
  /** Authenticates callers. Without it their headers are trusted, and requests have no origin. */
  readonly callers?: CallerCheck;
  /** Only for embedded servers: no other server is known to reserve a login's subjects for it. */
  readonly logins?: LoginCallers | undefined;
  /** In place of the operations' own queue group. */
  readonly queueGroup?: string;
  /** Semantic version, for `nats micro`. */
  readonly version: string;
  readonly metrics?: Metrics;
  readonly requests?: RequestCounter | undefined;
  readonly admission: Pick<Admission, 'admit'>;
  /** Why this node cannot serve users right now; undefined if it can. It is polled. */
  readonly cannotServe?: () => string | undefined;
  /** Whether the node and its embedded server are cut off from the others. Callers can ask for that. */
  readonly isIsolated?: (() => boolean) | undefined;
  /** Called by `stop` when no more requests arrive, so that it need not wait for long polls. */
  readonly endLongPolls?: () => void;
  /** The subjects that address this node are not served. */
  readonly generalSubjectsOnly?: true;
  readonly held?: OpenRequests;
  /** A token for the answer to a probe of PutObject; undefined if writes cannot be cancelled. */
  readonly issueWriteToken?: (() => string | undefined) | undefined;
}

const SERVICE_NAME = 'predastore';
const SERVICE_DESCRIPTION = 'S3 operations of a Predastore node';
const SWEEP_MS = CALL_ALIVE_INTERVAL_MS / 4;
const SERVING_CHECK_MS = 250;
const SUFFIX_BYTES = 12;
const TOO_MANY = new S3Error('SlowDown', undefined, { headers: { 'Retry-After': '1' } });

interface Listening {
  readonly operation: ServedOperation;
  readonly stats: EndpointStats;
}

/** A connection on which requests arrive and are answered. */
interface Channel {
  readonly connection: BusConnection;
  readonly parts: ServerParts;
  readonly held: OpenRequests | undefined;
}

export class OperationServer implements DirectCalls {
  readonly #options: OperationServerOptions;
  readonly #parts: ServerParts;
  readonly #main: Channel;
  #logins: Channel | undefined;
  readonly #exchanges = new TransientSet<OperationExchange>();
  readonly #subscriptions: Subscription[] = [];
  /** The queue subscriptions of user operations; undefined while the node has left them. */
  #shared: readonly Subscription[] | undefined;
  /** The subscriptions of O9, which are made on first use. */
  readonly #suffixed = new Map<Listening, { suffix: string; subscriptions: readonly Subscription[] }>();
  readonly #servingCheck: Sweep;
  readonly #listening = new Map<string, Listening>();
  readonly #sweep: Sweep;
  readonly #service: MicroService;
  readonly #seconds: HistogramMetric;
  #suffixStart: string | undefined;
  #directCalls = 0;
  #whenIdle: (() => void)[] = [];

  constructor(options: OperationServerOptions) {
    const { bus, node } = options;
    this.#options = options;
    const wait = { clock: bus.clock, waitMaxMs: OPERATION_WAIT_MAX_MS };
    this.#parts = {
      clock: bus.clock,
      logger: bus.logger,
      admission: options.admission,
      operators: new Limiter(ADMIN_OPERATIONS_RUNNING_MAX, ADMIN_OPERATIONS_WAITING_MAX, wait),
      callerChecks: new Limiter(OPERATIONS_RUNNING_MAX, CALLS_PENDING_MAX, wait),
      bulk: new LazyBulkLink(bus, `s3.io.${node}`),
      replies: new PacedReplies(bus.control, bus.clock),
      callers: options.callers,
      logins: undefined,
      requests: options.requests,
      hasGateways: options.generalSubjectsOnly !== true,
      maxPayloadBytes: () => bus.control.maxPayloadBytes,
      allowsReplyTo: (subject) => bus.control.allowsReplyTo(subject),
      newRequestId: () => bus.random.bytes(8).toString('hex').toUpperCase(),
      suffixOf: ({ description }) => this.#suffixOf(this.#listening.get(description.name)),
      confirmNear: (...reply) => this.#confirmNear(bus.control, ...reply),
      publish: (subject, payload, headers) => this.#publish(bus.control, subject, payload, headers),
    };
    this.#main = { connection: bus.control, parts: this.#parts, held: options.held };
    this.#sweep = new Sweep(bus.clock, SWEEP_MS, (nowMs) => this.#sayAlive(nowMs));
    const untilCheckMs = (): number => untilTickMs(bus.clock, SERVING_CHECK_MS);
    this.#servingCheck = new Sweep(bus.clock, untilCheckMs, () => {
      this.updateQueueGroups();
      return true;
    });
    this.#service = new MicroService(bus, {
      name: SERVICE_NAME,
      version: options.version,
      description: SERVICE_DESCRIPTION,
      metadata: { node: String(node) },
    });
    this.#seconds = (options.metrics ?? noMetrics).histogram(
      'predastore_operation_seconds',
      'Latency from a request to its reply, by operation and error code (ok on success)',
      LATENCY_BUCKETS_S,
      ['operation', 'code'],
    );
  }

  /** Requests being handled. */
  get inFlight(): number {
    return this.#exchanges.size + this.#directCalls;
  }

  /**
   * Handles an operation for the client of this process, without a message; undefined when it is not served
   * (any more).
   */
  direct(name: OperationName, parameters: object, options: DirectOptions): Promise<DirectReply> | undefined {
    const served = this.#listening.get(name);
    return served === undefined ? undefined : this.#direct(served, parameters, options);
  }

  #direct(listening: Listening, parameters: object, options: DirectOptions): Promise<DirectReply> {
    const startedMs = this.#parts.clock.monotonicMs();
    this.#directCalls += 1;
    return callDirectly(this.#parts, listening.operation, { parameters, options }, (code) => {
      this.#directCalls -= 1;
      this.#count(listening, startedMs, code);
      this.#noteIdle();
    });
  }

  #count({ operation, stats }: Listening, startedMs: number, code: string | undefined): void {
    const tookMs = this.#parts.clock.monotonicMs() - startedMs;
    stats.record(tookMs, code);
    if (operation.description.longPoll === true) return;
    this.#seconds.observe(tookMs / 1000, { operation: operation.description.name, code: code ?? 'ok' });
  }

  /** Begins to listen; resolves when the server knows every subscription. */
  async start(): Promise<void> {
    const { logins } = this.#options;
    this.#logins = logins && (await this.#openLoginChannel(logins));
    for (const operation of this.#options.operations) this.#listen(operation);
    this.updateQueueGroups();
    if (this.#options.cannotServe !== undefined) this.#servingCheck.start();
    this.#service.start();
    this.#answerCutOff(this.#main, `s3.${CUT_OFF}`);
    if (this.#logins !== undefined) this.#answerCutOff(this.#logins, requestSubjectOf('*', `s3.${CUT_OFF}`));
    await Promise.all(this.#channels().map(({ connection }) => connection.nats.flush()));
  }

  async #openLoginChannel(logins: LoginCallers): Promise<Channel> {
    const { bus: own, node, metrics = noMetrics } = this.#options;
    const floods = new FloodGuard(
      (login) => logins.senderOf(login),
      (flood) => reportFlood(own.control, flood),
      own.clock,
    );
    const bus = await own.openPaced('tenants', floods);
    this.#subscriptions.push(onFloodReport(own.control, (flood) => floods.dropBacklogOf(flood)));
    const refused = metrics.counter(
      'predastore_nats_login_refused_total',
      'Requests of NATS logins that got SlowDown because the node held too many of their account',
    );
    const wait = { clock: bus.clock, waitMaxMs: OPERATION_WAIT_MAX_MS };
    const parts: ServerParts = {
      ...this.#parts,
      logins,
      hasGateways: false,
      callerChecks: new Limiter(OPERATIONS_RUNNING_MAX, CALLS_PENDING_MAX, wait),
      bulk: new LazyBulkLink(bus, `${LOGIN_STREAMS}.${node}`),
      replies: new PacedReplies(bus.control, bus.clock),
      confirmNear: (...reply) => this.#confirmNear(bus.control, ...reply),
      publish: (subject, payload, headers) => this.#publish(bus.control, subject, payload, headers),
    };
    const held = new OpenRequests(refused, LOGIN_LIMITS);
    return { connection: bus.control, parts, held };
  }

  #channels(): readonly Channel[] {
    return this.#logins === undefined ? [this.#main] : [this.#main, this.#logins];
  }

  /**
   * Unsubscribes, answers the requests already received and waits for streams. Aborts what is left after
   * `graceMs`.
   */
  async stop(graceMs: number): Promise<void> {
    const { clock } = this.#parts;
    const deadlineMs = clock.monotonicMs() + graceMs;
    const rest = (): number => Math.max(0, deadlineMs - clock.monotonicMs());
    this.#servingCheck.stop();
    this.#listening.clear();
    this.#service.stop();
    // Rejects only when the connection is lost or closed: then nothing more arrives either.
    const subscriptions = [...this.#subscriptions, ...(this.#shared ?? [])];
    const drained = Promise.allSettled(subscriptions.map((subscription) => subscription.drain()));
    await settledWithin(clock, rest(), drained);
    this.#options.endLongPolls?.();
    await settledWithin(clock, rest(), this.#finished());
    const suffixed = [...this.#suffixed.values()].flatMap((own) => own.subscriptions);
    await settledWithin(clock, rest(), Promise.allSettled(suffixed.map((own) => own.drain())));
    await settledWithin(clock, rest(), this.#finished());
    for (const { parts } of this.#channels())
      parts.bulk.opened?.abortAll(new PredastoreError('store-closed', 'the node is shutting down'));
    for (const { connection } of this.#channels()) {
      await connection.outbox.turn();
      await settledWithin(clock, rest(), connection.nats.flush());
    }
    this.#sweep.stop();
  }

  /** Resolves when no request and no body stream is left. */
  async #finished(): Promise<void> {
    await this.#idle();
    for (const { parts } of this.#channels()) await parts.bulk.opened?.idle();
  }

  #listen(operation: ServedOperation): void {
    const { description } = operation;
    const queue = this.#queueGroupOf(operation);
    const stats = this.#service.addEndpoint({
      name: description.name,
      subject: description.subject,
      queueGroup: queue ?? '',
      metadata: { request: description.requestSchema, reply: description.replySchema },
    });
    const listening = { operation, stats };
    this.#listening.set(description.name, listening);
    if (!isShared(operation)) this.#subscriptions.push(...this.#subscribeGeneral(listening));
    if (this.#options.generalSubjectsOnly === true) return;
    const own = subjectAtNode(description, this.#options.node);
    this.#subscriptions.push(this.#subscribe(this.#main, own, undefined, listening));
  }

  /** Leaves or joins the queue groups now, instead of at the next poll of `cannotServe`. */
  updateQueueGroups(): void {
    const { logger } = this.#parts;
    const reason = this.#options.cannotServe?.();
    if (reason === undefined) {
      this.#shared ??= [...this.#listening.values()]
        .filter(({ operation }) => isShared(operation))
        .flatMap((listening) => this.#subscribeGeneral(listening));
    } else if (this.#shared !== undefined) {
      logger.warn('this node cannot serve requests; NATS routes them to other nodes until it recovers', {
        reason,
      });
      // Draining still answers the requests that the server has already sent here.
      for (const subscription of this.#shared)
        settled(subscription.drain(), 'a lost connection delivers nothing more either');
      this.#shared = undefined;
    }
  }

  #queueGroupOf({ description }: ServedOperation): string | undefined {
    return description.queueGroup === undefined
      ? undefined
      : (this.#options.queueGroup ?? description.queueGroup);
  }

  #subscribeGeneral(listening: Listening): readonly Subscription[] {
    const { subject, aliases } = listening.operation.description;
    const queue = this.#queueGroupOf(listening.operation);
    const others = aliases.map((name) => this.#subscribe(this.#main, name, queue, listening));
    return [...this.#subscribeChannels(subject, queue, listening), ...others];
  }

  #subscribeChannels(subject: string, queue: string | undefined, listening: Listening): Subscription[] {
    const main = this.#subscribe(this.#main, subject, queue, listening);
    if (this.#logins === undefined || !isShared(listening.operation)) return [main];
    return [main, this.#subscribe(this.#logins, requestSubjectOf('*', subject), queue, listening)];
  }

  /** A node that is stopping makes no new subscription. */
  #suffixOf(listening: Listening | undefined): string | undefined {
    if (listening === undefined) return undefined;
    const known = this.#suffixed.get(listening);
    if (known !== undefined || this.#listening.size === 0) return known?.suffix;
    const digits = this.#options.bus.random.bytes(SUFFIX_BYTES).toString('hex');
    this.#suffixStart ??= digits.slice(0, SUFFIX_NODE_CHARS);
    const suffix = this.#suffixStart + digits.slice(SUFFIX_NODE_CHARS);
    const subject = withSuffix(listening.operation.description.subject, suffix);
    const subscriptions = this.#subscribeChannels(subject, undefined, listening);
    this.#suffixed.set(listening, { suffix, subscriptions });
    return suffix;
  }

  /** The server of such a node still routes requests to the others for a while, so callers get no error. */
  #answerCutOff({ connection }: Channel, subject: string): void {
    const { isIsolated } = this.#options;
    if (isIsolated === undefined) return;
    const onMessage = (msg: Msg): void => {
      if (isIsolated() && isReplySubject(msg.reply, ownerOf(msg.subject)))
        msg.respond(connection.nats.info?.server_name);
    };
    this.#subscriptions.push(connection.subscribe(subject, { onMessage }));
  }

  #answerProbe({ connection, parts }: Channel, listening: Listening, replyTo: string, probe: MsgHdrs): void {
    const kind = probe.get(HEADER.probe);
    const hasLeft = this.#shared === undefined && isShared(listening.operation);
    if (hasLeft && kind !== PROBE.waiting && kind !== PROBE.near) return;
    const headers = singleHeader(HEADER.probe, hasLeft ? PROBE.left : PROBE.plain);
    const suffix = this.#suffixOf(listening);
    if (suffix !== undefined) headers.append(HEADER.node, suffix);
    if (!hasLeft && kind !== PROBE.waiting) this.#addWriteToken(listening.operation, headers);
    if (this.#isReadyAt(connection, probe.get(HEADER.near))) headers.append(HEADER.near, '1');
    parts.publish(replyTo, '{}', headers);
  }

  #confirmNear(on: BusConnection, operation: ServedOperation, server: string, reply: MsgHdrs): void {
    if (!this.#isReadyAt(on, server)) return;
    reply.append(HEADER.near, '1');
    this.#addWriteToken(operation, reply);
  }

  #isReadyAt(on: BusConnection, server: string): boolean {
    return this.#shared !== undefined && this.#listening.size > 0 && server === on.localServer;
  }

  #addWriteToken({ description }: ServedOperation, headers: MsgHdrs): void {
    const token = description.name === 'PutObject' ? this.#options.issueWriteToken?.() : undefined;
    if (token !== undefined) headers.append(HEADER.writeToken, token);
  }

  #subscribe(
    channel: Channel,
    subject: string,
    queue: string | undefined,
    listening: Listening,
  ): Subscription {
    return channel.connection.subscribe(subject, {
      ...(queue === undefined ? {} : { queue }),
      onMessage: (msg) => this.#receive(channel, listening, msg),
      onError: (error) => this.#parts.logger.error('a subscription failed', { subject, error }),
    });
  }

  #receive(channel: Channel, listening: Listening, msg: Msg): void {
    const { parts, held } = channel;
    if (!isReplySubject(msg.reply, ownerOf(msg.subject))) {
      this.#parts.logger.debug('a request without a usable reply subject was dropped', {
        subject: msg.subject,
      });
      return;
    }
    if (msg.data.length === 0 && msg.headers?.has(HEADER.probe) === true) {
      this.#answerProbe(channel, listening, msg.reply, msg.headers);
      return;
    }
    const exchange = new OperationExchange(parts, listening.operation, msg, msg.reply);
    const release = holdFor(channel, listening, msg);
    if (held !== undefined && release === undefined) {
      held.countRefusal();
      listening.stats.record(0, exchange.refuse(TOO_MANY));
      return;
    }
    this.#exchanges.add(exchange);
    this.#sweep.start();
    supervise(this.#run(exchange, listening, release), this.#parts.logger, 'answering a request');
  }

  async #run(exchange: OperationExchange, listening: Listening, release?: () => void): Promise<void> {
    const startedMs = this.#parts.clock.monotonicMs();
    try {
      this.#count(listening, startedMs, await exchange.run());
    } finally {
      this.#exchanges.delete(exchange);
      release?.();
      this.#noteIdle();
    }
  }

  #publish(on: BusConnection, subject: string, payload: Uint8Array | string, headers: MsgHdrs): void {
    if (!on.connected) return;
    on.outbox.post(() => {
      try {
        on.nats.publish(subject, payload, { headers });
      } catch (error) {
        this.#parts.logger.error('a reply could not be sent', { subject, error });
      }
    });
  }

  #sayAlive(nowMs: number): boolean {
    for (const exchange of this.#exchanges) exchange.sayAlive(nowMs, this.#shared !== undefined);
    return this.#exchanges.size > 0;
  }

  #noteIdle(): void {
    if (this.inFlight === 0) for (const resolve of this.#whenIdle.splice(0)) resolve();
  }

  #idle(): Promise<void> {
    if (this.inFlight === 0) return Promise.resolve();
    return new Promise((resolve) => this.#whenIdle.push(resolve));
  }
}

function holdFor(
  { connection, held, parts }: Channel,
  { operation }: Listening,
  msg: Msg,
): (() => void) | undefined {
  const account = parts.logins?.senderOf(ownerOf(msg.subject) ?? '').account;
  if (account !== undefined && connection.isCrowdedBy(account)) return undefined;
  return held?.tryHold(msg, operation.description.longPoll === true, account);
}

/** Whether any one node answers this operation for users. */
function isShared(operation: ServedOperation): boolean {
  return operation.description.queueGroup !== undefined && !isAdminOperation(operation);
}

/** Starts serving; `stop` ends it. */
export async function serveOperations(options: OperationServerOptions): Promise<OperationServer> {
  const server = new OperationServer(options);
  await server.start();
  return server;
}

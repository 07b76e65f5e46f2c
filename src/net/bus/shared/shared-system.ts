// Serves the S3 operations and bucket events on a NATS system that other programs share, beside the
// cluster's own (docs/guide/spinifex.md). It runs a second OperationServer on connections of its own.
//
// Invariants:
//   H1. Nothing waits for that system: not the start of the node, and not a request that came another way.
//   H2. Only operations that S3 policies govern are served there, and not on `s3.node.>`.
//   H3. Admission control treats all its callers together as one tenant, whichever accounts they name.
//   H4. Nothing is served twice: the cluster's own NATS system is never treated as a shared one.

import type { Admission } from '../../admission/admission.ts';
import { SHARED_NATS_CLAIMANT } from '../../admission/shares.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import { invalidConfig, messageOf } from '../../../base/core/errors.ts';
import type { GaugeMetric, Metrics } from '../../../base/platform/metrics.ts';
import { DONE, Task } from '../../../base/platform/task.ts';
import type { DialedServer } from '../body/chunk-wire.ts';
import type { Bus, BusConnection, BusOptions } from '../connection.ts';
import { keepConnecting } from '../keep-connecting.ts';
import { localServerFirst } from '../local-server.ts';
import { isEmbeddedServer } from '../logins/access-key-login.ts';
import { OpenRequests } from '../rpc/open-requests.ts';
import { isAdminOperation, type ServedOperation } from '../rpc/operation-parts.ts';
import { OperationServer, type OperationServerOptions } from '../rpc/operation-server.ts';
import { EventRelay } from './event-relay.ts';

export interface SharedSystemOptions {
  readonly connect: BusOptions;
  /** What the subjects that callers name for replies must begin with. */
  readonly replyPrefixes: readonly string[];
  /** The cluster's own NATS system. */
  readonly own: Bus;
  readonly service: Pick<
    OperationServerOptions,
    | 'node'
    | 'operations'
    | 'callers'
    | 'queueGroup'
    | 'version'
    | 'cannotServe'
    | 'issueWriteToken'
    | 'requests'
  >;
  readonly admission: Pick<Admission, 'admit'>;
  readonly relaysEvents: boolean;
  readonly metrics: Metrics;
}

export type SharedSystemStatus = Pick<ReplyOf<'AdminStatus'>, 'shared_nats_up' | 'shared_nats_problem'>;

/** A reply reserves 64 KiB for its headers. */
const MAX_PAYLOAD_BYTES_MIN = 128 * 1024;
/** A subscription takes a moment to reach the other servers of a system. */
const SAME_SYSTEM_PROBES = 10;
const PROBE_INTERVAL_MS = 100;
const RESTART_DELAY_MS = 1_000;
const PROBLEM_CHARACTERS_MAX = 1024;
const OWN_SYSTEM =
  'it is the NATS system of [nats] urls, where nodes serve already. Remove --shared-nats and [shared_nats]';

interface Serving {
  readonly bus: Bus;
  readonly server: OperationServer;
  readonly relay: EventRelay | undefined;
}

/** @internal */
export function isServedOnSharedSystem({ description }: Pick<ServedOperation, 'description'>): boolean {
  const { action, returnsSecret } = description;
  return action?.startsWith('s3:') === true && returnsSecret !== true && !isAdminOperation({ description });
}

export class SharedSystem {
  readonly #options: SharedSystemOptions;
  readonly #stopping = new AbortController();
  readonly #up: GaugeMetric;
  #serving: Serving | undefined;
  /** Undefined from when the server has confirmed the subscriptions until the connection is closed. */
  #problem: string | undefined = 'it has not connected yet';

  constructor(options: SharedSystemOptions) {
    this.#options = options;
    this.#up = options.metrics.gauge(
      'predastore_shared_nats_up',
      '1 while this node is connected to the shared NATS system',
    );
    this.#up.set(0);
    new Task({
      name: 'serving the shared NATS system',
      clock: options.connect.clock,
      signal: this.#stopping.signal,
      step: (task) => this.#connectAndServe(task),
      progress: () => this.#problem,
    }).start(options.connect.logger);
  }

  status(): SharedSystemStatus {
    const problem = this.#problem ?? this.#problemOf(this.#serving?.bus.control);
    return problem === undefined
      ? { shared_nats_up: true }
      : { shared_nats_up: false, shared_nats_problem: problem.slice(0, PROBLEM_CHARACTERS_MAX) };
  }

  /** It does not wait for an attempt to connect, which closes its connection itself. */
  async stop(graceMs: number): Promise<void> {
    this.#stopping.abort();
    await this.#stopServing(graceMs);
  }

  #problemOf(control: BusConnection | undefined): string | undefined {
    if (control === undefined) return 'it is shutting down';
    const { connected, lastError, refusedSubscription } = control;
    if (!connected) return `the connection was lost${lastError === undefined ? '' : ` (${lastError})`}`;
    if (refusedSubscription === undefined) return this.#options.service.cannotServe?.();
    return `NATS refused its subscription to ${refusedSubscription}. Allow that for its NATS user, and restart it`;
  }

  async #connectAndServe(task: Task): Promise<number> {
    const { connect, replyPrefixes } = this.#options;
    const { signal } = this.#stopping;
    const options: BusOptions = {
      ...connect,
      ...localServerFirst(connect.servers, connect.logger),
      isPaced: true,
      shared: { replyPrefixes, checkServer },
    };
    const bus = await keepConnecting(options, signal, (reason) => (this.#problem = reason));
    if (bus === undefined) return DONE;
    try {
      if (await this.#isOwnSystem(bus)) {
        this.#problem = OWN_SYSTEM;
        connect.logger.warn(`the shared NATS system is not served: ${OWN_SYSTEM}`);
        return DONE;
      }
      if (!signal.aborted) await this.#serve(bus);
    } catch (error) {
      this.#problem = `the connection failed: ${messageOf(error)}`;
      task.noteFailure(this.#problem);
    } finally {
      await this.#stopServing(0);
      await bus.close();
    }
    return RESTART_DELAY_MS;
  }

  /** Addresses and server names cannot decide this, because one set of servers can have several accounts. */
  async #isOwnSystem(bus: Bus): Promise<boolean> {
    const { own, service } = this.#options;
    if (isEmbeddedServer(own.control.nats.info)) return false;
    const subject = `s3.io.${service.node}.${bus.random.bytes(12).toString('hex')}`;
    const probe = bus.control.subscribe(subject, { onMessage: () => undefined });
    for (let sent = 0; sent < SAME_SYSTEM_PROBES && probe.getReceived() === 0; sent += 1) {
      own.control.publish(subject, '');
      // These reject if a connection is lost, so a probe that was not sent does not count.
      await own.control.nats.flush();
      await bus.control.nats.flush();
      await bus.clock.sleep(PROBE_INTERVAL_MS, this.#stopping.signal);
    }
    probe.unsubscribe();
    return probe.getReceived() > 0;
  }

  /** Returns when the connection is closed. After an outage, the client library reconnects it. */
  async #serve(bus: Bus): Promise<void> {
    const { own, service, admission, relaysEvents, metrics } = this.#options;
    const { control, logger } = bus;
    const refused = metrics.counter(
      'predastore_shared_nats_refused_total',
      'Requests on the shared NATS system that got SlowDown because the node held too many',
    );
    const server = new OperationServer({
      ...service,
      bus,
      metrics,
      operations: service.operations.filter(isServedOnSharedSystem),
      admission: { admit: (_account, ...rest) => admission.admit(SHARED_NATS_CLAIMANT, ...rest) },
      generalSubjectsOnly: true,
      held: new OpenRequests(refused),
    });
    const relay = relaysEvents ? new EventRelay(own.control, control, metrics) : undefined;
    this.#serving = { bus, server, relay };
    await server.start();
    this.#problem = undefined;
    this.#up.set(1);
    control.onLost(() => this.#up.set(0));
    control.onReconnect(() => this.#up.set(1));
    logger.info('serving S3 operations on the shared NATS system', { server: control.nats.getServer() });
    await control.closed;
    this.#problem = 'the connection was closed';
  }

  async #stopServing(graceMs: number): Promise<void> {
    if (this.#serving === undefined) return;
    const { bus, server, relay } = this.#serving;
    this.#serving = undefined;
    relay?.stop();
    await server.stop(graceMs);
    await bus.close();
  }
}

/** It runs before any credentials are sent. */
function checkServer({ info, address }: DialedServer): void {
  const refuse = (problem: string): never => {
    throw invalidConfig(`the NATS server at ${address} ${problem}`);
  };
  if (isEmbeddedServer(info))
    refuse('is an embedded server of Predastore, where nodes serve already. Name another NATS system');
  if (info !== undefined && info.max_payload < MAX_PAYLOAD_BYTES_MIN)
    refuse(`has a max_payload of ${info.max_payload} bytes. Raise it to ${MAX_PAYLOAD_BYTES_MIN} or more`);
}

// Observes which ports of other nodes this node reaches, for its status and its readiness.
//
// A probe opens a new connection, so it also finds a firewall that still lets established ones pass. A shard
// port counts as reachable only if the circuit breaker of its node is closed as well.
//
// Shard ports are probed periodically. NATS ports are probed only when the status is requested, because a
// NATS server logs connections that end early.
//
// Invariants:
//   1. A failure is confirmed only after it has lasted for several probes. One success ends it, and so does
//      the start of the other node.
//   2. A report never presents an old result as current: it probes again, and lists a port as unconfirmed
//      while that probe is unanswered.

import type { ReplyOf } from '../../contracts/operations.ts';
import { PEER_PORTS_MAX } from '../../contracts/peer-ports.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { PEER_PROBE_MAX_MS } from '../../base/core/limits.ts';
import { settledWithin, type Timer } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { portText, type Port, type ProbeResult } from '../../base/platform/port-probe.ts';
import { supervise, Task } from '../../base/platform/task.ts';

const INTERVAL_MIN_MS = 15_000;
/** A longer interval in large clusters keeps the load per node constant. */
const INTERVAL_PER_PORT_MS = 1_000;
/** How long a success counts for a report. */
const FRESH_MS = { shards: 5_000, nats: 30_000, 'nats-routes': 30_000 } as const;
const CONFIRM_MS = 5_000;
/** A circuit breaker notices the return of a node only with its own next probe. */
const CONFIRM_BREAKER_MS = 2 * PEER_PROBE_MAX_MS;
const RETRY_MS = 1_000;
const RETRY_CONFIRMED_MS = 5_000;
/** A failure that was last seen this long ago, before a pause of this process, must be confirmed again. */
const EXPIRY_MS = 30_000;
/** How long after its start a report waits for a probe. Callers give up on a node after two seconds. */
const WAIT_MS = 1_000;
/** The same for a port that has failed before, so that a machine that is off slows no report down much. */
const WAIT_FAILED_MS = 200;

export type UnreachablePort = NonNullable<ReplyOf<'AdminStatus'>['unreachable_ports']>[number];

export interface PeerPort extends Port {
  readonly node: NodeId;
  readonly service: UnreachablePort['service'];
}

export interface PeerWatchParts extends Pick<Runtime, 'clock' | 'logger'> {
  /** The ports that this node needs now. */
  readonly ports: () => readonly PeerPort[];
  readonly probe: (port: Port) => Promise<ProbeResult>;
  /** Whether the circuit breaker refuses shard transfers to a node. */
  readonly isDown: (node: NodeId) => boolean;
  /** Its shard port has failed for long. Otherwise a write would lose a shard to find that out. */
  readonly onUnreachable: (node: NodeId) => void;
  readonly onReturn: (listener: (node: NodeId) => void) => () => void;
}

interface Watched {
  readonly port: PeerPort;
  /** When the last probe with a result began. */
  probedMs: number;
  failure?: { readonly cause: UnreachablePort['cause']; readonly sinceMs: number } | undefined;
  running?: { readonly startedMs: number; readonly ended: Promise<void> } | undefined;
  retry?: Timer;
}

export class PeerWatch {
  readonly #parts: PeerWatchParts;
  readonly #watched = new Map<string, Watched>();
  readonly #unsubscribe: () => void;
  readonly #rounds: Task;
  #isStopped = false;

  constructor(parts: PeerWatchParts) {
    this.#parts = parts;
    this.#unsubscribe = parts.onReturn((node) => this.#forget(({ port }) => port.node === node));
    this.#rounds = new Task({
      name: 'probing the ports of other nodes',
      clock: parts.clock,
      everyMs: () => Math.max(INTERVAL_MIN_MS, this.#watched.size * INTERVAL_PER_PORT_MS),
      step: () => void this.unreachableNodes(),
    }).start(parts.logger);
  }

  /** The ports that do not answer, confirmed ones first. */
  async report(): Promise<readonly UnreachablePort[]> {
    const { clock } = this.#parts;
    const doubtful = this.#current().filter(
      (watched) => this.#isDue(watched) || watched.failure !== undefined,
    );
    const waits = doubtful.map(async (watched) => {
      this.#probe(watched);
      const { running, failure } = watched;
      if (running === undefined) return;
      const untilMs = running.startedMs + (failure === undefined ? WAIT_MS : WAIT_FAILED_MS);
      await settledWithin(clock, Math.max(0, untilMs - clock.monotonicMs()), running.ended);
    });
    await Promise.all(waits);
    return doubtful
      .filter((watched) => watched.failure !== undefined || this.#isOutdated(watched))
      .map((watched) => ({
        ...watched.port,
        cause: watched.failure?.cause ?? 'silent',
        confirmed: this.#isConfirmed(watched),
      }))
      .sort((one, other) => Number(other.confirmed) - Number(one.confirmed))
      .slice(0, PEER_PORTS_MAX);
  }

  /** The nodes whose shard ports are confirmed to be unreachable. It waits for no probe. */
  unreachableNodes(): readonly NodeId[] {
    const shardPorts = this.#current().filter(({ port }) => port.service === 'shards');
    for (const watched of shardPorts) if (this.#isDue(watched)) this.#probe(watched);
    return shardPorts.filter((watched) => this.#isConfirmed(watched)).map(({ port }) => port.node);
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    this.#unsubscribe();
    this.#forget(() => true);
    return this.#rounds.stop();
  }

  #current(): readonly Watched[] {
    const ports = this.#isStopped ? [] : this.#parts.ports();
    const current = ports.map((port) => {
      const watched = this.#watched.get(keyOf(port)) ?? { port, probedMs: -Infinity };
      this.#watched.set(keyOf(port), watched);
      return watched;
    });
    if (current.length < this.#watched.size) this.#forget((watched) => !current.includes(watched));
    return current;
  }

  #forget(matches: (watched: Watched) => boolean): void {
    for (const [key, watched] of this.#watched) {
      if (!matches(watched)) continue;
      watched.retry?.cancel();
      this.#watched.delete(key);
    }
  }

  #isDue(watched: Watched): boolean {
    return watched.failure === undefined && (this.#isOutdated(watched) || this.#isBreakerOpen(watched.port));
  }

  #isOutdated({ port, probedMs }: Watched): boolean {
    return this.#parts.clock.monotonicMs() - probedMs > FRESH_MS[port.service];
  }

  #isBreakerOpen({ node, service }: PeerPort): boolean {
    return service === 'shards' && this.#parts.isDown(node);
  }

  #isConfirmed({ failure, probedMs }: Watched): boolean {
    if (failure === undefined || this.#parts.clock.monotonicMs() - probedMs > EXPIRY_MS) return false;
    return probedMs - failure.sinceMs >= (failure.cause === 'failing' ? CONFIRM_BREAKER_MS : CONFIRM_MS);
  }

  #probe(watched: Watched): void {
    const { probe, clock, logger } = this.#parts;
    if (watched.running !== undefined) return;
    watched.retry?.cancel();
    const startedMs = clock.monotonicMs();
    const ended = probe(watched.port).then((result) => {
      watched.running = undefined;
      if (this.#watched.get(keyOf(watched.port)) !== watched) return;
      // A probe that this machine could not send says nothing about the other node.
      if (result.kind === 'error')
        logger.debug('a port cannot be probed', { port: portText(watched.port), reason: result.reason });
      else this.#note(watched, result.kind, startedMs);
      if (watched.failure === undefined) return;
      const delayMs = this.#isConfirmed(watched) ? RETRY_CONFIRMED_MS : RETRY_MS;
      watched.retry = clock.after(delayMs, () => {
        if (this.#current().includes(watched)) this.#probe(watched);
      });
    });
    watched.running = { startedMs, ended };
    supervise(ended, logger, 'probing a port');
  }

  #note(watched: Watched, result: Exclude<ProbeResult['kind'], 'error'>, startedMs: number): void {
    const { port, failure, probedMs } = watched;
    const wasConfirmed = this.#isConfirmed(watched);
    const cause = result === 'open' && this.#isBreakerOpen(port) ? 'failing' : result;
    const continues =
      failure !== undefined &&
      (failure.cause === 'failing') === (cause === 'failing') &&
      startedMs - probedMs <= EXPIRY_MS;
    watched.failure =
      cause === 'open' ? undefined : { cause, sinceMs: continues ? failure.sinceMs : startedMs };
    watched.probedMs = startedMs;
    if (wasConfirmed === this.#isConfirmed(watched)) return;
    if (!wasConfirmed && port.service === 'shards') this.#parts.onUnreachable(port.node);
    const fields = { member: port.node, service: port.service, port: portText(port) };
    if (wasConfirmed) this.#parts.logger.info('a port of another node answers again', fields);
    else this.#parts.logger.warn('a port of another node is unreachable', { ...fields, cause });
  }
}

function keyOf(port: PeerPort): string {
  return `${port.node} ${portText(port)}`;
}

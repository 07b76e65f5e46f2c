// Exchanges traffic samples between nodes, so that any node can report the last hour of the whole cluster,
// including the traffic of a node that is now down.
//
// Each node publishes its samples on `s3.traffic.<node id>`. A node that starts requests the preceding hour
// on `s3.traffic.hour.any`. Only nodes may publish on these subjects.
//
// Nodes without storage answer no requests, so a header of these messages is what shows their release.

import type { Bus } from '../../net/bus/connection.ts';
import { json, PeerEndpoint, PeerNotice, plainText, type Subscription } from '../../net/bus/peer-endpoint.ts';
import { singleHeader } from '../../net/bus/rpc/envelope.ts';
import { CLUSTER_VERSION } from '../../contracts/cluster-version.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { is } from '../../contracts/stored-fields.ts';
import { messageOf } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { Task } from '../../base/platform/task.ts';
import { TrafficMeter } from '../../s3/gateway/traffic-meter.ts';
import type { ShardRepairTotals } from '../../objects/maintenance/shard-repairer.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { SAMPLE_MS, slotAt, TrafficHour, type TimedSample } from './traffic-hour.ts';

const sampleList = json<readonly TimedSample[]>(is(Array.isArray));
const SAMPLES = new PeerNotice('s3.traffic', sampleList);
const HOUR = new PeerEndpoint({
  subject: 's3.traffic.hour.any',
  request: plainText,
  reply: sampleList,
  timeoutMs: 2_000,
});
/** The last samples go along with each new one, for those who were not connected. */
const RESENT_SAMPLES = 8;
/** By then what all nodes did in a sample has been heard. */
const SETTLED_MS = 2_000;
/** The highest cluster version that the sender supports. */
const VERSION_HEADER = 'Predastore-Cluster-Version';
/** A node that has sent nothing for this long has stopped. */
const SILENCE_MS = 2 * SAMPLE_MS + SETTLED_MS;

/** Since the node started. */
type RepairTotals = Pick<ShardRepairTotals, 'rebuiltBytes' | 'movedBytes' | 'failures'>;

const NO_REPAIRS: RepairTotals = { rebuiltBytes: 0, movedBytes: 0, failures: 0 };

/** Listens until every running node has sent a sample. Resolves with those that do not support `version`. */
export async function sendersBelow(version: number, { control, clock }: Bus): Promise<readonly NodeId[]> {
  const senders = new Set<NodeId>();
  const listening = SAMPLES.listen(control, (node, _samples, { headers }) => {
    if (Number(headers?.get(VERSION_HEADER)) >= version) senders.delete(node);
    else senders.add(node);
  });
  await clock.sleep(SAMPLE_MS + SETTLED_MS);
  listening.unsubscribe();
  return [...senders];
}

export class TrafficExchange {
  /** Counts the requests that clients send to this node, over HTTP and NATS. */
  readonly meter = new TrafficMeter();
  /** Of a node that has shards. */
  repairs: () => RepairTotals = () => NO_REPAIRS;
  readonly #bus: Bus;
  readonly #self: NodeId;
  readonly #runtime: Runtime;
  readonly #hour: TrafficHour;
  readonly #stopping = new AbortController();
  readonly #subscriptions: Subscription[];
  readonly #running: Promise<unknown>;
  readonly #startedMs: number;
  /** When each node of an earlier release last sent a message. */
  readonly #earlier = new Map<NodeId, number>();
  #repaired = NO_REPAIRS;
  #recent: readonly TimedSample[] = [];

  constructor(bus: Bus, self: NodeId, runtime: Runtime) {
    const { clock } = runtime;
    this.#bus = bus;
    this.#self = self;
    this.#runtime = runtime;
    this.#hour = new TrafficHour(clock.nowMs());
    this.#startedMs = clock.monotonicMs();
    const listening = SAMPLES.listen(bus.control, (node, samples, { headers: sent }) => {
      if (Number(sent?.get(VERSION_HEADER)) >= CLUSTER_VERSION) this.#earlier.delete(node);
      else this.#earlier.set(node, clock.monotonicMs());
      if (node !== self) this.#hour.add(node, samples, clock.nowMs());
    });
    this.#subscriptions = [listening];
    const sampling = new Task({
      name: 'exchanging traffic samples',
      clock,
      signal: this.#stopping.signal,
      everyMs: () => SAMPLE_MS - (clock.nowMs() % SAMPLE_MS),
      step: () => this.#sample(),
    });
    this.#running = Promise.all([sampling.run(), this.#inherit()]);
    // The others learn at once that this node was upgraded.
    this.#publish();
  }

  /** The running nodes, with or without storage, whose release is earlier than this one. */
  get earlierNodes(): readonly NodeId[] {
    const sinceMs = this.#runtime.clock.monotonicMs() - SILENCE_MS;
    return [...this.#earlier].flatMap(([node, receivedMs]) => (receivedMs > sinceMs ? node : []));
  }

  /** Resolves when this node has run long enough to have received a message from every running node. */
  async untilAllAreHeard(): Promise<void> {
    const { clock } = this.#runtime;
    const leftMs = this.#startedMs + SAMPLE_MS + SETTLED_MS - clock.monotonicMs();
    if (leftMs > 0) await clock.sleep(leftMs, this.#stopping.signal);
    this.#stopping.signal.throwIfAborted();
  }

  /** What `s3.admin.traffic` is answered with. */
  answer(): ReplyOf<'AdminTraffic'> {
    const samples = this.#samples;
    const endMs = ((samples.at(-1)?.slot ?? -1) + 1) * SAMPLE_MS;
    return {
      seconds: SAMPLE_MS / 1000,
      until: endMs === 0 ? '' : new Date(endMs).toISOString(),
      samples: samples.map((sample) => ({
        requests: sample.requests,
        errors: sample.errors,
        received_bytes: sample.receivedBytes,
        sent_bytes: sample.sentBytes,
        busy_ms: sample.busyMs,
        repaired_bytes: sample.repairedBytes,
        failed_repairs: sample.failedRepairs,
      })),
    };
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    for (const subscription of this.#subscriptions) subscription.unsubscribe();
    await this.#running;
  }

  get #samples(): readonly TimedSample[] {
    return this.#hour.samples(this.#runtime.clock.nowMs() - SETTLED_MS);
  }

  #sample(): void {
    const nowMs = this.#runtime.clock.nowMs();
    // A timer may ring a moment early.
    const slot = slotAt(nowMs + SAMPLE_MS / 2) - 1;
    this.#recent = [
      ...this.#recent.slice(1 - RESENT_SAMPLES),
      { slot, ...this.meter.take(), ...this.#repairs() },
    ];
    this.#hour.add(this.#self, this.#recent, nowMs);
    this.#publish();
  }

  #publish(): void {
    const headers = singleHeader(VERSION_HEADER, String(CLUSTER_VERSION));
    SAMPLES.announce(this.#bus.control, this.#self, this.#recent, { headers });
  }

  #repairs(): { readonly repairedBytes: number; readonly failedRepairs: number } {
    const before = this.#repaired;
    const now = this.repairs();
    this.#repaired = now;
    return {
      repairedBytes: now.rebuiltBytes + now.movedBytes - before.rebuiltBytes - before.movedBytes,
      failedRepairs: now.failures - before.failures,
    };
  }

  /** Asks for what was before, and then answers others who do. */
  async #inherit(): Promise<void> {
    const { control } = this.#bus;
    const { clock, logger } = this.#runtime;
    const { signal } = this.#stopping;
    await clock.sleep(SETTLED_MS, signal);
    if (signal.aborted) return;
    try {
      this.#hour.inherit(await HOUR.askQueue(control, clock, ''), clock.nowMs());
    } catch (error) {
      logger.debug('no other node sent the traffic history', { reason: messageOf(error) });
    }
    if (this.#isStopping()) return;
    this.#subscriptions.push(HOUR.serveInQueue(control, () => this.#samples));
  }

  #isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }
}

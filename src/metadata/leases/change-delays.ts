// Makes a delay (delays.ts) for every change in the stream that a leased read of another node may not show
// yet, and lets replies wait for the delays.
//
// A node receives a change after it was committed, and a lease that lacks the change began before that. So
// every such lease has expired one lease length after the change arrived here. The delay ends sooner if all
// members acknowledge the change (acknowledgements.ts).
//
// Invariants:
//   1. The delay on a change exists before a caller can find the change in the view.
//   2. The `leaseMs` of a bucket record bounds every unexpired lease on the bucket (lease-shortening.ts). A
//      node that has missed changes, or has just started, therefore delays everything for that long.
//   3. While neither a bucket nor the cluster has the setting, nothing is delayed.

import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import type { TailBatch } from '../../net/bus/jetstream/stream-tail.ts';
import { FAST_READ_LIMITS } from '../../contracts/fast-read-limits.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { CounterMetric } from '../../base/platform/metrics.ts';
import type { MetadataLog } from '../log/metadata-log.ts';
import type { ViewFeed } from '../log/view-feed.ts';
import { decodeObject, isDeleteMarker } from '../records/record-codec.ts';
import { isSessionNote } from '../records/kinds.ts';
import { SINGLE } from '../records/record-kind.ts';
import { isObjectSubject, kmsKeyOf, parseSubject } from '../subjects.ts';
import type { View } from '../view/view.ts';
import type { Acknowledgements } from './acknowledgements.ts';
import { CLUSTER_LEASE, clusterLeaseIn, leaseMsFor, leaseMsOf } from '../tables/cluster-lease.ts';
import { bothDelays, delayMsFor, Delays, type Delay } from './delays.ts';
import type { Revealed } from '../tables/table-parts.ts';

const CLUSTER_LEASE_SUBJECT = CLUSTER_LEASE.subject(SINGLE);

export interface ChangeDelaysParts extends Pick<Runtime, 'clock' | 'metrics'> {
  readonly view: Pick<View, 'decoded'>;
  readonly feed: Pick<ViewFeed, 'start' | 'recordAt' | 'delivered'>;
  readonly log: Pick<MetadataLog, 'committedTo'>;
  readonly acknowledgements: Acknowledgements;
}

export class ChangeDelays {
  readonly #parts: ChangeDelaysParts;
  readonly #delays = new Delays();
  readonly #waits: CounterMetric;
  readonly #timeouts: CounterMetric;
  /** The buckets that have the setting, by id. */
  readonly #buckets = new Map<string, BucketRecord>();
  /** The lease of the cluster, also while it is ending; 0 if there is none. */
  #clusterMs = 0;

  constructor(parts: ChangeDelaysParts) {
    this.#parts = parts;
    this.#waits = parts.metrics.counter(
      'predastore_lease_waits_total',
      'Replies and events that waited for the read leases of other nodes',
    );
    this.#timeouts = parts.metrics.counter(
      'predastore_lease_timeouts_total',
      'Replies and events that waited until the read leases expired, because not every member acknowledged',
    );
    this.noteNewView();
  }

  /** False if `wait` would return undefined, whatever it is given. */
  get isDelaying(): boolean {
    return !this.#hasEnded(this.#delays.all);
  }

  /** Resolves when the present delays on `revealed` have ended. Returns undefined if there are none. */
  wait(revealed: Revealed): Promise<void> | undefined {
    // A key that a tenant created also reveals the state of its user's first key.
    const user = this.#parts.view.decoded.accessKeys.get(revealed.accessKeyId ?? '')?.record.derived?.user;
    const ofUser = user === undefined ? undefined : this.#delays.on({ accessKeyId: user });
    const delay = bothDelays(this.#delays.on(revealed), ofUser);
    return this.#hasEnded(delay) ? undefined : this.#awaitEnd(delay);
  }

  /**
   * Resolves when the commits up to `revision` have their delays, by default all commits of this node. If the
   * view does not get there, it resolves when the longest possible delay on them would have ended. Returns
   * undefined if the view is there already.
   */
  noted(revision = this.#parts.log.committedTo): Promise<void> | undefined {
    return this.#parts.feed.start.safe >= this.#neededFor(revision) ? undefined : this.#reach(revision);
  }

  /** Called for a view whose last changes arrived at an unknown time. */
  noteNewView(): void {
    const { view, acknowledgements } = this.#parts;
    acknowledgements.noteNewView();
    this.#clusterMs = clusterLeaseIn(view.decoded)?.leaseMs ?? 0;
    this.#buckets.clear();
    for (const { record } of view.decoded.buckets.values())
      if (leaseMsOf(record) > 0) this.#buckets.set(record.id, record);
    // No sequence is confirmed until this delay has ended.
    if (this.#hasLeases) this.#delays.delayEverything(this.#delayOn(0, this.#longestLeaseMs));
  }

  /** Called after the decoded tables have taken the batch, and before the feed takes it. */
  noteBatch(batch: TailBatch): void {
    const { feed, acknowledgements } = this.#parts;
    const { messages, applied } = batch;
    const before = feed.start;
    // The stream skips a message that newer ones of its subject have replaced.
    const hasGaps = before.safe < before.applied || messages.length !== applied - before.applied;
    const others = messages.filter(({ subject }) => !isObjectSubject(subject));
    const ofCluster = others.findLast(({ subject }) => subject === CLUSTER_LEASE_SUBJECT);
    if (ofCluster !== undefined) this.#noteClusterLease(ofCluster.sequence);
    for (const { subject, sequence } of others) {
      const name = parseSubject(subject);
      if (name.kind === 'bucket') this.#noteBucket(name.name, sequence, hasGaps);
      if (name.kind === 'node') acknowledgements.noteMember(Number(name.id));
    }
    this.#delays.prune(this.#hasEnded);
    if (this.#hasLeases) {
      for (const message of others) this.#noteCredentials(message);
      this.#noteObjects(messages, hasGaps);
    }
    acknowledgements.notePosition(batch, this.#delays.all.sequence > before.applied);
  }

  #noteClusterLease(sequence: number): void {
    this.#clusterMs = clusterLeaseIn(this.#parts.view.decoded)?.leaseMs ?? 0;
    if (this.#clusterMs > 0) this.#delays.delayEverything(this.#delayOn(sequence, this.#clusterMs));
  }

  #noteBucket(name: string, sequence: number, hasGaps: boolean): void {
    const before = [...this.#buckets.values()].find((bucket) => bucket.name === name);
    const after = this.#parts.view.decoded.buckets.get(name)?.record;
    if (before !== undefined) this.#buckets.delete(before.id);
    if (after !== undefined && leaseMsOf(after) > 0) this.#buckets.set(after.id, after);
    const leaseMs = Math.max(leaseMsOf(after), this.#clusterMs);
    if (leaseMs === 0) return;
    // A skipped record may have turned the setting on before changes that then got no delay.
    if (hasGaps) this.#delays.delayEverything(this.#delayOn(sequence, leaseMs));
    else this.#delays.delayBucket(name, this.#delayOn(sequence, leaseMs));
  }

  #noteCredentials({ subject, sequence }: TailMessage): void {
    const name = parseSubject(subject);
    if (name.kind !== 'accessKey' && !isSessionNote(subject)) return;
    const delay = this.#delayOn(sequence, this.#longestLeaseMs);
    if (name.kind !== 'accessKey') this.#delays.delaySessions(delay);
    else if (kmsKeyOf(name.id) === undefined) this.#delays.delayAccessKey(name.id, delay);
    else this.#delays.delayKmsKeys(delay);
  }

  /** Leased reads use only the current record of a key, so archived versions need no delays. */
  #noteObjects(messages: readonly TailMessage[], hasGaps: boolean): void {
    const { decoded } = this.#parts.view;
    const seen = new Set<string>();
    for (const [at, message] of messages.entries()) {
      const name = parseSubject(message.subject);
      if (name.kind !== 'object') continue;
      const bucket = decoded.buckets.named(name.bucketId)?.record;
      const key = name.key.toString('utf8');
      const leaseMs = leaseMsFor(decoded, bucket, key);
      if (bucket === undefined || leaseMs === 0) continue;
      if (hasGaps || seen.has(message.subject) || this.#changesLeasedRecord(message)) {
        for (const delayedKey of [key, ...pairedKeys(messages, at)])
          this.#delays.delayObject(bucket.name, delayedKey, this.#delayOn(message.sequence, leaseMs));
      }
      seen.add(message.subject);
    }
  }

  /** False for a new object, and for a change that only moves or re-encodes shards. */
  #changesLeasedRecord({ subject, payload }: TailMessage): boolean {
    if (payload.length === 0) return true;
    try {
      const before = this.#parts.feed.recordAt(subject)?.record;
      if (before === undefined || isDeleteMarker(before)) return false;
      return visibleFields(before) !== visibleFields(payload);
    } catch {
      return true; // a delay is always safe, and reads of the record report what is wrong with it
    }
  }

  get #hasLeases(): boolean {
    return this.#buckets.size > 0 || this.#clusterMs > 0;
  }

  get #longestLeaseMs(): number {
    return [...this.#buckets.values()].reduce(
      (ms, bucket) => Math.max(ms, leaseMsOf(bucket)),
      this.#clusterMs,
    );
  }

  #delayOn(sequence: number, leaseMs: number): Delay {
    return { sequence, endMs: this.#parts.clock.monotonicMs() + delayMsFor(leaseMs) };
  }

  readonly #hasEnded = ({ sequence, endMs }: Delay): boolean =>
    sequence <= this.#parts.acknowledgements.confirmed || endMs <= this.#parts.clock.monotonicMs();

  async #awaitEnd({ sequence, endMs }: Delay): Promise<void> {
    const { acknowledgements, clock } = this.#parts;
    this.#waits.add(1);
    if (await acknowledgements.reached(sequence, Math.ceil(endMs - clock.monotonicMs()))) return;
    this.#timeouts.add(1);
    await this.#sleepUntil(endMs);
  }

  /** Without leases, the messages before a commit suffice to show that it needs no delay. */
  #neededFor(revision: number): number {
    return this.#hasLeases ? revision : revision - 1;
  }

  async #reach(revision: number): Promise<void> {
    const { feed, clock } = this.#parts;
    const endMs = clock.monotonicMs() + delayMsFor(FAST_READ_LIMITS.leaseMsMax);
    for (let reached = 0; reached < this.#neededFor(revision);) {
      reached = this.#neededFor(revision);
      // The wait is refused when too many callers are waiting, and ends early when the node closes.
      const isReached = await feed.delivered.reached(reached, endMs - clock.monotonicMs()).catch(() => false);
      if (!isReached) return this.#sleepUntil(endMs);
    }
  }

  /** A timer may fire early. */
  async #sleepUntil(endMs: number): Promise<void> {
    const { clock } = this.#parts;
    while (clock.monotonicMs() < endMs) await clock.sleep(Math.ceil(endMs - clock.monotonicMs()));
  }
}

/** The other key of a rename. A read of either key reveals the change of both. */
function pairedKeys(messages: readonly TailMessage[], at: number): readonly string[] {
  const [before, message, after] = [messages[at - 1], messages[at], messages[at + 1]];
  const other = message?.beginsPair === true ? after : before?.beginsPair === true && before;
  const name = typeof other === 'object' ? parseSubject(other.subject) : undefined;
  return name?.kind === 'object' ? [name.key.toString('utf8')] : [];
}

function visibleFields(record: Uint8Array): string {
  const { v: _format, blobs: _blobs, ...visible } = decodeObject(record);
  return JSON.stringify(Object.entries(visible).sort(([one], [other]) => (one < other ? -1 : 1)));
}

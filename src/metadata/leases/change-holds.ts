// Makes a hold (holds.ts) for every change in the stream that a leased read of another node may not show yet,
// and lets replies wait for the holds.
//
// A node receives a change after it was committed, and a lease that lacks the change began before that. So
// every such lease has expired one lease length after the change arrived here.
//
// Invariants:
//   1. The hold on a change exists before a caller can find the change in the view.
//   2. The `leaseMs` of a bucket record bounds every unexpired lease on the bucket (lease-shortening.ts). A
//      node that has missed changes, or has just started, therefore holds everything for that long.
//   3. While no bucket has the setting, nothing is held.

import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import type { TailBatch } from '../../net/bus/jetstream/stream-tail.ts';
import { FAST_READ_LIMITS } from '../../contracts/fast-read-limits.ts';
import { hasFastReadOption } from '../../contracts/fast-reads.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { CounterMetric } from '../../base/platform/metrics.ts';
import type { MetadataLog } from '../log/metadata-log.ts';
import type { ViewFeed } from '../log/view-feed.ts';
import { decodeObject, isDeleteMarker } from '../records/record-codec.ts';
import { isSessionNote } from '../records/kinds.ts';
import { isObjectSubject, kmsKeyOf, parseSubject } from '../subjects.ts';
import type { View } from '../view/view.ts';
import { Holds, type Revealed } from './holds.ts';

/** The clock of this node may run this much faster than that of a node with a lease. */
const CLOCK_RATE_RATIO_MAX = 1.1;

export interface ChangeHoldsParts extends Pick<Runtime, 'clock' | 'metrics'> {
  readonly view: Pick<View, 'decoded'>;
  readonly feed: Pick<ViewFeed, 'start' | 'recordAt' | 'delivered'>;
  readonly log: Pick<MetadataLog, 'committedTo'>;
}

export const leaseMsOf = (bucket: BucketRecord | undefined): number =>
  bucket?.settings?.fastReads?.leaseMs ?? 0;

export class ChangeHolds {
  readonly #parts: ChangeHoldsParts;
  readonly #holds = new Holds();
  readonly #waits: CounterMetric;
  /** The buckets that have the setting, by id. */
  readonly #buckets = new Map<string, BucketRecord>();

  constructor(parts: ChangeHoldsParts) {
    this.#parts = parts;
    this.#waits = parts.metrics.counter(
      'predastore_lease_waits_total',
      'Replies and events that waited for the read leases of other nodes to expire',
    );
    this.noteNewView();
  }

  /** False if `wait` would return undefined, whatever it is given. */
  get isHolding(): boolean {
    return this.#holds.lastEndMs > this.#parts.clock.monotonicMs();
  }

  /** Resolves when the present holds on `revealed` have ended. Returns undefined if there are none. */
  wait(revealed: Revealed): Promise<void> | undefined {
    // A key that a tenant created also reveals the state of its user's first key.
    const user = this.#parts.view.decoded.accessKeys.get(revealed.accessKeyId ?? '')?.record.derived?.user;
    const userEndMs = user === undefined ? -Infinity : this.#holds.endFor({ accessKeyId: user });
    const endMs = Math.max(this.#holds.endFor(revealed), userEndMs);
    if (endMs <= this.#parts.clock.monotonicMs()) return undefined;
    this.#waits.add(1);
    return this.#sleepUntil(endMs);
  }

  /**
   * Resolves when the commits up to `revision` have their holds, by default all commits of this node. If the
   * view does not get there, it resolves when the longest possible hold on them would have ended. Returns
   * undefined if the view is there already.
   */
  noted(revision = this.#parts.log.committedTo): Promise<void> | undefined {
    return this.#parts.feed.start.safe >= this.#neededFor(revision) ? undefined : this.#reach(revision);
  }

  /** Called for a view whose last changes arrived at an unknown time. */
  noteNewView(): void {
    this.#buckets.clear();
    for (const { record } of this.#parts.view.decoded.buckets.values())
      if (leaseMsOf(record) > 0) this.#buckets.set(record.id, record);
    if (this.#buckets.size > 0) this.#holds.holdEverything(this.#endOf(this.#longestLeaseMs));
  }

  /** Called after the decoded tables have taken the batch, and before the feed takes it. */
  noteBatch({ messages, applied }: TailBatch): void {
    const { feed, clock } = this.#parts;
    const before = feed.start;
    // The stream skips a message that newer ones of its subject have replaced.
    const hasGaps = before.safe < before.applied || messages.length !== applied - before.applied;
    const keyIds: string[] = [];
    for (const { subject } of messages) {
      const name = isObjectSubject(subject) ? undefined : parseSubject(subject);
      if (name?.kind === 'bucket') this.#noteBucket(name.name, hasGaps);
      if (name?.kind === 'accessKey') keyIds.push(name.id);
    }
    this.#holds.prune(clock.monotonicMs());
    if (this.#buckets.size === 0) return;
    for (const id of keyIds) this.#noteKey(id);
    if (messages.some(({ subject }) => isSessionNote(subject)))
      this.#holds.holdSessions(this.#endOf(this.#longestLeaseMs));
    this.#noteObjects(messages, hasGaps);
  }

  #noteBucket(name: string, hasGaps: boolean): void {
    const before = [...this.#buckets.values()].find((bucket) => bucket.name === name);
    const after = this.#parts.view.decoded.buckets.get(name)?.record;
    if (before !== undefined) this.#buckets.delete(before.id);
    const leaseMs = leaseMsOf(after);
    if (after === undefined || leaseMs === 0) return;
    this.#buckets.set(after.id, after);
    // A skipped record may have turned the setting on before changes that then got no hold.
    if (hasGaps) this.#holds.holdEverything(this.#endOf(leaseMs));
    else this.#holds.holdBucket(name, this.#endOf(leaseMs));
  }

  #noteKey(id: string): void {
    const endMs = this.#endOf(this.#longestLeaseMs);
    if (kmsKeyOf(id) === undefined) this.#holds.holdAccessKey(id, endMs);
    else this.#holds.holdKmsKeys(endMs);
  }

  /** Leased reads use only the current record of a key, so archived versions need no holds. */
  #noteObjects(messages: readonly TailMessage[], hasGaps: boolean): void {
    const seen = new Set<string>();
    for (const message of messages) {
      const name = parseSubject(message.subject);
      if (name.kind !== 'object') continue;
      const bucket = this.#buckets.get(name.bucketId);
      if (bucket === undefined) continue;
      const key = name.key.toString('utf8');
      if (!hasFastReadOption(bucket.settings, 'writeOnce', key)) continue;
      if (hasGaps || seen.has(message.subject) || this.#changesLeasedRecord(message))
        this.#holds.holdObject(bucket.name, key, this.#endOf(leaseMsOf(bucket)));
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
      return true; // a hold is always safe, and reads of the record report what is wrong with it
    }
  }

  get #longestLeaseMs(): number {
    return [...this.#buckets.values()].reduce((longest, bucket) => Math.max(longest, leaseMsOf(bucket)), 0);
  }

  #endOf(leaseMs: number): number {
    return this.#parts.clock.monotonicMs() + leaseMs * CLOCK_RATE_RATIO_MAX;
  }

  /** While no bucket has the setting, the messages before a commit suffice to show that it needs no hold. */
  #neededFor(revision: number): number {
    return this.#buckets.size === 0 ? revision - 1 : revision;
  }

  async #reach(revision: number): Promise<void> {
    const { feed, clock } = this.#parts;
    const endMs = this.#endOf(FAST_READ_LIMITS.leaseMsMax);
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

function visibleFields(record: Uint8Array): string {
  const { v: _format, blobs: _blobs, ...visible } = decodeObject(record);
  return JSON.stringify(Object.entries(visible).sort(([one], [other]) => (one < other ? -1 : 1)));
}

// Schedules lifecycle passes over all buckets and counts their results. Every node periodically checks
// whether a pass is due, and the node that gets the lease (lifecycle-lease.ts) scans the buckets
// (lifecycle-bucket.ts).
//
//   1. Rules become due at midnight UTC, so one full pass runs in each UTC day. Between full passes, only
//      buckets whose record has changed are scanned. With the debug setting that shortens a day, ten passes
//      run in each such day.
//   2. A change of the cluster record may have applied a storage class, so it counts as a change of every
//      bucket that has transitions.
//   3. An interrupted pass resumes at its checkpoint, on this node or another one.
//   4. No pass runs while the deletion gate holds one of its steps. A further full pass runs when a delay of
//      the trusted time begins or ends, so that it reports or deletes what is due.
//   5. A pass continues after a key or a bucket that fails. It then throws the first failure, and is repeated
//      once before the next day.
//   6. While its last pass has kept expired versions for replication, a node runs only full passes, and
//      at least one in each hour. So their number stays current, and their space returns soon.

import type { BucketRecord, LifecyclePass, LifecyclePassEnd } from '../../contracts/records.ts';
import type { Versioned } from '../../metadata/records/commits.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { isEnabled, rulesOf, utcDay, type Calendar } from '../expiry.ts';
import { hasTransitionTo, transitionTargets } from '../transitions.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { CounterMetric, GaugeMetric } from '../../base/platform/metrics.ts';
import { BucketWalk, type LifecycleActionKind, type WalkParts } from './lifecycle-bucket.ts';
import { MarkerDates } from './marker-dates.ts';
import { LifecycleLease, type PlannedPass } from './lifecycle-lease.ts';
import { Throttle } from '../../base/platform/throttle.ts';
import type { DeletionGate } from '../deletion-gate.ts';
import { errorCodeOf, messageOf, PredastoreError } from '../../base/core/errors.ts';
import { CLOCK_DIFFERENCE_MAX_MS } from '../../base/core/limits.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import { HOLD_TEXT_MAX } from '../../contracts/deletion-holds.ts';

const MS_PER_SECOND = 1000;
/** The number of passes in a shortened debug day. */
const DEBUG_PASSES_A_DAY = 10;
const HOLDER_CHANCE_BYTES = 6;
const UNREPLICATED_AGAIN_MS = 3_600_000;
/** A transition may lower the protection of a version. */
const STEPS = ['expiry', 'uploads', 'protection'] as const;

export interface LifecycleSources extends Runtime {
  readonly self: number;
  readonly gate: DeletionGate;
  readonly metadata: Pick<MetadataPlane, 'lifecycle' | 'viewedBucket'> & {
    readonly buckets: Pick<MetadataPlane['buckets'], 'list'>;
    readonly members: Pick<MetadataPlane['members'], 'cluster'>;
  };
  readonly objects: WalkParts['objects'];
  readonly scheduler: WalkParts['scheduler'];
  readonly multipart: Required<WalkParts>['multipart'];
}

export interface LifecycleLimits {
  readonly calendar: Calendar;
  readonly deletionsPerSecondMax: number;
  readonly stopping: AbortSignal;
}

export interface LifecycleReport extends Readonly<Record<LifecycleActionKind, number>> {
  readonly running: boolean;
  readonly examined: number;
  /** The expired versions that this node's last pass has kept because they wait for replication. */
  readonly unreplicated: number;
  /** The node that held the lease most recently, as of the last check; empty if none. */
  readonly holder: string;
  /** Why expiry is suspended; empty if it is not. */
  readonly held: string;
  /** When the last pass ended, on any node: ISO 8601; empty: never. */
  readonly completed: string;
}

const NOTHING: Readonly<Record<LifecycleActionKind, number>> = {
  expired: 0,
  marked: 0,
  noncurrent: 0,
  markers: 0,
  uploads: 0,
  transitioned: 0,
  passedOver: 0,
};

export class Lifecycle {
  readonly #sources: LifecycleSources;
  readonly #limits: LifecycleLimits;
  readonly #lease: LifecycleLease;
  readonly #walkParts: WalkParts;
  readonly #ended: CounterMetric;
  readonly #examinedTotal: CounterMetric;
  readonly #heldGauge: GaugeMetric;
  readonly #completedGauge: GaugeMetric;
  #counts = { ...NOTHING };
  #examined = 0;
  #unreplicated = 0;
  #running = false;
  /** When this node last finished a pass over all buckets, on the monotonic clock. */
  #wholePassMs = -Infinity;
  #isAsked = false;
  #wasDelayed = false;
  #isRetryDue = false;
  /** The first failure of the current pass, which stays while that pass is interrupted. */
  #failure: Error | undefined;

  constructor(sources: LifecycleSources, limits: LifecycleLimits) {
    const { self, metadata, clock, random, metrics } = sources;
    this.#sources = sources;
    this.#limits = limits;
    const holder = `${self}.${random.bytes(HOLDER_CHANCE_BYTES).toString('hex')}`;
    this.#lease = new LifecycleLease({ table: metadata.lifecycle, clock, holder });
    this.#ended = metrics.counter(
      'predastore_lifecycle_ended_total',
      'Lifecycle actions, by kind (expired, marked, noncurrent, markers, uploads, transitioned, passedOver)',
      ['kind'],
    );
    this.#examinedTotal = metrics.counter(
      'predastore_lifecycle_examined_total',
      'Object versions and uploads evaluated against lifecycle rules',
    );
    this.#heldGauge = metrics.gauge(
      'predastore_lifecycle_held',
      '1 while this node suspends lifecycle rules because the metadata may be outdated',
    );
    this.#completedGauge = metrics.gauge(
      'predastore_lifecycle_completed_seconds',
      'When the last pass of lifecycle rules ended, in seconds since 1970; 0 before the first',
    );
    this.#walkParts = this.#partsOfWalk();
  }

  get report(): LifecycleReport {
    return {
      ...this.#counts,
      running: this.#running,
      examined: this.#examined,
      unreplicated: this.#unreplicated,
      holder: this.#lease.record?.holder.split('.')[0] ?? '',
      held: this.#held.slice(0, HOLD_TEXT_MAX),
      completed: this.#lease.record?.ended?.at ?? '',
    };
  }

  get #held(): string {
    return STEPS.map((step) => this.#sources.gate.refusalOf(step)).find(Boolean) ?? '';
  }

  get #completedMs(): number {
    const lastEnd = this.#lease.record?.ended;
    return lastEnd === undefined ? 0 : isoTimeMs(lastEnd.at);
  }

  /** Makes the next check start a pass over every bucket, even if none is due. */
  expedite(): void {
    this.#isAsked = true;
  }

  /** Runs a pass if one is due, no other node is running one, and some bucket has rules. */
  async pass(): Promise<void> {
    const all = (await this.#sources.metadata.buckets.list()).map((bucket) => this.#withClassChange(bucket));
    const ruled = all.filter(hasRules);
    const time = this.#walkParts.admit();
    this.#heldGauge.set(Number(time === undefined));
    if (time === undefined) return;
    const isDelayed = time.latestMs() - time.earliestMs() > CLOCK_DIFFERENCE_MAX_MS;
    const isAsked = this.#isAsked || this.#isRetryDue || isDelayed !== this.#wasDelayed;
    this.#isAsked = false;
    // During a delay, new objects still become due at midnight by the clock.
    const day = utcDay(Math.max(0, isDelayed ? time.latestMs() : time.earliestMs()));
    if (ruled.length === 0) {
      this.#unreplicated = 0;
      return;
    }
    const newest = Math.max(...all.map(({ revision }) => revision));
    const plan = (ended: LifecyclePassEnd | undefined): PlannedPass | undefined =>
      this.#plan({ ended, ruled, newest, isAsked, day });
    const taken = await this.#lease.take(plan);
    this.#completedGauge.set(this.#completedMs / MS_PER_SECOND);
    if (taken.kind !== 'taken') return;
    this.#wasDelayed = isDelayed;
    this.#running = true;
    try {
      await this.#walk(ruled, taken.pass);
    } finally {
      this.#running = false;
      this.#completedGauge.set(this.#completedMs / MS_PER_SECOND);
    }
    const failure = this.#failure;
    this.#failure = undefined;
    this.#isRetryDue = failure !== undefined && !this.#isRetryDue;
    if (failure !== undefined) throw failure;
  }

  #noteFailure(what: string, cause: unknown): void {
    this.#walkParts.ended('passedOver', what, '');
    this.#failure ??= new PredastoreError(
      errorCodeOf(cause),
      `lifecycle rules could not be applied to ${what}: ${messageOf(cause)}`,
      cause,
    );
  }

  #withClassChange(bucket: Versioned<BucketRecord>): Versioned<BucketRecord> {
    const { record, revision } = bucket;
    const targets = this.#walkParts.targets();
    if (record.settings?.lifecycle?.Rules.some((rule) => hasTransitionTo(rule, targets)) !== true)
      return bucket;
    return { record, revision: Math.max(revision, this.#sources.metadata.members.cluster?.revision ?? 0) };
  }

  #plan(look: {
    readonly ended: LifecyclePassEnd | undefined;
    readonly ruled: readonly Versioned<BucketRecord>[];
    readonly newest: number;
    readonly isAsked: boolean;
    readonly day: number;
  }): PlannedPass | undefined {
    const { ended, ruled, newest, isAsked, day } = look;
    const { clock } = this.#sources;
    const whole = { day, newest, since: 0 };
    if (ended === undefined || isAsked) return whole;
    const { dayMs, roundsToMidnight } = this.#limits.calendar;
    if (!roundsToMidnight) {
      return Math.abs(clock.nowMs() - isoTimeMs(ended.at)) >= dayMs / DEBUG_PASSES_A_DAY ? whole : undefined;
    }
    // A later day comes from another time. Two nodes that disagree must not repeat each other's pass forever.
    if (ended.day < day || (ended.day > day && clock.monotonicMs() - this.#wholePassMs >= dayMs))
      return whole;
    const since = ended.newest;
    const isChanged = ruled.some(({ revision }) => revision > since);
    if (this.#unreplicated === 0) return isChanged ? { day, newest, since } : undefined;
    return isChanged || clock.monotonicMs() - this.#wholePassMs >= UNREPLICATED_AGAIN_MS ? whole : undefined;
  }

  async #walk(ruled: readonly Versioned<BucketRecord>[], pass: LifecyclePass): Promise<void> {
    const { since, reached } = pass;
    const before = { ...this.#counts };
    let unreplicated = 0;
    for (const { record, revision } of ruled) {
      if (revision <= since || record.name < (reached?.bucket ?? '')) continue;
      const walk = new BucketWalk(this.#walkParts, record);
      const { name: bucket, id: bucketId } = record;
      try {
        if (!(await walk.run(reached, (position) => this.#lease.keep(pass, position)))) return;
      } catch (error) {
        if (this.#limits.stopping.aborted) throw error;
        this.#noteFailure(`the bucket ${bucket}`, error);
      }
      unreplicated += walk.unreplicated;
      // The scan of a bucket ends with its uploads, so this checkpoint follows its objects.
      if (!(await this.#lease.keep(pass, { bucket, bucketId, table: 'uploads', after: '' }))) return;
    }
    await this.#lease.finish(pass);
    if (since === 0) this.#wholePassMs = this.#sources.clock.monotonicMs();
    this.#unreplicated = unreplicated;
    const fields = Object.fromEntries(
      Object.entries(this.#counts).map(([kind, count]) => [
        kind,
        count - before[kind as LifecycleActionKind],
      ]),
    );
    const isNews = Object.values(fields).some((count) => count > 0);
    this.#sources.logger[isNews ? 'info' : 'debug']('lifecycle pass finished', fields);
  }

  #partsOfWalk(): WalkParts {
    const { objects, multipart, metadata, scheduler, gate, clock, random, logger } = this.#sources;
    const { calendar, deletionsPerSecondMax, stopping } = this.#limits;
    return {
      objects,
      multipart,
      current: (name) => metadata.viewedBucket(name),
      targets: () => transitionTargets(metadata.members.cluster?.record.storageClasses),
      calendar,
      pace: new Throttle(clock, deletionsPerSecondMax),
      scheduler,
      markerDates: new MarkerDates(clock),
      admit: () => (this.#held === '' ? gate.admit('expiry') : undefined),
      stopping,
      requestId: () => `lifecycle-${random.bytes(8).toString('hex')}`,
      examined: (rows) => {
        this.#examined += rows;
        this.#examinedTotal.add(rows);
      },
      ended: (kind, key, ruleId) => {
        this.#counts[kind] += 1;
        this.#ended.add(1, { kind });
        logger.debug('a lifecycle rule is due', { kind, key, rule: ruleId });
      },
      failed: (bucket, key, error) =>
        this.#noteFailure(`${JSON.stringify(key)} in the bucket ${bucket}`, error),
    };
  }
}

function hasRules({ record }: Versioned<BucketRecord>): boolean {
  return record.state === 'active' && rulesOf(record).some(isEnabled);
}

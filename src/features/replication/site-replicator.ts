// Sends pending versions to one site.
//
// Only a failure of the connection makes workers back off, for up to a minute, and the first answer of the
// site wakes them all. After any other failure the version goes to the retry schedule and the worker takes
// the next key.

import type { BucketRecord } from '../../contracts/records.ts';
import { errorCodeOf, messageOf } from '../../base/core/errors.ts';
import type { ListedVersion } from '../../metadata/view/version-listing.ts';
import { NO_COPIES, pendingFor, withDeliveredCopies } from '../../objects/copy-state.ts';
import { versionsOfKey } from '../../objects/read/find-record.ts';
import { markerCause } from '../../objects/removal.ts';
import { replicationRules } from '../../objects/replication-rules.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { backoffMs } from '../../base/platform/random.ts';
import { Backlog, WORKERS_PER_SHARE, type SizeClass, type QueuedKey } from './backlog.ts';
import { isConnectionFailure, SourceMonitor, type CopyFailure } from './copy-failure.ts';
import { copyVersion, type CopyEnding } from './copy-version.ts';
import { NO_BUCKET } from './destination.ts';
import { travelsInParts } from './part-plan.ts';
import { RetrySchedule, type ScheduledFailure, type ScheduledVersion } from './retry-schedule.ts';
import { SiteScans, type ScanScope } from './site-scans.ts';
import type { ReplicationSites } from './sites/replication-sites.ts';
import { VerificationProgress } from './verification-progress.ts';
import type { ScanOptions, VersionReader } from './version-reader.ts';
import { needsVerification, wasAttempted, type CopyParts, type VersionToCopy } from './version-to-copy.ts';

const WORKERS: Readonly<Record<SizeClass, number>> = { small: WORKERS_PER_SHARE + 2, large: 4 };
/** Each worker of the large size class has at most one multipart upload open. */
export const OPEN_UPLOADS = WORKERS.large;
const RETRY_BASE_MS = 1_000;
/** One worker retries sooner, and its success wakes the others. */
const RETRY_MAX_MS = { first: 25_000, others: 60_000 };

export interface SiteReplicatorParts extends CopyParts, Pick<Runtime, 'logger' | 'random'> {
  readonly sites: Pick<ReplicationSites, 'route'>;
  readonly reader: VersionReader;
  /** Undefined if the bucket has no replication rules, or if the deletion gate holds them. */
  readonly bucketOf: (id: string) => BucketRecord | undefined;
  /** Lets a scan skip the parts of a bucket where nothing is pending for this site. */
  readonly pendingOnly: (bucketId: string) => ScanOptions;
  /** Whether the running verification is to send the replicas of a bucket even to their origin. */
  readonly isRefill: (bucket: BucketRecord) => boolean;
  /** Whether the running verification is to ask even the origin of a replica for it. */
  readonly isRecovered: (bucket: BucketRecord) => boolean;
  /** Whether it is to send only what the destination has lost or discarded. */
  readonly isLossCheck: (bucket: BucketRecord) => boolean;
  readonly onResult: (ending: CopyEnding) => void;
}

type Version = Pick<ListedVersion, 'key' | 'record'>;
type Copy = Omit<VersionToCopy, 'isCurrent' | 'isKeyDeleted' | 'newerCopies'>;
/** `deferred`: the retry schedule has the version. `unreachable`: the connection failed. */
type Outcome = 'done' | 'no-bucket' | 'deferred' | 'unreachable';

export class SiteReplicator {
  #hasEarlyRetry = false;
  readonly #parts: SiteReplicatorParts;
  readonly #signal: AbortSignal;
  readonly #backlog = new Backlog();
  readonly #scans: SiteScans;
  readonly #retries: RetrySchedule;
  /** Replaced for each verification, which must not rely on the answers that an earlier one got. */
  #progress = new VerificationProgress();
  /** Present from a failure of the connection until the next answer of the site, which fires `ended`. */
  #outage: { reason: string; readonly ended: AbortController } | undefined;
  /** Why the site refused the last version; undefined if it accepted it. */
  #refusal: string | undefined;

  /** The replicator works until `signal` fires, and cannot be started again. */
  constructor(parts: SiteReplicatorParts, signal: AbortSignal) {
    const { clock, random, logger } = parts;
    this.#parts = parts;
    this.#signal = signal;
    this.#scans = new SiteScans({
      scan: (bucketId, scope) => this.#scan(bucketId, scope),
      clock,
      logger,
    });
    this.#retries = new RetrySchedule({
      requeue: (entry) => this.#enqueue(entry, 'small'),
      rescan: (bucketId, scope, when) => this.#scans.request(bucketId, scope, when),
      clock,
      random,
    });
  }

  get isVerifying(): boolean {
    return this.#scans.isVerifying || this.#backlog.isVerifying || this.#retries.isVerifying;
  }

  get problem(): string | undefined {
    return this.#siteProblem ?? this.#retries.problem ?? this.#refusal;
  }

  /** Why a pending version has not been sent; undefined if it only waits for its turn. */
  reasonFor(version: ScheduledVersion): string | undefined {
    return this.#retries.reasonFor(version) ?? this.#siteProblem;
  }

  async run(): Promise<void> {
    try {
      // The uploads that the previous leader left open come first.
      for (const { bucketId, key } of await this.#parts.uploads.load())
        this.#enqueue({ bucketId, key, origin: 'scan', verify: false }, 'large');
      const sizeClasses = ['small', 'large'] as const;
      await Promise.all(
        sizeClasses.flatMap((sizeClass) =>
          Array.from({ length: WORKERS[sizeClass] }, () => this.#work(sizeClass)),
        ),
      );
    } finally {
      this.#retries.close();
    }
    await this.#scans.close();
  }

  /** Queues the key of a version that was just committed, if this site needs it. */
  notify(bucket: BucketRecord, version: Version): void {
    if (this.#needsWork(bucket, version, false))
      this.#enqueue({ bucketId: bucket.id, key: version.key, origin: 'write', verify: false }, 'small');
  }

  /** Queues all pending keys of a bucket; with `verify` also those that are recorded as replicated. */
  scan(bucket: BucketRecord, verify: boolean): void {
    const rules = bucket.settings?.replication?.Rules ?? [];
    const { sites, site } = this.#parts;
    const routes = rules.map((rule) => sites.route(bucket, rule));
    if (!routes.some(({ kind, siteName }) => kind === 'allowed' && siteName === site.config.name)) return;
    if (verify) this.#progress = new VerificationProgress();
    this.#scans.request(bucket.id, { verify }, 'now');
  }

  /** Ends the delays of all versions of a bucket that wait for a retry. */
  retryNow(bucketId: string): void {
    this.#retries.retryNow(bucketId);
  }

  get #siteProblem(): string | undefined {
    const { bandwidth, site } = this.#parts;
    return bandwidth.isSuspended
      ? `${site.config.name} is outside its full_speed hours`
      : this.#outage?.reason;
  }

  #enqueue(entry: QueuedKey, sizeClass: SizeClass): void {
    if (!this.#backlog.add(entry, sizeClass))
      this.#scans.request(entry.bucketId, { verify: entry.verify }, 'later');
  }

  async #scan(bucketId: string, { verify, after = '' }: ScanScope): Promise<void> {
    const { reader, bucketOf, pendingOnly } = this.#parts;
    let queuedKey: string | undefined;
    const options = { after: { key: after, version: '' }, ...(!verify && pendingOnly(bucketId)) };
    for await (const version of reader.scan(bucketId, options)) {
      const bucket = bucketOf(bucketId);
      if (bucket === undefined || this.#signal.aborted) return;
      if (version.key === queuedKey || !this.#needsWork(bucket, version, verify)) continue;
      queuedKey = version.key;
      await this.#backlog.push({ bucketId, key: queuedKey, origin: 'scan', verify }, this.#signal);
    }
  }

  #needsWork(bucket: BucketRecord, version: Version, verify: boolean): boolean {
    return this.#copiesOf(bucket, version, verify).some(
      (copy) => !this.#retries.defers(copy, needsVerification(copy)),
    );
  }

  /** One for each bucket at this site that needs the version, and that the version may be sent to. */
  #copiesOf(bucket: BucketRecord, { key, record }: Version, verify: boolean): readonly Copy[] {
    const { sites, site } = this.#parts;
    const isRefill = verify && this.#parts.isRefill(bucket);
    const isRecovered = verify && this.#parts.isRecovered(bucket);
    const isLossCheck = verify && this.#parts.isLossCheck(bucket);
    const rules = replicationRules(bucket, key, record);
    return rules.flatMap((rule) => {
      const pendingWork = pendingFor(bucket, record, rule, rules);
      // Any replica may be the last copy of what its origin has lost.
      const mayBeLastCopy = record.replication === 'REPLICA' && record.deleteMarker !== true;
      const isChecked = verify && (mayBeLastCopy || wasAttempted({ record, rule, isRefill }));
      if (pendingWork === undefined && !isChecked) return [];
      const route = sites.route(bucket, rule, record);
      if (route.kind !== 'allowed' || route.siteName !== site.config.name) return [];
      const to = route.bucket;
      return [
        {
          bucket,
          key,
          record,
          rule,
          to,
          pendingWork,
          isVerified: verify,
          isRefill,
          isRecovered,
          isLossCheck,
        },
      ];
    });
  }

  async #work(sizeClass: SizeClass): Promise<void> {
    const { clock, random } = this.#parts;
    let failures = 0;
    for (;;) {
      const entry = await this.#backlog.take(sizeClass, this.#signal);
      if (entry === undefined) return;
      const isReachable = await this.#copyKey(sizeClass, entry).catch((error: unknown) => {
        this.#retries.keyFailed(entry, messageOf(error));
        return true;
      });
      if (!isReachable) this.#enqueue(entry, sizeClass);
      if (!isReachable && this.#outage !== undefined) {
        const wake = AbortSignal.any([this.#signal, this.#outage.ended.signal]);
        const isFirst = !this.#hasEarlyRetry;
        this.#hasEarlyRetry = true;
        await clock.sleep(
          backoffMs(random, failures, RETRY_BASE_MS, RETRY_MAX_MS[isFirst ? 'first' : 'others']),
          wake,
        );
        if (isFirst) this.#hasEarlyRetry = false;
      }
      failures = isReachable || this.#outage === undefined ? 0 : failures + 1;
      this.#backlog.done(entry);
    }
  }

  /** Returns false if the connection failed. */
  async #copyKey(sizeClass: SizeClass, entry: QueuedKey): Promise<boolean> {
    /** The destinations that still lack an older version of the key. */
    const incomplete = new Set<string>();
    const missing = new Set<string>();
    // Another verification may begin while the versions are read. This work must not count for that one.
    const progress = this.#progress;
    const { versions, finish } = progress.resume(entry, await this.#versionsToCopy(entry));
    for (const version of versions) {
      await this.#parts.bandwidth.begin(this.#signal);
      if (this.#signal.aborted) break;
      const isPostponed = incomplete.has(version.to) && !(await this.#acceptsAnyOrder(version));
      if (isPostponed && !needsVerification(version)) continue;
      const wasBucketMissing = missing.has(version.to);
      const outcome = await this.#copyIfDue(sizeClass, entry, { ...version, wasBucketMissing, isPostponed });
      if (outcome === 'deferred') incomplete.add(version.to);
      else if (outcome === 'no-bucket') missing.add(version.to);
      else if (outcome !== 'done') return outcome === 'moved';
      // Otherwise the result may change once an older version has been sent.
      else if (!isPostponed && !wasBucketMissing) finish(version);
    }
    return true;
  }

  async #copyIfDue(
    sizeClass: SizeClass,
    entry: QueuedKey,
    version: VersionToCopy,
  ): Promise<Outcome | 'moved'> {
    if (!this.#isStillAllowed(version) || this.#retries.defers(version, needsVerification(version)))
      return 'deferred';
    if (sizeClass === 'large' || version.pendingWork === 'changes' || !travelsInParts(version.record))
      return this.#attempt(version);
    this.#enqueue(entry, 'large');
    return 'moved';
  }

  /** A store that orders versions by arrival could never get the older version afterwards. */
  async #acceptsAnyOrder(version: VersionToCopy): Promise<boolean> {
    // A destination that has just failed for the whole group is not asked again.
    if (this.#retries.defers(version, false)) return false;
    const { store } = await this.#parts.destinations.describe(version, 'cached');
    return store !== 'other';
  }

  /** Oldest first, so that a store without versioning ends with the newest. */
  async #versionsToCopy({ bucketId, key, verify }: QueuedKey): Promise<readonly VersionToCopy[]> {
    const bucket = this.#parts.bucketOf(bucketId);
    if (bucket === undefined) return [];
    const copies: VersionToCopy[] = [];
    let newerCopies = NO_COPIES;
    let isCurrent = true;
    let isKeyDeleted: boolean | undefined;
    for await (const version of versionsOfKey(this.#parts.metadata, bucketId, key)) {
      isKeyDeleted ??= version.record.deleteMarker === true;
      for (const copy of this.#copiesOf(bucket, version, verify))
        copies.push({ ...copy, isCurrent, isKeyDeleted, newerCopies });
      isCurrent &&= markerCause(bucket, key, version.record) === 'expiry';
      newerCopies = withDeliveredCopies(newerCopies, version.record);
    }
    return copies.reverse();
  }

  /** Access may have been withdrawn while the older versions of the key were sent. */
  #isStillAllowed({ bucket: { id }, rule, record }: VersionToCopy): boolean {
    const bucket = this.#parts.bucketOf(id);
    return bucket !== undefined && this.#parts.sites.route(bucket, rule, record).kind === 'allowed';
  }

  async #attempt(version: VersionToCopy): Promise<Outcome> {
    const source = new SourceMonitor(this.#parts.objects);
    const transfer = { hasBegun: false };
    const onTransfer = (): void => {
      transfer.hasBegun = true;
    };
    const parts = { ...this.#parts, objects: source.objects, onTransfer };
    // Only a verification gets here while transfers are deferred. It says nothing about whether they work.
    const onlyAsks = this.#retries.defers(version, false);
    const isPostponed = onlyAsks || version.isPostponed === true;
    const isLastTry = this.#retries.isLastTry(version);
    if (!onlyAsks) this.#retries.begin(version);
    try {
      const ending = await copyVersion(parts, { ...version, isPostponed, isLastTry }, this.#signal);
      if (!onlyAsks) this.#retries.succeeded(version, ending.kind === 'copied' || ending.kind === 'failed');
      this.#record(version, ending);
      return outcomeOf(ending);
    } catch (error) {
      // During the transfer the record keeps the version pending, unless it was deleted meanwhile.
      const isTransfer = transfer.hasBegun && errorCodeOf(error) !== 'metadata-unavailable';
      return this.#defer(version, { ...source.classify(error), isTransfer });
    }
  }

  async #defer(version: VersionToCopy, failure: ScheduledFailure): Promise<Outcome> {
    if (this.#signal.aborted) return 'deferred';
    if (failure.scope === 'site' && !(await this.#answersAfterAll(version))) {
      this.#retries.abandoned(version);
      this.#beginOutage(failure);
      return 'unreachable';
    }
    if (this.#retries.failed(version, needsVerification(version) && !failure.isTransfer, failure))
      this.#warn('a version cannot be replicated now and will be retried', version, failure.reason);
    return 'deferred';
  }

  #record(version: VersionToCopy, ending: CopyEnding): void {
    this.#endOutage();
    this.#parts.onResult(ending);
    if (ending.kind === 'copied') this.#refusal = undefined;
    if (ending.kind !== 'failed') return;
    this.#refusal = ending.reason;
    this.#warn('a site refused a version', version, ending.reason);
  }

  /**
   * A server or proxy may reject a request by closing the connection. From the second failure in a row, a
   * HEAD request tells that apart from an outage.
   */
  async #answersAfterAll({ to, key }: VersionToCopy): Promise<boolean> {
    if (this.#outage === undefined) return false;
    const probe = this.#parts.site.bucket(to).send({ method: 'HEAD', key });
    const answers = await probe.then(
      () => true,
      (error: unknown) => !isConnectionFailure(error),
    );
    if (answers) this.#endOutage();
    return answers;
  }

  #beginOutage({ reason }: CopyFailure): void {
    const { logger, site } = this.#parts;
    if (this.#outage === undefined) logger.warn('a site is unreachable', { site: site.config.name, reason });
    this.#outage ??= { reason, ended: new AbortController() };
    this.#outage.reason = reason;
  }

  #endOutage(): void {
    this.#outage?.ended.abort();
    this.#outage = undefined;
  }

  #warn(message: string, { bucket, key }: VersionToCopy, reason: string): void {
    const { logger, site } = this.#parts;
    logger.warn(message, { site: site.config.name, bucket: bucket.name, object: key, reason }, [
      'site',
      'bucket',
      'reason',
    ]);
  }
}

function outcomeOf(ending: CopyEnding): Outcome {
  if (ending.kind === 'postponed') return 'deferred';
  return ending.kind === 'failed' && ending.reason === NO_BUCKET.reason ? 'no-bucket' : 'done';
}

// What waits for one other site, and who sends it there. A site that does not answer is left alone for longer and longer, up to a minute,
// and holds up no other one. Once it answers anybody, all go on.

import type { BucketRecord } from '../contracts/records.ts';
import { destinationOf } from '../contracts/replica.ts';
import { messageOf } from '../core/errors.ts';
import type { ListedVersion, MetadataStore, VersionQuery } from '../metadata/metadata-store.ts';
import { versionName } from '../metadata/subjects.ts';
import { NO_COPIES, owedTo, withDeliveredCopies } from '../objects/copy-state.ts';
import { replicationRules } from '../objects/replication-rules.ts';
import type { Logger } from '../platform/log.ts';
import { backoffMs, type Random } from '../platform/random.ts';
import { Backlog, type FoundKey, type Line, type WaitingKey } from './backlog.ts';
import { copyVersion } from './copy-version.ts';
import { travelsInParts } from './part-plan.ts';
import type { ReplicationReport } from './replication-report.ts';
import type { CopyParts, VersionToCopy } from './version-to-copy.ts';

const WORKERS: Readonly<Record<Line, number>> = { small: 8, large: 4 };
/** As many large versions as are under way at once. */
export const OPEN_UPLOADS = WORKERS.large;
/** Of one key; most have few. */
const VERSIONS_AT_ONCE = 10;
const RETRY_BASE_MS = 1_000;
const RETRY_MAX_MS = 60_000;

export interface SiteLineParts extends CopyParts {
  /** One that is replicated; undefined: it is not any more. */
  readonly bucketOf: (id: string) => Promise<BucketRecord | undefined>;
  readonly report: ReplicationReport;
  readonly random: Random;
  readonly log: Logger;
}

export class SiteLine {
  readonly backlog: Backlog;
  readonly #parts: SiteLineParts;
  /** Fires when the site answers those who wait for that. */
  #answering: AbortController | undefined;

  constructor(parts: SiteLineParts) {
    this.#parts = parts;
    this.backlog = new Backlog(parts.clock);
  }

  /** Until `signal` fires. */
  async serve(signal: AbortSignal): Promise<void> {
    // What the node before was at comes first.
    for (const { bucketId, key } of await this.#parts.uploads.load())
      this.backlog.add({ bucketId, key }, 'large');
    const workers = (['small', 'large'] as const).flatMap((line) =>
      Array.from({ length: WORKERS[line] }, () => this.#work(line, signal)),
    );
    await Promise.all(workers);
    this.backlog.clear();
  }

  /** Whether a rule of the bucket names this site. */
  serves({ settings }: BucketRecord): boolean {
    const rules = settings?.replication?.Rules ?? [];
    return rules.some(({ Destination }) => this.#bucketAt(Destination.Bucket) !== undefined);
  }

  /** Where a version is still to go at this site; `isDoubted`: also where it counts as copied. */
  wanted(
    bucket: BucketRecord,
    { key, record }: Pick<ListedVersion, 'key' | 'record'>,
    isDoubted: boolean,
  ): readonly Pick<VersionToCopy, 'rule' | 'to' | 'owed'>[] {
    const rules = replicationRules(bucket, key, record);
    return rules.flatMap((rule) => {
      const to = this.#bucketAt(rule.Destination.Bucket);
      if (to === undefined) return [];
      const owed = owedTo(record, rule, rules);
      const isOwn = record.replication !== undefined && record.replication !== 'REPLICA';
      const counts = isOwn || record.copies?.[rule.Destination.Bucket] !== undefined;
      return owed !== undefined || (isDoubted && counts) ? [{ rule, to, owed }] : [];
    });
  }

  /** The bucket that an ARN names at this site. */
  #bucketAt(arn: string): string | undefined {
    const { site, bucket } = destinationOf(arn) ?? {};
    return site === this.#parts.site.config.name || (site === '' && this.#parts.isDefault)
      ? bucket
      : undefined;
  }

  async #work(line: Line, signal: AbortSignal): Promise<void> {
    const { clock, random, log, report, site } = this.#parts;
    let failures = 0;
    for (
      let entry = await this.backlog.take(line, signal);
      entry !== undefined;
      entry = await this.backlog.take(line, signal)
    ) {
      try {
        await this.#copyKey(line, entry, signal);
        failures = 0;
        this.#answering?.abort();
        this.#answering = undefined;
      } catch (error) {
        const reason = messageOf(error);
        if (failures === 0 && !signal.aborted)
          log.warn('another site takes no copies', { site: site.config.name, reason });
        report.trouble(reason);
        this.backlog.add(entry, line);
        // It stays with us: nobody else would have more luck.
        this.#answering ??= new AbortController();
        const soon = AbortSignal.any([signal, this.#answering.signal]);
        await clock.sleep(backoffMs(random, failures, RETRY_BASE_MS, RETRY_MAX_MS), soon);
        failures += 1;
      }
      this.backlog.done(entry);
    }
  }

  async #copyKey(line: Line, entry: WaitingKey, signal: AbortSignal): Promise<void> {
    const { report, pace, site } = this.#parts;
    for (const version of await this.#owedVersions(entry, signal)) {
      if (pace.isResting) report.trouble(`${site.config.name} rests outside of its hours`);
      await pace.begin(signal);
      if (signal.aborted) return;
      if (line === 'small' && version.owed === 'bytes' && travelsInParts(version.record)) {
        this.backlog.add(entry, 'large');
        return;
      }
      const ending = await copyVersion(this.#parts, version, signal);
      report.count(ending);
      if (ending.kind === 'failed') this.#tell(version, ending.reason);
    }
  }

  #tell({ bucket, key: object }: VersionToCopy, reason: string): void {
    const { log, site } = this.#parts;
    const where = { site: site.config.name, bucket: bucket.name, object };
    log.warn('another site refuses a copy', { ...where, reason });
  }

  /** Older versions first: a store without versions ends with the newest. */
  async #owedVersions(
    { bucketId, key, isDoubted }: WaitingKey,
    signal: AbortSignal,
  ): Promise<readonly VersionToCopy[]> {
    const { bucketOf, metadata } = this.#parts;
    const owed: VersionToCopy[] = [];
    const bucket = await bucketOf(bucketId);
    if (bucket === undefined) return owed;
    const query = { bucketId, prefix: key, limit: VERSIONS_AT_ONCE };
    let newerCopies = NO_COPIES;
    for await (const version of versionsOf(metadata, query, signal)) {
      if (version.key !== key) break;
      const { record, isLatest: isCurrent } = version;
      for (const place of this.wanted(bucket, version, isDoubted))
        owed.unshift({ bucket, key, record, isCurrent, newerCopies, ...place });
      newerCopies = withDeliveredCopies(newerCopies, record);
    }
    return owed;
  }
}

/** A version as the backlog takes it; `wanted`: where it is still to go. */
export function foundKey(
  bucketId: string,
  { key, record }: Pick<ListedVersion, 'key' | 'record'>,
  wanted: readonly Pick<VersionToCopy, 'owed'>[],
): FoundKey {
  const bytes = wanted.filter(({ owed }) => owed === 'bytes').length * record.size;
  return { bucketId, key, sizes: new Map([[versionName(record), bytes]]) };
}

/** Newest first for each key. */
export async function* versionsOf(
  { versions }: Pick<MetadataStore, 'versions'>,
  { bucketId, prefix, limit }: Pick<VersionQuery, 'bucketId' | 'prefix' | 'limit'>,
  signal: AbortSignal,
): AsyncGenerator<ListedVersion> {
  let [keyMarker, versionMarker] = ['', ''];
  while (!signal.aborted) {
    const query = { bucketId, prefix, delimiter: '', keyMarker, versionMarker, limit };
    const { entries, truncated } = await versions.list(query);
    for (const entry of entries) {
      if (entry.kind !== 'version') continue;
      yield entry.version;
      keyMarker = entry.version.key;
      versionMarker = versionName(entry.version.record);
    }
    if (!truncated) return;
  }
}

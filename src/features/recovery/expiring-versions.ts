// Lists the recovered versions that a lifecycle rule will delete or hide, with the date.
//
// A client may have saved any of them after the recovery's source was written: by a move, a tag, a lock or
// a hold. Neither a backup nor a shard shows such a change, so the list has every version that a rule covers.
//
// Invariant: memory use is one page of a listing, regardless of the number of objects and of versions of a
// key. A cursor has all that the next page needs, so any node can continue the list.

import { expiringText, type ExpiringVersion as Expiring } from '../../contracts/expiring-text.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import type { ProvisionalRecovery } from '../../metadata/recovery/provisional-recovery.ts';
import type { ListedVersion } from '../../metadata/view/version-listing.ts';
import { NULL_VERSION } from '../../base/core/ids.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import {
  ageStartMs,
  calendarOf,
  coveredPrefixes,
  currentExpiry,
  expiresVersions,
  noncurrentExpiry,
  rulesOf,
  type Calendar,
  type Due,
} from '../../objects/expiry.ts';
import { versionName } from '../../objects/object-store.ts';
import type { FeatureContext } from '../feature.ts';
import { findingOf, NAMES_MAX, type Finding } from './finding.ts';

type Reply = ReplyOf<'AdminRecovery'>;
type Cursor = NonNullable<Reply['next']>;
type Recovery = Pick<ProvisionalRecovery, 'since' | 'upTo'>;

const PAGE_ROWS = 500;
const PAGE_BYTES = 512 * 1024;
/** A request ends after this many pages, even if none had an expiring version. */
const PAGES_PER_REPLY = 20;
/** The last time that a `Date` can hold. A rule may have any number of days. */
const DATE_MAX_MS = 8.64e15;

interface Parts extends Pick<FeatureContext, 'config' | 'metadata' | 'objects' | 'scheduler'> {
  readonly stopping: AbortSignal;
}

interface Page {
  readonly expiring: readonly Expiring[];
  readonly next: Cursor;
}

/** The next part of the list. It has no `next` if the list has ended. */
export async function listExpiring(
  parts: Parts,
  recovery: Recovery,
  after: Cursor | undefined,
): Promise<Pick<Reply, 'expiring' | 'next'>> {
  let pages = 0;
  for await (const { expiring, next } of pagesOf(parts, recovery, after)) {
    pages += 1;
    if (expiring.length > 0 || pages === PAGES_PER_REPLY) return { expiring: [...expiring], next };
  }
  return { expiring: [] };
}

/** Counts the list, and names the first versions of each rule, so that one rule does not hide the others. */
export async function expiringFinding(parts: Parts, recovery: Recovery): Promise<readonly Finding[]> {
  let count = 0;
  let examples: readonly Expiring[] = [];
  for await (const { expiring } of pagesOf(parts, recovery, undefined)) {
    count += expiring.length;
    examples = bestExamples([...examples, ...expiring]);
  }
  return findingOf('expiring', { count, names: examples.toSorted(byDate).map(expiringText) });
}

/** The earliest version of every rule, then the second of every rule, and so on. */
function bestExamples(versions: Expiring[]): readonly Expiring[] {
  const counts = new Map<string, number>();
  const ranked = versions.sort(byDate).map((version) => {
    const rule = `${version.bucket}/${version.rule}`;
    const rank = counts.get(rule) ?? 0;
    counts.set(rule, rank + 1);
    return { version, rank };
  });
  return ranked
    .sort((a, b) => a.rank - b.rank)
    .slice(0, NAMES_MAX)
    .map(({ version }) => version);
}

function byDate(a: Expiring, b: Expiring): number {
  return isoTimeMs(a.date) - isoTimeMs(b.date);
}

async function* pagesOf(parts: Parts, recovery: Recovery, after: Cursor | undefined): AsyncGenerator<Page> {
  const throttle = parts.scheduler.beginFastScan(parts.stopping);
  const buckets = (await parts.metadata.buckets.list())
    .map(({ record }) => record)
    .filter((bucket) => bucket.name >= (after?.bucket ?? '') && rulesOf(bucket).some(expiresVersions))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  for (const bucket of buckets) {
    const start = { bucket: bucket.name, key: '', version_id: '', newer: 0, successor_ms: 0 };
    for await (const page of pagesIn(
      parts,
      recovery,
      bucket,
      after?.bucket === bucket.name ? after : start,
    )) {
      yield page;
      await throttle.rest();
      parts.stopping.throwIfAborted();
    }
  }
}

async function* pagesIn(
  { config, objects }: Parts,
  recovery: Recovery,
  bucket: BucketRecord,
  after: Cursor,
): AsyncGenerator<Page> {
  const scan = { bucket, recovery, calendar: calendarOf(config.maintenance.lifecycle) };
  let next = after;
  for (const prefix of coveredPrefixes(rulesOf(bucket), expiresVersions)) {
    const isPassed = !next.key.startsWith(prefix) && Buffer.from(prefix).compare(Buffer.from(next.key)) < 0;
    for (let hasMore = !isPassed; hasMore;) {
      const query = { prefix, delimiter: '', keyMarker: next.key, versionMarker: next.version_id };
      const listed = await objects.listVersions({ bucket, ...query, limit: PAGE_ROWS, bytesMax: PAGE_BYTES });
      if (listed.kind === 'no-such-bucket') return;
      const versions = listed.page.entries.flatMap((entry) =>
        entry.kind === 'version' ? entry.version : [],
      );
      if (versions.length === 0) break;
      const page = evaluatePage(scan, versions, next);
      yield page;
      next = page.next;
      hasMore = listed.page.truncated;
    }
  }
}

interface BucketScan {
  readonly bucket: BucketRecord;
  readonly recovery: Recovery;
  readonly calendar: Calendar;
}

function evaluatePage(scan: BucketScan, versions: readonly ListedVersion[], after: Cursor): Page {
  const { bucket, recovery, calendar } = scan;
  const rules = rulesOf(bucket);
  const expiring: Expiring[] = [];
  let next = after;
  for (const version of versions) {
    const { key, record, isLatest } = version;
    const successor = isLatest || key !== next.key ? undefined : next;
    const due = isRecovered(version, recovery) ? dueOf(rules, calendar, version, successor) : undefined;
    if (due !== undefined) expiring.push(...describe(bucket, version, due, successor === undefined));
    const newer = successor === undefined ? 0 : successor.newer + 1;
    const successorMs = Math.max(0, ageStartMs(record));
    next = { bucket: bucket.name, key, version_id: versionName(record), newer, successor_ms: successorMs };
  }
  return { expiring, next };
}

/**
 * Repair and replication give a recovered record a new revision, so its date counts too. An object of parts
 * may be a reopened upload that was completed since.
 */
function isRecovered({ record, revision }: ListedVersion, { since, upTo }: Recovery): boolean {
  return revision <= upTo || ageStartMs(record) <= isoTimeMs(since) || record.upload !== undefined;
}

/** Evaluates the rules as the lifecycle scan does. A current version has no successor. */
function dueOf(
  rules: ReturnType<typeof rulesOf>,
  calendar: Calendar,
  { key, record }: ListedVersion,
  successor: Cursor | undefined,
): Due | undefined {
  if (record.deleteMarker === true) return undefined;
  const [size, tags, startMs] = [record.size, record.tags ?? {}, ageStartMs(record)];
  if (successor === undefined)
    return currentExpiry(rules, { key, size, tags, modifiedMs: startMs }, calendar);
  const sinceMs = Math.max(successor.successor_ms, startMs);
  return noncurrentExpiry(rules, { key, size, tags, sinceMs, newer: successor.newer }, calendar);
}

/** A legal hold prevents a deletion, and a retention delays it. Neither prevents a delete marker. */
function describe(
  { name, versioning }: BucketRecord,
  { key, record }: ListedVersion,
  due: Due,
  isCurrent: boolean,
): readonly Expiring[] {
  const version = versionName(record);
  const isHidden = isCurrent && (versioning === 'Enabled' || version !== NULL_VERSION);
  if (!isHidden && record.legalHold === 'ON') return [];
  const lockedMs = isHidden || record.retention === undefined ? 0 : isoTimeMs(record.retention.until);
  return [
    {
      bucket: name,
      key,
      ...(versioning !== undefined && { version_id: version }),
      modified: record.modified,
      rule: due.ruleId,
      action: isHidden ? 'hide' : 'delete',
      date: new Date(Math.min(Math.max(due.atMs, lockedMs), DATE_MAX_MS)).toISOString(),
    },
  ];
}

// Handles AdminAccountRemovals, which reports what locks keep of the accounts that Spinifex is removing. It
// stores nothing: each request reads Spinifex's records and the metadata.

import type { ReplyOf } from '../../../contracts/operations.ts';
import { REMOVAL_ENTRIES_MAX } from '../../../contracts/operations/account-removal.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { lockVerdict } from '../../../objects/object-lock.ts';
import { inParallel } from '../../../base/platform/parallel.ts';
import { definedFields, resultHandlers } from '../../../s3/service/handler.ts';
import { isLocked } from '../../snapshots/locks.ts';
import type { SnapshotService } from '../../snapshots/snapshot-parts.ts';
import type { AccountRemoval } from '../../../s3/service/access/account-remover.ts';
import { versionPages, type Version } from './version-pages.ts';
import type { TrustedTime } from '../../../base/platform/trusted-time.ts';

/** After this time the report counts only the first page of each bucket. */
const COUNTING_MS = 1_000;

type Report = ReplyOf<'AdminAccountRemovals'>;
type BucketLocks = Report['buckets'][number];

export const lockReportOperations = (parts: SnapshotService) =>
  resultHandlers({
    AdminAccountRemovals: () =>
      parts.accountRemoval === undefined
        ? { buckets: [], snapshots: [], omitted: 0 }
        : report(parts, parts.accountRemoval),
  });

async function report(parts: SnapshotService, { isTerminating }: AccountRemoval): Promise<Report> {
  const endMs = parts.nowMs() + COUNTING_MS;
  const { allBuckets, catalog } = parts.snapshots;
  const lockable = (await allBuckets()).filter(({ settings }) => settings?.objectLock !== undefined);
  const everLocked = catalog.viewedAll().filter(({ lockedUntil }) => lockedUntil !== undefined);
  const terminating = new Set<string>();
  await inParallel(new Set([...lockable, ...everLocked].map(({ account }) => account)), async (account) => {
    if (await isTerminating(account)) terminating.add(account);
  });
  const buckets = lockable.filter(({ account }) => terminating.has(account));
  const snapshots = everLocked.filter(({ account }) => terminating.has(account));
  const counted: BucketLocks[] = [];
  for (const bucket of buckets.slice(0, REMOVAL_ENTRIES_MAX)) counted.push(await count(parts, bucket, endMs));
  const listed = snapshots.slice(0, REMOVAL_ENTRIES_MAX).map((snapshot) =>
    definedFields<Report['snapshots'][number]>({
      account: snapshot.account,
      number: snapshot.number,
      name: snapshot.name,
      locked_until: isLocked(snapshot, parts.time) ? snapshot.lockedUntil : undefined,
    }),
  );
  const omitted = buckets.length + snapshots.length - counted.length - listed.length;
  return { buckets: counted, snapshots: listed, omitted };
}

async function count(parts: SnapshotService, bucket: BucketRecord, endMs: number): Promise<BucketLocks> {
  const { account, name } = bucket;
  const locks: BucketLocks = { account, bucket: name, legal_holds: 0, retained: 0, complete: true };
  for await (const { versions, next } of versionPages(parts.objects, bucket)) {
    for (const version of versions) addLocks(locks, version, parts.time);
    if (next !== undefined && parts.nowMs() > endMs) return { ...locks, complete: false };
  }
  return locks;
}

function addLocks(locks: BucketLocks, { key, record }: Version, time: TrustedTime): void {
  if (lockVerdict(record, time) === 'free') return;
  locks.first_key ??= key;
  if (record.legalHold === 'ON') locks.legal_holds += 1;
  const { until = '' } = record.retention ?? {};
  if (lockVerdict({ ...record, legalHold: 'OFF' }, time) === 'free') return;
  locks.retained += 1;
  if (until > (locks.retained_until ?? '')) locks.retained_until = until;
}

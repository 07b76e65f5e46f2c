// Handles the objects and the buckets here that the source does not list.
//
// Invariants:
//   1. A copy is deleted only with --delete, after a complete listing, and if it was not overwritten since.
//   2. MinIO stops listing `data/x` once there is an object or a delete marker `data`. The copies of a key
//      that MinIO still has are kept.
//   3. A bucket is never deleted, nor an object that the journal does not know. Both are reported.

import { messageOf } from '../../../../base/core/errors.ts';
import { isS3Error } from '../../../../contracts/s3-errors.ts';
import type { Store } from '../../../../net/client/index.ts';
import { given } from '../../../../s3/gateway/header-text.ts';
import { knownCopy } from './copier.ts';
import { isImported } from './copy-version.ts';
import { SourceError, stopIfFatal } from './failures.ts';
import type { ImportReport } from './import-report.ts';
import type { Journal, Vanished } from './journal.ts';
import { ITEM, type ListedItems } from './listed-items.ts';
import { localEntries, localVersion } from './local-listing.ts';
import type { S3Source } from './s3-source.ts';
import type { Target } from './target.ts';

export interface DeletionParts {
  readonly source: S3Source;
  readonly journal: Journal;
  readonly report: ImportReport;
  readonly items: ListedItems;
  /** Deletes the objects that were deleted at the source. */
  readonly deletes: boolean;
}

const HIDDEN =
  'MinIO still has this key but hides it from listings, so the copy here stays and may be outdated; ' +
  'see "Hidden keys" in docs/reference/import.md';
const ONLY_HERE =
  'the source does not list it, and the journal does not know it: it was written here, or copied by a run ' +
  'that was interrupted or had another journal. Delete it here if it was deleted at the source';
const LEFT_OUT =
  'an earlier run imported this bucket, and the source still has it, but did not list it for this run; ' +
  'name its account with --accounts, or import it with --bucket';

/** Call it after a complete listing. Resolves with how many copies stay here, without delete markers. */
export async function handleVanishedCopies(target: Target, parts: DeletionParts): Promise<number> {
  let kept = 0;
  // The versions of a key usually follow each other.
  let last: { readonly key: string; readonly isHidden: Promise<boolean> } | undefined;
  const isHidden = (key: string): Promise<boolean> => {
    if (last?.key !== key) last = { key, isHidden: listIfHidden(target, key, parts) };
    return last.isHidden;
  };
  for (const vanished of parts.journal.vanished(target.bucket, target.copiesVersions))
    kept += Number(await handleCopy(target, vanished, parts, isHidden));
  return kept;
}

async function handleCopy(
  target: Target,
  vanished: Vanished,
  { journal, report, items, deletes }: DeletionParts,
  isHidden: (key: string) => Promise<boolean>,
): Promise<boolean> {
  const { key, versionId, localEtag } = vanished;
  const object = { Bucket: target.bucket, Key: key, ...given({ VersionId: versionId }) };
  try {
    const here = await localVersion(target, key, versionId);
    if (here?.etag === localEtag) {
      if (await isHidden(key)) return !here.isMarker;
      if (deletes) await target.store.deleteObject(object, { idempotencyKey: 'auto' });
      report.count(deletes ? 'removed' : 'vanished');
      if (!deletes) return !here.isMarker;
    }
    await journal.forget(vanished);
  } catch (error) {
    stopIfFatal(error);
    const reason = `it is gone at the source, but cannot be deleted here: ${messageOf(error)}`;
    await items.list({ subject: object, state: localEtag }, reason);
  }
  return false;
}

/** The current version of a key that MinIO still has, but has not listed in this run. */
export async function hiddenAtSource(
  { bucket, copiesVersions }: Pick<Target, 'bucket' | 'copiesVersions'>,
  key: string,
  { source, journal }: Pick<DeletionParts, 'source' | 'journal'>,
): ReturnType<S3Source['current']> {
  if (!source.isMinio || !key.includes('/') || journal.hasListedVersion(bucket, key)) return undefined;
  const current = await source.current(bucket, key);
  return current?.isMarker === true && !copiesVersions ? undefined : current;
}

async function listIfHidden(target: Target, key: string, parts: DeletionParts): Promise<boolean> {
  const current = await hiddenAtSource(target, key, parts);
  if (current === undefined) return false;
  const reason = current.isMarker ? `${HIDDEN}. Its current version there is a delete marker` : HIDDEN;
  // Journals have the ETag of this item with its quotes.
  const state = current.etag && `"${current.etag}"`;
  await parts.items.list(
    { subject: { Bucket: target.bucket, Key: key }, item: ITEM.hiddenKey, state },
    reason,
  );
  return true;
}

/** Call it after `handleVanishedCopies`. The journal then has every entry that the source has listed. */
export async function reportUnknownObjects(
  target: Target,
  { journal, report, items, deletes }: DeletionParts,
): Promise<void> {
  const { bucket: Bucket, copiesVersions } = target;
  for await (const here of localEntries(target)) {
    const VersionId = copiesVersions ? here.versionId : undefined;
    const isCopy = copiesVersions
      ? isImported(journal, target, here)
      : knownCopy(journal, target, here) !== undefined;
    if (isCopy || journal.hasFailed(Bucket, here.key, VersionId)) continue;
    report.count('onlyHere');
    const subject = { Bucket, Key: here.key, ...given({ VersionId }) };
    if (deletes) await items.list({ subject, item: ITEM.onlyHere, state: here.etag }, ONLY_HERE);
  }
}

/** Reports the buckets of earlier runs that are not among those that the source has `listed` in this one. */
export async function reportUnlistedBuckets(
  listed: readonly string[],
  store: Store,
  { source, journal, report, items, deletes }: DeletionParts,
): Promise<void> {
  for (const Bucket of journal.buckets().filter((name) => !listed.includes(name))) {
    if (!(await isDeleted(source, Bucket))) {
      await items.list({ subject: { Bucket }, item: ITEM.leftOutBucket, state: '' }, LEFT_OUT);
      continue;
    }
    if (!(await exists(store, Bucket))) continue;
    const reason = `the bucket was deleted at the source, and stays here; \`predastore bucket remove --force ${Bucket}\` removes it with all its objects`;
    if (deletes) await items.list({ subject: { Bucket }, item: ITEM.deletedBucket, state: '' }, reason);
    else report.note(`${Bucket}: ${reason}`);
  }
}

/** A bucket of another account is in no listing either, so the source has to confirm it. */
async function isDeleted(source: S3Source, bucket: string): Promise<boolean> {
  try {
    await source.requireBucket(bucket);
    return false;
  } catch (error) {
    if (!(error instanceof SourceError) || error.retryable) throw error;
    return error.status === 404;
  }
}

/** A refusal means that the bucket belongs to another account. */
async function exists(store: Store, Bucket: string): Promise<boolean> {
  try {
    await store.headBucket({ Bucket });
    return true;
  } catch (error) {
    if (!isS3Error(error) || ![403, 404].includes(error.status)) throw error;
    return error.status === 403;
  }
}

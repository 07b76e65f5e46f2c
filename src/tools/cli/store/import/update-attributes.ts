// Copies later changes of the tags, retention and legal hold of a version. No listing shows them, so each
// version costs requests on both sides.

import { isDeepStrictEqual } from 'node:util';
import { systemClock } from '../../../../base/platform/clock.ts';
import { S3Error } from '../../../../contracts/s3-errors.ts';
import type { ListedEntry } from './listed-entries.ts';
import { absentAtSource, type S3Source } from './s3-source.ts';
import { lockOf } from './source-object.ts';
import type { Target } from './target.ts';
import { isoTimeMs } from '../../../../base/core/time-text.ts';

/** The copy in this cluster. */
interface Copy {
  readonly Bucket: string;
  readonly Key: string;
  readonly VersionId?: string;
}

/** Resolves with true if the tags were changed. */
export async function updateTags(
  source: S3Source,
  { store, bucket }: Target,
  entry: ListedEntry,
  copy: Copy,
): Promise<boolean> {
  const wanted = await source.tags(bucket, entry).catch(absentAtSource);
  if (wanted === undefined) return false;
  const { TagSet } = await store.getObjectTagging(copy);
  if (isDeepStrictEqual(wanted, new Map(TagSet.map(({ Key, Value }) => [Key, Value])))) return false;
  const Tagging = { TagSet: [...wanted].map(([Key, Value]) => ({ Key, Value })) };
  await store.putObjectTagging({ ...copy, Tagging });
  return true;
}

/** Resolves with true if the lock was changed. A lock is weakened or lifted only with `mayWeaken`. */
export async function updateLock(
  { source, overwrites: mayWeaken }: { readonly source: S3Source; readonly overwrites: boolean },
  { store, bucket, ownLock }: Target,
  entry: ListedEntry,
  copy: Copy,
): Promise<boolean> {
  const nowMs = systemClock.nowMs();
  const wanted = lockOf(await source.head(bucket, entry), nowMs);
  const here = await store.headObject(copy);
  const Status = holdOf(wanted);
  const changesHold = Status !== holdOf(here);
  const [theirs, ours] = [retentionOf(wanted, nowMs), retentionOf(here, nowMs)];
  const changesRetention = replaces(theirs, ours, ownLock);
  const keepsHold = !mayWeaken && changesHold && Status === 'OFF';
  const keepsRetention = !mayWeaken && changesRetention && weakens(theirs, ours);
  if (changesHold && !keepsHold) await store.putObjectLegalHold({ ...copy, LegalHold: { Status } });
  if (changesRetention && !keepsRetention)
    await store.putObjectRetention({ ...copy, Retention: theirs, BypassGovernanceRetention: true });
  if (keepsHold || keepsRetention) throw lockedLongerHere();
  return changesHold || changesRetention;
}

/** Where the source has no retention, the default of this bucket stays. */
function replaces(theirs: Retention, ours: Retention, ownLock: Target['ownLock']): boolean {
  const hasOwnDefault = theirs.Mode === undefined && ownLock?.Rule !== undefined;
  return !hasOwnDefault && !isDeepStrictEqual(theirs, ours);
}

function holdOf(lock: { readonly ObjectLockLegalHoldStatus?: 'ON' | 'OFF' }): 'ON' | 'OFF' {
  return lock.ObjectLockLegalHoldStatus ?? 'OFF';
}

interface Retention {
  readonly Mode?: 'GOVERNANCE' | 'COMPLIANCE';
  readonly RetainUntilDate?: string;
}

/** Empty if there is none, or if it has ended. */
function retentionOf(
  lock: Pick<ReturnType<typeof lockOf>, 'ObjectLockMode' | 'ObjectLockRetainUntilDate'>,
  nowMs: number,
): Retention {
  const { ObjectLockMode: Mode, ObjectLockRetainUntilDate: until = '' } = lock;
  const untilMs = isoTimeMs(until);
  return Mode !== undefined && untilMs > nowMs
    ? { Mode, RetainUntilDate: new Date(untilMs).toISOString() }
    : {};
}

function weakens(next: Retention, current: Retention): boolean {
  if (current.Mode === 'COMPLIANCE' && next.Mode !== 'COMPLIANCE') return true;
  return (next.RetainUntilDate ?? '') < (current.RetainUntilDate ?? '');
}

function lockedLongerHere(): S3Error {
  const message = 'its lock here is stronger than at the source; --overwrite makes them equal';
  return new S3Error('PreconditionFailed', message);
}

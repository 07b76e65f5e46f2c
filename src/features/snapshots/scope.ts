// Resolves the scope of a snapshot or a schedule, which is a list of bucket names or all buckets, to the
// buckets that exist now and that the caller may use. An unfinished fork is left out, because its snapshot
// would pass for that of a complete bucket.

import { isUnfinishedFork } from '../../contracts/forks.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import { requireBucketName } from '../../s3/service/access/access.ts';
import { forkIncomplete } from '../../s3/service/buckets/unfinished-fork.ts';
import { controls, denied, type SnapshotCaller } from './caller.ts';
import type { SnapshotService } from './snapshot-parts.ts';

export interface Scope {
  /** Undefined: all buckets. */
  readonly names: readonly string[] | undefined;
  /** The caller needs each of them on every bucket. */
  readonly actions: readonly string[];
}

export interface ResolvedScope {
  /** In name order. */
  readonly buckets: readonly BucketRecord[];
  /** Why a bucket of the scope was left out. */
  readonly problem: S3Error | undefined;
}

/** The distinct bucket names of a request in name order; undefined for all buckets. */
export function namesIn({
  Buckets: names,
  AllBuckets: isAll = false,
}: Pick<RequestOf<'CreateSnapshot'>, 'Buckets' | 'AllBuckets'>): readonly string[] | undefined {
  if (isAll === (names !== undefined)) throw invalidRequest('Name the buckets or ask for all, but not both.');
  for (const name of names ?? []) requireBucketName(name);
  return names && [...new Set(names)].sort();
}

/** Passes a barrier. */
export async function resolveScope(
  parts: SnapshotService,
  caller: SnapshotCaller,
  { names, actions }: Scope,
): Promise<ResolvedScope> {
  const existing = (await parts.snapshots.allBuckets()).filter((bucket) =>
    names === undefined
      ? controls(caller, bucket.account) && !isUnfinishedFork(bucket)
      : names.includes(bucket.name),
  );
  const missing = names?.find((name) => !existing.some((bucket) => bucket.name === name));
  let problem = missing === undefined ? undefined : missingBucket(missing);
  const buckets: BucketRecord[] = [];
  for (const bucket of existing) {
    // The caller may not be allowed to know the names that it did not send.
    const what = names === undefined ? 'every bucket of the account' : bucket.name;
    const refusal = await firstDenied(caller, actions, bucket, what);
    if (refusal !== undefined) problem ??= refusal;
    else if (isUnfinishedFork(bucket)) problem ??= forkIncomplete(bucket);
    else buckets.push(bucket);
  }
  return { buckets, problem };
}

async function firstDenied(
  caller: SnapshotCaller,
  actions: readonly string[],
  bucket: BucketRecord,
  what: string,
): Promise<S3Error | undefined> {
  for (const action of actions) {
    const refusal = await caller.refusal(action, bucket);
    if (refusal !== undefined) return denied(refusal, what);
  }
  return undefined;
}

function missingBucket(name: string): S3Error {
  return new S3Error('NoSuchBucket', `The bucket ${name} does not exist.`, { fields: { BucketName: name } });
}

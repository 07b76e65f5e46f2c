// Commits an object record: evaluates the request's preconditions, writes the record by compare-and-set, and
// then checks that the bucket still exists.
//
// Every operation that creates an object (PUT, completed upload, copy, delete marker) commits here, so that
// preconditions and versioning behave the same for all. If the bucket is or was versioned, the current record
// moves to the archive in the same step.
//
// A writer can be paused for any time before its commit. Every commit therefore has a condition that the
// stream enforces (metadata/log/guards.ts): the bucket settings are those that it was decided on
// (bucket-condition.ts), the shards that it names cannot have been deleted (`CommitTarget.condition`), and
// their nodes are still in the ring (removed-nodes.ts). Otherwise the result is `raced`.

import { assert } from '../../base/core/assert.ts';
import { UnreadableError } from '../../base/core/errors.ts';
import type { Expectation, Versioned, ViewCondition } from '../../metadata/records/commits.ts';
import type { ObjectAddress } from '../../metadata/tables/object-table.ts';
import { withStorableArrival } from './arrival.ts';
import { bucketSurvivedCommit, bucketUnchanged, enforceVersioning } from './bucket-condition.ts';
import { withCaller, type Requested } from './commit-note.ts';
import { evaluateWriteConditions, unconditional, type WriteVerdict } from '../conditions.ts';
import { addressOf, isLive, lookUpVersion } from '../read/find-record.ts';
import { hasGivenId, nextVersion, replicated, versioningOf, type NextVersion } from './next-version.ts';
import { repairPartialBatch, withdrawVersion } from './withdraw-version.ts';
import { countsRemovedNode, withoutRemovedNodes, type ShardsNeeded } from './removed-nodes.ts';
import { requireReadableBlobs } from './readable-blobs.ts';
import { withBytesOf } from './lost-version.ts';
import { replaceRecord } from './revise-object.ts';
import { retryWhileRaced } from './retry-commit.ts';
import { appliedVersioning, commitObjectWithinQuota, type QuotaTarget } from './within-quota.ts';
import { versionName } from '../../metadata/subjects.ts';
import { REVISED, type EventNote } from '../../metadata/records/event-note.ts';
import type { BucketRecord, ObjectRecord } from '../../contracts/records.ts';
import type { ObjectContext } from '../object-context.ts';
import type { Conditions, ObjectLocator, VersionLocator } from '../object-store.ts';
import { compareVersionIds, NULL_VERSION } from '../../base/core/ids.ts';
import { withVersionId } from './null-version-id.ts';

export interface CommitTarget extends QuotaTarget, Requested, Pick<VersionLocator, 'permit'> {
  readonly conditions: Conditions;
  readonly requestId: string;
  /** Describes the event when the record alone does not. */
  readonly note?: EventNote | undefined;
  /** Present if the record takes over the blobs of another object. Default: `floor`. */
  readonly shardsNeeded?: ShardsNeeded;
  /** The record keeps all bytes of the one that it replaces. */
  readonly isAppend?: boolean;
}

export interface CommitBasis {
  readonly kind: 'go';
  readonly expected: Expectation;
  /** The record against which the preconditions were evaluated. */
  readonly current?: Versioned<ObjectRecord>;
  /** The decision holds only while the metadata stream ends at this sequence. */
  readonly asOf?: number | undefined;
}

export type CommitDecision =
  CommitBasis | { readonly kind: 'refused'; readonly verdict: Exclude<WriteVerdict, 'proceed'> | 'conflict' };

export type CommitResult =
  /** The record as committed, including its version id in a versioned bucket. */
  | { readonly kind: 'committed'; readonly record: ObjectRecord }
  /** Something that the decision relied on has changed, and nothing was written. */
  | { readonly kind: 'raced' }
  | { readonly kind: 'no-such-bucket' };

/** The decision of a write without preconditions, which reads no record. */
export const UNCONDITIONAL: CommitBasis = { kind: 'go', expected: 'any' };

/** Evaluates the preconditions on the current record. Compare-and-set keeps the result valid. */
export async function checkPreconditions(
  context: ObjectContext,
  target: CommitTarget,
): Promise<CommitDecision> {
  if (unconditional(target.conditions)) return UNCONDITIONAL;
  return checkPreconditionsOn(target.conditions, await context.metadata.objects.get(addressOf(target)));
}

/** Like `checkPreconditions`, for a record that was already read. */
export async function checkPreconditionsOn(
  conditions: Conditions,
  current: Versioned<ObjectRecord> | undefined,
): Promise<CommitDecision> {
  const live = current && isLive(current.record) ? current.record : undefined;
  if (live !== undefined) await conditions.permit?.(live);
  const verdict = evaluateWriteConditions(conditions, live);
  if (verdict !== 'proceed') return { kind: 'refused', verdict };
  return current === undefined
    ? { kind: 'go', expected: 'absent' }
    : { kind: 'go', expected: { revision: current.revision }, current };
}

/**
 * Fails with `quota-exceeded` if the record does not fit, and with `shards-unavailable` if too many of its
 * shards are on removed nodes, or if it takes over blobs that cannot be read. Nothing was written then.
 */
export function tryCommit(
  context: ObjectContext,
  target: CommitTarget,
  proposed: ObjectRecord,
  basis: CommitBasis,
): Promise<CommitResult> {
  assert(
    basis.expected !== 'any' || unconditional(target.conditions),
    'a write with preconditions is a compare-and-set',
  );
  const record = withoutRemovedNodes(context, proposed, target.shardsNeeded);
  const takesBlobs = target.shardsNeeded !== undefined || target.completes !== undefined;
  const checking = takesBlobs
    ? requireReadableBlobs(context, record, {
        mayReplace: basis.expected !== 'absent' && target.isAppend !== true,
      })
    : undefined;
  if (checking === undefined) return storeWithinQuota(context, target, record, basis);
  return checking.then(
    () => storeWithinQuota(context, target, record, basis),
    (error: unknown) => {
      // The shards of a source that has changed meanwhile are not lost.
      if (error instanceof UnreadableError && target.condition?.() === false) return { kind: 'raced' };
      throw error;
    },
  );
}

function storeWithinQuota(
  context: ObjectContext,
  target: CommitTarget,
  record: ObjectRecord,
  basis: CommitBasis,
): Promise<CommitResult> {
  const { completes } = target;
  const commit = (): Promise<CommitResult> => storeRecord(context, target, record, basis);
  if (completes === undefined) return commitObjectWithinQuota(context, target, record, commit);
  // Until the upload has ended its bytes count twice, so other writes must not be refused in between.
  return commitObjectWithinQuota(context, target, record, async () => {
    const ending = await commit();
    if (ending.kind === 'committed') await completes.end();
    return ending;
  });
}

async function storeRecord(
  context: ObjectContext,
  target: CommitTarget,
  record: ObjectRecord,
  basis: CommitBasis,
): Promise<CommitResult> {
  const { metadata } = context;
  const address = addressOf(target);
  const isUnchanged = bucketUnchanged(metadata, target.bucket, target.condition);
  const condition = (): boolean => isUnchanged() && !countsRemovedNode(context, record.blobs);
  const versioning = appliedVersioning(context, target);
  if (versioning !== undefined && basis.asOf !== undefined) return { kind: 'raced' };
  if (versioning !== undefined) return addVersion(context, target, { record, basis, versioning, condition });
  const outcome = await metadata.objects.put(
    address,
    record,
    { expected: basis.expected, condition, asOf: basis.asOf },
    withCaller(context, target, target.note),
  );
  if (outcome.kind === 'conflict') return { kind: 'raced' };
  const { revision } = outcome;
  if (await bucketSurvivedCommit(metadata, target, revision)) return { kind: 'committed', record };
  await metadata.objects.remove(address, target.requestId, { revision });
  return { kind: 'no-such-bucket' };
}

interface NewVersion {
  readonly record: ObjectRecord;
  readonly basis: CommitBasis;
  readonly versioning: NonNullable<BucketRecord['versioning']>;
  readonly condition: ViewCondition;
}

async function addVersion(
  context: ObjectContext,
  target: CommitTarget,
  { record: proposed, basis, versioning, condition }: NewVersion,
): Promise<CommitResult> {
  const { metadata } = context;
  const address = addressOf(target);
  await enforceVersioning(metadata, target.bucket);
  const current = basis.expected === 'any' ? await metadata.objects.get(address) : basis.current;
  const record = withStorableArrival(proposed);
  const placed = hasGivenId(target, record)
    ? await placeReplica(context, address, replicated(context, target, record), current)
    : undefined;
  if (placed !== undefined && placed.kind !== 'new')
    return repairVersion(context, target, placed, { record, condition });
  const change =
    placed?.change ?? (await nextVersion(context, { object: target, versioning, record, current }));
  assertKeepsVersions(change, current, versioning);
  const note = withCaller(context, target, target.note);
  const outcome = await metadata.objects.change(address, {
    condition,
    wasAbsent: current === undefined || !isLive(current.record),
    ...(note && { note }),
    ...change,
  });
  if (outcome.kind === 'committed')
    return keepVersion(context, target, placed === undefined ? change.head : record, outcome.revision);
  if (current !== undefined) await repairPartialBatch(context, address, current);
  return { kind: 'raced' };
}

/** The key already has the version that was sent. It takes the bytes if it has lost its own. */
async function repairVersion(
  context: ObjectContext,
  target: CommitTarget,
  placed: Exclude<ReplicaPlace, { readonly kind: 'new' }>,
  { record: sent, condition }: Pick<NewVersion, 'record' | 'condition'>,
): Promise<CommitResult> {
  if (placed.kind === 'raced') return placed;
  const found = await lookUpVersion(context, addressOf(target), versionName(placed.record));
  if (found === undefined) return { kind: 'raced' };
  const record = await withBytesOf(context, found.record, sent);
  if (record === undefined) return placed;
  const outcome = await replaceRecord(context, target, found, { record, condition });
  return outcome.kind === 'conflict' ? { kind: 'raced' } : { kind: 'committed', record };
}

function assertKeepsVersions(
  { archived, dropped }: NextVersion,
  current: Versioned<ObjectRecord> | undefined,
  versioning: NewVersion['versioning'],
): void {
  const replaced =
    current !== undefined && archived === undefined ? versionName(current.record) : dropped?.version;
  assert(
    replaced === undefined || (replaced === NULL_VERSION && versioning === 'Suspended'),
    'a write replaces only the null version, and only while versioning is suspended',
  );
}

/** Keeps a committed version, unless its bucket was deleted before the commit. */
async function keepVersion(
  context: ObjectContext,
  target: CommitTarget,
  record: ObjectRecord,
  revision: number,
): Promise<CommitResult> {
  if (await bucketSurvivedCommit(context.metadata, target, revision)) return { kind: 'committed', record };
  await removeVersion(context, addressOf(target), record);
  return { kind: 'no-such-bucket' };
}

async function removeVersion(
  context: ObjectContext,
  address: ObjectAddress,
  record: ObjectRecord,
): Promise<void> {
  await retryWhileRaced<{ readonly kind: 'committed' | 'gone' }>(context, {}, async () => {
    const found = await lookUpVersion(context, address, versionName(record));
    // A later writer may have replaced the `null` version by now.
    if (found === undefined || found.record.versionId !== record.versionId) return { kind: 'gone' };
    const outcome = await withdrawVersion(context, address, found);
    return outcome.kind === 'conflict' ? { kind: 'raced' } : outcome;
  });
}

/**
 * Queues the commit behind this node's others for the same key. Each is based on the current version, so all
 * but one would fail, and a writer could starve. An unversioned write reads no record, and runs at once.
 */
export function runSerialized<T>(
  context: ObjectContext,
  { bucket, key }: ObjectLocator,
  commit: () => Promise<T>,
): Promise<T> {
  if (versioningOf(context, bucket) === undefined) return commit();
  return context.turns.run([`${bucket.id}\0${key}`], commit);
}

type ReplicaPlace =
  | { readonly kind: 'new'; readonly change: NextVersion }
  /** The key already has this version. */
  | { readonly kind: 'committed'; readonly record: ObjectRecord }
  | { readonly kind: 'raced' };

/**
 * Decides where a replica goes among the versions of its key. Its id alone decides, so all sites end with the
 * same order, in whatever order the versions arrive. A replica never replaces another version.
 * Imported versions are placed in the same way.
 */
async function placeReplica(
  context: ObjectContext,
  address: ObjectAddress,
  replica: ObjectRecord,
  current: Versioned<ObjectRecord> | undefined,
): Promise<ReplicaPlace> {
  if (current === undefined) return { kind: 'new', change: { head: replica, expected: 'absent' } };
  const head = await withVersionId(context, address, { ...current, isCurrent: true });
  const expected = { revision: current.revision };
  const order = compareVersionIds(replica.versionId ?? '', head.versionId);
  if (order === 0) return { kind: 'committed', record: head };
  // A key has at most one `null` version.
  const taken = replica.nullVersion && (await lookUpVersion(context, address, NULL_VERSION));
  if (taken !== undefined) return { kind: 'committed', record: taken.record };
  if (order > 0) return { kind: 'new', change: { head: replica, expected, archived: head } };
  // The current record is written again, so that the commit fails unless it is still current.
  const change = { head, expected, archived: replica, isArchivedNew: true, note: REVISED } as const;
  return (await checkArchive(context, address, replica)) ?? { kind: 'new', change };
}

/** Resolves with undefined if the replica can be archived. */
async function checkArchive(
  context: ObjectContext,
  address: ObjectAddress,
  replica: ObjectRecord,
): Promise<ReplicaPlace | undefined> {
  const { versions } = context.metadata;
  const known = await versions.get({ ...address, version: versionName(replica) });
  if (known !== undefined) return { kind: 'committed', record: known.record };
  const nullAddress = { ...address, version: NULL_VERSION };
  const found = await versions.get(nullAddress);
  if (found === undefined) return undefined;
  const record = await withVersionId(context, address, { ...found, isCurrent: false });
  if (record !== found.record) {
    const outcome = await versions.put(nullAddress, record, { revision: found.revision });
    if (outcome.kind === 'conflict') return { kind: 'raced' };
  }
  return record.versionId === replica.versionId ? { kind: 'committed', record } : undefined;
}

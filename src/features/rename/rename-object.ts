// Moves the record of an object to another key of its bucket. No data moves, but a rename that replaces an
// object first reads its source (objects/commit/replacement-check.ts).
//
// Invariants:
//   1. The commit expects the source record that was authorized and checked against the preconditions. Its
//      blobs are therefore still referenced, and no later write of the source is lost.
//   2. The commit has the condition that the bucket is unchanged (objects/commit/bucket-condition.ts), so a
//      delayed rename cannot replace or remove a version after versioning was enabled.

import { IDEMPOTENCY_WINDOW_MS } from '../../base/core/limits.ts';
import type { EventCaller } from '../../contracts/event-caller.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import type { LostBlanks } from '../../contracts/rename-source.ts';
import type { Expectation, Versioned } from '../../metadata/records/commits.ts';
import { bucketSurvivedCommit, bucketUnchanged } from '../../objects/commit/bucket-condition.ts';
import { withCaller } from '../../objects/commit/commit-note.ts';
import { versioningOf } from '../../objects/commit/next-version.ts';
import { countsRemovedNode, withoutRemovedNodes } from '../../objects/commit/removed-nodes.ts';
import { retryWhileRaced } from '../../objects/commit/retry-commit.ts';
import { requireReadableBlobs } from '../../objects/commit/readable-blobs.ts';
import { ReplacementCheck, type SourceReader } from '../../objects/commit/replacement-check.ts';
import { commitMoveWithinQuota } from '../../objects/commit/within-quota.ts';
import { evaluateReadConditions, unconditional } from '../../objects/conditions.ts';
import type { ObjectContext } from '../../objects/object-context.ts';
import type { Conditions, ObjectLocator } from '../../objects/object-store.ts';
import { addressOf } from '../../objects/read/find-record.ts';
import { journalMissing } from '../../objects/write/after-write.ts';
import { paddedKeys } from './padded-keys.ts';

export interface RenamedRecords {
  readonly source: ObjectRecord;
  /** The object at the new name. */
  readonly target: ObjectRecord | undefined;
}

/** `key` is the new name. */
export interface RenameRequest extends ObjectLocator {
  readonly conditions: Conditions;
  readonly source: { readonly key: string; readonly conditions: Conditions };
  /** Other keys that the caller may have meant as the source. */
  readonly otherReadings: readonly string[];
  readonly lostBlanks: LostBlanks | undefined;
  readonly mayKnowOf: (key: string) => Promise<boolean>;
  /** Called after both records were read. It throws unless the caller may rename this object. */
  readonly permit: (records: RenamedRecords) => Promise<void>;
  readonly reader: SourceReader;
  readonly caller: EventCaller | undefined;
  readonly requestId: string;
  /** The same for all retries of a request that has an idempotency key. The new record carries it. */
  readonly retryId: string | undefined;
}

export type RenameOutcome =
  | { readonly kind: 'renamed'; readonly sizeBytes: number }
  | { readonly kind: 'precondition-failed'; readonly of: 'source' | 'destination' }
  | { readonly kind: 'name-taken' }
  | { readonly kind: 'ambiguous'; readonly otherKey: string }
  | { readonly kind: 'no-such-key' | 'no-such-bucket' | 'versioned' | 'conflict' };

type Attempt = RenameOutcome | { readonly kind: 'raced' };

interface Decision {
  readonly source: Versioned<ObjectRecord>;
  /** What the commit expects at the new name. */
  readonly expected: Expectation;
  /** Whether the bucket is unchanged, and no unread source would replace an object. */
  readonly holds: () => boolean;
}

export async function renameObject(context: ObjectContext, request: RenameRequest): Promise<RenameOutcome> {
  const check = new ReplacementCheck(context, request, request.reader);
  return retryWhileRaced<RenameOutcome>(context, request.conditions, () =>
    tryToRename(context, request, check),
  );
}

async function tryToRename(
  context: ObjectContext,
  request: RenameRequest,
  check: ReplacementCheck,
): Promise<Attempt> {
  const { metadata } = context;
  const { bucket, conditions } = request;
  const isBucketUnchanged = bucketUnchanged(metadata, bucket);
  if (versioningOf(context, bucket) !== undefined) return { kind: 'versioned' };
  const from = addressOf({ bucket, key: request.source.key });
  const source = await metadata.objects.get(from);
  const target = await metadata.objects.get(addressOf(request));
  if (!isBucketUnchanged()) return { kind: 'raced' };
  if (target !== undefined && isOfEarlierTry(context, request, target.record))
    return { kind: 'renamed', sizeBytes: target.record.size };
  if (source === undefined) return { kind: 'no-such-key' };
  const records = { source: source.record, target: target?.record };
  await request.permit(records);
  const otherKey = await existingOtherReading(context, request);
  if (otherKey !== undefined) return { kind: 'ambiguous', otherKey };
  const failed = failedPrecondition(request, records);
  if (failed !== undefined) return failed;
  const isUnchanged = (): boolean => metadata.objects.isUnchanged(from, source.revision);
  if (!(await check.passes(source, isUnchanged))) return { kind: 'raced' };
  // The read may take long, so the KMS key is checked afterwards.
  await requireReadable(context, request, source.record, target !== undefined);
  const found = target === undefined ? 'absent' : { revision: target.revision };
  const decision = {
    source,
    expected: unconditional(conditions) ? 'any' : found,
    holds: () => isBucketUnchanged() && !check.isDue(source.record),
  } as const;
  return commitMoveWithinQuota(context, request, request.source.key, () =>
    commit(context, request, decision),
  );
}

/** An object under a disabled or deleted KMS key may get a free name, but must not replace a readable one. */
async function requireReadable(
  context: ObjectContext,
  { conditions }: RenameRequest,
  source: ObjectRecord,
  replaces: boolean,
): Promise<void> {
  // Without conditions, the commit also replaces an object that is written meanwhile.
  await requireReadableBlobs(context, source, { mayReplace: replaces || unconditional(conditions) });
  if (replaces && source.kms !== undefined) await context.kmsSecrets.secretOf(source.kms);
}

/**
 * The commit does not depend on the result: a key that appears later was not meant by this request. A key
 * that is hidden from the caller does not count, because the refusal would reveal it.
 */
async function existingOtherReading(
  context: ObjectContext,
  { bucket, key: newKey, source, otherReadings, lostBlanks, mayKnowOf }: RenameRequest,
): Promise<string | undefined> {
  const { metadata } = context;
  if (lostBlanks !== undefined)
    for (const reading of [source.key, ...otherReadings])
      for (const key of await paddedKeys(context, bucket.id, reading, lostBlanks))
        if (key !== newKey && key !== source.key && (await mayKnowOf(key))) return key;
  const counts = await Promise.all(
    otherReadings.map(
      async (key) => (await metadata.objects.get(addressOf({ bucket, key }))) !== undefined && mayKnowOf(key),
    ),
  );
  return otherReadings[counts.indexOf(true)];
}

/** What the new record has as its `request`: the retry id with the time, or else the request id. */
function writerOf({ clock }: ObjectContext, { retryId, requestId }: RenameRequest): string {
  return retryId === undefined ? requestId : `${retryId}.${clock.nowMs().toString(36)}`;
}

/** The reply of a committed try is not stored if its node failed, and a full store drops it early. */
function isOfEarlierTry({ clock }: ObjectContext, { retryId }: RenameRequest, target: ObjectRecord): boolean {
  const [id, time = ''] = target.request.split('.');
  return id === retryId && Math.abs(clock.nowMs() - parseInt(time, 36)) < IDEMPOTENCY_WINDOW_MS;
}

function failedPrecondition(
  request: RenameRequest,
  { source, target }: RenamedRecords,
): RenameOutcome | undefined {
  if (evaluateReadConditions(request.source.conditions, source) !== 'proceed')
    return { kind: 'precondition-failed', of: 'source' };
  if (target !== undefined && request.conditions.ifNoneMatch !== undefined) return { kind: 'name-taken' };
  return holdAtDestination(request.conditions, target)
    ? undefined
    : { kind: 'precondition-failed', of: 'destination' };
}

function holdAtDestination(conditions: Conditions, record: ObjectRecord | undefined): boolean {
  if (record === undefined) return (conditions.ifMatch ?? conditions.ifModifiedSince) === undefined;
  return evaluateReadConditions(conditions, record) === 'proceed';
}

async function commit(
  context: ObjectContext,
  request: RenameRequest,
  { source, expected, holds }: Decision,
): Promise<Attempt> {
  const { metadata } = context;
  const { requestId } = request;
  // The upload id belongs to the old key, where it identifies a repeated completion.
  const { upload: _upload, ...kept } = withoutRemovedNodes(context, source.record, 'none');
  const address = addressOf(request);
  const outcome = await metadata.objects.move(address, {
    record: { ...kept, request: writerOf(context, request) },
    expected,
    note: withCaller(context, request, { kind: 'copied' }),
    from: {
      key: request.source.key,
      revision: source.revision,
      note: withCaller(context, request, undefined),
    },
    condition: () => holds() && !countsRemovedNode(context, kept.blobs),
  });
  if (outcome.kind === 'conflict') return { kind: 'raced' };
  const { revision } = outcome;
  if (!(await bucketSurvivedCommit(metadata, request, revision))) {
    await metadata.objects.remove(address, requestId, { revision });
    return { kind: 'no-such-bucket' };
  }
  journalMissing(context, request, kept.blobs);
  return { kind: 'renamed', sizeBytes: kept.size };
}

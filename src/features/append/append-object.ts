// Stores a body as a further blob of an object, and commits the longer record.
//
// Invariants:
//   1. The commit expects the revision of the record that it extends, so one append wins each offset.
//   2. Every try extends the current record, so it keeps what repair, re-encoding, a transition or a change
//      of tags has written meanwhile. That record must have the bytes that the request first saw.
//   3. The commit has the condition that the bucket was never versioned.
//   4. A merge (merge-blobs.ts) begins only after the body was verified and the offset checked again. A node
//      runs one for each key at a time. It is committed with the append, which goes on if the merge fails
//      or would lower the protection of earlier bytes.

import { assert, present } from '../../base/core/assert.ts';
import type { IncomingBody } from '../../base/core/body.ts';
import { UnreadableError } from '../../base/core/errors.ts';
import { MULTIPART_PARTS_MAX } from '../../base/core/limits.ts';
import { haveSameOrigins } from '../../contracts/blob-origin.ts';
import type { BlobRecord, ObjectRecord } from '../../contracts/records.ts';
import { isS3Error } from '../../contracts/s3-errors.ts';
import type { Reservation } from '../../metadata/quota/quota-gate.ts';
import type { Versioned } from '../../metadata/records/commits.ts';
import { tryCommit, type CommitTarget } from '../../objects/commit/commit-object.ts';
import { versioningOf } from '../../objects/commit/next-version.ts';
import { withoutRemovedNodes } from '../../objects/commit/removed-nodes.ts';
import { retryWhileRaced } from '../../objects/commit/retry-commit.ts';
import { isQuotaRefusal, withRoomForObject } from '../../objects/commit/within-quota.ts';
import { evaluateWriteConditions } from '../../objects/conditions.ts';
import type { ObjectCipher } from '../../objects/customer-key.ts';
import type { ObjectContext } from '../../objects/object-context.ts';
import type { PutOutcome } from '../../objects/object-store.ts';
import { addressOf } from '../../objects/read/find-record.ts';
import { dropBlobs, journalMissing, missingShardsOf } from '../../objects/write/after-write.ts';
import { withPendingWrite, type PendingWrite } from '../../objects/write/pending-write.ts';
import { storeBody } from '../../objects/write/store-body.ts';
import {
  appendedRecord,
  checksumsAfter,
  crcOf,
  embeddedFormOf,
  partCountOf,
  type Addition,
} from './appended-record.ts';
import { countToMerge, tryToMerge, withMerge, type Merge } from './merge-blobs.ts';

export interface AppendInput extends Pick<
  CommitTarget,
  'bucket' | 'key' | 'conditions' | 'caller' | 'requestId'
> {
  readonly offsetBytes: number;
  readonly body: IncomingBody;
  readonly signal: AbortSignal;
  /** Throws unless the caller may append to this object. Returns its cipher, if it has one. */
  readonly admit: (record: ObjectRecord) => Promise<ObjectCipher | undefined>;
}

interface Refusal {
  readonly kind: 'versioned' | 'wrong-offset' | 'too-many-parts';
}

export type AppendOutcome = PutOutcome | Refusal;
type Refused = Exclude<AppendOutcome, { readonly kind: 'stored' }>;

interface Target extends Versioned<ObjectRecord> {
  readonly cipher: ObjectCipher | undefined;
}

interface Work {
  readonly first: Target;
  readonly reservation: Reservation | undefined;
  readonly merging: PendingWrite;
  readonly adding: PendingWrite;
}

interface Stored extends Work {
  readonly addition: Addition;
  readonly merges: boolean;
  /** The blobs that the request has stored. The new record names only the last of them. */
  readonly written: BlobRecord[];
}

/** An absent key is `no-such-key` at every offset, and the body is then unread. */
export async function appendToObject(context: ObjectContext, request: AppendInput): Promise<AppendOutcome> {
  const { metadata } = context;
  const first = await findTarget(context, request, undefined);
  if ('kind' in first) return first;
  return withRoomForObject(context, request, first.record.size + request.body.lengthBytes, (reservation) =>
    withPendingWrite(metadata, (merging) =>
      withPendingWrite(metadata, (adding) =>
        write(context, request, { first, reservation, merging, adding }),
      ),
    ),
  );
}

/** `first` is what the request found before it stored its body. */
async function findTarget(
  context: ObjectContext,
  request: AppendInput,
  first: Target | undefined,
): Promise<Target | Refused> {
  const found = await context.metadata.objects.get(addressOf(request));
  if (versioningOf(context, request.bucket) !== undefined) return { kind: 'versioned' };
  if (found === undefined) return { kind: first === undefined ? 'no-such-key' : 'conflict' };
  const { record, revision } = found;
  const cipher = await request.admit(record);
  const refusal = refusalOf(request, record);
  if (refusal !== undefined) return refusal;
  return first === undefined || haveSameBytes(first.record, record)
    ? { record, revision, cipher }
    : { kind: 'conflict' };
}

function refusalOf({ conditions, offsetBytes }: AppendInput, record: ObjectRecord): Refused | undefined {
  const verdict = evaluateWriteConditions(conditions, record);
  if (verdict !== 'proceed') return { kind: verdict };
  if (record.size !== offsetBytes) return { kind: 'wrong-offset' };
  // A copy starts a new count of parts, but keeps the blobs.
  const isFull = Math.max(partCountOf(record), record.blobs.length) >= MULTIPART_PARTS_MAX;
  return isFull ? { kind: 'too-many-parts' } : undefined;
}

/** Empty objects have no blobs to tell them apart, but the new bytes must fit their key. */
function haveSameBytes(one: ObjectRecord, other: ObjectRecord): boolean {
  return haveSameOrigins(one.blobs, other.blobs) && one.customerKey?.check === other.customerKey?.check;
}

async function write(context: ObjectContext, request: AppendInput, work: Work): Promise<AppendOutcome> {
  const { addition, ...warnings } = await storeAddition(context, request, work);
  const written = [addition.blob];
  const merges = countToMerge(context, appendedRecord(work.first.record, addition)) > 0;
  const run = (): Promise<Committed> => commit(context, request, { ...work, addition, merges, written });
  const committing = merges ? context.turns.run([`${request.bucket.id}\0${request.key}`], run) : run();
  // After any other failure the commit may have taken place. The shards are left to the orphan collector.
  const outcome = await committing.catch((error: unknown) => {
    if (isQuotaRefusal(error) || isS3Error(error) || error instanceof UnreadableError)
      dropBlobs(context, written);
    throw error;
  });
  // In a deleted bucket the record existed for a moment, so the reclaim queue has its last blob.
  const isNamed = outcome.kind === 'committed' || outcome.kind === 'no-such-bucket';
  dropBlobs(context, isNamed ? written.slice(0, -1) : written);
  if (outcome.kind !== 'committed') return outcome;
  const { record } = outcome;
  const blobs = record.blobs.slice(-1);
  journalMissing(context, request, blobs);
  return { kind: 'stored', record, missingShards: missingShardsOf(blobs), ...warnings };
}

async function storeAddition(
  context: ObjectContext,
  request: AppendInput,
  { first: { record: before, cipher }, adding }: Work,
) {
  const { body, signal, requestId } = request;
  const checksum = crcOf(before);
  const nowMs = context.clock.nowMs();
  let checksums: Addition['checksums'];
  const additionOf = ([blob]: readonly BlobRecord[]): Addition => ({
    blob: present(blob, 'the blob of a body that is not empty'),
    checksums,
    nowMs,
    requestId,
  });
  const { record, ...warnings } = await storeBody<ObjectRecord>(context, {
    object: request,
    storageClass: before.storageClass,
    body,
    signal,
    pending: adding,
    ...(cipher && { cipher }),
    ...(checksum && { checksum }),
    describe: (blobs, digests) => {
      checksums ??= checksumsAfter(before, digests.checksums, body.lengthBytes);
      return embeddedFormOf(appendedRecord(before, additionOf(blobs)));
    },
  });
  return { addition: additionOf(record.blobs), ...warnings };
}

type Committed = { readonly kind: 'committed'; readonly record: ObjectRecord } | Refused;

function commit(context: ObjectContext, request: AppendInput, stored: Stored): Promise<Committed> {
  const { first, addition, merges, written, merging, adding, reservation } = stored;
  const { body, signal } = request;
  const condition = (): boolean =>
    merging.isIntact() && adding.isIntact() && versioningOf(context, request.bucket) === undefined;
  const target = { ...request, condition, reservation, shardsNeeded: 'none', isAppend: true } as const;
  let tries = 0;
  let merge: Merge | undefined;
  // The preconditions do not limit the tries: a change that keeps the bytes must not fail the request.
  return retryWhileRaced<Committed>(context, {}, async () => {
    tries += 1;
    const current = tries === 1 && !merges ? first : await findTarget(context, request, first);
    if ('kind' in current) return current;
    const longer = appendedRecord(current.record, addition);
    if (tries === 1 && merges) {
      const work = { ...current, longer, signal, admission: body.admission, pending: merging };
      merge = await tryToMerge(context, request, work);
      if (merge !== undefined) written.push(merge.blob);
    }
    merging.requireIntact();
    adding.requireIntact();
    // Repair or re-encoding may have strengthened the old blobs since the last try.
    const merged = merge && withMerge(context, longer, merge);
    if (merge !== undefined && merged === undefined) {
      dropBlobs(context, written.splice(1));
      merge = undefined;
    }
    const record = merged ?? longer;
    assert(record.blobs.at(-1) === written.at(-1), 'the record names the blob whose shards are kept');
    assert(record.size === request.offsetBytes + body.lengthBytes, 'an append begins at its offset');
    // Only the new blob needs the write floor.
    withoutRemovedNodes(context, { blobs: record.blobs.slice(-1) });
    return tryCommit(context, target, record, {
      kind: 'go',
      expected: { revision: current.revision },
      current,
    });
  });
}

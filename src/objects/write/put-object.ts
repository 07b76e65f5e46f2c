// Implements PutObject: stores the body as a blob and commits the blob under its key.
//
// An overwrite is atomic because the shards become durable first and one metadata commit follows. Until that
// commit, readers see the old object. If anything fails before it, the new shards are deleted and the old
// object is untouched.
//
// The steps follow in the order of this file: check the preconditions and reserve room (`writeObject`), store
// the shards (`storeShards`), check again (`checkPut`), and commit (`commitStoredBody`). A copy onto its own
// key takes the same steps with another check (copy/rewrite-object.ts).
//
// Invariant: a write commits only under the versioning state that its shards record, because a recovery
// learns from them whether it is the `null` version. If that state changes first, the body is stored again.

import { assert } from '../../base/core/assert.ts';
import { ContentionError, PredastoreError } from '../../base/core/errors.ts';
import { dropBlobs, journalMissing, missingShardsOf } from './after-write.ts';
import { withBodyFromShards } from './body-from-shards.ts';
import {
  tryCommit,
  checkPreconditions,
  runSerialized,
  checkPreconditionsOn,
  UNCONDITIONAL,
  type CommitBasis,
  type CommitDecision,
  type CommitResult,
} from '../commit/commit-object.ts';
import { unconditional } from '../conditions.ts';
import { isKeyRefusal, newKeyRecord, unlock, type ObjectCipher } from '../customer-key.ts';
import { LATE_MS, withStorableArrival } from '../commit/arrival.ts';
import {
  firstVersion,
  hasGivenId,
  hasOutdatedVersioning,
  replicaOf,
  retained,
  versioningOf,
  viewed,
} from '../commit/next-version.ts';
import { addressOf } from '../read/find-record.ts';
import { retryWhileRaced } from '../commit/retry-commit.ts';
import { isQuotaRefusal, withRoomForObject } from '../commit/within-quota.ts';
import { withPendingWrite, type PendingWrite } from './pending-write.ts';
import { checksumsOf, storeBody, type StoredBody } from './store-body.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import type { IncomingBody } from '../../base/core/body.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import type { Reservation } from '../../metadata/quota/quota-gate.ts';
import type { ObjectContext } from '../object-context.ts';
import type { PutOutcome, PutRequest } from '../object-store.ts';

/** How often one body is stored while the versioning state of its bucket keeps changing. */
const ATTEMPTS_MAX = 3;

interface Write {
  readonly body: IncomingBody;
  readonly signal: AbortSignal;
  /**
   * Decides before each try whether `record` may be committed, and over which one. `early` is the decision
   * from before the body was stored. Only the first try has it.
   */
  readonly check: (record: ObjectRecord, early: CommitBasis | undefined) => Promise<CommitDecision>;
}

interface Attempt extends Write {
  readonly keyRecord: ObjectRecord['customerKey'];
  readonly cipher: ObjectCipher | undefined;
  readonly reservation: Reservation | undefined;
  /** The decision from before the body was stored. Only the first attempt has it. */
  readonly early: CommitBasis | undefined;
  readonly number: number;
}

export function putObject(
  context: ObjectContext,
  request: PutRequest,
  body: IncomingBody,
  signal: AbortSignal,
): Promise<PutOutcome> {
  const check: Write['check'] = (_record, early) => checkPut(context, request, early);
  return writeObject(context, request, { body, signal, check });
}

export async function writeObject(
  context: ObjectContext,
  request: PutRequest,
  { body, signal, check }: Write,
): Promise<PutOutcome> {
  const early = await checkPreconditions(context, request);
  if (early.kind === 'refused') return { kind: early.verdict };
  const { customerKey } = request;
  const keyRecord = customerKey && newKeyRecord(context.random, customerKey);
  const cipher = unlock(keyRecord, customerKey);
  assert(!isKeyRefusal(cipher), 'a key fits the record that was made of it');
  return withRoomForObject(context, request, body.lengthBytes, (reservation) =>
    tryToWrite(context, request, { body, signal, check, keyRecord, cipher, reservation, early, number: 1 }),
  );
}

function tryToWrite(context: ObjectContext, request: PutRequest, attempt: Attempt): Promise<PutOutcome> {
  return withPendingWrite(context.metadata, async (pending): Promise<PutOutcome> => {
    pending.cancellation = request.cancellation;
    const { record: stored, nearFull, overflow } = await storeShards(context, request, attempt, pending);
    // A caller that has gone may have written the key again elsewhere.
    attempt.signal.throwIfAborted();
    const { inherited } = request;
    const record = withoutDefaultRetention(request, inherited ? { ...stored, ...inherited } : stored);
    // If this throws, the commit may have taken place. Either way the orphan collector gets the shards.
    const outcome = await commitStoredBody(context, request, attempt, { record, pending });
    if (outcome.kind === 'versioning-changed')
      return storeAgain(context, request, attempt, stored).finally(outcome.dropShards);
    if (outcome.kind !== 'committed') return outcome;
    journalMissing(context, request, stored.blobs);
    return {
      kind: 'stored',
      record: outcome.record,
      missingShards: missingShardsOf(outcome.record.blobs),
      nearFull,
      overflow,
    };
  });
}

function storeShards(
  context: ObjectContext,
  request: PutRequest,
  { body, signal, keyRecord, cipher }: Attempt,
  pending: PendingWrite,
): Promise<StoredBody<ObjectRecord>> {
  const modified = new Date(context.clock.nowMs()).toISOString();
  const version = replicaOf(context, request) ?? firstVersion(context, request.bucket);
  return storeBody<ObjectRecord>(context, {
    object: request,
    storageClass: request.properties?.storageClass,
    body,
    signal,
    pending,
    ...(cipher && { cipher }),
    ...(request.checksum && { checksum: request.checksum }),
    // The embedded record must include the retention too.
    describe: (blobs, digests) =>
      retained(context, request, {
        v: 1,
        size: body.lengthBytes,
        etag: digests.etag,
        modified,
        headers: request.headers,
        meta: request.meta,
        ...request.properties,
        ...version,
        ...lateArrival(context, request, modified, version),
        ...(keyRecord && { customerKey: keyRecord }),
        ...checksumsOf(digests),
        blobs,
        request: request.requestId,
      }),
  });
}

/**
 * A version is dated at the start of its upload, but its sender decides how long that takes. After a slow
 * one, periods count from its end, so that the version that it replaces is not due at once.
 */
function lateArrival(
  context: ObjectContext,
  { replica }: PutRequest,
  started: string,
  version: Partial<ObjectRecord>,
): Partial<Pick<ObjectRecord, 'modified' | 'arrived'>> {
  const nowMs = context.clock.nowMs();
  if (nowMs - isoTimeMs(started) < LATE_MS) return {};
  const isTimeTrusted = replica !== undefined && replica.arrived === undefined;
  if (isTimeTrusted) return {};
  const dates = { modified: version.modified ?? started, arrived: new Date(nowMs).toISOString() };
  return withStorableArrival(dates);
}

/**
 * The default may have changed while the body was stored. The commit applies the one that is in force then,
 * except to a version whose id the sender chose.
 */
function withoutDefaultRetention(request: PutRequest, record: ObjectRecord): ObjectRecord {
  if (
    record.retention === undefined ||
    request.properties?.retention !== undefined ||
    hasGivenId(request, record)
  )
    return record;
  const { retention: _default, ...rest } = record;
  return rest;
}

async function checkPut(
  context: ObjectContext,
  request: PutRequest,
  early: CommitBasis | undefined,
): Promise<CommitDecision> {
  const { deferredAccess, conditions } = request;
  if (deferredAccess === undefined) return early ?? checkPreconditions(context, request);
  if (versioningOf(context, request.bucket) !== undefined || !unconditional(conditions)) {
    // A new version needs the current one. Reading it first also passes the barrier that `confirm` needs.
    const current = await context.metadata.objects.get(addressOf(request));
    await deferredAccess.confirm();
    return checkPreconditionsOn(conditions, current);
  }
  if (early !== undefined) return { asOf: await deferredAccess.confirmWithCommit(), ...UNCONDITIONAL };
  await deferredAccess.confirm();
  return UNCONDITIONAL;
}

type Ending =
  | Exclude<PutOutcome, { readonly kind: 'stored' }>
  | (CommitResult & { readonly kind: 'committed' })
  | { readonly kind: 'versioning-changed'; readonly dropShards: () => void };

/** Removes the shards if the commit is refused and no record can have named them. */
async function commitStoredBody(
  context: ObjectContext,
  request: PutRequest,
  { check, early, reservation }: Attempt,
  { record, pending }: { readonly record: ObjectRecord; readonly pending: PendingWrite },
): Promise<Ending> {
  const isVersioned = (): boolean => versioningOf(context, request.bucket) !== undefined;
  const isRefusedAppend = (): boolean => request.beginsAppends === true && isVersioned();
  const isOutdated = (): boolean => hasOutdatedVersioning(context, request, record);
  const condition = (): boolean => pending.isIntact() && !isOutdated() && !isRefusedAppend();
  const target = { condition, reservation, ...request };
  // A versioned commit is a batch. A single NATS server that loses power can keep a part of it, including the
  // new record, and that is reported as a lost race. The orphan collector then decides about the shards.
  let mayBeStored = false;
  const dropUnlessStored = (): void => {
    if (!mayBeStored) dropBlobs(context, record.blobs);
  };
  let tries = 0;
  const checkAndCommit = async (): Promise<Ending | CommitResult> => {
    tries += 1;
    const decision = await check(record, tries === 1 ? early : undefined).catch((error: unknown) => {
      dropUnlessStored();
      throw error;
    });
    if (decision.kind === 'refused') return { kind: decision.verdict };
    pending.requireIntact();
    if (isRefusedAppend()) return { kind: 'versioned' };
    if (isOutdated()) return { kind: 'versioning-changed', dropShards: dropUnlessStored };
    const wasVersioned = isVersioned();
    const result = await tryCommit(context, target, record, decision).catch((error: unknown) => {
      if (isQuotaRefusal(error)) dropUnlessStored();
      throw error;
    });
    mayBeStored ||= wasVersioned || isVersioned();
    return result;
  };
  const outcome = await runSerialized(context, request, () =>
    retryWhileRaced<Ending>(context, request.conditions, checkAndCommit),
  );
  if (outcome.kind === 'versioning-changed') return outcome;
  // If the bucket was deleted, the record existed for a moment and a copy may name its blobs. The reclaim
  // queue handles them.
  if (outcome.kind !== 'committed' && outcome.kind !== 'no-such-bucket') dropUnlessStored();
  return outcome;
}

async function storeAgain(
  context: ObjectContext,
  request: PutRequest,
  last: Attempt,
  { blobs }: ObjectRecord,
): Promise<PutOutcome> {
  if (last.number === ATTEMPTS_MAX) throw new ContentionError('the versioning of the bucket');
  const outcome = await withBodyFromShards(context, last, blobs, (body) => {
    const bucket = viewed(context, request.bucket) ?? request.bucket;
    const next = { ...last, body, early: undefined, number: last.number + 1 };
    return tryToWrite(context, { ...request, bucket }, next);
  });
  if (outcome !== undefined) return outcome;
  throw new PredastoreError('shards-unavailable', 'the shards of the upload are gone; write again');
}

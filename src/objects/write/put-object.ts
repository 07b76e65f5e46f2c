// Implements PutObject: stores the body as a blob and commits the blob under its key.
//
// An overwrite is atomic because the shards become durable first and one metadata commit follows. Until that
// commit, readers see the old object. If anything fails before it, the new shards are deleted and the old
// object is untouched.
//
// Invariant: a write commits only under the versioning state that its shards record, because a recovery
// learns from them whether it is the `null` version. If that state changes first, the body is stored again.

import { assert } from '../../base/core/assert.ts';
import { ContentionError, PredastoreError } from '../../base/core/errors.ts';
import { dropBlobs, journalMissing, missingShardsOf } from './after-write.ts';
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
import { openRange } from '../read/open-range.ts';
import { retryWhileRaced } from '../commit/retry-commit.ts';
import { isQuotaRefusal, withRoomForObject } from '../commit/within-quota.ts';
import { keepsProtection, protectionError } from '../commit/rewrite-protection.ts';
import { fingerprintOf } from '../commit/rewrite-source.ts';
import { withPendingWrite, type PendingWrite } from './pending-write.ts';
import { checksumsOf, storeBody, type StoredBody } from './store-body.ts';
import { haveSameOrigins } from '../../contracts/blob-origin.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import { releaseBody, type IncomingBody } from '../../base/core/body.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import type { Reservation } from '../../metadata/quota/quota-gate.ts';
import type { ObjectContext } from '../object-context.ts';
import type { PutOutcome, PutRequest } from '../object-store.ts';

/** How often one body is stored while the versioning state of its bucket keeps changing. */
const ATTEMPTS_MAX = 3;

export async function putObject(
  context: ObjectContext,
  request: PutRequest,
  body: IncomingBody,
  signal: AbortSignal,
): Promise<PutOutcome> {
  const before = unconditional(request.conditions)
    ? UNCONDITIONAL
    : await checkPreconditions(context, request);
  if (before.kind === 'refused') return { kind: before.verdict };
  const { customerKey } = request;
  const keyRecord = customerKey && newKeyRecord(context.random, customerKey);
  const cipher = unlock(keyRecord, customerKey);
  assert(!isKeyRefusal(cipher), 'a key fits the record that was made of it');
  return withRoomForObject(context, request, body.lengthBytes, (reservation) =>
    storeAndCommit(context, request, { body, signal, keyRecord, cipher, reservation, before, number: 1 }),
  );
}

interface Attempt {
  readonly body: IncomingBody;
  readonly signal: AbortSignal;
  readonly keyRecord: ObjectRecord['customerKey'];
  readonly cipher: ObjectCipher | undefined;
  readonly reservation: Reservation | undefined;
  /** The decision from before the body was stored. Only the first attempt has it. */
  readonly before: CommitBasis | undefined;
  readonly number: number;
}

function storeAndCommit(context: ObjectContext, request: PutRequest, attempt: Attempt): Promise<PutOutcome> {
  const { signal, reservation, before } = attempt;
  return withPendingWrite(context.metadata, async (pending): Promise<PutOutcome> => {
    pending.cancellation = request.cancellation;
    const { record, nearFull, overflow } = await store(context, request, attempt, pending);
    // A caller that has gone may have written the key again elsewhere.
    signal.throwIfAborted();
    // If this throws, the commit may have taken place. Either way the orphan collector gets the shards.
    const outcome = await commit(
      context,
      request,
      { record: withoutDefaultRetention(request, request.amend?.(record) ?? record), pending, reservation },
      before,
    );
    if (outcome.kind === 'versioning-changed')
      return storeAgain(context, request, attempt, record).finally(outcome.dropShards);
    if (outcome.kind !== 'committed') return outcome;
    journalMissing(context, request, record.blobs);
    return {
      kind: 'stored',
      record: outcome.record,
      missingShards: missingShardsOf(outcome.record.blobs),
      nearFull,
      overflow,
    };
  });
}

/** The client cannot send the body a second time, so it is read from the shards of the last attempt. */
async function storeAgain(
  context: ObjectContext,
  request: PutRequest,
  last: Attempt,
  { blobs, size }: ObjectRecord,
): Promise<PutOutcome> {
  if (last.number === ATTEMPTS_MAX) throw new ContentionError('the versioning of the bucket');
  const opened = await openRange(context, blobs, { start: 0, end: size });
  if (opened.kind === 'gone')
    throw new PredastoreError('shards-unavailable', 'the shards of the upload are gone; write again');
  const stored = opened.read(last.cipher);
  const { announced, skipsMd5 = false } = last.body;
  const claims = last.body.claims();
  const body = { lengthBytes: size, bytes: stored.bytes, announced, skipsMd5, claims: () => claims };
  const bucket = viewed(context, request.bucket) ?? request.bucket;
  const next = { ...last, body, before: undefined, number: last.number + 1 };
  return storeAndCommit(context, { ...request, bucket }, next).finally(() => releaseBody(stored));
}

function store(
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

type Committed = CommitResult & { readonly kind: 'committed' };

interface VersioningChanged {
  readonly kind: 'versioning-changed';
  readonly dropShards: () => void;
}

interface Uncommitted {
  readonly record: ObjectRecord;
  readonly pending: PendingWrite;
  readonly reservation: Reservation | undefined;
}

/** Removes the shards if the commit is refused and no record can have named them. */
async function commit(
  context: ObjectContext,
  request: PutRequest,
  { record, pending, reservation }: Uncommitted,
  first: CommitBasis | undefined,
): Promise<Exclude<PutOutcome, { readonly kind: 'stored' }> | Committed | VersioningChanged> {
  const { errorIfVersioned } = request;
  const isVersioned = (): boolean => versioningOf(context, request.bucket) !== undefined;
  const isOutdated = (): boolean => hasOutdatedVersioning(context, request, record);
  const condition = (): boolean =>
    pending.isIntact() && !isOutdated() && (errorIfVersioned === undefined || !isVersioned());
  const target = { condition, reservation, ...request };
  let isFirstTry = true;
  // A versioned commit is a batch. A single NATS server that loses power can keep a part of it, including the
  // new record, and that is reported as a lost race. The orphan collector then decides about the shards.
  let mayBeStored = false;
  const dropUnlessStored = (): void => {
    if (!mayBeStored) dropBlobs(context, record.blobs);
  };
  const outcome = await runSerialized(context, request, () =>
    retryWhileRaced(context, request.conditions, async () => {
      const decision = await decide(context, request, record, isFirstTry ? first : undefined).catch(
        (error: unknown) => {
          dropUnlessStored();
          throw error;
        },
      );
      isFirstTry = false;
      if (decision.kind === 'refused') return { kind: decision.verdict };
      pending.requireIntact();
      const wasVersioned = isVersioned();
      if (wasVersioned && errorIfVersioned !== undefined) {
        dropUnlessStored();
        throw errorIfVersioned();
      }
      if (isOutdated()) return { kind: 'versioning-changed', dropShards: dropUnlessStored } as const;
      const ending = await tryCommit(context, target, record, decision).catch((error: unknown) => {
        if (isQuotaRefusal(error)) dropUnlessStored();
        throw error;
      });
      mayBeStored ||= wasVersioned || isVersioned();
      return ending;
    }),
  );
  if (outcome.kind === 'versioning-changed') return outcome;
  // If the bucket was deleted, the record existed for a moment and a copy may name its blobs. The reclaim
  // queue handles them.
  if (outcome.kind !== 'committed' && outcome.kind !== 'no-such-bucket') dropUnlessStored();
  return outcome;
}

/** `first` is the decision from before the body was stored. Only the first try has it. */
async function decide(
  context: ObjectContext,
  request: PutRequest,
  record: ObjectRecord,
  first: CommitBasis | undefined,
): Promise<CommitDecision> {
  const { confirm, conditions, rewrites, onlyOver } = request;
  if (rewrites !== undefined || onlyOver !== undefined) return decideRewrite(context, request, record);
  if (confirm === undefined) return first ?? checkPreconditions(context, request);
  // A new version needs the current one. Reading it first also passes the barrier that `confirm` needs.
  let decision: CommitDecision = UNCONDITIONAL;
  if (versioningOf(context, request.bucket) !== undefined || !unconditional(conditions))
    decision = checkPreconditionsOn(conditions, await context.metadata.objects.get(addressOf(request)));
  const mayDefer = first !== undefined && decision.kind === 'go' && decision.expected === 'any';
  const asOf = await confirm(mayDefer);
  return decision.kind === 'go' ? { asOf, ...decision } : decision;
}

/** During the copy, a client may have changed the object, and repair may have completed its blobs. */
async function decideRewrite(
  context: ObjectContext,
  request: PutRequest,
  { storageClass, blobs }: ObjectRecord,
): Promise<CommitDecision> {
  const { rewrites: copied, onlyOver } = request;
  const current = await context.metadata.objects.get(addressOf(request));
  if (onlyOver !== undefined && !mayRewrite(current?.record, onlyOver, blobs))
    return { kind: 'refused', verdict: 'conflict' };
  if (copied !== undefined) {
    const replaced =
      current !== undefined && haveSameOrigins(current.record.blobs, copied) ? current.record.blobs : copied;
    if (!keepsProtection(context, { replaced, storageClass, blobs })) throw protectionError();
  }
  return checkPreconditionsOn(request.conditions, current);
}

/**
 * The current record may be that of an earlier try, whose batch was stored in part and reported as a lost
 * race (see `commit`). That is no change by another request.
 */
function mayRewrite(
  current: ObjectRecord | undefined,
  fingerprint: string,
  written: ObjectRecord['blobs'],
): boolean {
  if (current === undefined) return false;
  const isOwn = written.length > 0 && haveSameOrigins(current.blobs, written);
  return isOwn || fingerprintOf(current) === fingerprint;
}

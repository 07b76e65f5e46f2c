// Implements GetObject and HeadObject: evaluates the request against the record, then reads the shards.
//
// The record may be replaced, and its shards deleted, between the lookup and the opening of the shards. No
// data has been sent by then, so the read restarts with the new record.
//
// Speculative reads: opens the shards of an object while the read barrier is still in progress.
//
// The barrier asks the stream leader for its position and waits until the local view has reached it. It
// rarely changes the record that the view already has. A small GET spends its time on the barrier and on
// opening the shards; if both run concurrently, it waits only for the slower one.
//
// Invariants:
//   E1. The opened shards are used only if the record after the barrier is the one that they were opened for
//       (same revision and request).
//   E2. At most EARLY_READS_MAX GETs of a process read speculatively at once.
//   E3. Shards that are not used are closed, and an error in opening them is ignored.

import type { OutgoingBody } from '../../base/core/body.ts';
import { whenResolved, type MaybePromise } from '../../base/core/maybe-promise.ts';
import type { Versioned } from '../../metadata/records/commits.ts';
import { evaluateReadConditions, withoutFutureDate } from '../conditions.ts';
import { isKeyRefusal, unlock, unlockObject } from '../customer-key.ts';
import { addressOf, findRecord, isLive, readAddressOf } from './find-record.ts';
import type { CachedReads } from './cache/cached-reads.ts';
import { DeferredRead } from './deferred-read.ts';
import { openDownload, type DownloadPlan } from './download.ts';
import type { OpenRange } from './open-range.ts';
import { applyRange, rangeOfPart } from './range-header.ts';
import { ReadAttempts } from './read-attempts.ts';
import { FollowedBlobs } from './followed-blobs.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import { isSnapshotBucket } from '../../contracts/snapshot-buckets.ts';
import type { ObjectContext } from '../object-context.ts';
import type { FoundObject, GetOutcome, GetRequest, HeadOutcome, ReadRefusal } from '../object-store.ts';
import { EARLY_READS_MAX } from '../../base/core/limits.ts';
import { settled } from '../../base/platform/task.ts';

export interface ReadContext extends ObjectContext {
  /** Absent if the read cache is turned off. */
  readonly cachedReads?: CachedReads;
}

export async function headObject(context: ReadContext, request: GetRequest): Promise<HeadOutcome> {
  const found = await findRecord(context, request);
  return 'kind' in found ? found : judge(context, request, found);
}

/** `running` counts the GETs of the process that are in progress, to limit speculative reads. */
export async function getObject(
  context: ReadContext,
  request: GetRequest,
  running: { gets: number },
): Promise<GetOutcome> {
  let early: EarlyRead | undefined;
  running.gets += 1;
  try {
    early = beginEarly(context, request, running.gets);
    const attempts = new ReadAttempts(context.shards, request);
    for (;;) {
      const finding = findRecord(context, request);
      const found = finding instanceof Promise ? await finding : finding;
      if ('kind' in found) return found;
      try {
        const reading = readFound(context, request, found, early);
        const outcome = reading instanceof Promise ? await reading : reading;
        if (outcome.kind !== 'gone') return outcome;
      } catch (error) {
        await attempts.afterFailure(error, found.record);
        continue;
      }
      await attempts.afterGone(found, 'the object');
    }
  } finally {
    running.gets -= 1;
    early?.end();
  }
}

/** Opens the shards of the record in the local view while the read barrier is pending. */
function beginEarly(context: ReadContext, request: GetRequest, running: number): EarlyRead | undefined {
  if (request.defersBody === true) return undefined;
  if (running > EARLY_READS_MAX || request.leased !== undefined || isSnapshotBucket(request.bucket))
    return undefined;
  const guess = context.metadata.objects.peek(addressOf(request));
  if (guess === undefined || !isAskedFor(request, guess.record)) return undefined;
  const verdict = judge(context, request, guess);
  if (verdict.kind !== 'found') return undefined;
  return new EarlyRead(guess, openDownload(context, planOf(context, request, verdict)));
}

function isAskedFor({ versionId }: GetRequest, record: ObjectRecord): boolean {
  return isLive(record) && (versionId === undefined || versionId === versionName(record));
}

function readFound(
  context: ReadContext,
  request: GetRequest,
  found: Versioned<ObjectRecord>,
  early: EarlyRead | undefined,
): MaybePromise<GetOutcome | { readonly kind: 'gone' }> {
  const verdict = judge(context, request, found);
  if (verdict.kind !== 'found') return verdict;
  return whenResolved(unlockObject(context.kmsSecrets, verdict.record, request), (cipher) => {
    if (isKeyRefusal(cipher)) return cipher;
    const plan = planOf(context, request, verdict);
    if (request.defersBody === true && plan.range.start < plan.range.end)
      return withBody(verdict, new DeferredRead(context, plan, request.bucket.account, cipher), 0);
    const openNow = (): MaybePromise<OpenRange> => openDownload(context, plan);
    return whenResolved(early?.take(found, openNow) ?? openNow(), (opened): GetOutcome | { kind: 'gone' } =>
      opened.kind === 'gone' ? opened : withBody(verdict, opened.read(cipher), opened.degradedShards),
    );
  });
}

function withBody(
  { record, revision, range }: FoundObject,
  body: OutgoingBody,
  degradedShards: number,
): GetOutcome {
  return range === undefined
    ? { kind: 'found', record, revision, body, degradedShards }
    : { kind: 'found', record, revision, range, body, degradedShards };
}

function planOf(context: ReadContext, request: GetRequest, found: FoundObject): DownloadPlan {
  const { record, range = { start: 0, end: record.size } } = found;
  const { account } = request.bucket;
  const followed = new FollowedBlobs(context, readAddressOf(request), found);
  // The node's own reads have no admission. They must see what the shards hold.
  const reads = request.admission && context.cachedReads;
  return {
    blobs: record.blobs,
    range,
    admission: request.admission,
    cache: reads && { reads, account },
    followed,
    isReplaced: () => followed.isReplaced(),
  };
}

/** A KMS key is needed only to read the data. */
function refusalOfKey(
  { kms, customerKey: kept }: ObjectRecord,
  { customerKey }: GetRequest,
): ReturnType<typeof unlock> {
  if (kms === undefined) return unlock(kept, customerKey);
  return customerKey === undefined ? undefined : { kind: 'key-unneeded' };
}

function judge(
  { clock }: ReadContext,
  request: GetRequest,
  found: Versioned<ObjectRecord>,
): FoundObject | ReadRefusal {
  const { record, revision } = found;
  const unlocked = request.recordOnly ? undefined : refusalOfKey(record, request);
  if (isKeyRefusal(unlocked)) return unlocked;
  const verdict = evaluateReadConditions(withoutFutureDate(request.conditions, clock), record);
  if (verdict === 'not-modified') return { kind: 'not-modified', record };
  if (verdict === 'precondition-failed') return { kind: 'precondition-failed' };
  if (request.partNumber !== undefined) {
    const range = rangeOfPart(record, request.partNumber);
    return range === undefined ? { kind: 'no-such-part' } : { kind: 'found', record, revision, range };
  }
  const range = applyRange(request.range, record.size);
  if (range.kind === 'unsatisfiable') return { kind: 'invalid-range', sizeBytes: record.size };
  if (range.kind === 'whole') return { kind: 'found', record, revision };
  return { kind: 'found', record, revision, range: range.range };
}

class EarlyRead {
  readonly #guess: Versioned<ObjectRecord>;
  /** Undefined if it failed. The reader then opens the shards again and reports what is wrong with them. */
  #opening: MaybePromise<OpenRange | undefined>;
  #taken = false;

  /** `opening` is that of `guess`, the record that the local view has. */
  constructor(guess: Versioned<ObjectRecord>, opening: MaybePromise<OpenRange>) {
    this.#guess = guess;
    this.#opening =
      opening instanceof Promise
        ? opening.then(
            (opened) => (this.#opening = opened),
            () => undefined,
          )
        : opening;
  }

  /** Returns the opened range, once, if it belongs to `found`. Calls `openAgain` if the opening failed. */
  take(
    found: Versioned<ObjectRecord>,
    openAgain: () => MaybePromise<OpenRange>,
  ): MaybePromise<OpenRange> | undefined {
    const { record, revision } = this.#guess;
    if (this.#taken || found.revision !== revision || found.record.request !== record.request)
      return undefined;
    this.#taken = true;
    return whenResolved(this.#opening, (opened) => opened ?? openAgain());
  }

  /** Closes the opening unless it was taken. */
  end(): void {
    if (this.#taken) return;
    this.#taken = true;
    const closed = Promise.resolve(this.#opening).then((opened) => {
      if (opened?.kind === 'open') opened.close();
    });
    settled(closed, 'an unused opening may fail');
  }
}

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

import { PredastoreError } from '../../base/core/errors.ts';
import { evaluateReadConditions } from '../conditions.ts';
import { isKeyRefusal, unlock, unlockObject } from '../customer-key.ts';
import { addressOf, findRecord, readAddressOf } from './find-record.ts';
import { isLive } from '../commit/next-version.ts';
import type { CachedReads } from './cache/cached-reads.ts';
import { openDownload } from './download.ts';
import type { OpenRange } from './open-range.ts';
import { applyRange, rangeOfPart } from './range-header.ts';
import { FollowedBlobs } from './followed-blobs.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import { isSnapshotBucket } from '../../contracts/snapshot-buckets.ts';
import type { Versioned } from '../../metadata/metadata-store.ts';
import type { ObjectContext } from '../object-context.ts';
import type { FoundObject, GetOutcome, GetRequest, HeadOutcome, ReadRefusal } from '../object-store.ts';
import { EARLY_READS_MAX } from '../../base/core/limits.ts';
import { settled } from '../../base/platform/task.ts';

export interface ReadContext extends ObjectContext {
  /** Absent if the read cache is turned off. */
  readonly cachedReads?: CachedReads;
}

/** The maximum number of attempts when the object is replaced during the read. */
export const READ_TRIES_MAX = 8;

export async function headObject(context: ReadContext, request: GetRequest): Promise<HeadOutcome> {
  const found = await findRecord(context, request);
  return 'kind' in found ? found : judge(request, found);
}

/** With `mayBeginEarly`, the shards of the locally known record may be opened during the read barrier. */
export async function getObject(
  context: ReadContext,
  request: GetRequest,
  mayBeginEarly: boolean,
): Promise<GetOutcome> {
  const early = mayBeginEarly ? beginEarly(context, request) : undefined;
  try {
    return await readFound(context, request, early);
  } finally {
    early?.end();
  }
}

/** Opens the shards of the record in the local view while the read barrier is pending. */
function beginEarly(context: ReadContext, request: GetRequest): EarlyRead | undefined {
  if (isSnapshotBucket(request.bucket)) return undefined;
  const guess = context.metadata.objects.peek(addressOf(request));
  if (guess === undefined || !isAskedFor(request, guess.record)) return undefined;
  const verdict = judge(request, guess);
  return verdict.kind === 'found' ? new EarlyRead(guess, open(context, request, verdict)) : undefined;
}

function isAskedFor({ versionId }: GetRequest, record: ObjectRecord): boolean {
  return isLive(record) && (versionId === undefined || versionId === versionName(record));
}

async function readFound(
  context: ReadContext,
  request: GetRequest,
  early: EarlyRead | undefined,
): Promise<GetOutcome> {
  let revision = 0;
  for (let attempt = 0; attempt < READ_TRIES_MAX; attempt += 1) {
    const found = await findRecord(context, request);
    if ('kind' in found) return found;
    const verdict = judge(request, found);
    if (verdict.kind !== 'found') return verdict;
    const cipher = await unlockObject(context.kmsSecrets, verdict.record, request);
    if (isKeyRefusal(cipher)) return cipher;
    const opened = (await early?.take(found)) ?? (await open(context, request, verdict));
    if (opened.kind === 'open')
      return { body: opened.read(cipher), degradedShards: opened.degradedShards, ...verdict };
    if (found.revision === revision) break;
    revision = found.revision;
  }
  throw new PredastoreError('shards-unavailable', 'the shards of the object cannot be found');
}

function open(context: ReadContext, request: GetRequest, found: FoundObject): Promise<OpenRange> {
  const { record, range = { start: 0, end: record.size } } = found;
  const followed = new FollowedBlobs(context, readAddressOf(request), found);
  const isReplaced = (): boolean => followed.isReplaced();
  // The node's own reads have no admission. They must see what the shards hold.
  const reads = request.admission && context.cachedReads;
  return openDownload(context, {
    blobs: record.blobs,
    range,
    admission: request.admission,
    cache: reads && { reads, account: request.bucket.account },
    followed,
    isReplaced,
  });
}

/** A KMS key is needed only to read the data. */
function refusalOfKey(
  { kms, customerKey: kept }: ObjectRecord,
  { customerKey }: GetRequest,
): ReturnType<typeof unlock> {
  if (kms === undefined) return unlock(kept, customerKey);
  return customerKey === undefined ? undefined : { kind: 'key-unneeded' };
}

function judge(request: GetRequest, found: Versioned<ObjectRecord>): FoundObject | ReadRefusal {
  const { record, revision } = found;
  const unlocked = request.recordOnly ? undefined : refusalOfKey(record, request);
  if (isKeyRefusal(unlocked)) return unlocked;
  const verdict = evaluateReadConditions(request.conditions, record);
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

/** Counts the GETs of a process that are in progress, to limit speculative reads. */
export class EarlyReads {
  #waiting = 0;

  /** Runs a GET. `get` is called synchronously, and `begin` tells it whether it may read speculatively. */
  async during<T>(get: (begin: boolean) => Promise<T>): Promise<T> {
    this.#waiting += 1;
    try {
      return await get(this.#waiting <= EARLY_READS_MAX);
    } finally {
      this.#waiting -= 1;
    }
  }
}

class EarlyRead {
  readonly #guess: Versioned<ObjectRecord>;
  readonly #opening: Promise<OpenRange>;
  #taken = false;

  /** `opening` is that of `guess`, the record that the local view has. */
  constructor(guess: Versioned<ObjectRecord>, opening: Promise<OpenRange>) {
    this.#guess = guess;
    this.#opening = opening;
    settled(opening, 'it may fail long before it is taken, while the leader is still silent');
  }

  /**
   * Returns the opened range if it belongs to `found` and did not fail; otherwise undefined. Call it only
   * once.
   */
  async take(found: Versioned<ObjectRecord>): Promise<OpenRange | undefined> {
    const { record, revision } = this.#guess;
    if (this.#taken || found.revision !== revision || found.record.request !== record.request)
      return undefined;
    this.#taken = true;
    try {
      return await this.#opening;
    } catch {
      return undefined; // the reader opens the shards again and reports what is wrong with them
    }
  }

  /** Closes the opening unless it was taken. */
  end(): void {
    if (this.#taken) return;
    this.#taken = true;
    const closed = this.#opening.then((opened) => {
      if (opened.kind === 'open') opened.close();
    });
    settled(closed, 'an unused opening may fail');
  }
}

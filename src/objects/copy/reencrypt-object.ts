// Re-encrypts a stored version under another KMS key, in place. Its name, modification time, ETag and other
// attributes do not change.
//
// If the version already uses a KMS key, only the key of its blobs is wrapped again, and no data moves.
// Otherwise the data is read, encrypted and stored as new blobs, and the record is changed to name those.
// The request fails if the new blobs survive fewer failures than the old ones.

import { assert } from '../../base/core/assert.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { ViewCondition } from '../../metadata/records/commits.ts';
import { countsRemovedNode, withoutRemovedNodes } from '../commit/removed-nodes.ts';
import { replaceRecord } from '../commit/revise-object.ts';
import { keepsProtection, protectionError } from '../commit/rewrite-protection.ts';
import { retryWhileRaced } from '../commit/retry-commit.ts';
import { isKeyRefusal, newKeyRecord, replacedKeyRecord, unlock, unlockObject } from '../customer-key.ts';
import { lockVerdict } from '../object-lock.ts';
import { addressOf, findRecord, type FoundRecord } from '../read/find-record.ts';
import { FollowedBlobs } from '../read/followed-blobs.ts';
import { openRange } from '../read/open-range.ts';
import { dropBlobs, journalMissing, missingShardsOf } from '../write/after-write.ts';
import { withPendingWrite, type PendingWrite } from '../write/pending-write.ts';
import { storeBody } from '../write/store-body.ts';
import { writesOf } from './copy-object.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import type { ReencryptOutcome, ReencryptRequest } from '../multipart-store.ts';
import { copyBytes } from '../transfer-memory.ts';
import type { ObjectContext } from '../object-context.ts';
import type { TrustedTime } from '../../base/platform/trusted-time.ts';

type Encryption = Pick<ObjectRecord, 'kms' | 'customerKey'>;

/** The re-encrypted data of a version. */
interface Rewritten {
  /** Identifies the body from which the data was read. */
  readonly source: string;
  readonly change: Encryption & Pick<ObjectRecord, 'blobs'>;
}

interface Work {
  readonly signal: AbortSignal;
  readonly pending: PendingWrite;
}

export function reencryptObject(
  context: ObjectContext,
  request: ReencryptRequest,
  signal: AbortSignal,
): Promise<ReencryptOutcome> {
  return withPendingWrite(context.metadata, (pending) => reencrypt(context, request, { signal, pending }));
}

async function reencrypt(
  context: ObjectContext,
  request: ReencryptRequest,
  work: Work,
): Promise<ReencryptOutcome> {
  let rewritten: Rewritten | undefined;
  const outcome = await retryWhileRaced<ReencryptOutcome>(context, {}, async () => {
    const found = await findRecord(context, request);
    if ('kind' in found) return found;
    // An isolated leader refused this request's commit, but the next leader applied it.
    if (found.record.request === request.requestId) return done(found.record);
    const refusal = refusalOf(found.record, context.time);
    if (refusal !== undefined) return refusal;
    if (found.record.kms !== undefined)
      return commitReencrypted(context, request, found, {
        change: await underNextKey(context, request, found.record),
      });
    if (rewritten === undefined) {
      rewritten = await rewrite(context, request, found, work);
      return { kind: 'raced' };
    }
    // The body was replaced after it was read.
    if (writesOf(found.record) !== rewritten.source) return { kind: 'conflict' };
    work.pending.requireIntact();
    const change = withoutRemovedNodes(context, rewritten.change);
    const { storageClass, blobs: replaced } = found.record;
    if (!keepsProtection(context, { storageClass, replaced, blobs: change.blobs })) {
      dropBlobs(context, change.blobs);
      throw protectionError();
    }
    const condition = (): boolean => work.pending.isIntact() && !countsRemovedNode(context, change.blobs);
    return commitReencrypted(context, request, found, { change, condition });
  });
  if (rewritten === undefined) return outcome;
  const { blobs } = rewritten.change;
  if (outcome.kind === 'reencrypted') journalMissing(context, request, blobs);
  else dropBlobs(context, blobs);
  return outcome;
}

function refusalOf(record: ObjectRecord, time: TrustedTime): ReencryptOutcome | undefined {
  const isOfClient = record.customerKey !== undefined && record.kms === undefined;
  if (isOfClient || record.kms?.algorithm === 'aws:kms:dsse') return { kind: 'unfit' };
  // Deleting the new key would destroy the data, which a lock must prevent.
  return lockVerdict(record, time) === 'free' ? undefined : { kind: 'locked' };
}

async function underNextKey(
  { kmsSecrets, random }: ObjectContext,
  { kms, secret, permitKms }: ReencryptRequest,
  record: ObjectRecord,
): Promise<Encryption> {
  const cipher = await unlockObject(kmsSecrets, record, { permitKms });
  if (cipher === undefined || isKeyRefusal(cipher))
    throw new PredastoreError(
      'metadata-corrupt',
      'the object cannot be decrypted with the KMS key in its record',
    );
  const context = record.kms?.context;
  return {
    kms: { ...kms, ...(context !== undefined && { context }) },
    customerKey: replacedKeyRecord(random, cipher, secret),
  };
}

async function rewrite(
  context: ObjectContext,
  request: ReencryptRequest,
  found: FoundRecord,
  { signal, pending }: Work,
): Promise<Rewritten> {
  const source = found.record;
  const { kms, secret, requestId } = request;
  const customerKey = newKeyRecord(context.random, secret);
  const cipher = unlock(customerKey, secret);
  assert(cipher !== undefined && !isKeyRefusal(cipher), 'a key fits the record that was made of it');
  await request.admission?.reserveUpload(copyBytes(source.size), source.size);
  const followed = new FollowedBlobs(context, addressOf(request), found);
  const opened = await openRange(context, source.blobs, { start: 0, end: source.size }, followed);
  if (opened.kind === 'gone')
    throw new PredastoreError('shards-unavailable', 'the object was replaced while it was opened');
  const read = opened.read(undefined);
  const body = { ...(request.pace?.(read) ?? read), announced: [], claims: () => [] };
  // The list of parts may be too long for the embedded record.
  const { parts: _parts, ...described } = source;
  try {
    const { record } = await storeBody<ObjectRecord>(context, {
      object: request,
      storageClass: source.storageClass,
      body,
      signal,
      pending,
      cipher,
      describe: (blobs) => ({ ...described, kms, customerKey, blobs, request: requestId }),
    });
    const change = { kms, customerKey, blobs: record.blobs };
    return { source: writesOf(source), change };
  } finally {
    await body.bytes[Symbol.asyncIterator]().return?.();
  }
}

interface Change {
  readonly change: Partial<ObjectRecord>;
  readonly condition?: ViewCondition;
}

async function commitReencrypted(
  context: ObjectContext,
  request: ReencryptRequest,
  found: FoundRecord,
  { change, condition }: Change,
): Promise<ReencryptOutcome | { readonly kind: 'raced' }> {
  const record = { ...found.record, ...change, request: request.requestId };
  const outcome = await replaceRecord(context, request, found, { record, condition });
  return outcome.kind === 'conflict' ? { kind: 'raced' } : done(record);
}

function done({ blobs }: ObjectRecord): ReencryptOutcome {
  return { kind: 'reencrypted', missingShards: missingShardsOf(blobs) };
}

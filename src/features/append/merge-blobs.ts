// Stores the last blobs of an appended object again as one blob. merge-plan.ts chooses them.
//
// A merge belongs to its request: it reserves memory like a copy, and takes turns with the transfers of other
// tenants. It stops when another writer has won the offset.
//
// Invariant: a merged blob that survives fewer failures than one of its sources is never committed.

import { assert, present } from '../../base/core/assert.ts';
import type { BodyAdmission } from '../../base/core/body-admission.ts';
import { errorCodeOf, isPredastoreError, PredastoreError } from '../../base/core/errors.ts';
import type { BlobRecord, ObjectRecord } from '../../contracts/records.ts';
import { isS3Error } from '../../contracts/s3-errors.ts';
import { keepsProtection } from '../../objects/commit/rewrite-protection.ts';
import type { ObjectCipher } from '../../objects/customer-key.ts';
import { shapeOf, shardBytes } from '../../storage/placement/stripes.ts';
import type { ObjectContext } from '../../objects/object-context.ts';
import type { ObjectLocator } from '../../objects/object-store.ts';
import { addressOf } from '../../objects/read/find-record.ts';
import { openRange } from '../../objects/read/open-range.ts';
import { copyBytes } from '../../objects/transfer-memory.ts';
import type { PendingWrite } from '../../objects/write/pending-write.ts';
import { storeBody } from '../../objects/write/store-body.ts';
import { embeddedFormOf } from './appended-record.ts';
import { blobsToMerge } from './merge-plan.ts';

/** `blob` has the bytes of the last `count` blobs. */
export interface Merge {
  readonly count: number;
  readonly blob: BlobRecord;
}

interface MergeWork {
  readonly record: ObjectRecord;
  /** The record with the appended blob, which is stored. */
  readonly longer: ObjectRecord;
  readonly cipher: ObjectCipher | undefined;
  readonly pending: PendingWrite;
  readonly admission: BodyAdmission | undefined;
  readonly signal: AbortSignal;
}

/** Undefined if the merge would lower the protection of any of its bytes. */
export function withMerge(
  context: ObjectContext,
  record: ObjectRecord,
  merge: Merge,
): ObjectRecord | undefined {
  const rewrite = {
    storageClass: record.storageClass,
    replaced: record.blobs.slice(-merge.count),
    blobs: [merge.blob],
  };
  return keepsProtection(context, rewrite) ? mergedRecord(record, merge) : undefined;
}

function mergedRecord(record: ObjectRecord, { count, blob }: Merge): ObjectRecord {
  const replacedBytes = record.blobs.slice(-count).reduce((sum, { size }) => sum + size, 0);
  assert(blob.size === replacedBytes, 'a merged blob is as long as the blobs that it replaces');
  return { ...record, blobs: [...record.blobs.slice(0, -count), blob] };
}

/**
 * How many of the last blobs are worth merging. A merged blob would be stored like the appended one, so an
 * outage or a full class does not make every append read and write bytes for a merge that is then refused.
 */
export function countToMerge(context: ObjectContext, longer: ObjectRecord): number {
  const appended = present(longer.blobs.at(-1), 'the appended blob');
  return blobsToMerge(longer, (count, size) => {
    const shape = shapeOf({ ...appended, size });
    // The appended blob may be so small that it has no bytes for a node that is down.
    const missing = appended.nodes.flatMap((node, index) => {
      const isAway = appended.missing?.includes(index) === true || context.shards.condition(node) === 'down';
      return isAway && shardBytes(shape, index) > 0 ? index : [];
    });
    const blob = { ...appended, size, ...(missing.length > 0 && { missing }) };
    return withMerge(context, longer, { count, blob }) !== undefined;
  });
}

/** Undefined if there is nothing to merge, or if the merge has failed. */
export async function tryToMerge(
  context: ObjectContext,
  object: ObjectLocator,
  work: MergeWork,
): Promise<Merge | undefined> {
  const count = countToMerge(context, work.longer);
  if (count === 0) return undefined;
  try {
    return { count, blob: await storeMerged(context, object, work, count) };
  } catch (error) {
    if (work.signal.aborted || errorCodeOf(error) === 'cancelled') return undefined;
    // A full storage class is an S3Error.
    if (!isPredastoreError(error) && !isS3Error(error)) throw error;
    const fields = { bucket: object.bucket.name, code: error.code };
    context.logger.warn('failed to merge the last blobs of an object; the next append tries again', fields);
    return undefined;
  }
}

async function storeMerged(
  context: ObjectContext,
  object: ObjectLocator,
  { record, longer, cipher, pending, admission, signal }: MergeWork,
  count: number,
): Promise<BlobRecord> {
  const blobs = longer.blobs.slice(-count);
  const lengthBytes = blobs.reduce((sum, { size }) => sum + size, 0);
  await admission?.reserveUpload(copyBytes(lengthBytes), lengthBytes);
  const opened = await openRange(context, blobs, { start: 0, end: lengthBytes });
  if (opened.kind === 'gone') throw new PredastoreError('shards-unavailable', 'a blob to merge is gone');
  const source = opened.read(cipher).bytes;
  async function* paced(): AsyncGenerator<Uint8Array> {
    for await (const chunk of source) {
      await admission?.beforeMoving(chunk.length);
      if (context.metadata.objects.peek(addressOf(object))?.record.etag !== record.etag)
        throw new PredastoreError('cancelled', 'another request has changed the object');
      yield chunk;
    }
  }
  try {
    const stored = await storeBody<ObjectRecord>(context, {
      object,
      storageClass: longer.storageClass,
      // The digest is not used, and a CRC is far cheaper than an MD5.
      body: { lengthBytes, bytes: paced(), announced: ['crc64nvme'], skipsMd5: true, claims: () => [] },
      signal,
      pending,
      ...(cipher && { cipher }),
      describe: ([blob]) => embeddedFormOf(mergedRecord(longer, { count, blob: present(blob, 'a blob') })),
    });
    return present(stored.record.blobs[0], 'the merged blob');
  } finally {
    await source[Symbol.asyncIterator]().return?.();
  }
}

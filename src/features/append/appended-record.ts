// Computes the record of an object after an append: its size, ETag, time, checksum and number of parts.

import { hash } from 'node:crypto';
import { present } from '../../base/core/assert.ts';
import type { DigestAlgorithm } from '../../base/core/body.ts';
import { originOf } from '../../contracts/blob-origin.ts';
import type { BlobRecord, ObjectRecord } from '../../contracts/records.ts';
import { CrcCombination, isCrcAlgorithm, type CrcAlgorithm } from '../../base/core/crc-combine.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';

type Checksums = NonNullable<ObjectRecord['checksums']>;

/** The stored body of one append. */
export interface Addition {
  readonly blob: BlobRecord;
  /** Of the whole object, from `checksumsAfter`. */
  readonly checksums: Checksums | undefined;
  readonly nowMs: number;
  readonly requestId: string;
}

/** An object that was stored in one piece has one part. */
export function partCountOf({ appended, parts }: ObjectRecord): number {
  return appended?.parts ?? parts?.length ?? 1;
}

/** All that the request does not determine stays as it is. */
export function appendedRecord(
  before: ObjectRecord,
  { blob, checksums, nowMs, requestId }: Addition,
): ObjectRecord {
  const { parts: _parts, upload: _upload, checksums: _checksums, ...kept } = before;
  const { id, from } = before.appended ?? { id: blob.write, from: before.size };
  const parts = partCountOf(before) + 1;
  return {
    ...kept,
    size: before.size + blob.size,
    // The form of a multipart ETag, which no client takes for an MD5. It does not depend on the content.
    etag: `${hash('sha256', blob.write).slice(0, 32)}-${parts}`,
    // A rebuild orders the states of a key by this time, and the clocks of the nodes differ.
    modified: new Date(Math.max(nowMs, isoTimeMs(before.modified) + 1)).toISOString(),
    ...(checksums && { checksums }),
    appended: { id, from, parts },
    blobs: before.blobs.concat(blob),
    request: requestId,
  };
}

/**
 * The record for the shards of the last blob. All blobs would not fit, so it names only that one and its
 * predecessor (objects/recovery/appended-objects.ts).
 */
export function embeddedFormOf(record: ObjectRecord): ObjectRecord {
  const { appended, blobs } = record;
  const previous = blobs.at(-2);
  const link = appended && previous && { appended: { ...appended, after: originOf(previous) } };
  return { ...record, ...link, blobs: blobs.slice(-1) };
}

/** The algorithm of the checksum that can be continued: a CRC of the whole object. */
export function crcOf({ checksums = {} }: ObjectRecord): CrcAlgorithm | undefined {
  const algorithms = Object.keys(checksums) as DigestAlgorithm[];
  return algorithms.filter(isCrcAlgorithm).find((algorithm) => checksums[algorithm]?.includes('-') === false);
}

/** Any other checksum would need all bytes again, so the object loses it. */
export function checksumsAfter(
  before: ObjectRecord,
  added: Checksums,
  addedBytes: number,
): Checksums | undefined {
  if (before.size === 0) return Object.keys(added).length === 0 ? undefined : added;
  const algorithm = crcOf(before);
  if (algorithm === undefined) return undefined;
  const whole = new CrcCombination(algorithm);
  // The length of the first piece does not enter the result, and each new length costs a table.
  for (const checksums of [before.checksums, added])
    whole.append(Buffer.from(present(checksums?.[algorithm], 'the CRC of a piece'), 'base64'), addedBytes);
  return { [algorithm]: whole.finish().toString('base64') };
}

// Identifies the bytes of a blob across re-encoding, which stores the same bytes under a new write id.
//
// The key that encrypts a blob for SSE-C and SSE-KMS is derived from its origin. Earlier releases ignore
// `origin`, would derive the key from the new write id, and would return wrong bytes. A record in which that
// could happen therefore has format version 2, which those releases refuse to read.

import type { WriteId } from '../base/core/ids.ts';
import type { BlobRecord, ObjectRecord, PartRecord } from './records.ts';

/** The id of the write that first stored these bytes. */
export function originOf(blob: BlobRecord): WriteId {
  return blob.origin ?? blob.write;
}

/** Whether two lists of blobs hold the same bytes, under whichever erasure codes. */
export function haveSameOrigins(one: readonly BlobRecord[], other: readonly BlobRecord[]): boolean {
  return (
    one.length === other.length &&
    one.every((blob, at) => other[at] !== undefined && originOf(blob) === originOf(other[at]))
  );
}

/** The record with the format version that its blobs need. A part does not show whether it is encrypted. */
export function withFormatVersion<Named extends ObjectRecord | PartRecord>(record: Named): Named {
  const mayBeEncrypted = 'number' in record || record.customerKey !== undefined;
  const v = mayBeEncrypted && record.blobs.some(({ origin }) => origin !== undefined) ? 2 : 1;
  return v === record.v ? record : { ...record, v };
}

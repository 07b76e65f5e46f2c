// Adds user metadata and tags to the entries of a listing, in the form that MinIO's clients read.
//
// Invariant: an entry shows only what HeadObject and GetObjectTagging would show to the same caller without
// an SSE-C key. A denial leaves the member out, as in MinIO, because `mc mirror` also lists with keys that
// may only write.

import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { BucketRecord, ObjectRecord } from '../../../contracts/records.ts';
import { LIST_PAGE_BYTES_MAX } from '../../../base/core/limits.ts';
import { isAllowedOnKey } from '../access/access.ts';
import type { ServiceParts } from '../handler.ts';
import { contentFieldsOf } from '../objects/object-headers.ts';
import { versionOf } from '../versioning/version-id.ts';

export interface Details {
  readonly UserMetadata?: Record<string, string>;
  readonly UserTags?: string;
}

export type Detailed<Entry> = Entry & { readonly details?: Details };

export interface Page<Entry> {
  readonly entries: readonly Entry[];
  readonly truncated: boolean;
}

export type ListedKey = { readonly Key: string } & (
  | { readonly isCurrent: true; readonly VersionId?: undefined }
  | { readonly isCurrent: boolean; readonly VersionId: string }
);

export interface EntryReader<Entry> {
  readonly bucket: BucketRecord;
  /** Undefined for a common prefix or a delete marker. */
  readonly objectOf: (entry: Entry) => ListedKey | undefined;
  /** The size of the entry in the reply, without details. */
  readonly bytesOf: (entry: Entry) => number;
}

/** Concurrent lookups share their read barrier. */
const LOOKUPS_AT_ONCE = 100;

/** The page ends before the first entry whose details do not fit into one message. */
export async function withDetails<Entry extends object>(
  parts: ServiceParts,
  call: OperationCall,
  page: Page<Entry>,
  { bucket, objectOf, bytesOf }: EntryReader<Entry>,
): Promise<Page<Detailed<Entry>>> {
  const detailed = async (entry: Entry): Promise<Detailed<Entry>> => {
    const object = objectOf(entry);
    return object === undefined ? entry : { details: await detailsOf(parts, call, bucket, object), ...entry };
  };
  const entries: Detailed<Entry>[] = [];
  let sizeBytes = 0;
  for (let at = 0; at < page.entries.length; at += LOOKUPS_AT_ONCE) {
    for (const entry of await Promise.all(page.entries.slice(at, at + LOOKUPS_AT_ONCE).map(detailed))) {
      sizeBytes += bytesOf(entry) + Buffer.byteLength(JSON.stringify(entry.details ?? {}));
      if (sizeBytes > LIST_PAGE_BYTES_MAX) return { entries, truncated: true };
      entries.push(entry);
    }
  }
  return { entries, truncated: page.truncated };
}

async function detailsOf(
  parts: ServiceParts,
  call: OperationCall,
  bucket: BucketRecord,
  object: ListedKey,
): Promise<Details> {
  const { Key, VersionId, isCurrent } = object;
  const locator = { bucket, key: Key, ...versionOf(VersionId) };
  const outcome = await parts.objects.head({ conditions: {}, recordOnly: true, ...locator });
  // The object was deleted after the page was read.
  if (outcome.kind !== 'found') return {};
  const { record } = outcome;
  const check = { Key, stored: record };
  // A denial on the current object also holds where a listing names it as a version.
  const may = async (action: string): Promise<boolean> =>
    (!isCurrent || (await isAllowedOnKey(parts, call, bucket, { ...check, action }))) &&
    (VersionId === undefined || (await isAllowedOnKey(parts, call, bucket, { ...check, action, VersionId })));
  const [mayRead, mayReadTags] = await Promise.all([may('s3:GetObject'), may('s3:GetObjectTagging')]);
  const details: { -readonly [Name in keyof Details]: Details[Name] } = {};
  if (mayRead && record.customerKey === undefined) details.UserMetadata = metadataOf(record);
  const tags = new URLSearchParams(Object.entries(record.tags ?? {})).toString();
  if (mayReadTags && tags !== '') details.UserTags = tags;
  return details;
}

/** `mc find` compares names exactly: content headers in lower case, the others as in `X-Amz-Meta-My-Name`. */
function metadataOf(record: ObjectRecord): Record<string, string> {
  const metadata: Record<string, string> = { 'content-type': contentFieldsOf(record).ContentType };
  Object.assign(metadata, record.headers);
  for (const [name, value] of Object.entries(record.meta))
    metadata[`X-Amz-Meta-${name.replace(/(?<=^|-)[a-z]/g, (letter) => letter.toUpperCase())}`] = value;
  return metadata;
}

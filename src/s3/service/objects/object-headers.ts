// Converts an object's content headers, user metadata, storage class and website redirect between AWS's
// fields and the stored record. It also validates object keys.

import { STORED_HEADERS, type ContentField } from '../../../contracts/members.ts';
import type { BucketRecord, ObjectProperties, ObjectRecord } from '../../../contracts/records.ts';
import { invalidArgument, S3Error } from '../../../contracts/s3-errors.ts';
import { STORAGE_CLASS_DEFAULT, STORAGE_CLASSES } from '../../../contracts/storage-classes.ts';
import { USER_METADATA_BYTES_MAX } from '../../../base/core/limits.ts';
import { zonedTimeMs } from '../../../base/core/time-text.ts';
import { checkKey } from '../../gateway/request-target.ts';
import { definedFields } from '../handler.ts';

export type ContentFields = Partial<Record<ContentField, string>>;

/** AWS's type for an object that was stored without a Content-Type. */
const CONTENT_TYPE_DEFAULT = 'binary/octet-stream';

/** Go's SDK structs carry times as RFC 3339; HTTP wants its own form. */

/** The content headers and user metadata to store with a new object. */
export function contentOf(
  request: Readonly<ContentFields> & { readonly Metadata?: Readonly<Record<string, string>> },
): Record<'headers' | 'meta', Record<string, string>> {
  return { headers: contentHeadersOf(request), meta: userMetadataOf(request.Metadata) };
}

function contentHeadersOf(request: Readonly<ContentFields>): Record<string, string> {
  const headers: Record<string, string> = {};
  for (const [field, header] of STORED_HEADERS) {
    const value = request[field];
    if (value === undefined || value === '') continue;
    headers[header] = field === 'Expires' ? httpDateOf(value) : value;
  }
  return headers;
}

/** The content headers of a record, as fields of a reply. */
export function contentFieldsOf(record: ObjectRecord): ContentFields & { ContentType: string } {
  const fields: ContentFields & { ContentType: string } = { ContentType: CONTENT_TYPE_DEFAULT };
  for (const [field, header] of STORED_HEADERS) {
    const value = record.headers[header];
    if (value !== undefined) fields[field] = value;
  }
  return fields;
}

/** User metadata under lower-case names, within the bounds of AWS. */
function userMetadataOf(metadata: Readonly<Record<string, string>> | undefined): Record<string, string> {
  const kept = new Map<string, string>();
  let sizeBytes = 0;
  for (const [name, value] of Object.entries(metadata ?? {})) {
    const lowerCase = name.toLowerCase();
    if (kept.has(lowerCase)) throw invalidArgument(`Metadata names ${lowerCase} twice.`);
    kept.set(lowerCase, value);
    sizeBytes += Buffer.byteLength(lowerCase) + Buffer.byteLength(value);
  }
  if (sizeBytes > USER_METADATA_BYTES_MAX) {
    const fields = { Size: String(sizeBytes), MaxSizeAllowed: String(USER_METADATA_BYTES_MAX) };
    throw new S3Error('MetadataTooLarge', undefined, { fields });
  }
  return Object.fromEntries(kept);
}

/**
 * Converts an RFC 3339 time to an HTTP date. Other text is unchanged, because S3 stores any text in Expires.
 */
function httpDateOf(text: string): string {
  const timeMs = zonedTimeMs(text);
  return Number.isNaN(timeMs) ? text : new Date(timeMs).toUTCString();
}

// The storage class and website redirect of an object.

export interface PropertyFields {
  readonly StorageClass?: string;
  readonly WebsiteRedirectLocation?: string;
}

const REDIRECT = /^(\/|https?:\/\/)/;

/** Throws S3's error for an invalid storage class or redirect location. See also `classOfWrite`. */
export function requestedProperties(request: PropertyFields): Pick<ObjectProperties, 'websiteRedirect'> {
  const { StorageClass: storageClass, WebsiteRedirectLocation: websiteRedirect } = request;
  if (storageClass !== undefined && !STORAGE_CLASSES.some((name) => name === storageClass))
    throw new S3Error('InvalidStorageClass', undefined, {
      fields: { StorageClassRequested: storageClass },
    });
  if (websiteRedirect !== undefined && !REDIRECT.test(websiteRedirect))
    throw new S3Error('InvalidRedirectLocation');
  return websiteRedirect === undefined ? {} : { websiteRedirect };
}

/** The class of a new object, as its record has it. An explicit STANDARD overrides the bucket's default. */
export function classOfWrite(
  { StorageClass }: PropertyFields,
  { settings }: BucketRecord,
): string | undefined {
  return StorageClass === STORAGE_CLASS_DEFAULT ? undefined : (StorageClass ?? settings?.storageClass);
}

/** The class as listings name it. */
export function storageClassOf({ storageClass }: ObjectProperties): string {
  return storageClass ?? STORAGE_CLASS_DEFAULT;
}

/** Returns the properties as reply fields. S3 omits the default storage class. */
export function propertyFieldsOf({ storageClass, websiteRedirect }: ObjectProperties): PropertyFields {
  return definedFields<PropertyFields>({
    StorageClass: storageClass,
    WebsiteRedirectLocation: websiteRedirect,
  });
}

// Keys are opaque: any text of bounded length that can be encoded as UTF-8 is valid.

const LONE_SURROGATE = /\p{Surrogate}/u;

/** Throws S3's error for an invalid key. */
export function requireKey(key: string): void {
  checkKey(key);
  if (LONE_SURROGATE.test(key)) throw new S3Error('InvalidURI', 'The key cannot be written in UTF-8.');
}

export function noSuchKey(key: string): S3Error {
  return new S3Error('NoSuchKey', undefined, { fields: { Key: key } });
}

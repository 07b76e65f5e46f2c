// What an import carries over beside the bytes of an object, read from the headers of the source's answer.

import type { IncomingHttpHeaders } from 'node:http';
import type { MethodInput } from '../../../client/index.ts';
import { operations } from '../../../contracts/operations.ts';
import { USER_METADATA_BYTES_MAX } from '../../../core/limits.ts';
import { given, headerValue, receivedMetadata } from '../../../gateway/header-text.ts';

const METADATA_PREFIX = 'x-amz-meta-';
/** Where rclone keeps it, and looks for it: seconds since 1970. */
const TIME_NAME = 'mtime';
const YEAR_1990_MS = Date.UTC(1990);
/** `ChecksumCRC32` and the like, each with its header. */
const CHECKSUM_HEADERS = Object.entries(operations.PutObject.request.parts.members ?? {}).flatMap(
  ([member, { place }]) =>
    place.header?.startsWith('x-amz-checksum-') === true ? [[member, place.header] as const] : [],
);

export type Properties = Omit<MethodInput<'PutObject'>, 'Bucket' | 'Key' | 'Body' | 'ContentLength'>;

/**
 * Type, metadata and the other headers that belong to an object; its time as metadata, because objects here
 * have that of their writing.
 */
export function contentOf(headers: IncomingHttpHeaders): Properties {
  const metadata = Object.entries(headers)
    .filter(([name]) => name.startsWith(METADATA_PREFIX))
    .map(([name, value]) => [name.slice(METADATA_PREFIX.length), receivedMetadata(String(value))] as const);
  const all = new Map(metadata);
  const modifiedMs = timeOf(headers['last-modified']);
  const length = metadata.reduce((sum, pair) => sum + Buffer.byteLength(pair.join('')), 0);
  const hasRoom = length + TIME_NAME.length + String(modifiedMs).length <= USER_METADATA_BYTES_MAX;
  if (modifiedMs > YEAR_1990_MS && hasRoom && !all.has(TIME_NAME))
    all.set(TIME_NAME, String(modifiedMs / 1000));
  return given({
    ContentType: headerValue(headers, 'content-type'),
    CacheControl: headerValue(headers, 'cache-control'),
    ContentDisposition: headerValue(headers, 'content-disposition'),
    ContentEncoding: headerValue(headers, 'content-encoding'),
    ContentLanguage: headerValue(headers, 'content-language'),
    Expires: headerValue(headers, 'expires'),
    Metadata: all.size === 0 ? undefined : Object.fromEntries(all),
  });
}

/**
 * SSE-KMS if the source uses it. The source's key does not exist here, so the account's default key applies.
 */
export function encryptionOf(headers: IncomingHttpHeaders): Properties {
  const algorithm = headerValue(headers, 'x-amz-server-side-encryption');
  return algorithm === 'aws:kms' || algorithm === 'aws:kms:dsse' ? { ServerSideEncryption: algorithm } : {};
}

/** The legal hold, and the retention unless it has ended. Empty if the object is not locked. */
export function lockOf(headers: IncomingHttpHeaders, nowMs: number): Properties {
  const mode = headerValue(headers, 'x-amz-object-lock-mode');
  const untilMs = Date.parse(headerValue(headers, 'x-amz-object-lock-retain-until-date') ?? '');
  const isRetained = (mode === 'GOVERNANCE' || mode === 'COMPLIANCE') && untilMs > nowMs;
  const isHeld = headerValue(headers, 'x-amz-object-lock-legal-hold') === 'ON';
  return {
    ...(isRetained && { ObjectLockMode: mode, ObjectLockRetainUntilDate: new Date(untilMs).toISOString() }),
    ...(isHeld && { ObjectLockLegalHoldStatus: 'ON' }),
  };
}

/** The checksum of the whole object. A composite one depends on the parts, which an import does not keep. */
export function checksumOf(headers: IncomingHttpHeaders): Properties {
  if (headerValue(headers, 'x-amz-checksum-type') !== 'FULL_OBJECT') return {};
  const found = CHECKSUM_HEADERS.find(([, header]) => headers[header] !== undefined);
  return found === undefined ? {} : { [found[0]]: headerValue(headers, found[1]) };
}

/**
 * Of an HTTP date; NaN for anything else. JavaScript by itself takes the year 0001, which some stores send,
 * for 2001.
 */
function timeOf(date = ''): number {
  const timeMs = Date.parse(date);
  return Number.isFinite(timeMs) && new Date(timeMs).toUTCString() === date ? timeMs : Number.NaN;
}

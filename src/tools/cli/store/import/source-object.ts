// Opens an object at the source, and translates its headers into the members of a write.

import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { isDeepStrictEqual } from 'node:util';
import { PredastoreError } from '../../../../base/core/errors.ts';
import { USER_METADATA_BYTES_MAX } from '../../../../base/core/limits.ts';
import { httpTimeMs, isoTimeMs } from '../../../../base/core/time-text.ts';
import { systemClock } from '../../../../base/platform/clock.ts';
import { STORED_HEADERS } from '../../../../contracts/members.ts';
import type { MethodInput, MethodOutput } from '../../../../net/client/index.ts';
import { given, headerValue, receivedMetadata } from '../../../../s3/gateway/header-text.ts';
import { YEAR_1990_MS, type ListedEntry } from './listed-entries.ts';
import type { S3Source } from './s3-source.ts';
import { checksumOf, type SourceChecksum } from './source-checksum.ts';
import type { Target } from './target.ts';

type Common = keyof MethodInput<'PutObject'> & keyof MethodInput<'CreateMultipartUpload'>;
export type Properties = Pick<MethodInput<'PutObject'>, Exclude<Common, 'Bucket' | 'Key'>>;

export interface SourceObject {
  readonly answer: IncomingMessage;
  readonly sizeBytes: number;
  readonly etag: string;
  /** Undefined if the source has no plausible time. */
  readonly timeMs: number | undefined;
  readonly properties: Properties;
  readonly checksum: SourceChecksum | undefined;
  /** The object is locked at the source, and the bucket here has no Object Lock. */
  readonly dropsLock: boolean;
}

/** The caller must read the body, or destroy `answer`. */
export async function openObject(
  source: S3Source,
  target: Target,
  entry: ListedEntry,
): Promise<SourceObject> {
  const answer = await source.object(target.bucket, entry);
  try {
    const { headers } = answer;
    const sizeBytes = Number(headers['content-length'] ?? Number.NaN);
    if (!Number.isSafeInteger(sizeBytes))
      throw new PredastoreError('peer-protocol', 'the source does not say how long the object is');
    const hasTags = Number(headers['x-amz-tagging-count'] ?? 0) > 0;
    const tags = hasTags ? [...(await source.tags(target.bucket, entry))] : undefined;
    const timeMs = timeOf(headers['last-modified'], entry.timeMs);
    const lock = lockOf(headers, systemClock.nowMs());
    const properties = {
      ...contentOf(headers, timeMs),
      ...(tags && { Tagging: new URLSearchParams(tags).toString() }),
      ...(target.hasKmsDefault ? {} : encryptionOf(headers)),
      ...(target.hasObjectLock ? lock : {}),
    };
    const dropsLock = !target.hasObjectLock && Object.keys(lock).length > 0;
    const etag = (headers.etag ?? '').replaceAll('"', '');
    return { answer, sizeBytes, etag, timeMs, properties, checksum: checksumOf(headers), dropsLock };
  } catch (error) {
    answer.destroy();
    throw error;
  }
}

/** Yields the body, and throws if the source closes the connection before its end. */
export async function* bodyOf({ answer, sizeBytes }: SourceObject): AsyncGenerator<Uint8Array> {
  let received = 0;
  const brokenOff = (cause?: unknown): PredastoreError =>
    new PredastoreError('peer-unreachable', `the source sent ${received} of ${sizeBytes} bytes`, cause);
  const pieces = (answer as AsyncIterable<Buffer>)[Symbol.asyncIterator]();
  for (;;) {
    const step = await pieces.next().catch((cause: unknown) => {
      throw brokenOff(cause);
    });
    if (step.done === true) break;
    received += step.value.length;
    yield step.value;
  }
  if (received !== sizeBytes) throw brokenOff();
}

const METADATA_PREFIX = 'x-amz-meta-';
/** The metadata name under which rclone stores the modification time, in seconds since 1970. */
const TIME_NAME = 'mtime';
/** Archive classes and the tiers of MinIO do not exist here, so their objects become STANDARD. */
const KEPT_CLASS = /^(STANDARD_IA|ONEZONE_IA|INTELLIGENT_TIERING|REDUCED_REDUNDANCY|GLACIER_IR)$/;

/** The content headers and metadata. The time becomes metadata too, where programs may expect it. */
function contentOf(headers: IncomingHttpHeaders, timeMs: number | undefined): Properties {
  const metadata = Object.entries(headers)
    .filter(([name]) => name.startsWith(METADATA_PREFIX))
    .map(([name, value]) => [name.slice(METADATA_PREFIX.length), receivedMetadata(String(value))] as const);
  const all = new Map(metadata);
  if (timeMs !== undefined && !all.has(TIME_NAME)) {
    const time = [TIME_NAME, String(Math.floor(timeMs / 1000))] as const;
    if (Buffer.byteLength([...metadata, time].flat().join('')) <= USER_METADATA_BYTES_MAX) all.set(...time);
  }
  return given({
    ...Object.fromEntries(STORED_HEADERS.map(([field, header]) => [field, headerValue(headers, header)])),
    Metadata: all.size === 0 ? undefined : Object.fromEntries(all),
    StorageClass: KEPT_CLASS.exec(headerValue(headers, 'x-amz-storage-class') ?? '')?.[0],
    WebsiteRedirectLocation: headerValue(headers, 'x-amz-website-redirect-location'),
  });
}

/** The type is compared separately, and stores rewrite the date in Expires. */
const HEADERS = STORED_HEADERS.flatMap(([field]) =>
  field === 'ContentType' || field === 'Expires' ? [] : field,
);
/** What stores answer for an object that was written without a type. */
const NO_TYPE = /^(binary|application)\/octet-stream$/;

/** Whether an object here has the content headers and metadata of the source's, apart from its time. */
export function hasSameHeaders({ properties }: SourceObject, here: MethodOutput<'HeadObject'>): boolean {
  const [theirs, ours] = [properties, here].map((one) => [
    one.ContentType?.replace(NO_TYPE, '') ?? '',
    ...HEADERS.map((name) => one[name] ?? ''),
    new Map(Object.entries(one.Metadata ?? {}).filter(([name]) => name !== TIME_NAME)),
  ]);
  return isDeepStrictEqual(theirs, ours);
}

/**
 * SSE-KMS if the source uses it. The source's key does not exist here, so the account's default key applies.
 */
export function encryptionOf(headers: IncomingHttpHeaders): Properties {
  const algorithm = headerValue(headers, 'x-amz-server-side-encryption');
  return algorithm === 'aws:kms' || algorithm === 'aws:kms:dsse' ? { ServerSideEncryption: algorithm } : {};
}

interface Lock {
  readonly ObjectLockMode?: 'GOVERNANCE' | 'COMPLIANCE';
  readonly ObjectLockRetainUntilDate?: string;
  readonly ObjectLockLegalHoldStatus?: 'ON';
}

/** The legal hold, and the retention unless it has ended. Empty if the object is not locked. */
export function lockOf(headers: IncomingHttpHeaders, nowMs: number): Lock {
  const mode = headerValue(headers, 'x-amz-object-lock-mode');
  const untilMs = isoTimeMs(headerValue(headers, 'x-amz-object-lock-retain-until-date') ?? '');
  const isRetained = (mode === 'GOVERNANCE' || mode === 'COMPLIANCE') && untilMs > nowMs;
  const isHeld = headerValue(headers, 'x-amz-object-lock-legal-hold') === 'ON';
  return {
    ...(isRetained && { ObjectLockMode: mode, ObjectLockRetainUntilDate: new Date(untilMs).toISOString() }),
    ...(isHeld && { ObjectLockLegalHoldStatus: 'ON' }),
  };
}

/**
 * Parses an HTTP date, and takes the milliseconds from the listing if it agrees. JavaScript alone would read
 * the year 0001, which some stores send, as 2001.
 */
function timeOf(date: string | undefined, listedMs: number): number | undefined {
  const timeMs = httpTimeMs(date ?? '');
  if (!(timeMs > YEAR_1990_MS) || new Date(timeMs).toUTCString() !== date) return undefined;
  return Math.abs(listedMs - timeMs) < 1000 ? listedMs : timeMs;
}

// Copies one object from the source store.
//
// Invariants:
//   1. An object counts as copied only after it was read back from this cluster and its digest matched the
//      data that was sent.
//   2. An object that was changed in this cluster is not overwritten without --overwrite.
//   3. Each object in flight uses at most WHOLE_BYTES_MAX of memory.

import { createHash } from 'node:crypto';
import type { IncomingMessage, IncomingHttpHeaders } from 'node:http';
import type { Store, MethodInput } from '../../../../net/client/index.ts';
import { digestInEtag } from '../../../../base/core/etag.ts';
import { S3Error, isS3Error } from '../../../../contracts/s3-errors.ts';
import { PredastoreError, isPredastoreError } from '../../../../base/core/errors.ts';
import { systemClock } from '../../../../base/platform/clock.ts';
import { operations } from '../../../../contracts/operations.ts';
import { USER_METADATA_BYTES_MAX } from '../../../../base/core/limits.ts';
import { given, headerValue, receivedMetadata } from '../../../../s3/gateway/header-text.ts';
import { localEtagOf, type Copied, type Journal } from './journal.ts';
import type { ListedEntry } from './listed-entries.ts';
import { SourceError, type S3Source } from './s3-source.ts';

/**
 * Objects up to this size are compared and sent from memory; larger ones are read again when they have
 * changed.
 */
const WHOLE_BYTES_MAX = 8 * 1024 * 1024;

/** `unchanged`: the object was already copied. `gone`: it was deleted at the source after the listing. */
export type Outcome =
  | { readonly kind: 'copied'; readonly sizeBytes: number; readonly dropsLock: boolean }
  | { readonly kind: 'unchanged' | 'gone' };

export interface CopierParts {
  readonly source: S3Source;
  readonly journal: Journal;
  /** Whether a key is written only once, so that an object of the same size need not be read again. */
  readonly isImmutable: (key: string) => boolean;
  readonly overwrites: boolean;
}

export interface Target {
  readonly bucket: string;
  /** Sends requests as the account that owns the bucket. */
  readonly store: Store;
  readonly hasObjectLock: boolean;
  /** The default encryption of the bucket is SSE-KMS. */
  readonly hasKmsDefault: boolean;
}

interface Found {
  readonly answer: IncomingMessage;
  readonly sizeBytes: number;
  readonly properties: Properties;
  /** The object is locked at the source, and the bucket here has no Object Lock. */
  readonly dropsLock: boolean;
}

/** The object that this store has under the key. */
interface Local {
  readonly etag: string;
  readonly sizeBytes: number;
  /** False for multipart and SSE-KMS objects. */
  readonly etagIsMd5: boolean;
}

/** The local object, and what the journal remembers of it. */
interface State {
  readonly here: Local | undefined;
  readonly known: Copied | undefined;
}

export class Copier {
  readonly #parts: CopierParts;

  constructor(parts: CopierParts) {
    this.#parts = parts;
  }

  async copy(target: Target, entry: ListedEntry): Promise<Outcome> {
    const { journal } = this.#parts;
    const { bucket, store } = target;
    const here = await localObject(store, bucket, entry.key);
    // The journal entry applies only if the local object has not been replaced or deleted since.
    const remembered = journal.get(bucket, entry.key);
    const known = remembered && localEtagOf(remembered) === here?.etag ? remembered : undefined;
    if (known !== undefined && (journal.isDone(known) || this.#isSame(known, entry))) {
      await journal.note(bucket, entry.key, known);
      return { kind: 'unchanged' };
    }
    try {
      return await this.#copyRead(target, entry, { here, known });
    } catch (error) {
      if (error instanceof SourceError && error.status === 404) return { kind: 'gone' };
      throw error;
    }
  }

  /** Neither the time nor the ETag suffices alone, because some stores never change one of them. */
  #isSame(known: Copied, { key, sizeBytes, etag, modifiedMs }: ListedEntry): boolean {
    if (known.sizeBytes !== sizeBytes) return false;
    if (this.#parts.isImmutable(key)) return true;
    return modifiedMs !== undefined && known.modifiedMs === modifiedMs && known.etag === etag;
  }

  async #copyRead(target: Target, entry: ListedEntry, { here, known }: State): Promise<Outcome> {
    let found = await this.#find(target, entry.key);
    try {
      const whole = found.sizeBytes <= WHOLE_BYTES_MAX ? await readWhole(found) : undefined;
      const properties = digestOf(JSON.stringify(found.properties));
      if (here !== undefined && mayBeUnchanged(known, properties)) {
        const md5 = whole === undefined ? await digestOfBody(bodyOf(found)) : digestOf(whole);
        const { sizeBytes } = found;
        if (md5 === (known?.md5 ?? (await localMd5(target, entry.key, here, sizeBytes)))) {
          await this.#note(target, entry, { sizeBytes, md5, localEtag: here.etag, properties });
          return { kind: 'unchanged' };
        }
        if (known === undefined && !this.#parts.overwrites) throw changedHere();
        if (whole === undefined) found = await this.#find(target, entry.key);
      }
      const sent = await this.#send(target, entry.key, found, { whole, here: here?.etag });
      await this.#note(target, entry, { ...sent, properties: digestOf(JSON.stringify(found.properties)) });
      return { kind: 'copied', sizeBytes: sent.sizeBytes, dropsLock: found.dropsLock };
    } finally {
      found.answer.destroy();
    }
  }

  #note(
    { bucket }: Target,
    { key, etag, modifiedMs }: ListedEntry,
    copied: Pick<Copied, 'sizeBytes' | 'md5' | 'localEtag' | 'properties'>,
  ): Promise<void> {
    const listed = { etag, ...(modifiedMs === undefined ? {} : { modifiedMs }) };
    return this.#parts.journal.note(bucket, key, { ...copied, ...listed });
  }

  async #find({ bucket, hasObjectLock, hasKmsDefault }: Target, key: string): Promise<Found> {
    const { source } = this.#parts;
    const answer = await source.object(bucket, key);
    const sizeBytes = Number(answer.headers['content-length'] ?? Number.NaN);
    if (!Number.isSafeInteger(sizeBytes)) {
      answer.destroy();
      throw new PredastoreError('peer-protocol', 'the source does not say how long the object is');
    }
    const hasTags = Number(answer.headers['x-amz-tagging-count'] ?? 0) > 0;
    const tags = hasTags ? new URLSearchParams([...(await source.tags(bucket, key))]).toString() : undefined;
    const lock = lockOf(answer.headers, systemClock.nowMs());
    const properties = {
      ...contentOf(answer.headers),
      ...(tags === undefined ? {} : { Tagging: tags }),
      ...(hasKmsDefault ? {} : encryptionOf(answer.headers)),
      ...(hasObjectLock ? lock : {}),
    };
    return { answer, sizeBytes, properties, dropsLock: !hasObjectLock && Object.keys(lock).length > 0 };
  }

  async #send(
    { bucket, store }: Target,
    key: string,
    found: Found,
    { whole, here }: { readonly whole: Buffer | undefined; readonly here: string | undefined },
  ): Promise<Pick<Copied, 'sizeBytes' | 'md5' | 'localEtag'>> {
    const { overwrites } = this.#parts;
    const hash = createHash('md5');
    const body = async function* (): AsyncGenerator<Uint8Array> {
      for await (const piece of whole === undefined ? bodyOf(found) : [whole]) {
        hash.update(piece);
        yield piece;
      }
    };
    const condition = here === undefined ? { IfNoneMatch: '*' } : { IfMatch: `"${here}"` };
    const request = { ...found.properties, Bucket: bucket, Key: key, ContentLength: found.sizeBytes };
    try {
      const { ETag } = await store.putObject({
        ...request,
        ...checksumOf(found.answer.headers),
        ...(overwrites ? {} : condition),
        Body: body(),
      });
      const md5 = hash.digest('hex');
      // Verify the copy by reading it back.
      const { Body } = await store.getObject({ Bucket: bucket, Key: key, IfMatch: ETag });
      if ((await digestOfBody(Body)) !== md5)
        throw new PredastoreError('shard-corrupt', 'what was read back differs from what was sent');
      return { sizeBytes: found.sizeBytes, md5, localEtag: ETag.replaceAll('"', '') };
    } catch (error) {
      if (isS3Error(error) && error.status === 412) throw changedHere();
      throw error;
    }
  }
}

/** Whether trying again may help. */
export function isTransientFailure(error: unknown): boolean {
  if (isS3Error(error)) return error.status >= 500;
  return isPredastoreError(error) && error.retryable;
}

function changedHere(): S3Error {
  const message =
    'it was written here too, and differs; --overwrite replaces it with the object from the source';
  return new S3Error('PreconditionFailed', message);
}

async function localObject(store: Store, bucket: string, key: string): Promise<Local | undefined> {
  try {
    const { ETag, ContentLength, SSEKMSKeyId } = await store.headObject({ Bucket: bucket, Key: key });
    const etag = ETag.replaceAll('"', '');
    const etagIsMd5 = SSEKMSKeyId === undefined && digestInEtag(etag, ContentLength)?.algorithm === 'md5';
    return { etag, sizeBytes: ContentLength, etagIsMd5 };
  } catch (error) {
    if (isS3Error(error) && error.status === 404) return undefined;
    throw error;
  }
}

/** Reads the local object if its ETag is no MD5. Undefined if its size already differs from the source's. */
async function localMd5(
  { bucket, store }: Target,
  key: string,
  { etag, sizeBytes, etagIsMd5 }: Local,
  sourceBytes: number,
): Promise<string | undefined> {
  if (etagIsMd5) return etag;
  if (sizeBytes !== sourceBytes) return undefined;
  const { Body } = await store.getObject({ Bucket: bucket, Key: key, IfMatch: `"${etag}"` });
  return digestOfBody(Body);
}

async function readWhole(found: Found): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  for await (const piece of bodyOf(found)) pieces.push(piece);
  return Buffer.concat(pieces);
}

async function digestOfBody(body: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash('md5');
  for await (const piece of body) hash.update(piece);
  return hash.digest('hex');
}

/** Yields the body, and throws if the source closes the connection before its end. */
async function* bodyOf({ answer, sizeBytes }: Found): AsyncGenerator<Uint8Array> {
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

function digestOf(data: string | Uint8Array): string {
  return createHash('md5').update(data).digest('hex');
}

function mayBeUnchanged(known: Copied | undefined, properties: string): boolean {
  return known === undefined || known.properties === properties;
}

const METADATA_PREFIX = 'x-amz-meta-';
/** The metadata name under which rclone stores the modification time, in seconds since 1970. */
const TIME_NAME = 'mtime';
const YEAR_1990_MS = Date.UTC(1990);
/** `ChecksumCRC32` and the like, each with its header. */
const CHECKSUM_HEADERS = Object.entries(operations.PutObject.request.parts.members ?? {}).flatMap(
  ([member, { place }]) =>
    place.header?.startsWith('x-amz-checksum-') === true ? [[member, place.header] as const] : [],
);

type Properties = Omit<MethodInput<'PutObject'>, 'Bucket' | 'Key' | 'Body' | 'ContentLength'>;

/**
 * The content headers and metadata of an object. Its time becomes metadata, because the copy gets a new one.
 */
function contentOf(headers: IncomingHttpHeaders): Properties {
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
function encryptionOf(headers: IncomingHttpHeaders): Properties {
  const algorithm = headerValue(headers, 'x-amz-server-side-encryption');
  return algorithm === 'aws:kms' || algorithm === 'aws:kms:dsse' ? { ServerSideEncryption: algorithm } : {};
}

/** The legal hold, and the retention unless it has ended. Empty if the object is not locked. */
function lockOf(headers: IncomingHttpHeaders, nowMs: number): Properties {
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
function checksumOf(headers: IncomingHttpHeaders): Properties {
  if (headerValue(headers, 'x-amz-checksum-type') !== 'FULL_OBJECT') return {};
  const found = CHECKSUM_HEADERS.find(([, header]) => headers[header] !== undefined);
  return found === undefined ? {} : { [found[0]]: headerValue(headers, found[1]) };
}

/**
 * Parses an HTTP date, or returns NaN. JavaScript alone would read the year 0001, which some stores send, as
 * 2001.
 */
function timeOf(date = ''): number {
  const timeMs = Date.parse(date);
  return Number.isFinite(timeMs) && new Date(timeMs).toUTCString() === date ? timeMs : Number.NaN;
}

// Writes one object of the source into this cluster, in one piece or with the parts that it has there.
//
// Invariants:
//   1. The node verifies a CRC32C of every body. It also verifies the source's ETag and checksum before
//      the commit. If they do not match, the object is read again, because some ETags are no digests.
//   2. Each object in flight uses at most WHOLE_BYTES_MAX of memory.
//   3. A multipart upload is in the journal while it is open, so that the next import can abort it.

import { createHash } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { assert } from '../../../../base/core/assert.ts';
import { collect } from '../../../../base/core/body.ts';
import { digestInEtag } from '../../../../base/core/etag.ts';
import { MULTIPART_PARTS_MAX, PART_BYTES_MAX, PART_BYTES_MIN } from '../../../../base/core/limits.ts';
import { systemClock } from '../../../../base/platform/clock.ts';
import { isS3Error } from '../../../../contracts/s3-errors.ts';
import type { MethodInput } from '../../../../net/client/index.ts';
import { defaultRetention } from '../../../../objects/object-lock.ts';
import { given } from '../../../../s3/gateway/header-text.ts';
import { absent, SourceError } from './failures.ts';
import type { Journal } from './journal.ts';
import type { ListedEntry } from './listed-entries.ts';
import type { S3Source } from './s3-source.ts';
import { isChecksumDropped, type Checksums } from './source-checksum.ts';
import { bodyOf, encryptionOf, openObject, type Properties, type SourceObject } from './source-object.ts';
import type { Target } from './target.ts';

/** Objects up to this size are sent from memory. */
export const WHOLE_BYTES_MAX = 1024 * 1024;

/** The client must hold no part in memory, and begin no upload that the journal lacks. */
const UNBUFFERED = { streamsOnce: true } as const;

const MULTIPART_ETAG = /^[0-9a-f]{32}-(\d{1,5})$/;
const PLAIN_ETAG = /^[0-9a-f]{32}$/;

/** Where a write goes among the versions of its key, and on which condition. */
export type Placement = Pick<
  MethodInput<'PutObject'>,
  'ImportedAs' | 'ReplicaVersionId' | 'ReplicaModified' | 'IfMatch' | 'IfNoneMatch'
>;

export interface SenderParts {
  readonly source: S3Source;
  readonly journal: Journal;
  readonly onBytes: (count: number) => void;
}

export interface Sending {
  readonly target: Target;
  readonly entry: ListedEntry;
  readonly found: SourceObject;
  /** The body, if it was read already. */
  readonly whole?: Buffer | undefined;
  readonly placement: Placement;
}

export interface Sent {
  readonly kind: 'copied';
  readonly sizeBytes: number;
  /** The MD5 of the bytes that were sent, in hex. */
  readonly md5: string;
  readonly localEtag: string;
  readonly changesEtag: boolean;
  readonly dropsLock: boolean;
  readonly dropsChecksum: boolean;
}

/** Closes the response of the source in any case. */
export function sendObject(parts: SenderParts, sending: Sending): Promise<Sent> {
  return sendVerified(parts, sending, digestsOf(sending.found));
}

/** After a mismatch, it reads the object again and sends it without the first of the digests. */
async function sendVerified(parts: SenderParts, sending: Sending, digests: Digests): Promise<Sent> {
  try {
    return await send(parts, sending, Object.fromEntries(digests.flatMap((one) => Object.entries(one))));
  } catch (error) {
    if (!isS3Error(error) || error.code !== 'BadDigest' || digests.length === 0) throw error;
  }
  const found = await openObject(parts.source, sending.target, sending.entry);
  return sendVerified(parts, { ...sending, found, whole: undefined }, digests.slice(1));
}

async function send(parts: SenderParts, sending: Sending, digests: object): Promise<Sent> {
  const { target, entry, found, placement } = sending;
  const body = new BodyReader(sending, parts.onBytes);
  try {
    const write = {
      object: { Bucket: target.bucket, Key: entry.key },
      properties: { ...found.properties, ...ownRetentionOf(sending) },
      commit: { ...placement, ...keptEtagOf(sending) },
      body,
    };
    const sizes = await partSizesOf(parts.source, sending);
    const { sizeBytes, dropsLock } = found;
    const stored =
      sizes === undefined
        ? await target.store.putObject(
            {
              ContentLength: sizeBytes,
              ...write.object,
              ...write.properties,
              ...write.commit,
              ...digests,
              Body:
                sizeBytes <= WHOLE_BYTES_MAX
                  ? await collect(body.take(sizeBytes), sizeBytes)
                  : body.take(sizeBytes),
            },
            UNBUFFERED,
          )
        : await sendParts(parts.journal, sending, write, sizes);
    const localEtag = stored.ETag.replaceAll('"', '');
    const changesEtag = found.etag !== localEtag;
    const dropsChecksum = isChecksumDropped(found.checksum, stored);
    return { kind: 'copied', sizeBytes, md5: body.md5(), localEtag, changesEtag, dropsLock, dropsChecksum };
  } catch (error) {
    // The client would report a failure of the source as one of this cluster.
    throw body.failure ?? error;
  } finally {
    await body.close();
  }
}

interface Write {
  readonly object: { readonly Bucket: string; readonly Key: string };
  readonly properties: Properties;
  readonly commit: Placement & { readonly ReplicaETag?: string };
  readonly body: BodyReader;
}

async function sendParts(
  journal: Journal,
  { target, found }: Sending,
  { object, properties, commit, body }: Write,
  sizes: readonly number[],
): Promise<Checksums & { readonly ETag: string }> {
  const { store } = target;
  const { checksum } = found;
  const composite = checksum?.type === 'COMPOSITE' ? checksum : undefined;
  const { UploadId } = await store.createMultipartUpload({
    ...object,
    ...properties,
    ...given({ ReplicaModified: commit.ReplicaModified }),
    ...uploadChecksumOf(found),
  });
  const upload = { ...object, UploadId };
  await journal.noteUpload(upload);
  try {
    const Parts = [];
    for (const [index, ContentLength] of sizes.entries()) {
      const PartNumber = index + 1;
      const part = await store.uploadPart(
        {
          ...upload,
          ...(composite && { ChecksumAlgorithm: composite.algorithm }),
          PartNumber,
          ContentLength,
          Body: body.take(ContentLength),
        },
        UNBUFFERED,
      );
      Parts.push({
        PartNumber,
        ETag: part.ETag,
        ...(composite && { [composite.member]: part[composite.member] }),
      });
    }
    const completed = await store.completeMultipartUpload({
      ...upload,
      ...commit,
      MultipartUpload: { Parts },
    });
    await journal.forgetUpload(upload);
    return completed;
  } catch (error) {
    await abortUpload(journal, target, upload);
    throw error;
  }
}

export async function abortUpload(
  journal: Journal,
  { store }: Target,
  upload: Parameters<Journal['noteUpload']>[0],
): Promise<void> {
  await store.abortMultipartUpload(upload).catch(absent);
  await journal.forgetUpload(upload);
}

/** Undefined unless the object has parts that the source reveals and that an upload here may have. */
async function partSizesOf(
  source: S3Source,
  { target, entry, found }: Sending,
): Promise<number[] | undefined> {
  const count = Number(MULTIPART_ETAG.exec(found.etag)?.[1] ?? 0);
  if (!target.keepsTimes || count === 0 || count > MULTIPART_PARTS_MAX) return undefined;
  const sizes: number[] = [];
  let restBytes = found.sizeBytes;
  for (let number = 1; number < count; number += 1) {
    const headers = await source.head(target.bucket, entry, number).catch((error: unknown) => {
      if (error instanceof SourceError && !error.retryable) return undefined;
      throw error;
    });
    const sizeBytes = Number(headers?.['content-length']);
    if (!(sizeBytes >= PART_BYTES_MIN && sizeBytes < restBytes)) return undefined;
    sizes.push(sizeBytes);
    restBytes -= sizeBytes;
  }
  sizes.push(restBytes);
  return sizes.every((sizeBytes) => sizeBytes <= PART_BYTES_MAX) ? sizes : undefined;
}

/**
 * The source's ETag, unless readers would take it for a digest of the body. In that case the node computes
 * it, so that it is true.
 */
function keptEtagOf({ target, found: { etag, answer } }: Sending): { readonly ReplicaETag?: string } {
  const isKept = MULTIPART_ETAG.test(etag) || (PLAIN_ETAG.test(etag) && usesKms(answer.headers));
  return target.keepsTimes && isKept ? { ReplicaETag: etag } : {};
}

function usesKms(headers: IncomingHttpHeaders): boolean {
  return encryptionOf(headers).ServerSideEncryption !== undefined;
}

/** The default retention that was set here rather than copied. It starts with the import. */
function ownRetentionOf({ target, found }: Sending): Properties {
  const retention = defaultRetention(target.ownLock, systemClock.nowMs());
  if (retention === undefined || found.properties.ObjectLockMode !== undefined) return {};
  return { ObjectLockMode: retention.mode, ObjectLockRetainUntilDate: retention.until };
}

/** The node computes the checksum again. Only the CRCs of parts combine into one of the whole object. */
function uploadChecksumOf({
  checksum,
}: SourceObject): Pick<MethodInput<'CreateMultipartUpload'>, 'ChecksumAlgorithm' | 'ChecksumType'> {
  if (checksum === undefined) return {};
  const { algorithm, type } = checksum;
  return type === 'COMPOSITE' || algorithm.startsWith('CRC')
    ? { ChecksumAlgorithm: algorithm, ChecksumType: type }
    : {};
}

/** The members of a write that make the node verify each digest. */
type Digests = readonly Readonly<Record<string, string | boolean>>[];

/** The digests of the whole body according to the source. A store without times has no real ETags either. */
function digestsOf({ answer: { headers }, etag, sizeBytes, timeMs, checksum }: SourceObject): Digests {
  const claim = timeMs === undefined || usesKms(headers) ? undefined : digestInEtag(etag, sizeBytes);
  const stated = checksum?.type === 'FULL_OBJECT' ? [{ [checksum.member]: checksum.digest }] : [];
  if (claim === undefined) return stated;
  const digest = Buffer.from(claim.digest).toString('base64');
  if (claim.algorithm === 'md5') return [{ ContentMD5: digest }, ...stated];
  // The node makes the ETag of a Viperblock chunk again from its CRC. A write has only one checksum.
  const hasOtherChecksum = checksum !== undefined && checksum.algorithm !== 'CRC64NVME';
  return hasOtherChecksum ? stated : [{ ChecksumCRC64NVME: digest, SkipMD5: true }];
}

/** Hands out one body in consecutive slices, and computes its MD5. */
class BodyReader {
  failure: Error | undefined;
  readonly #hash = createHash('md5');
  readonly #found: SourceObject;
  readonly #pieces: AsyncGenerator<Uint8Array>;
  readonly #onBytes: (count: number) => void;
  #rest: Uint8Array;
  #leftBytes: number;

  constructor({ found, whole }: Sending, onBytes: (count: number) => void) {
    this.#found = found;
    this.#pieces = bodyOf(found);
    this.#rest = whole ?? new Uint8Array();
    this.#leftBytes = found.sizeBytes;
    this.#onBytes = onBytes;
  }

  async *take(lengthBytes: number): AsyncGenerator<Uint8Array> {
    for (let wanted = lengthBytes; wanted > 0;) {
      if (this.#rest.length === 0) this.#rest = await this.#read();
      const piece = this.#rest.subarray(0, wanted);
      this.#rest = this.#rest.subarray(piece.length);
      wanted -= piece.length;
      this.#leftBytes -= piece.length;
      this.#hash.update(piece);
      this.#onBytes(piece.length);
      yield piece;
    }
  }

  md5(): string {
    return this.#hash.digest('hex');
  }

  /** A response that was read to its end leaves its connection for the next request. */
  async close(): Promise<void> {
    const { answer } = this.#found;
    if (this.#leftBytes === 0 && answer.complete && !answer.destroyed) await this.#pieces.next();
    answer.destroy();
  }

  async #read(): Promise<Uint8Array> {
    try {
      const step = await this.#pieces.next();
      assert(step.done !== true, 'the slices are not longer than the body');
      return step.value;
    } catch (error) {
      if (error instanceof Error) this.failure = error;
      throw error;
    }
  }
}

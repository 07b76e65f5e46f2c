// Uploads a stream that can be read only once, so that the request means what it does with any other body,
// and survives the failure of a node.
//
// A stream that ends within one part is a single request. A longer one becomes a multipart upload. If that
// cannot express the request, the stream is copied to a temporary file, and is a single request again.
// A stream with `ContentLength` needs no such file, and is then sent in one attempt as it is read.
//
// Invariants:
//   U1. An object is stored only if its stream has ended without an error.
//   U2. After a failure, the multipart upload is aborted, or else the error names it.

import { createHash } from 'node:crypto';
import { tmpdir } from 'node:os';
import { messageOf } from '../../base/core/errors.ts';
import { PART_BYTES_MAX, PUT_BYTES_MAX } from '../../base/core/limits.ts';
import { REPLAYED_HEADER } from '../../contracts/messages.ts';
import { operations, type OperationName } from '../../contracts/operations.ts';
import { s3ErrorOf } from '../../contracts/s3-error-of.ts';
import { isS3Error, S3Error, validationError } from '../../contracts/s3-errors.ts';
import type { AnyShape } from '../../contracts/shape.ts';
import { withCrc32c } from '../bus/body/body-checksum.ts';
import { sourceOf, statedLengthOf, withLength } from './body-source.ts';
import { withRemark } from './call-errors.ts';
import type { Answer, Request } from './requester.ts';
import { bytesOf, copiesOf, partsOf, spool, type Part, type Parts } from './stream-parts.ts';
import { mergedWarnings, type Warnings } from './warnings.ts';

type Members = Readonly<Record<string, unknown>>;

export interface StreamUpload {
  /** PutObject or UploadPart, without a body. */
  readonly request: Request;
  readonly stream: AsyncIterable<Uint8Array>;
  readonly partSizeBytes: number;
  /** Whether the caller has chosen the idempotency key, and so may repeat the call. */
  readonly isKeyed: boolean;
  /** Makes one request, with its retries. */
  readonly send: (request: Request) => Promise<Answer>;
}

/** The checksums of parts yield that of the whole object only for these. */
const CRCS = ['CRC32C', 'CRC32', 'CRC64NVME'];
/** The members of PutObject that an upload in parts expresses, besides those of CreateMultipartUpload. */
const OF_THE_WHOLE: ReadonlySet<string> = new Set([
  'IfMatch',
  'IfNoneMatch',
  'ContentMD5',
  'SkipMD5',
  ...CRCS.map((crc) => `Checksum${crc}`),
]);
const MD5_PATTERN = /^[A-Za-z0-9+/]{22}==$/;
/** A failed call does not wait long for its abort. */
const ABORT_ATTEMPTS = 2;

export async function uploadStream(upload: StreamUpload): Promise<Answer> {
  const { ContentLength: declared, ...given } = givenMembersOf(upload.request);
  const lengthBytes = declared === undefined ? undefined : statedLengthOf(declared);
  // A repetition may have another kind of body, and the node compares the parameters.
  const request = { ...upload.request, parameters: given };
  const send = (content: Uint8Array | AsyncIterable<Uint8Array>): Promise<Answer> =>
    upload.send({ ...request, source: sourceOf(content, lengthBytes) });
  // The node refuses this length before it asks for the body.
  if ((lengthBytes ?? 0) > limitOf(request)) return send(upload.stream);
  const stream = lengthBytes === undefined ? upload.stream : withLength(upload.stream, lengthBytes);
  const parts = partsOf(stream, upload.partSizeBytes);
  const first = await parts.next();
  if (first.done === true) return send(first.value);
  const answer = await uploadInParts(upload, given, first.value, parts);
  if (answer !== undefined) return answer;
  return lengthBytes === undefined
    ? uploadThroughFile({ ...upload, request }, first.value, parts)
    : send(copiesOf(first.value, parts));
}

/** Undefined if the stream must be one request. No further part has then been read. */
async function uploadInParts(
  upload: StreamUpload,
  given: Members,
  first: Uint8Array,
  rest: Parts,
): Promise<Answer | undefined> {
  const { name, options } = upload.request;
  const algorithm = name === 'PutObject' ? algorithmForParts(given) : undefined;
  if (algorithm === undefined || (await options.allowsParts?.()) === false) return undefined;
  const inParts = new UploadInParts(upload, given, algorithm);
  return inParts.run(first, rest).catch((error: unknown) => {
    // Anonymous callers may not upload in parts, nor may those without `kms:Decrypt` for the object's key.
    if (inParts.hasStoredPart || s3ErrorOf(error).code !== 'AccessDenied') throw error;
    return undefined;
  });
}

function limitOf({ name }: Request): number {
  return name === 'PutObject' ? PUT_BYTES_MAX : PART_BYTES_MAX;
}

/** No request of an upload in parts has all members, so the node could not refuse an unknown one. */
function givenMembersOf({ name, parameters }: Request): Members {
  const given = Object.entries(parameters).filter(([, value]) => (value ?? undefined) !== undefined);
  const unknown = given.find(([member]) => !has(operations[name].request, member));
  if (unknown !== undefined) throw validationError(`unknown field ${unknown[0]}`);
  return Object.fromEntries(given);
}

/** Undefined if parts cannot express the request, or if the node would refuse it as a single one. */
function algorithmForParts(given: Members): string | undefined {
  const { ChecksumAlgorithm: named, ContentMD5: md5, SkipMD5: skipsMd5 = false } = given;
  const creation = operations.CreateMultipartUpload.request;
  const isExpressible = (member: string): boolean =>
    OF_THE_WHOLE.has(member) || (has(creation, member) && !member.startsWith('Replica'));
  if (!Object.keys(given).every(isExpressible) || typeof skipsMd5 !== 'boolean') return undefined;
  if (md5 !== undefined && (typeof md5 !== 'string' || !MD5_PATTERN.test(md5))) return undefined;
  const [algorithm = named ?? 'CRC32C', second] = CRCS.filter((crc) => `Checksum${crc}` in given);
  const isSingle = second === undefined && (named === undefined || named === algorithm);
  return CRCS.find((crc) => isSingle && crc === algorithm && (!skipsMd5 || crc === 'CRC64NVME'));
}

async function uploadThroughFile(
  { request, send }: StreamUpload,
  first: Uint8Array,
  rest: Parts,
): Promise<Answer> {
  const spooled = await spool(first, rest, limitOf(request)).catch((error: unknown) => {
    if (isS3Error(error)) throw error;
    const problem = `This upload needs a temporary file in ${tmpdir()}, which failed: ${messageOf(error)}`;
    throw new S3Error('ReadError', `${problem}. Set TMPDIR, or give ContentLength.`, {}, error);
  });
  try {
    const { lengthBytes } = spooled;
    const source = {
      repeatable: true,
      open: () => withCrc32c({ lengthBytes, bytes: bytesOf(spooled.file, lengthBytes) }),
    };
    return await send({ ...request, source });
  } finally {
    await spooled.file.close();
  }
}

class UploadInParts {
  /** Until then the first part is still in its buffer, and the upload can begin again in another way. */
  hasStoredPart = false;
  readonly #upload: StreamUpload;
  readonly #given: Members;
  readonly #algorithm: string;
  readonly #md5: ReturnType<typeof createHash> | undefined;
  readonly #sha256: ReturnType<typeof createHash> | undefined;
  #lengthBytes = 0;
  #warnings: Warnings | undefined;

  constructor(upload: StreamUpload, given: Members, algorithm: string) {
    this.#upload = upload;
    this.#given = given;
    this.#algorithm = algorithm;
    this.#md5 = 'ContentMD5' in given ? createHash('md5') : undefined;
    this.#sha256 = upload.isKeyed ? createHash('sha256') : undefined;
  }

  async run(first: Uint8Array, rest: Parts): Promise<Answer> {
    await this.#checkConditions();
    const checksum = { ChecksumAlgorithm: this.#algorithm, ChecksumType: 'FULL_OBJECT' };
    const creation = this.#requestOf('CreateMultipartUpload', checksum, 'auto');
    // The signal does not interrupt an attempt, because only its reply says which upload to abort.
    const created = await this.#upload.send({ ...creation, outlivesSignal: true, isPreparation: true });
    const { UploadId } = created.result;
    try {
      const completed = await this.#complete(UploadId, await this.#sendParts(UploadId, first, rest));
      if (completed.headers[REPLAYED_HEADER.toLowerCase()] !== undefined) await this.#abort(UploadId);
      const result = membersOf(operations.PutObject.reply, { ...created.result, ...completed.result });
      return {
        result,
        headers: completed.headers,
        warnings: mergedWarnings(this.#warnings, completed.warnings),
      };
    } catch (error) {
      if (await this.#abort(UploadId)) throw error;
      throw withRemark(s3ErrorOf(error), `The multipart upload ${String(UploadId)} could not be aborted.`);
    }
  }

  /** A single request is refused before its body is sent. A repetition must get the first reply instead. */
  async #checkConditions(): Promise<void> {
    const { IfMatch, IfNoneMatch } = this.#given;
    if ((IfMatch ?? IfNoneMatch) === undefined || this.#upload.isKeyed) return;
    await this.#upload.send(this.#requestOf('HeadObject', {})).catch((error: unknown) => {
      const { code, status, fields } = s3ErrorOf(error);
      if (code === 'NotModified')
        throw new S3Error('PreconditionFailed', undefined, {
          fields: { ...fields, Condition: 'If-None-Match' },
        });
      // The completion decides in all other cases, such as that of a caller who may not read the object.
      if (['PreconditionFailed', 'RequestCanceled', 'ValidationError'].includes(code) || status >= 500)
        throw error;
    });
  }

  async #sendParts(UploadId: unknown, first: Uint8Array, rest: Parts): Promise<object[]> {
    const listed: object[] = [];
    const checksum = `Checksum${this.#algorithm}`;
    for (let part: Part = { value: first }; ; part = await rest.next()) {
      const PartNumber = listed.length + 1;
      // The caller's digests are those of the whole object.
      const own = { ChecksumAlgorithm: this.#algorithm, [checksum]: undefined, ContentMD5: undefined };
      const request = this.#requestOf('UploadPart', { UploadId, PartNumber, ...own });
      const source = sourceOf(part.value, undefined);
      const { result, warnings } = await this.#upload.send({ ...request, source, isPreparation: true });
      this.hasStoredPart = true;
      listed.push({ PartNumber, ETag: result['ETag'], [checksum]: result[checksum] });
      this.#warnings = mergedWarnings(this.#warnings, warnings);
      this.#lengthBytes += part.value.length;
      this.#md5?.update(part.value);
      this.#sha256?.update(part.value);
      if (part.done === true) return listed;
    }
  }

  async #complete(UploadId: unknown, Parts: readonly object[]): Promise<Answer> {
    const { request, send } = this.#upload;
    if (this.#md5 !== undefined && this.#md5.digest('base64') !== this.#given['ContentMD5'])
      throw new S3Error('BadDigest');
    const whole = {
      UploadId,
      MultipartUpload: { Parts },
      ChecksumType: 'FULL_OBJECT',
      MpuObjectSize: this.#lengthBytes,
      FullObjectMD5: this.#given['SkipMD5'] !== true || this.#md5 !== undefined,
    };
    const key = this.#upload.isKeyed ? request.options.idempotencyKey : 'auto';
    const completion = this.#requestOf('CompleteMultipartUpload', whole, key);
    if (this.#sha256 === undefined) return send(completion);
    const put = {
      PutObjectParameters: JSON.stringify(this.#given),
      PutObjectSHA256: this.#sha256.digest('base64'),
    };
    return send({ ...completion, parameters: { ...completion.parameters, ...put } });
  }

  /** Resolves with false if the upload may remain. */
  #abort(UploadId: unknown): Promise<boolean> {
    const request = this.#requestOf('AbortMultipartUpload', { UploadId });
    return this.#upload.send({ ...request, options: {}, attempts: ABORT_ATTEMPTS }).then(
      () => true,
      (error: unknown) => s3ErrorOf(error).status === 404,
    );
  }

  /** A request with those of the caller's members that the operation has. All of them can be repeated. */
  #requestOf(name: OperationName, own: Members, idempotencyKey?: string): Request {
    const { idempotencyKey: _key, ...options } = this.#upload.request.options;
    return {
      name,
      parameters: { ...membersOf(operations[name].request, this.#given), ...own },
      options: { ...options, ...(idempotencyKey !== undefined && { idempotencyKey }) },
      isRepeatable: true,
    };
  }
}

function has({ parts }: AnyShape, member: string): boolean {
  return Object.hasOwn(parts.members ?? {}, member);
}

function membersOf(shape: AnyShape, all: Members): Members {
  return Object.fromEntries(Object.entries(all).filter(([member]) => has(shape, member)));
}

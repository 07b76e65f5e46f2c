// A download that resumes after its stream fails. It requests the remaining range with If-Match on the ETag
// of the first reply, so that bytes of two versions are never joined.
//
// Invariants:
//   1. Each byte is delivered once, in order. If the object was replaced, the download continues from its
//      version id, or fails with the original error if that version is gone.
//   2. Unless `verify` is off, a whole object is checked against its full-object CRC32C or the digest in
//      its ETag, if it has one, before the iteration ends.

import { collect, type OutgoingBody } from '../../base/core/body.ts';
import { s3ErrorOf } from '../../contracts/s3-error-of.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { digestInEtag } from '../../base/core/etag.ts';
import { createDigest, type Digest } from '../../base/platform/digests.ts';
import type { CallReply } from './call.ts';
import type { Retry } from './retry.ts';

/** A body that can be consumed once, either by iterating it or by reading it whole. */
export interface ReceivedBody extends AsyncIterable<Uint8Array> {
  readonly lengthBytes: number;
  /** Reads the whole body. Refuses more than `limitBytes` (default: 64 MiB). */
  bytes(limitBytes?: number): Promise<Buffer>;
  text(limitBytes?: number): Promise<string>;
}

type BodyReply = CallReply & { readonly body: OutgoingBody };

export interface ResumeParts {
  readonly first: BodyReply;
  readonly parameters: Readonly<Record<string, unknown>>;
  readonly verify: boolean;
  readonly retry: Retry;
  /** The same request with more parameters. */
  readonly fetch: (more: Readonly<Record<string, unknown>>) => Promise<CallReply>;
}

const WHOLE_BYTES_MAX = 64 * 1024 * 1024;
const RANGE_PATTERN = /^bytes (\d+)-(\d+)\//;

export function resumingBody(parts: ResumeParts): ReceivedBody {
  const { lengthBytes } = parts.first.body;
  const whole = (limitBytes: number): Promise<Buffer> => collect(read(parts), limitBytes);
  return {
    lengthBytes,
    [Symbol.asyncIterator]: () => read(parts),
    bytes: (limitBytes = WHOLE_BYTES_MAX) => whole(limitBytes),
    text: async (limitBytes = WHOLE_BYTES_MAX) => (await whole(limitBytes)).toString('utf8'),
  };
}

async function* read(parts: ResumeParts): AsyncGenerator<Uint8Array> {
  const { first, retry } = parts;
  const expected = parts.verify ? await expectationOf(parts) : undefined;
  let body = first.body;
  let received = 0;
  for (;;) {
    try {
      for await (const piece of body.bytes) {
        received += piece.length;
        retry.progressed();
        expected?.digest.update(piece);
        yield piece;
      }
      break;
    } catch (error) {
      await retry.again(s3ErrorOf(error), true);
      if (received === first.body.lengthBytes) break;
      body = await refetch(parts, received, error);
    }
  }
  if (expected === undefined || expected.digest.finish().equals(expected.value)) return;
  throw new S3Error(
    'BadDigest',
    'The object that arrived does not have the checksum of the object that was stored.',
  );
}

async function refetch(parts: ResumeParts, received: number, cause: unknown): Promise<OutgoingBody> {
  const { first, fetch, retry } = parts;
  const start = startOf(first.result) + received;
  const end = startOf(first.result) + first.body.lengthBytes - 1;
  // A request may name a part or a range, but not both.
  const rest = { PartNumber: undefined, Range: `bytes=${start}-${end}`, IfMatch: first.result['ETag'] };
  let version = {};
  for (;;) {
    try {
      const { body } = await fetch({ ...rest, ...version });
      if (body?.lengthBytes === end - start + 1) return body;
      await body?.bytes[Symbol.asyncIterator]().return?.();
      throw s3ErrorOf(cause);
    } catch (error) {
      const failure = s3ErrorOf(error);
      if (failure.code !== 'PreconditionFailed' && failure.code !== 'NoSuchKey') {
        await retry.again(failure, true);
        continue;
      }
      // The object was replaced, but the original may still exist as a version. Without versioning, the rest
      // is gone.
      const { VersionId } = first.result;
      if (VersionId === undefined || 'VersionId' in version) throw s3ErrorOf(cause);
      version = { VersionId };
    }
  }
}

/** Where in the object the body begins. */
function startOf(result: Readonly<Record<string, unknown>>): number {
  const { ContentRange: text } = result;
  const range = typeof text === 'string' ? RANGE_PATTERN.exec(text) : null;
  return range === null ? 0 : Number(range[1]);
}

/** The digest that a whole object must have, if the reply includes one. */
async function expectationOf({
  first: { result, body },
  parameters,
}: ResumeParts): Promise<{ digest: Digest; value: Buffer } | undefined> {
  // A whole object with a CRC ETag has a `ContentRange` too (service/objects/skip-md5.ts).
  const asksForRange = (parameters['Range'] ?? parameters['PartNumber']) !== undefined;
  if (asksForRange && result['ContentRange'] !== undefined) return undefined;
  const crc = result['ChecksumCRC32C'];
  if (typeof crc === 'string' && result['ChecksumType'] === 'FULL_OBJECT')
    return { digest: await createDigest('crc32c'), value: Buffer.from(crc, 'base64') };
  // The entity tag of an object under SSE-C or SSE-KMS is no digest of its body.
  const isPlain = result['SSECustomerAlgorithm'] === undefined && result['SSEKMSKeyId'] === undefined;
  const claim = isPlain
    ? digestInEtag(String(result['ETag']).replaceAll('"', ''), body.lengthBytes)
    : undefined;
  return claim && { digest: await createDigest(claim.algorithm), value: Buffer.from(claim.digest) };
}

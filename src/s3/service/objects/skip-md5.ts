// Decides whether a PutObject with `SkipMD5` gets an ETag of its CRC64NVME (core/etag.ts) instead of an MD5,
// and keeps such objects readable for the client library of earlier versions.

import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import type { ObjectRecord } from '../../../contracts/records.ts';
import type { IncomingBody } from '../../../base/core/body.ts';
import { digestInEtag } from '../../../base/core/etag.ts';
import { invalidRequest } from '../../../contracts/s3-errors.ts';
import { sentDigest } from './checksums.ts';

/**
 * The ETag stays an MD5 if the request has one to verify anyway. An empty body keeps its MD5, because
 * `withWholeRange` has no range for it.
 */
export function withMd5Choice(request: Readonly<RequestOf<'PutObject'>>, body: IncomingBody): IncomingBody {
  if (request.SkipMD5 !== true) return body;
  if (sentDigest(request) !== 'crc64nvme')
    throw invalidRequest('SkipMD5 needs a CRC64NVME checksum. Add ChecksumCRC64NVME, or leave SkipMD5 out.');
  if (request.ContentMD5 !== undefined || body.lengthBytes === 0) return body;
  return { skipsMd5: true, ...body };
}

/**
 * The client library of earlier versions compares a download with its ETag as an MD5, unless the reply has a
 * `ContentRange`. A caller that is not a gateway therefore gets a whole object with a CRC ETag as a range.
 */
export function withWholeRange(
  reply: ReplyOf<'HeadObject'>,
  { etag, size }: Pick<ObjectRecord, 'etag' | 'size'>,
  { context }: OperationCall,
): ReplyOf<'HeadObject'> {
  if (context.origin !== undefined || reply.ContentRange !== undefined || size === 0) return reply;
  if (digestInEtag(etag, size)?.algorithm !== 'crc64nvme') return reply;
  return { ...reply, ContentRange: `bytes 0-${size - 1}/${size}` };
}

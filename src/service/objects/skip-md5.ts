// Decides whether a PutObject with `SkipMD5` gets an ETag of its CRC64NVME (core/etag.ts) instead of an MD5.

import type { RequestOf } from '../../contracts/operations.ts';
import type { IncomingBody } from '../../core/body.ts';
import { invalidRequest, type ServiceParts } from '../handler.ts';
import { sentDigest } from './checksums.ts';

/**
 * The ETag stays an MD5 if the request has one to verify anyway. It also does while a node of an earlier
 * version is a member, because that node would replicate the object with its ETag as `Content-MD5`.
 */
export function withMd5Choice(
  parts: ServiceParts,
  request: Readonly<RequestOf<'PutObject'>>,
  body: IncomingBody,
): IncomingBody {
  if (request.SkipMD5 !== true) return body;
  if (sentDigest(request) !== 'crc64nvme')
    throw invalidRequest('SkipMD5 needs a CRC64NVME checksum. Add ChecksumCRC64NVME, or leave SkipMD5 out.');
  if (request.ContentMD5 !== undefined || parts.nodesKnowCrcEtags?.() === false) return body;
  return { skipsMd5: true, ...body };
}

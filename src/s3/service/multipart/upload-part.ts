// Handles UploadPart and UploadPartCopy, which store one part from a request body or from an existing object.

import { OBJECT_SIZE_HEADER } from '../../../contracts/access-log.ts';
import { parseCopyRange } from '../../../contracts/copy-source.ts';
import { PART_BYTES_MAX } from '../../../base/core/limits.ts';
import { authorizeBucket } from '../access/access.ts';
import { encryptionOf, partKeyErrorOf, partKeyOf } from '../encryption/customer-key.ts';
import type { ServiceParts, TypedHandler } from '../handler.ts';
import { locateUpload, noSuchUpload, requirePartNumber, uploadPermit } from './upload-locator.ts';
import { digestMissing, isUnfitForLock } from '../object-lock/object-lock.ts';
import { checksumDiffersError, checksumFieldsOf, sentDigest } from '../objects/checksums.ts';
import { authorizeCopySource, sourceErrorOf, sourceVersionOf } from '../objects/copy-source.ts';
import { entityTooLarge, requestBody, writeWarnings } from '../objects/put-object.ts';
import { quoted } from '../reading/object-reading.ts';

export function uploadPart(parts: ServiceParts): TypedHandler<'UploadPart'> {
  return async (request, call) => {
    requirePartNumber(request.PartNumber);
    const body = requestBody(request, call, PART_BYTES_MAX);
    const upload = await locateUpload(parts, call, request, 's3:PutObject');
    const key = partKeyOf(upload.bucket, request);
    const number = request.PartNumber;
    const checksum = sentDigest(request);
    const part = {
      ...upload,
      ...key,
      ...uploadPermit(parts, call, upload),
      ...(checksum && { checksum }),
      isUnfitForLock: isUnfitForLock(parts, request, body),
      number,
      requestId: call.context.requestId,
    };
    const outcome = await parts.multipart.uploadPart(part, body, call.signal);
    if (outcome.kind === 'no-such-upload') throw noSuchUpload(request.UploadId);
    if (outcome.kind === 'checksum-differs') throw checksumDiffersError(outcome);
    if (outcome.kind === 'digest-missing') throw digestMissing('Put Part');
    if (outcome.kind !== 'stored') throw partKeyErrorOf(outcome.kind);
    const { part: stored } = outcome;
    const encryption = encryptionOf({ ...key, ...outcome }, request);
    const result = { ETag: quoted(stored.etag), ...checksumFieldsOf(stored), ...encryption };
    return { result, headers: writeWarnings(outcome) };
  };
}

export function uploadPartCopy(parts: ServiceParts): TypedHandler<'UploadPartCopy'> {
  return async (request, call) => {
    requirePartNumber(request.PartNumber);
    const range = parseCopyRange(request.CopySourceRange);
    // Check both permissions before revealing anything about the upload, and the write permission before
    // revealing anything about the source.
    await authorizeBucket(parts, call, request, 's3:PutObject');
    const entered = await authorizeCopySource(parts, call, request);
    const upload = await locateUpload(parts, call, request, 's3:PutObject');
    const key = partKeyOf(upload.bucket, request);
    const source = range === undefined ? entered : { ...entered, range };
    const number = request.PartNumber;
    const { requestId } = call.context;
    const part = { ...upload, ...key, ...uploadPermit(parts, call, upload), number, requestId };
    const outcome = await parts.multipart.uploadPartCopy(part, source, call.signal);
    switch (outcome.kind) {
      case 'stored': {
        const { etag, modified } = outcome.part;
        const CopyPartResult = {
          ETag: quoted(etag),
          LastModified: modified,
          ...checksumFieldsOf(outcome.part),
        };
        const version = outcome.source === undefined ? {} : sourceVersionOf(outcome.source, source);
        const result = { CopyPartResult, ...encryptionOf({ ...key, ...outcome }, request), ...version };
        return {
          result,
          headers: { [OBJECT_SIZE_HEADER]: String(outcome.part.size), ...writeWarnings(outcome) },
        };
      }
      case 'no-such-upload':
        throw noSuchUpload(request.UploadId);
      case 'too-large':
        throw entityTooLarge(outcome.sizeBytes, PART_BYTES_MAX);
      case 'source':
        throw sourceErrorOf(outcome, request);
      default:
        throw partKeyErrorOf(outcome.kind);
    }
  };
}

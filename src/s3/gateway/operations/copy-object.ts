// Handles CopyObject and UploadPartCopy.

import { invalidSource, parseCopyRange, parseCopySource } from '../../../contracts/copy-source.ts';
import { STORED_HEADERS } from '../../../contracts/members.ts';
import type { RequestOf } from '../../../contracts/operations.ts';
import { isReadableBucketName } from '../../../contracts/snapshot-buckets.ts';
import { declaredReply } from '../declared-operation.ts';
import { readFields } from '../field-codec.ts';
import type { GatewayReply, GatewayRequest } from '../operation.ts';
import { checkKey } from '../request-target.ts';

/** The fields that a copy inherits from its source, unless the request says REPLACE. */
const OF_SOURCE: ReadonlySet<string> = new Set(['Metadata', ...STORED_HEADERS.map(([field]) => field)]);

export async function copyObject(request: GatewayRequest): Promise<GatewayReply> {
  const fields = readFields(request, 'CopyObject');
  const { result } = await request.call('CopyObject', {
    ...(fields.MetadataDirective === 'REPLACE' ? fields : withoutProperties(fields)),
    CopySource: checkedSource(fields.CopySource),
    TaggingDirective: fields.TaggingDirective ?? 'COPY',
  });
  return declaredReply('CopyObject', result);
}

function withoutProperties(fields: RequestOf<'CopyObject'>): RequestOf<'CopyObject'> {
  return Object.fromEntries(
    Object.entries(fields).filter(([name]) => !OF_SOURCE.has(name)),
  ) as RequestOf<'CopyObject'>;
}

export async function uploadPartCopy(request: GatewayRequest): Promise<GatewayReply> {
  const fields = readFields(request, 'UploadPartCopy');
  parseCopyRange(fields.CopySourceRange);
  const CopySource = checkedSource(fields.CopySource);
  const { result } = await request.call('UploadPartCopy', { ...fields, CopySource });
  return declaredReply('UploadPartCopy', result);
}

/**
 * Converts the header to the form that messages use. AWS decodes a plus as a space, but messages keep it
 * literal.
 */
function checkedSource(header: string | undefined): string {
  // An empty header is treated as absent.
  const source = (header ?? '').replaceAll('+', '%20');
  const { bucketName, key } = parseCopySource(source);
  if (!isReadableBucketName(bucketName)) throw invalidSource('Invalid copy source bucket name', source);
  checkKey(key);
  return source;
}

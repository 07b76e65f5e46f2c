// Handles GetBucketPolicy and PutBucketPolicy, whose body is the JSON policy itself.

import { S3Error } from '../../contracts/s3-errors.ts';
import { bodyOf } from '../../core/body.ts';
import { BUCKET_POLICY_BYTES_MAX } from '../../core/limits.ts';
import { readFields } from '../field-codec.ts';
import type { GatewayReply, GatewayRequest } from '../operation.ts';

const BYTE_ORDER_MARK_BYTES = 3;

export async function getBucketPolicy(request: GatewayRequest): Promise<GatewayReply> {
  const { result } = await request.call('GetBucketPolicy', readFields(request, 'GetBucketPolicy'));
  const text = Buffer.from(result.Policy);
  const headers = { 'Content-Type': 'application/json', 'Content-Length': String(text.length) };
  return { status: 200, headers, stream: bodyOf(text) };
}

export async function putBucketPolicy(request: GatewayRequest): Promise<GatewayReply> {
  const text = await request.text('PutBucketPolicy', 'MalformedPolicy', {
    limitBytes: BUCKET_POLICY_BYTES_MAX + BYTE_ORDER_MARK_BYTES,
    tooLong,
  });
  if (text === '')
    throw new S3Error('MalformedPolicy', "Policies must be valid JSON and the first byte must be '{'");
  if (Buffer.byteLength(text) > BUCKET_POLICY_BYTES_MAX) throw tooLong();
  await request.call('PutBucketPolicy', { ...readFields(request, 'PutBucketPolicy'), Policy: text });
  return { status: 204 };
}

function tooLong(): S3Error {
  return new S3Error('MalformedPolicy', 'The policy exceeds the maximum allowed document size.');
}

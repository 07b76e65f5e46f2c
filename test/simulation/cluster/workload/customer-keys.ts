// Adds a customer key (SSE-C) to every request for an object whose prefix has a mark. The prefix decides the key.

import { createHash } from 'node:crypto';
import type { OperationName } from '../../../../src/contracts/operations.ts';

export const CUSTOMER_KEY_MARK = '-secret';
const MARKED = new RegExp(`\\d+${CUSTOMER_KEY_MARK}/`);
const NEEDING_KEY: readonly OperationName[] = [
  'PutObject',
  'CopyObject',
  'GetObject',
  'HeadObject',
  'CreateMultipartUpload',
  'UploadPart',
  'UploadPartCopy',
  'CompleteMultipartUpload',
];

export function hasCustomerKey(key: string): boolean {
  return MARKED.test(key);
}

export function withCustomerKeys(
  name: OperationName,
  request: { Key?: string; CopySource?: string },
): object {
  if (!NEEDING_KEY.includes(name)) return request;
  return { ...request, ...keyMembersOf('', request.Key), ...keyMembersOf('CopySource', request.CopySource) };
}

export function keyMembersOf(role: string, path = ''): object {
  const [prefix] = MARKED.exec(path) ?? [];
  if (prefix === undefined) return {};
  const key = Buffer.alloc(32, prefix);
  return {
    [`${role}SSECustomerAlgorithm`]: 'AES256',
    [`${role}SSECustomerKey`]: key.toString('base64'),
    [`${role}SSECustomerKeyMD5`]: createHash('md5').update(key).digest('base64'),
  };
}

// Verifies the HMAC-SHA256 signatures of Signature Version 4.

import { createHmac, timingSafeEqual } from 'node:crypto';

export const SIGNATURE_PATTERN = /^[0-9a-f]{64}$/;

/** Whether `signature` is the HMAC of `text` in lower-case hex. It compares in constant time. */
export function isHmacOf(key: Uint8Array, text: string, signature: string): boolean {
  if (!SIGNATURE_PATTERN.test(signature)) return false;
  return timingSafeEqual(createHmac('sha256', key).update(text).digest(), Buffer.from(signature, 'hex'));
}

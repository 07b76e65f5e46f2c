// Verifies HMAC-SHA256 signatures (RFC 2104) with two one-shot digests in reused memory.
//
// `createHmac` builds a stream and an OpenSSL context for every call. That takes only microseconds in a loop,
// but it makes the small reads of a running cluster about a tenth more expensive.

import { hash, timingSafeEqual } from 'node:crypto';
import { assert } from '../base/core/assert.ts';

const BLOCK_BYTES = 64;
const DIGEST_BYTES = 32;
const INNER_PAD = 0x36;
const OUTER_PAD = 0x5c;
/** A UTF-16 unit takes at most three bytes in UTF-8. */
const BYTES_PER_UNIT_MAX = 3;
export const SIGNATURE_PATTERN = /^[0-9a-f]{64}$/;

/** Has room for the string to sign of a request or a chunk. The policy of a form may need more. */
const usualInner = Buffer.alloc(2048);
const outer = Buffer.alloc(BLOCK_BYTES + DIGEST_BYTES);
const expected = Buffer.alloc(2 * DIGEST_BYTES);
const given = Buffer.alloc(2 * DIGEST_BYTES);

/** Whether `signature` is the HMAC of `text` in lower-case hex. It compares in constant time. */
export function isHmacOf(key: Uint8Array, text: string, signature: string): boolean {
  assert(key.length <= BLOCK_BYTES, 'a signing key fits into one block');
  if (!SIGNATURE_PATTERN.test(signature)) return false;
  const bytesMax = BLOCK_BYTES + BYTES_PER_UNIT_MAX * text.length;
  const inner = bytesMax <= usualInner.length ? usualInner : Buffer.alloc(bytesMax);
  for (let at = 0; at < BLOCK_BYTES; at += 1) {
    const byte = at < key.length ? (key[at] ?? 0) : 0;
    inner[at] = byte ^ INNER_PAD;
    outer[at] = byte ^ OUTER_PAD;
  }
  const end = BLOCK_BYTES + inner.write(text, BLOCK_BYTES);
  outer.write(hash('sha256', inner.subarray(0, end), 'binary'), BLOCK_BYTES, 'latin1');
  expected.write(hash('sha256', outer, 'hex'), 'latin1');
  given.write(signature, 'latin1');
  return timingSafeEqual(expected, given);
}

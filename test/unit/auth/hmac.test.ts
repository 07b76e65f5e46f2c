// The verifier accepts exactly the HMAC that OpenSSL computes.

import { createHmac } from 'node:crypto';
import { expect, test } from '@jest/globals';
import { isHmacOf } from '../../../src/auth/hmac.ts';
import fc from '../../support/fast-check.ts';

const keys = fc.uint8Array({ minLength: 1, maxLength: 64 });
// The long ones are around the size of the reused buffer.
const texts = fc.oneof(
  fc.string({ unit: 'binary' }),
  fc.integer({ min: 650, max: 700 }).map((length) => '€'.repeat(length)),
);
const hmacOf = (key, text) => createHmac('sha256', key).update(text).digest('hex');

test('accepts the signature of a text, and not that of the call before', () => {
  fc.assert(
    fc.property(keys, texts, (key, text) => {
      const signature = hmacOf(key, text);
      expect(isHmacOf(key, text, signature)).toBe(true);
      expect(isHmacOf(key, `${text}x`, signature)).toBe(false);
      expect(isHmacOf(key.with(0, key[0] ^ 1), text, signature)).toBe(false);
    }),
  );
});

test('refuses a signature that is shortened, extended or in upper case', () => {
  const key = Buffer.alloc(32, 1);
  const signature = hmacOf(key, 'text');
  expect(isHmacOf(key, 'text', signature)).toBe(true);
  for (const other of ['', signature.slice(0, -1), `${signature}0`, signature.toUpperCase()])
    expect(isHmacOf(key, 'text', other)).toBe(false);
});

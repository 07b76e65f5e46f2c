// Encrypts bytes with AES-256-GCM under a random nonce. The format is nonce:12 ‖ ciphertext ‖ tag:16.

import { createCipheriv, createDecipheriv, type KeyObject } from 'node:crypto';
import type { Random } from './random.ts';

const CIPHER = 'aes-256-gcm';
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

/** Encrypts the concatenation of `plain`. */
export function encryptBytes(
  key: Uint8Array,
  plain: readonly Uint8Array[],
  associated: Uint8Array,
  random: Random,
): Buffer {
  const nonce = random.bytes(NONCE_BYTES);
  const cipher = createCipheriv(CIPHER, key, nonce, { authTagLength: TAG_BYTES }).setAAD(associated);
  const parts = plain.map((part) => cipher.update(part));
  return Buffer.concat([nonce, ...parts, cipher.final(), cipher.getAuthTag()]);
}

/** Undefined if the bytes were changed, or were encrypted with another key or other associated data. */
export function decryptBytes(key: Uint8Array, encrypted: Buffer, associated: Uint8Array): Buffer | undefined {
  return openSealed(key, encrypted.subarray(0, NONCE_BYTES), associated, encrypted.subarray(NONCE_BYTES));
}

/** Opens `ciphertext ‖ tag`; nothing is released before the tag was verified. */
export function openSealed(
  key: KeyObject | Uint8Array,
  nonce: Uint8Array,
  context: Uint8Array,
  sealed: Uint8Array,
): Buffer | undefined {
  const tagAt = sealed.length - TAG_BYTES;
  if (tagAt < 0) return undefined;
  const decipher = createDecipheriv(CIPHER, key, nonce, { authTagLength: TAG_BYTES });
  decipher.setAAD(context);
  decipher.setAuthTag(sealed.subarray(tagAt));
  const plain = decipher.update(sealed.subarray(0, tagAt));
  try {
    decipher.final();
    return plain;
  } catch {
    // OpenSSL's only word for a wrong tag is an exception without a code.
    return undefined;
  }
}

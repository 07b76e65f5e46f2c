// Encrypts bytes with AES-256-GCM under a random nonce. The format is nonce:12 ‖ ciphertext ‖ tag:16.

import { createCipheriv, createDecipheriv } from 'node:crypto';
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
  if (encrypted.length < NONCE_BYTES + TAG_BYTES) return undefined;
  const nonce = encrypted.subarray(0, NONCE_BYTES);
  const decipher = createDecipheriv(CIPHER, key, nonce, { authTagLength: TAG_BYTES });
  decipher.setAAD(associated).setAuthTag(encrypted.subarray(-TAG_BYTES));
  const plain = decipher.update(encrypted.subarray(NONCE_BYTES, -TAG_BYTES));
  try {
    decipher.final();
    return plain;
  } catch {
    return undefined; // the tag does not match
  }
}

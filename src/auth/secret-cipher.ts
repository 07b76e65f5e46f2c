// Encrypts the secrets that the cluster stores, under a key that only its nodes can derive.
//
// The format is base64(nonce 12 B ‖ AES-256-GCM ciphertext ‖ tag 16 B). The name of the secret is the
// associated data, so one ciphertext cannot be substituted for another.

import { createCipheriv, createDecipheriv } from 'node:crypto';
import type { Random } from '../platform/random.ts';

const CIPHER = 'aes-256-gcm';
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

export class SecretCipher {
  readonly #key: Uint8Array;

  /** Keeps the 32 bytes of `key`. */
  constructor(key: Uint8Array) {
    this.#key = key;
  }

  encrypt(name: string, secret: string, random: Random): string {
    const nonce = random.bytes(NONCE_BYTES);
    const cipher = createCipheriv(CIPHER, this.#key, nonce, { authTagLength: TAG_BYTES });
    cipher.setAAD(Buffer.from(name));
    return Buffer.concat([
      nonce,
      cipher.update(secret, 'utf8'),
      cipher.final(),
      cipher.getAuthTag(),
    ]).toString('base64');
  }

  /** Undefined: encrypted under another key or name, or changed since. */
  decrypt(name: string, encrypted: string): string | undefined {
    const bytes = Buffer.from(encrypted, 'base64');
    if (bytes.length < NONCE_BYTES + TAG_BYTES) return undefined;
    const tagAt = bytes.length - TAG_BYTES;
    const options = { authTagLength: TAG_BYTES };
    const decipher = createDecipheriv(CIPHER, this.#key, bytes.subarray(0, NONCE_BYTES), options);
    decipher.setAAD(Buffer.from(name));
    decipher.setAuthTag(bytes.subarray(tagAt));
    try {
      return Buffer.concat([
        decipher.update(bytes.subarray(NONCE_BYTES, tagAt)),
        decipher.final(),
      ]).toString();
    } catch {
      return undefined; // the tag does not fit
    }
  }
}

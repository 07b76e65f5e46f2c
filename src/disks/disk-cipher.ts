// Encrypts what a disk carries besides shards, so that a discarded disk reveals no names or keys.
//
// The format is nonce:12 ‖ AES-256-GCM ‖ tag:16, under a key that is derived from the cluster key.

import { createCipheriv, createDecipheriv } from 'node:crypto';
import { deriveSecret } from '../platform/master-key.ts';
import type { Random } from '../platform/random.ts';

const CIPHER = 'aes-256-gcm';
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

export class DiskCipher {
  readonly #key: Buffer;

  constructor(clusterKey: Uint8Array) {
    this.#key = deriveSecret(clusterKey, 'disk metadata v1');
  }

  encrypt(plain: readonly Uint8Array[], associated: Uint8Array, random: Random): Buffer {
    const nonce = random.bytes(NONCE_BYTES);
    const cipher = createCipheriv(CIPHER, this.#key, nonce).setAAD(associated);
    const parts = plain.map((part) => cipher.update(part));
    return Buffer.concat([nonce, ...parts, cipher.final(), cipher.getAuthTag()]);
  }

  /** Undefined if the bytes were changed, or were encrypted under another key or for another place. */
  decrypt(encrypted: Buffer, associated: Uint8Array): Buffer | undefined {
    if (encrypted.length < NONCE_BYTES + TAG_BYTES) return undefined;
    const nonce = encrypted.subarray(0, NONCE_BYTES);
    const decipher = createDecipheriv(CIPHER, this.#key, nonce, { authTagLength: TAG_BYTES });
    decipher.setAAD(associated).setAuthTag(encrypted.subarray(-TAG_BYTES));
    const plain = decipher.update(encrypted.subarray(NONCE_BYTES, -TAG_BYTES));
    try {
      decipher.final();
      return plain;
    } catch {
      return undefined; // the tag does not match
    }
  }
}

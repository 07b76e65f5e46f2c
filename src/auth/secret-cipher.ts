// Encrypts the secrets that the cluster stores, under a key that only its nodes can derive.
//
// The format is base64(nonce 12 B ‖ AES-256-GCM ciphertext ‖ tag 16 B). The name of the secret is the
// associated data, so one ciphertext cannot be substituted for another.

import { decryptBytes, encryptBytes } from '../base/platform/aes-gcm.ts';
import type { Random } from '../base/platform/random.ts';

export class SecretCipher {
  readonly #key: Uint8Array;

  /** Keeps the 32 bytes of `key`. */
  constructor(key: Uint8Array) {
    this.#key = key;
  }

  encrypt(name: string, secret: string, random: Random): string {
    return encryptBytes(this.#key, [Buffer.from(secret)], Buffer.from(name), random).toString('base64');
  }

  /** Returns undefined if the text was changed, or was encrypted under another key or name. */
  decrypt(name: string, encrypted: string): string | undefined {
    return decryptBytes(this.#key, Buffer.from(encrypted, 'base64'), Buffer.from(name))?.toString();
  }
}

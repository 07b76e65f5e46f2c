// Encrypts what a disk carries besides shards, so that a discarded disk reveals no names or keys.
//
// The format is that of platform/aes-gcm.ts, under a key that is derived from the cluster key.

import { decryptBytes, encryptBytes } from '../../base/platform/aes-gcm.ts';
import { deriveSecret } from '../../base/platform/master-key.ts';
import type { Random } from '../../base/platform/random.ts';

export class DiskCipher {
  readonly #key: Buffer;

  constructor(clusterKey: Uint8Array) {
    this.#key = deriveSecret(clusterKey, 'disk metadata v1');
  }

  encrypt(plain: readonly Uint8Array[], associated: Uint8Array, random: Random): Buffer {
    return encryptBytes(this.#key, plain, associated, random);
  }

  /** Undefined if the bytes were changed, or were encrypted under another key or for another place. */
  decrypt(encrypted: Buffer, associated: Uint8Array): Buffer | undefined {
    return decryptBytes(this.#key, encrypted, associated);
  }
}

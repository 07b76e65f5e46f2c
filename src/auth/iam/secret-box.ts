// Decrypts the secrets of access keys and verifies session tokens, which Spinifex protects with the shared
// master key.
//
// Spinifex publishes the formats. A secret is base64(nonce 12 B ‖ AES-256-GCM ciphertext ‖ tag 16 B) without
// associated data. A session token is stored as base64(HMAC-SHA256(master key, token)). Both use the 32 bytes
// of the key directly, without key derivation.

import { createHmac, timingSafeEqual } from 'node:crypto';
import { SecretCipher } from '../secret-cipher.ts';

const SEALED_CHARACTERS_MAX = 4096;
const BASE64 = /^[A-Za-z0-9+/]+={0,2}$/;

export class SecretBox {
  readonly #key: Buffer;

  /** Keeps a copy of the 32 bytes of `key`. */
  constructor(key: Uint8Array) {
    this.#key = Buffer.from(key);
  }

  /** Decrypts a secret. Returns undefined if it is malformed, empty or encrypted with another key. */
  open(sealed: string): string | undefined {
    if (sealed.length > SEALED_CHARACTERS_MAX || !BASE64.test(sealed)) return undefined;
    const secret = new SecretCipher(this.#key).decrypt('', sealed);
    return secret === '' ? undefined : secret;
  }

  /** Checks in constant time whether `mark` is the HMAC of a session token. */
  marks(token: string, mark: string): boolean {
    const expected = createHmac('sha256', this.#key).update(token).digest();
    const given = Buffer.from(mark, 'base64');
    return given.length === expected.length && timingSafeEqual(given, expected);
  }
}

// Parses a JSON Web Key Set, and keeps the public keys that can verify signatures.

import { createPublicKey, type JsonWebKey } from 'node:crypto';
import { badAnswer, parseJsonObject, type JsonObject } from './provider-http.ts';
import { isObject } from '../../contracts/stored-fields.ts';

const KEYS_MAX = 200;
const RSA_BITS_MIN = 2048;
const CURVES: ReadonlySet<unknown> = new Set(['P-256', 'P-384', 'P-521', 'Ed25519']);

export interface KeySet {
  readonly keys: JsonObject[];
}

/** Keys for encryption, weak keys and keys of unknown types are left out, as RFC 7517 asks. */
export function parseKeySet(text: string): KeySet {
  const { keys } = parseJsonObject(text, 'the key set');
  if (!Array.isArray(keys) || !keys.every(isObject)) throw badAnswer('the key set has no list "keys"');
  if (keys.length > KEYS_MAX) throw badAnswer(`the key set has more than ${KEYS_MAX} keys`);
  if (keys.some((key) => 'd' in key || 'k' in key))
    throw badAnswer('the key set contains a private or symmetric key');
  return { keys: keys.filter(isSigningKey) };
}

function isSigningKey(jwk: JsonObject): boolean {
  if ((jwk['use'] ?? 'sig') !== 'sig') return false;
  try {
    const { asymmetricKeyDetails } = createPublicKey({ key: jwk as JsonWebKey, format: 'jwk' });
    return CURVES.has(jwk['crv']) || (asymmetricKeyDetails?.modulusLength ?? 0) >= RSA_BITS_MIN;
  } catch {
    return false; // Node.js does not know the type, or the key is malformed.
  }
}

// Makes an Ed25519 key of node:crypto from its 32-byte seed.

import { createPrivateKey, type KeyObject } from 'node:crypto';

/** PKCS#8 around the seed: SEQUENCE { 0, SEQUENCE { OID 1.3.101.112 }, OCTET STRING { seed } } */
const PKCS8_PREFIX = Buffer.from('302e020100300506032b657004220420', 'hex');

export function ed25519KeyOf(seed: Uint8Array): KeyObject {
  const pkcs8 = Buffer.concat([PKCS8_PREFIX, seed]);
  try {
    return createPrivateKey({ key: pkcs8, format: 'der', type: 'pkcs8' });
  } finally {
    pkcs8.fill(0);
  }
}

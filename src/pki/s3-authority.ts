// The cluster CA, which signs the S3 certificates that nodes issue for themselves. Its key is derived from
// the cluster key, like that of the NATS CA (nats-certificates.ts). It uses P-256, because browsers and older
// TLS libraries reject Ed25519.
//
// Invariant: the same cluster key always yields the same CA certificate, byte for byte, because clients store
// it and compare fingerprints.

import { createHash, createPrivateKey, createPublicKey, webcrypto } from 'node:crypto';
import { p256 } from '@noble/curves/nist.js';
import type * as x509 from '@peculiar/x509';
import { deriveSecret } from '../platform/master-key.ts';
import { caCertificatePem } from './ca-certificate.ts';
import { loadX509 } from './load-x509.ts';

export const S3_ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
/**
 * Every authority of this kind is called so, with a mark of its key behind it: a trust store may hold those
 * of several clusters.
 */
const NAME = 'Predastore cluster authority';
const MARK_LETTERS = 8;
/**
 * PKCS#8 around a P-256 key: SEQUENCE { 0, { ecPublicKey, prime256v1 }, OCTET STRING { SEQUENCE { 1, OCTET
 * STRING { key } } } }
 */
const PKCS8_PREFIX = Buffer.from(
  '3041020100301306072a8648ce3d020106082a8648ce3d030107042730250201010420',
  'hex',
);
/**
 * It vouches for the authorities that nodes made for themselves before there was a common one
 * (certificates.ts).
 */
const PATH_LENGTH = 1;
/** An uncompressed point ends the SubjectPublicKeyInfo. */
const POINT_BYTES = 65;

// A process signs once or twice. The library's table of multiples would cost more than it saves.
p256.Point.BASE.precompute(1);

export interface S3Authority {
  readonly certificate: x509.X509Certificate;
  /** Signs, and cannot be read. */
  readonly key: webcrypto.CryptoKey;
}

export async function openS3Authority(clusterKey: Uint8Array): Promise<S3Authority> {
  const { pem, pkcs8 } = deriveAuthority(clusterKey);
  try {
    const key = await webcrypto.subtle.importKey('pkcs8', pkcs8, S3_ALGORITHM, false, ['sign']);
    return { certificate: new (await loadX509()).X509Certificate(pem), key };
  } finally {
    pkcs8.fill(0);
  }
}

/** What clients of the S3 endpoints trust, as PEM. */
export function s3AuthorityPem(clusterKey: Uint8Array): Promise<string> {
  const { pem, pkcs8 } = deriveAuthority(clusterKey);
  pkcs8.fill(0);
  return Promise.resolve(pem);
}

/** Whether a certificate is that of some cluster's authority, of this key or another. */
export function isClusterAuthority(certificate: x509.X509Certificate): boolean {
  return certificate.subject.startsWith(`CN=${NAME} `);
}

export function pemOf(certificate: x509.X509Certificate): string {
  return `${certificate.toString('pem')}\n`;
}

/** The certificate and the private key of the CA. The caller zeroes the key. */
function deriveAuthority(clusterKey: Uint8Array): { readonly pem: string; readonly pkcs8: Buffer } {
  const seed = deriveSecret(clusterKey, 's3 authority v1', p256.lengths.seed);
  const secretKey = p256.utils.randomSecretKey(seed);
  try {
    const pkcs8 = Buffer.concat([PKCS8_PREFIX, secretKey]);
    const privateKey = createPrivateKey({ key: pkcs8, format: 'der', type: 'pkcs8' });
    const publicKey = createPublicKey(privateKey).export({ type: 'spki', format: 'der' });
    const mark = createHash('sha256').update(publicKey).digest('hex').slice(0, MARK_LETTERS);
    const pem = caCertificatePem({
      commonName: `${NAME} ${mark}`,
      publicKey,
      pathLength: PATH_LENGTH,
      keyIdentifier: createHash('sha1').update(publicKey.subarray(-POINT_BYTES)).digest(),
      algorithm: 'ecdsa-with-sha256',
      // The ECDSA signatures of node:crypto are random. These are deterministic (RFC 6979).
      sign: (bytes) => p256.sign(bytes, secretKey, { format: 'der' }),
    });
    return { pem, pkcs8 };
  } finally {
    for (const secret of [seed, secretKey]) secret.fill(0);
  }
}

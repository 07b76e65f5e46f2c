// The cluster CA, which signs the S3 certificates that nodes issue for themselves. Its key is derived from
// the cluster key, like that of the NATS CA (nats-certificates.ts). It uses P-256, because browsers and older
// TLS libraries reject Ed25519.
//
// Invariant: the same cluster key always yields the same CA certificate, byte for byte, because clients store
// it and compare fingerprints.

import { webcrypto } from 'node:crypto';
import { p256 } from '@noble/curves/nist.js';
import type * as x509 from '@peculiar/x509';
import { caCertificatePem } from './ca-certificate.ts';
import { loadX509 } from './load-x509.ts';
import { S3_AUTHORITY_NAME, deriveS3AuthorityKey } from './s3-trust-anchor.ts';

export const S3_ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;

// A process signs once or twice. The library's table of multiples would cost more than it saves.
p256.Point.BASE.precompute(1);

export interface S3Authority {
  readonly certificate: x509.X509Certificate;
  /** A non-extractable signing key. */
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

/** Whether a certificate is the CA of any cluster, whichever cluster key it was derived from. */
export function isClusterAuthority(certificate: x509.X509Certificate): boolean {
  return certificate.subject.startsWith(`CN=${S3_AUTHORITY_NAME} `);
}

export function pemOf(certificate: x509.X509Certificate): string {
  return `${certificate.toString('pem')}\n`;
}

/** The certificate and the private key of the CA. The caller zeroes the key. */
function deriveAuthority(clusterKey: Uint8Array): { readonly pem: string; readonly pkcs8: Buffer } {
  const { pkcs8, scalar, fields } = deriveS3AuthorityKey(clusterKey);
  // The ECDSA signatures of node:crypto are random. These are deterministic (RFC 6979).
  const sign = (bytes: Uint8Array): Uint8Array => p256.sign(bytes, scalar, { format: 'der' });
  return { pem: caCertificatePem({ ...fields, sign }), pkcs8 };
}

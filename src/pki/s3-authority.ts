// The cluster CA, which signs the S3 certificates that nodes issue for themselves. Its key is derived from
// the cluster key, like that of the NATS CA (nats-certificates.ts). It uses P-256, because browsers and older
// TLS libraries reject Ed25519.
//
// Invariant: the same cluster key always yields the same CA certificate, byte for byte, because clients store
// it and compare fingerprints.

import 'reflect-metadata';
import { createHash, createPrivateKey, createPublicKey, webcrypto, type KeyObject } from 'node:crypto';
import { p256 } from '@noble/curves/nist.js';
import * as x509 from '@peculiar/x509';
import { assert } from '../core/assert.ts';
import { deriveSecret } from '../platform/master-key.ts';

export const S3_ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
/** Ends come from the cluster's key, not from a date: RFC 5280, 4.1.2.5 has this one for "no expiry". */
const NOT_BEFORE = new Date('2000-01-01T00:00:00Z');
const NOT_AFTER = new Date('9999-12-31T23:59:59Z');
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

export interface S3Authority {
  readonly certificate: x509.X509Certificate;
  /** Signs, and cannot be read. */
  readonly key: webcrypto.CryptoKey;
}

export async function openS3Authority(clusterKey: Uint8Array): Promise<S3Authority> {
  const seed = deriveSecret(clusterKey, 's3 authority v1', p256.lengths.seed);
  const { secretKey } = p256.keygen(seed);
  const pkcs8 = Buffer.concat([PKCS8_PREFIX, secretKey]);
  const publicKey = createPublicKey(createPrivateKey({ key: pkcs8, format: 'der', type: 'pkcs8' }));
  try {
    const key = await webcrypto.subtle.importKey('pkcs8', pkcs8, S3_ALGORITHM, false, ['sign']);
    const certificate = await selfSigned(publicKey, (bytes) => p256.sign(bytes, secretKey));
    return { certificate, key };
  } finally {
    for (const secret of [seed, secretKey, pkcs8]) secret.fill(0);
  }
}

/** What clients of the S3 endpoints trust, as PEM. */
export async function s3AuthorityPem(clusterKey: Uint8Array): Promise<string> {
  return pemOf((await openS3Authority(clusterKey)).certificate);
}

/** Whether a certificate is that of some cluster's authority, of this key or another. */
export function isClusterAuthority(certificate: x509.X509Certificate): boolean {
  return certificate.subject.startsWith(`CN=${NAME} `);
}

export function pemOf(certificate: x509.X509Certificate): string {
  return `${certificate.toString('pem')}\n`;
}

/**
 * WebCrypto's ECDSA signatures are random, so that no two certificates would be the same; those of `sign` are
 * not (RFC 6979).
 */
async function selfSigned(
  publicKey: KeyObject,
  sign: (bytes: Uint8Array) => Uint8Array,
): Promise<x509.X509Certificate> {
  const spki = publicKey.export({ type: 'spki', format: 'der' });
  const mark = createHash('sha256').update(spki).digest('hex').slice(0, MARK_LETTERS);
  const name = `CN=${NAME} ${mark}`;
  const content = {
    serialNumber: '01',
    subject: name,
    issuer: name,
    notBefore: NOT_BEFORE,
    notAfter: NOT_AFTER,
    signingAlgorithm: S3_ALGORITHM,
    publicKey: spki,
    extensions: [
      new x509.BasicConstraintsExtension(true, PATH_LENGTH, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(spki, false, webcrypto),
    ],
  };
  const draft = { ...content, signature: new Uint8Array(p256.lengths.signature ?? 0).fill(1) };
  const unsigned = await x509.X509CertificateGenerator.create(draft, webcrypto);
  const signature = new Uint8Array(sign(signedPartOf(Buffer.from(unsigned.rawData))));
  return x509.X509CertificateGenerator.create({ ...content, signature }, webcrypto);
}

/** The first element of the sequence that a certificate is; both have lengths of two bytes. */
function signedPartOf(der: Buffer): Buffer {
  const [header, lengthOfTwoBytes] = [4, 0x82];
  assert(
    der[1] === lengthOfTwoBytes && der[header + 1] === lengthOfTwoBytes,
    'a certificate of 256 bytes or more',
  );
  return der.subarray(header, header + header + der.readUInt16BE(header + 2));
}

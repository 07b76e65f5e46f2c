// Derives the key and the certificate fields of the cluster's S3 CA (s3-authority.ts) with node:crypto alone.
//
// The published certificate has a deterministic signature, which needs a JavaScript library and 0.04 s of
// CPU time. TLS does not check the signature of a certificate that it trusts, so a command that only
// verifies endpoints uses the same certificate with a random signature.

import { createHash, createPrivateKey, createPublicKey, sign, type KeyObject } from 'node:crypto';
import { deriveSecret } from '../../base/platform/master-key.ts';
import { caCertificatePem, type CaCertificate } from './ca-certificate.ts';

/** A mark of the key follows this name, because a trust store may hold the CAs of several clusters. */
export const S3_AUTHORITY_NAME = 'Predastore cluster authority';
const MARK_LETTERS = 8;
/** The CA also certifies the CAs that nodes of earlier releases made for themselves (certificates.ts). */
const PATH_LENGTH = 1;
/** The order of the group of P-256. */
const ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;
const KEY_BYTES = 32;
/** Half as long again as the key, so that the reduction has no measurable bias (FIPS 186-5, A.2.1). */
const SEED_BYTES = 48;
/** An uncompressed point ends the SubjectPublicKeyInfo. */
const POINT_BYTES = 65;
/** PKCS#8: SEQUENCE { 0, { ecPublicKey, prime256v1 }, OCTET STRING { SEQUENCE { 1, key } } } */
const PKCS8_PREFIX = Buffer.from(
  '3041020100301306072a8648ce3d020106082a8648ce3d030107042730250201010420',
  'hex',
);

export interface S3AuthorityKey {
  /** The caller zeroes this, and with it `scalar`. */
  readonly pkcs8: Buffer;
  readonly scalar: Buffer;
  readonly key: KeyObject;
  readonly fields: Omit<CaCertificate, 'sign'>;
}

export function deriveS3AuthorityKey(clusterKey: Uint8Array): S3AuthorityKey {
  const seed = deriveSecret(clusterKey, 's3 authority v1', SEED_BYTES);
  const number = (BigInt(`0x${seed.toString('hex')}`) % (ORDER - 1n)) + 1n;
  seed.fill(0);
  const pkcs8 = Buffer.concat([PKCS8_PREFIX, Buffer.alloc(KEY_BYTES)]);
  const scalar = pkcs8.subarray(-KEY_BYTES);
  scalar.write(number.toString(16).padStart(2 * KEY_BYTES, '0'), 'hex');
  const key = createPrivateKey({ key: pkcs8, format: 'der', type: 'pkcs8' });
  const publicKey = createPublicKey(key).export({ type: 'spki', format: 'der' });
  const mark = createHash('sha256').update(publicKey).digest('hex').slice(0, MARK_LETTERS);
  const fields = {
    commonName: `${S3_AUTHORITY_NAME} ${mark}`,
    publicKey,
    pathLength: PATH_LENGTH,
    keyIdentifier: createHash('sha1').update(publicKey.subarray(-POINT_BYTES)).digest(),
    algorithm: 'ecdsa-with-sha256',
  } as const;
  return { pkcs8, scalar, key, fields };
}

/** For the `ca` option of a TLS client. Its fingerprint changes with every call, so do not store it. */
export function s3TrustAnchorPem(clusterKey: Uint8Array): string {
  const { pkcs8, key, fields } = deriveS3AuthorityKey(clusterKey);
  pkcs8.fill(0);
  return caCertificatePem({ ...fields, sign: (bytes) => sign('sha256', bytes, key) });
}

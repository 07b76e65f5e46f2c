// Judges whether a certificate and a private key can be used together. Starts, reloads and health checks all
// ask here, so that they cannot disagree about the same files.

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { open } from 'node:fs/promises';
import { createSecureContext } from 'node:tls';
import { invalidConfig, messageOf } from '../core/errors.ts';

/** The size limit of one file. A chain has about 10 KiB. */
const FILE_BYTES_MAX = 1024 * 1024;

export interface PairFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

/** PEM. `cert` may be followed by its chain. */
export interface CertificatePair {
  readonly cert: Buffer;
  readonly key: Buffer;
}

/** Throws `invalid-config` with both paths and the cause, unless the files hold a usable pair. */
export async function readCertificatePair({ certFile, keyFile }: PairFiles): Promise<CertificatePair> {
  try {
    const [cert, key] = await Promise.all([readLimited(certFile), readLimited(keyFile)]);
    // OpenSSL compares a key only with a certificate of the same kind, such as RSA.
    if (!new X509Certificate(cert).checkPrivateKey(createPrivateKey(key)))
      throw invalidConfig('the key does not belong to the certificate');
    // This refuses a damaged chain and a key that is too weak.
    createSecureContext({ cert, key });
    return { cert, key };
  } catch (error) {
    throw invalidConfig(`${certFile} and ${keyFile} cannot be used: ${messageOf(error)}`, error);
  }
}

async function readLimited(path: string): Promise<Buffer> {
  const file = await open(path, 'r');
  try {
    const { size } = await file.stat();
    if (size > FILE_BYTES_MAX) throw invalidConfig(`${path} is too large`);
    return await file.readFile();
  } finally {
    await file.close();
  }
}

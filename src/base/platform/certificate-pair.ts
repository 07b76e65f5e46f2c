// Judges whether a certificate and a private key can be used together. Starts, reloads and health checks all
// ask here, so that they cannot disagree about the same files.

import { createPrivateKey, type KeyObject } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { invalidConfig, messageOf } from '../core/errors.ts';
import { certificatesProblem, parsePem, pemText, readSmallFile, type Pem } from './pem.ts';

export interface PairFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

/** PEM. `cert` may be followed by its chain. */
export interface CertificatePair {
  readonly cert: Buffer;
  readonly key: Buffer;
  /** Names a part of the certificate file that is malformed. `cert` has all certificates that can be read. */
  readonly flaw?: string;
}

/** Throws `invalid-config` with both paths and the cause, unless the files hold a usable pair. */
export async function readCertificatePair({ certFile, keyFile }: PairFiles): Promise<CertificatePair> {
  try {
    const [written, key] = await Promise.all([readSmallFile(certFile), readSmallFile(keyFile)]);
    const pem = pemOf(written, 'certificate');
    const { certificates, problem } = pem;
    if (certificates.length === 0)
      throw invalidConfig(`the certificate file ${certificatesProblem(pem) ?? ''}`);
    const privateKey = privateKeyIn(key);
    // OpenSSL compares a key only with a certificate of the same kind, such as RSA.
    const place = certificates.findIndex((one) => one.checkPrivateKey(privateKey));
    if (place < 0) throw invalidConfig('the key does not belong to the certificate');
    if (place > 0)
      throw invalidConfig(`the key belongs to certificate ${place + 1} of the file, which must come first`);
    const cert = problem === undefined ? written : Buffer.from(certificates.join(''));
    // This refuses a key that is too weak.
    createSecureContext({ cert, key });
    return { cert, key, ...(problem !== undefined && { flaw: `${certFile} ${problem}` }) };
  } catch (error) {
    throw invalidConfig(`${certFile} and ${keyFile} cannot be used: ${messageOf(error)}`, error);
  }
}

/** Throws `invalid-config` if `next` is malformed and `current` is not, because its chain may lack a part. */
export function requireAsSound(next: CertificatePair, current: CertificatePair | undefined): CertificatePair {
  if (next.flaw !== undefined && current !== undefined && current.flaw === undefined)
    throw invalidConfig(next.flaw);
  return next;
}

function privateKeyIn(file: Buffer): KeyObject {
  const {
    keys: [block],
    problem = 'has no private key in PEM format',
  } = pemOf(file, 'key');
  if (block === undefined) throw invalidConfig(`the key file ${problem}`);
  if (/^-----BEGIN ENCRYPTED|^Proc-Type: 4,ENCRYPTED/m.test(block))
    throw invalidConfig('the key is protected by a passphrase, which `openssl pkey` removes');
  try {
    return createPrivateKey(file);
  } catch (error) {
    throw invalidConfig(`the key is damaged or not of a type for TLS (${messageOf(error)})`, error);
  }
}

function pemOf(file: Buffer, what: string): Pem {
  if (file.includes(0) && !file.includes('-----BEGIN '))
    throw invalidConfig(`the ${what} file is DER, PKCS #12 or UTF-16, but must be PEM`);
  return parsePem(pemText(file));
}

// Checks the certificate files of a node: the key, and for its S3 endpoint also the dates and the names.
//
// A running node keeps its previous certificate when the files are unusable, so a fault in them would
// otherwise show only at the next start.

import { X509Certificate } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { isIP } from 'node:net';
import { messageOf } from '../../base/core/errors.ts';
import { certificateTimeMs } from '../../base/core/time-text.ts';
import { readCertificatePair, type PairFiles } from '../../base/platform/certificate-pair.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { EXPIRY_WARNING_MS, RENEW } from '../health/node-findings.ts';
import { failed, found, ok, unknown, warning, type Check } from './check.ts';

export interface CertificatePlan extends PairFiles {
  /** The address of the node and the domains of the endpoint. */
  readonly names: readonly string[];
}

export async function checkCertificate(
  { certFile, keyFile, names }: CertificatePlan,
  nowMs: number,
): Promise<Check> {
  const [cert, key] = await Promise.all([ifExists(stat(certFile)), ifExists(stat(keyFile))]);
  if (cert === undefined || key === undefined) {
    const remedy = 'Start the node, which issues its own certificate, or restore the file.';
    return unknown('certificates', `${cert === undefined ? certFile : keyFile} does not exist.`, remedy);
  }
  let certificate: X509Certificate;
  try {
    certificate = await certificateIn({ certFile, keyFile });
  } catch (error) {
    return found('certificate-unusable', `${messageOf(error)}.`, RENEW);
  }
  if (certificateTimeMs(certificate.validFrom) > nowMs)
    return failed(
      'certificates',
      `${certFile} is not valid before ${certificate.validFrom}.`,
      'Correct the clock.',
    );
  const expiry = checkExpiry(certFile, certificateTimeMs(certificate.validTo), nowMs);
  if (expiry.result !== 'ok' || names.some((name) => covers(certificate, name))) return expiry;
  const remedy =
    'Add the name that clients use to [s3] domains, or use a certificate for one of these names.';
  const detail = `${certFile} is valid for none of ${names.join(', ')}.`;
  return { ...warning('certificates', detail, remedy), severity: 'warning' };
}

/** For a pair that is not that of the S3 endpoint. `table` is where the configuration names it. */
export async function checkPair(files: PairFiles, table: string): Promise<Check> {
  try {
    await certificateIn(files);
    return ok('certificates', `${files.certFile} matches its key.`);
  } catch (error) {
    const remedy = `Replace the files of tls_cert and tls_key under ${table}.`;
    return found('certificate-unusable', `${messageOf(error)}.`, remedy);
  }
}

async function certificateIn(files: PairFiles): Promise<X509Certificate> {
  const { cert, key } = await readCertificatePair(files);
  key.fill(0);
  return new X509Certificate(cert);
}

function checkExpiry(subject: string, expiresMs: number, nowMs: number): Check {
  const day = new Date(expiresMs).toISOString().slice(0, 10);
  if (expiresMs <= nowMs) return failed('certificates', `${subject} expired on ${day}.`, RENEW);
  if (expiresMs - nowMs < EXPIRY_WARNING_MS)
    return warning('certificates', `${subject} expires on ${day}.`, RENEW);
  return ok('certificates', `${subject} is valid until ${day}.`);
}

function covers(certificate: X509Certificate, name: string): boolean {
  return (isIP(name) === 0 ? certificate.checkHost(name) : certificate.checkIP(name)) !== undefined;
}

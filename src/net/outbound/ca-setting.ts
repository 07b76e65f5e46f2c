// Validates the CA certificates that an operator gives for connections to another server.

import { X509Certificate } from 'node:crypto';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';

/** Throws InvalidRequest. */
export function checkCaCertificates(pem: string): void {
  if (pem.includes('PRIVATE KEY'))
    throw invalidRequest('The CA file contains a private key. Pass only certificates.');
  try {
    new X509Certificate(pem);
  } catch (error) {
    throw new S3Error('InvalidRequest', 'The CA is not a certificate in PEM format.', {}, error);
  }
}

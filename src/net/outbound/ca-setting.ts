// Validates the CA certificates that an operator gives for connections to another server.

import { invalidRequest } from '../../contracts/s3-errors.ts';
import { certificatesProblem, parsePem } from '../../base/platform/pem.ts';

/** Throws InvalidRequest. */
export function checkCaCertificates(pem: string): void {
  if (pem.includes('PRIVATE KEY'))
    throw invalidRequest('The CA file contains a private key. Pass only certificates.');
  const problem = certificatesProblem(parsePem(pem));
  if (problem !== undefined) throw invalidRequest(`The CA ${problem}.`);
}

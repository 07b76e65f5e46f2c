// The paths of the S3 endpoint's certificate files. They have their own module so that callers need not load
// the X.509 library.

import { join } from 'node:path';

export interface CertificateFiles {
  /** What clients trust. */
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

/** Where the files lie, made or not. */
export function certificateFilesIn(directory: string): CertificateFiles {
  return {
    caFile: join(directory, 'ca.pem'),
    certFile: join(directory, 'server.pem'),
    keyFile: join(directory, 'server.key'),
  };
}

// The paths of the S3 endpoint's certificate files. They have their own module so that callers need not load
// the X.509 library.

import { join } from 'node:path';

export interface CertificateFiles {
  /** The CA certificate that clients trust. */
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

/** Returns the paths, whether or not the files exist. */
export function certificateFilesIn(directory: string): CertificateFiles {
  return {
    caFile: join(directory, 'ca.pem'),
    certFile: join(directory, 'server.pem'),
    keyFile: join(directory, 'server.key'),
  };
}

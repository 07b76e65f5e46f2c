// MinIO's own clients, which `make test-tools` installs in .cache: the command `mc` and the library minio-py.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { PYTHON } from './aws-clients/pinned-clients.ts';
import { isInstalled } from './outside-client.ts';

/** jest.config.js puts its folder on PATH, so the shells of tests find it as `mc`. */
const MC = fileURLToPath(new URL('../../.cache/bin/mc', import.meta.url));

export function hasMc(): boolean {
  if (existsSync(MC)) return true;
  process.stderr.write('SKIPPED: mc is not installed: run `make test-tools` with micromamba on PATH\n');
  return false;
}

/** Whether `PYTHON` can import `minio`. */
export const hasMinioPy = (): boolean => isInstalled(PYTHON, '-I', '-c', 'import minio');

/** The variables with which `mc` keeps its settings in `directory`, and trusts the CA in `authorityFile`. */
export function mcEnvironment(directory: string, authorityFile?: string): Record<string, string> {
  return {
    MC_CONFIG_DIR: join(directory, 'mc'),
    MC_UPDATE: 'off',
    ...(authorityFile !== undefined && { SSL_CERT_FILE: authorityFile }),
  };
}

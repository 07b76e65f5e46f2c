// Runs `mc` and `predastore` against the stores of the comparison.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { PREDASTORE } from '../cluster.ts';
import { mcEnvironment } from '../minio-clients.ts';
import type { Store } from './stores.ts';

const run = promisify(execFile);

/** The alias is `store`. */
export async function mc(
  { endpoint, accessKeyId, secretAccessKey, directory }: Store,
  ...args: string[]
): Promise<void> {
  const MC_HOST_store = endpoint.replace('//', `//${accessKeyId}:${secretAccessKey}@`);
  await run('mc', args, { env: { ...process.env, ...mcEnvironment(directory), MC_HOST_store } });
}

/** Resolves with the output for any exit code, because `doctor` and `import` exit with 1 if they list a problem. */
export function predastore(
  { directory }: Store,
  ...args: string[]
): Promise<{ stdout: string; stderr: string }> {
  const command = [PREDASTORE, ...args, '--config-dir', join(directory, 'config')];
  return run(process.execPath, command, { env: { PREDASTORE_BASE_PATH: directory } }).catch(
    (failure) => failure,
  );
}

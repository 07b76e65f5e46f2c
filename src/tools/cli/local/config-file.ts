// Finds the configuration file that a CLUSTER argument names, without loading the configuration parser.

import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { PROJECT_DIRECTORY } from '../../../base/platform/version.ts';

export const SAMPLES_DIRECTORY = join(PROJECT_DIRECTORY, 'config');

export function configFileOf(name: string): string | undefined {
  return [join(SAMPLES_DIRECTORY, `${name}.toml`), name].find((candidate) => existsSync(candidate));
}

/** A folder of the working directory is no cluster, although it often has the name of a bucket. */
export function isClusterFile(word: string): boolean {
  const file = configFileOf(word);
  return file !== undefined && !statSync(file).isDirectory();
}

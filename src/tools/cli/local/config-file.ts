// Finds the configuration file that a CLUSTER argument names, without loading the configuration parser.

import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { PROJECT_DIRECTORY } from '../../../base/platform/version.ts';

export const SAMPLES_DIRECTORY = join(PROJECT_DIRECTORY, 'config');

export function configFileOf(name: string): string | undefined {
  return [join(SAMPLES_DIRECTORY, `${name}.toml`), name].find((candidate) => existsSync(candidate));
}

/** Whether a word that could also be another argument names a configuration file. */
export function isClusterFile(word: string): boolean {
  const file = word === '' ? undefined : configFileOf(word);
  return file !== undefined && !statSync(file).isDirectory();
}

// Finds the configuration file that a CLUSTER argument names, without loading the configuration parser.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { PROJECT_DIRECTORY } from '../../../base/platform/version.ts';

export const SAMPLES_DIRECTORY = join(PROJECT_DIRECTORY, 'config');

export function configFileOf(name: string): string | undefined {
  return [join(SAMPLES_DIRECTORY, `${name}.toml`), name].find((candidate) => existsSync(candidate));
}

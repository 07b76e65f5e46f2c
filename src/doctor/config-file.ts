// Reads a node's configuration file again, because an edit since the start would otherwise fail only at the
// next start. It also lists the secret files that the configuration names.

import { dirname, resolve } from 'node:path';
import { parseConfig, readConfigText } from '../config/load-config.ts';
import { pathIn } from '../config/schema.ts';
import { messageOf } from '../core/errors.ts';
import { readSecretFile } from '../platform/text-file.ts';
import { failed, warning, type Check } from './check.ts';

export function checkConfigFile(file: string): {
  readonly checks: readonly Check[];
  readonly secretFiles: readonly string[];
} {
  const directory = dirname(resolve(file));
  const secretFiles: string[] = [];
  const notices: string[] = [];
  const warn = (notice: string): void => void notices.push(notice);
  const readSecret = (name: string): string => {
    secretFiles.push(pathIn(directory, name));
    return readSecretFile(pathIn(directory, name), warn);
  };
  try {
    const config = parseConfig(readConfigText(file, warn), { file, directory, overrides: {}, readSecret });
    const remedy = `See ${file}, and restart the node after a change.`;
    const checks = [...notices, ...config.notices].map((notice) => warning('configuration', notice, remedy));
    return { checks, secretFiles };
  } catch (error) {
    const detail = 'The node would not start with its configuration file as it is now.';
    return { checks: [failed('configuration', detail, messageOf(error))], secretFiles };
  }
}

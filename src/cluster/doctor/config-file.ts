// Reads a node's configuration file again, because an edit since the start would otherwise fail only at the
// next start. It also lists the further files that were read with it: the extra file and the secret files.

import { loadConfig } from '../../contracts/config/load-config.ts';
import { messageOf } from '../../base/core/errors.ts';
import { failed, warning, type Check } from './check.ts';

export function checkConfigFile(file: string): {
  readonly checks: readonly Check[];
  readonly furtherFiles: readonly string[];
} {
  const furtherFiles: string[] = [];
  try {
    const { notices } = loadConfig(file, {}, (path) => furtherFiles.push(path));
    const remedy = `See ${file}, and restart the node after a change.`;
    return { checks: notices.map((notice) => warning('configuration', notice, remedy)), furtherFiles };
  } catch (error) {
    const detail = 'The node would not start with its configuration file as it is now.';
    return { checks: [failed('configuration', detail, messageOf(error))], furtherFiles };
  }
}

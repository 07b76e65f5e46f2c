// Chooses the directory for a downloaded nats-server: the first candidate that is writable.
//
// A Git checkout uses its own `.cache`, which the tests share. An installed package may belong to another
// user, so it uses the user's cache directory. A service without a home directory uses the data directory.

import { access, constants, mkdir } from 'node:fs/promises';
import { existsSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { PRIVATE_DIRECTORY_MODE } from '../../base/platform/atomic-file.ts';
import { PROJECT_DIRECTORY } from '../../base/platform/version.ts';

type Environment = Readonly<Record<string, string | undefined>>;

export async function cacheDirectoryFor(dataDirectory: string, environment: Environment): Promise<string> {
  for (const directory of [...checkoutCache(), ...userCache(environment)])
    if (await isOurs(directory)) return directory;
  return join(dataDirectory, 'cache');
}

function checkoutCache(): readonly string[] {
  return existsSync(join(PROJECT_DIRECTORY, '.git')) ? [join(PROJECT_DIRECTORY, '.cache')] : [];
}

/** Follows the XDG specification, which ignores relative paths. */
function userCache({ XDG_CACHE_HOME: cache = '', HOME: home = '' }: Environment): readonly string[] {
  if (isAbsolute(cache)) return [join(cache, 'predastore')];
  return isAbsolute(home) ? [join(home, '.cache', 'predastore')] : [];
}

/** Whether this process can write to the directory, which is created if it is missing. */
async function isOurs(directory: string): Promise<boolean> {
  try {
    await mkdir(directory, { recursive: true, mode: PRIVATE_DIRECTORY_MODE });
    await access(directory, constants.W_OK);
    return true;
  } catch {
    return false; // read-only, or owned by another user: the next place is tried
  }
}

// Chooses the directory of an import's journal. In a container it is on the node's volume, because the home
// directory is read-only there, or is lost with the container.

import { existsSync } from 'node:fs';
import { mkdir, readdir } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { messageOf } from '../../../base/core/errors.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { NODE_DIRECTORY } from '../../../storage/data-directory/data-directory.ts';
import { misuse } from '../command.ts';
import { firstOf, isOn, sourcesOf, type Environment, type Flag } from '../s3d-flags.ts';

/** With a dot, so that it is no bucket name, and a volume that holds nothing else counts as empty. */
const STATE_ON_VOLUME = '.state';

/** Creates the directory. `name` identifies the two stores, and `chosen` is the value of `--state`. */
export async function journalDirectory(
  name: string,
  chosen: string | undefined,
  environment: Environment,
): Promise<string> {
  const directory = chosen ?? (await defaultDirectory(name, environment));
  try {
    await mkdir(directory, { recursive: true, mode: 0o700 });
    return directory;
  } catch (error) {
    const remedy = 'Name a writable directory with --state DIR, and keep it until the last run';
    throw misuse(`the journal cannot be kept in ${directory} (${messageOf(error)}). ${remedy}.`, error);
  }
}

async function defaultDirectory(name: string, environment: Environment): Promise<string> {
  const below = (root: string): string => join(root, 'predastore', name);
  const named = environment['XDG_STATE_HOME'];
  if (named !== undefined) return below(named);
  const atHome = below(join(environment['HOME'] ?? homedir(), '.local', 'state'));
  // Earlier releases used the home directory in a container too.
  const volume = existsSync(atHome) ? undefined : await volumeOfNode(environment);
  return volume === undefined ? atHome : below(join(volume, STATE_ON_VOLUME));
}

/** Undefined outside the image, and in a container that runs only this command. */
async function volumeOfNode(environment: Environment): Promise<string | undefined> {
  const textOf = (flag: Flag): string | undefined =>
    firstOf(sourcesOf({}, environment), (source) => source(flag))?.text;
  const path = textOf('base-path');
  if (!isOn(textOf('auto-setup')) || path === undefined) return undefined;
  const entries = await ifExists(readdir(path), ['EACCES']);
  return entries?.some((entry) => NODE_DIRECTORY.test(entry)) === true ? path : undefined;
}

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

/** `name` identifies the two stores, and `chosen` overrides the default. */
export async function journalPath(
  name: string,
  chosen: string | undefined,
  environment: Environment,
): Promise<string> {
  return chosen ?? defaultDirectory(name, environment);
}

/** Creates the directory at `journalPath`. */
export async function journalDirectory(
  name: string,
  chosen: string | undefined,
  environment: Environment,
): Promise<string> {
  const directory = await journalPath(name, chosen, environment);
  try {
    await mkdir(directory, { recursive: true, mode: 0o700 });
    return directory;
  } catch (error) {
    const remedy = 'Name a writable directory with --state DIR, and keep it until the last run';
    throw misuse(`the journal cannot be kept in ${directory} (${messageOf(error)}). ${remedy}.`, error);
  }
}

/** The directories that may have a journal: `chosen`, or else all in the default places. */
export async function journalDirectories(
  chosen: string | undefined,
  environment: Environment,
): Promise<readonly string[]> {
  if (chosen !== undefined) return [chosen];
  const found: string[] = [];
  for (const root of await rootsOf(environment)) {
    const names = await ifExists(readdir(root), ['EACCES', 'ENOTDIR']);
    found.push(...(names ?? []).map((name) => join(root, name)));
  }
  return found;
}

async function defaultDirectory(name: string, environment: Environment): Promise<string> {
  const [home, volume = home] = await rootsOf(environment);
  // Earlier releases used the home directory in a container too.
  return join(existsSync(join(home, name)) ? home : volume, name);
}

/** The user's directory for journals, and in a container also that on the volume. */
async function rootsOf(environment: Environment): Promise<readonly [string, ...string[]]> {
  const named = environment['XDG_STATE_HOME'];
  const home = join(named ?? join(environment['HOME'] ?? homedir(), '.local', 'state'), 'predastore');
  const volume = named === undefined ? await volumeOfNode(environment) : undefined;
  return volume === undefined ? [home] : [home, join(volume, STATE_ON_VOLUME, 'predastore')];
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

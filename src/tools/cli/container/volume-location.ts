// Finds the node of a container that has no configuration file, for `s3d` and for the commands that run
// beside it.
//
// The image names /etc/predastore/cluster.toml and its key in variables. While no such file is mounted, those
// defaults give way to the directory `config` on the volume. Commands load this module, so it imports nothing
// heavy.

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { NODE_FILES, SYSTEM_DIRECTORIES } from '../../../cluster/enrollment/installed-node.ts';
import type { Flags } from '../command.ts';
import { firstOf, isOn, sourcesOf, type Flag } from '../s3d-flags.ts';
import { directoriesOfServers } from './running-s3d.ts';

/** Where most compose files for MinIO mount their volume. */
export const MINIO_VOLUME = '/data';
export const CONFIG_DIRECTORY = 'config';

export interface Volume {
  readonly path: string;
  readonly configDirectory: string;
  /** Whether this process was started as `server DIRECTORY`. */
  readonly hasMinioCommand: boolean;
}

/**
 * Returns the volume if `--auto-setup` applies, and then changes `environment` so that it names the node
 * there, as if `predastore init` had set it up.
 */
export async function selectVolume(
  flags: Flags,
  environment: NodeJS.ProcessEnv,
  hasMinioCommand = false,
): Promise<Volume | undefined> {
  const textOf = (flag: Flag, from = environment): string | undefined =>
    firstOf(sourcesOf(flags, from), (source) => source(flag))?.text;
  if (!isOn(textOf('auto-setup'))) return undefined;
  const unmounted = Object.entries({
    PREDASTORE_CONFIG: join(SYSTEM_DIRECTORIES.config, NODE_FILES.config),
    PREDASTORE_ENCRYPTION_KEY_FILE: join(SYSTEM_DIRECTORIES.config, NODE_FILES.encryptionKey),
  }).filter(([name, file]) => environment[name] === file && !existsSync(file));
  const cleared = Object.fromEntries(unmounted.map(([name]) => [name, '']));
  if (textOf('config', { ...environment, ...cleared }) !== undefined) return undefined;
  const named = resolve(textOf('base-path') ?? SYSTEM_DIRECTORIES.data);
  const isOpen = named === SYSTEM_DIRECTORIES.data && !hasNode(named);
  const path = (isOpen ? [...(await directoriesOfServers()), MINIO_VOLUME] : []).find(hasNode) ?? named;
  const configDirectory = resolve(textOf('config-dir') ?? join(path, CONFIG_DIRECTORY));
  for (const [name] of unmounted) Reflect.deleteProperty(environment, name);
  Object.assign(environment, { PREDASTORE_BASE_PATH: path, PREDASTORE_CONFIG_DIR: configDirectory });
  return { path, configDirectory, hasMinioCommand };
}

/** Also true after an interrupted first start. */
export function isNewVolume({ configDirectory }: Pick<Volume, 'configDirectory'>): boolean {
  const has = (name: string): boolean => existsSync(join(configDirectory, name));
  return !has(NODE_FILES.config) || has(NODE_FILES.setup);
}

export function hasNode(volume: string): boolean {
  return existsSync(join(volume, CONFIG_DIRECTORY, NODE_FILES.config));
}

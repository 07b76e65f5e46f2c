// Makes the files of a container's node private again. With `fsGroup`, Kubernetes gives a group access to
// every file of a volume at each mount, and a node refuses a key that its group can read.
//
// Invariants:
//   1. Only what the node has created and owns changes. A key that the operator supplies keeps its mode.
//   2. Nothing changes while the keys are private. They change last, so an interrupted start continues.

import { chmod, lstat, readdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { NODE_FILES } from '../../../cluster/enrollment/installed-node.ts';
import { FIRST_KEY } from '../../../cluster/enrollment/setup/first-node.ts';
import { extraFileOf } from '../../../contracts/config/extra-file.ts';
import { NODE_DIRECTORY } from '../../../storage/data-directory/data-directory.ts';
import { readPointer } from '../../../storage/data-directory/metadata-location.ts';
import type { Volume } from './volume-location.ts';

const OWNER_BITS = 0o700;
const EXPOSING_BITS = 0o077;

/** Resolves with a notice for the log if a key was exposed. */
export async function restorePrivateModes(
  { path, configDirectory }: Volume,
  suppliedKey: string | undefined,
): Promise<readonly string[]> {
  const { config, encryptionKey, clusterKey, nodeKey } = NODE_FILES;
  const inConfig = (...names: string[]): string[] => names.map((name) => join(configDirectory, name));
  const supplied = suppliedKey === undefined ? [] : [resolve(suppliedKey)];
  const nodes = (await readdir(path)).flatMap((name) => (NODE_DIRECTORY.test(name) ? join(path, name) : []));
  const keys: string[] = [];
  for (const key of [
    ...inConfig(encryptionKey, clusterKey, nodeKey),
    ...nodes.map((one) => join(one, nodeKey)),
  ])
    if (!supplied.includes(key) && (await statIfExposed(key))) keys.push(key);
  if (keys.length === 0) return [];
  const metadata = nodes
    .flatMap((node) => readPointer(node)?.path ?? [])
    .flatMap((one) => [join(one, 'nats'), join(one, 'view')]);
  const secrets = inConfig(config, extraFileOf(config), FIRST_KEY.secret_access_key_file);
  for (const entry of [...secrets, ...nodes, ...metadata, join(path, '.state')])
    await makePrivate(entry, [...supplied, ...keys]);
  for (const key of keys) await makePrivate(key, []);
  return [
    `other users had access to ${keys.join(' and ')}, so the node has made its files private again. In Kubernetes, \`fsGroupChangePolicy: OnRootMismatch\` keeps them private`,
  ];
}

async function makePrivate(path: string, skipped: readonly string[]): Promise<void> {
  const found = skipped.includes(path) ? undefined : await statIfExposed(path);
  if (found === undefined) return;
  if (found.isDirectory())
    for (const name of await readdir(path)) await makePrivate(join(path, name), skipped);
  // Loading a key reports a mode that could not be changed.
  await ifExists(chmod(path, found.mode & OWNER_BITS), ['EROFS', 'EPERM', 'ENOTSUP']);
}

/** Undefined for a link and for a file of another user, which the node has not created. */
async function statIfExposed(path: string) {
  const found = await ifExists(lstat(path), ['EACCES', 'ENOTDIR']);
  if (found === undefined || found.isSymbolicLink() || found.uid !== process.getuid?.()) return undefined;
  return (found.mode & EXPOSING_BITS) === 0 ? undefined : found;
}

// Finds the nodes that `predastore recover` works on, and lets a command continue as their user.

import { existsSync, statSync, type Stats } from 'node:fs';
import { lchown, readdir } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { processNodes } from '../../../contracts/config/config.ts';
import type { NodeSettings } from '../../../contracts/config/node-settings.ts';
import { errorCodeOf } from '../../../base/core/errors.ts';
import { makeDirectory, makePrivateDirectory } from '../../../base/platform/atomic-file.ts';
import { dataDirectoryOf } from '../../../storage/data-directory/data-directory.ts';
import { clusterKeyFileOf } from '../../../storage/data-directory/node-keys.ts';
import { LABEL_FILE } from '../../../storage/disks/disk-records.ts';
import { withKeyChoice } from '../../../cluster/node-recovery/key-choice.ts';
import type { RECOVER } from '../declarations/recover.ts';
import type { Input } from '../input.ts';
import { misuse, type Flags } from '../command.ts';
import { variable } from '../commands/cluster-access.ts';
import { clusterNamed, clusterWithFiles } from '../commands/clusters.ts';
import { defaultNode, variablesFor } from '../commands/default-node.ts';
import type { LocalCluster } from '../local/local-cluster.ts';
import { isOn } from '../s3d-flags.ts';
import { resolveSettings } from '../s3d-settings.ts';
import { isSystemEntry } from '../../../storage/data-directory/system-entries.ts';

/** The user of the node has to pass through the directories above its own. */
const PARENT_MODE = 0o755;

/** The settings that `s3d` would have, with those of the further blob nodes of each process. */
export async function localNodes(input: Input<typeof RECOVER>): Promise<readonly NodeSettings[]> {
  const disks = input.flags.disk ?? [];
  const processes = await Promise.all(processesOf(input).map((settings) => withKeyChoice(settings, disks)));
  return processes.flatMap((settings) => {
    const { config, node, basePath } = settings;
    const clusterKeyFile = clusterKeyFileOf(settings, dataDirectoryOf(basePath, node.id));
    const further = config.nodes.filter(({ runBy }) => runBy === node.id);
    return [settings, ...further.map((own) => ({ ...settings, clusterKeyFile, node: own }))];
  });
}

function processesOf({ flags, cluster: named }: Input<typeof RECOVER>): readonly NodeSettings[] {
  const { 'config-dir': configDir } = flags;
  const cluster = named ?? variable('config');
  const installed = defaultNode({ configDir, cluster, environment: process.env });
  const given: Flags = { ...flags, 'config-dir': undefined };
  if (installed !== undefined) return [resolveSettings(given, variablesFor(installed, process.env)).settings];
  if (cluster === undefined && isOn(variable('auto-setup')))
    throw misuse(
      'the volume holds no configuration. Start the container once with its other disks, from which an empty volume takes its identity, or restore its configuration: see docs/guide/recovery.md#containers-and-pods.',
    );
  const usesDirectory = (flags['base-path'] ?? variable('base-path')) === undefined;
  return processesOfFile(usesDirectory ? clusterWithFiles(cluster) : clusterNamed(cluster), given);
}

function processesOfFile(local: LocalCluster, given: Flags): readonly NodeSettings[] {
  const hasOwnPlaces = local.config.hostEntries;
  const defaults = !hasOwnPlaces && {
    'base-path': variable('base-path') ?? local.directory,
    'encryption-key-file': variable('encryption-key-file') ?? local.encryptionKeyFile,
  };
  const settingsOf = (node?: number): NodeSettings =>
    resolveSettings(
      { ...defaults, ...given, config: local.config.file, ...(node && { node: String(node) }) },
      process.env,
    ).settings;
  if ((given['node'] ?? variable('node')) !== undefined || hasOwnPlaces) return [settingsOf()];
  const all = processNodes(local.config).map(({ id }) => settingsOf(id));
  // The directory of `predastore dev` holds every node, also one whose data directory is lost.
  if (all.every(({ basePath }) => basePath === local.directory) && existsSync(local.encryptionKeyFile))
    return all;
  const present = all.filter(({ basePath, node }) => existsSync(dataDirectoryOf(basePath, node.id).path));
  if (present.length > 0) return present;
  try {
    return [settingsOf()];
  } catch (error) {
    if (errorCodeOf(error) !== 'invalid-config') throw error;
    throw misuse(
      `no node of ${local.config.file} has a data directory here. Check --base-path, and name the node with --node.`,
      error,
    );
  }
}

/**
 * Makes a process of root the user of the nodes, so that they can use the files that it writes. With
 * `applies`, that user first gets the empty directories that root has made on a new disk.
 */
export async function becomeNodeUser(
  nodes: readonly NodeSettings[],
  disks: readonly string[],
  applies: boolean,
): Promise<void> {
  if (process.getuid?.() !== 0) return;
  const owner = ownerOf(nodes, disks);
  if (owner === undefined || owner.uid === 0) return;
  if (applies) for (const settings of nodes) await handOverPlaces(settings, owner);
  try {
    // Node.js has this function on every POSIX system, and its type declarations lack it.
    (process as unknown as { initgroups(user: number, group: number): void }).initgroups(
      owner.uid,
      owner.gid,
    );
  } catch {
    // A user without an account, as in a container, has no further groups.
    process.setgroups?.([owner.gid]);
  }
  process.setgid?.(owner.gid);
  process.setuid?.(owner.uid);
}

/** A file that a node has written names its user, even if that is root. Root may have made anything else. */
function ownerOf(nodes: readonly NodeSettings[], disks: readonly string[]): Stats | undefined {
  const directories = nodes.map(({ basePath, node }) => dataDirectoryOf(basePath, node.id));
  const stores = [...directories.map(({ segments }) => segments), ...disks];
  const written = [
    ...directories.map(({ nodeKeyFile }) => nodeKeyFile),
    ...stores.map((path) => join(path, LABEL_FILE)),
  ];
  const others = [
    ...directories.map(({ path }) => path),
    ...disks,
    ...nodes.flatMap(({ basePath, encryptionKeyFile }) => [basePath, encryptionKeyFile]),
  ];
  return (
    written.map(statOf).find((found) => found !== undefined) ??
    others.map(statOf).find((found) => found !== undefined && found.uid !== 0)
  );
}

async function handOverPlaces({ basePath, metadataPath, node }: NodeSettings, owner: Stats): Promise<void> {
  const { path, metadata: pointed } = dataDirectoryOf(basePath, node.id);
  const metadata = metadataPath === undefined ? pointed : join(metadataPath, `node-${node.id}`);
  await makeDirectory(dirname(resolve(basePath)), PARENT_MODE);
  for (const own of [resolve(basePath), path, metadata]) await handOver(own, owner);
}

/**
 * Creates the directory only if the user could not, because the command may still refuse. It changes the
 * owner only if root has no files in it.
 */
async function handOver(path: string, { uid, gid }: Stats): Promise<void> {
  if (!existsSync(path)) {
    const parent = statOf(dirname(path));
    if (parent === undefined || parent.uid === uid) return;
    await makePrivateDirectory(path);
  }
  const names = (await readdir(path)).filter((name) => !isSystemEntry(name));
  const isUnused = names.every((name) => statOf(join(path, name))?.uid === uid);
  if (isUnused && statOf(path)?.uid === 0) await lchown(path, uid, gid);
}

function statOf(path: string): Stats | undefined {
  return statSync(path, { throwIfNoEntry: false });
}

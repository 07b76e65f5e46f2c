// Checks what a machine may get late after a power cut: its mounts, its addresses and its names. Nothing here
// writes, so a mount point stays empty while the node waits for it.

import { existsSync } from 'node:fs';
import { errorCodeOf, invalidConfig, messageOf } from '../base/core/errors.ts';
import { PassingCondition } from '../base/core/passing-condition.ts';
import { wasWrittenSinceBoot } from '../base/platform/boot-id.ts';
import { systemClock } from '../base/platform/clock.ts';
import { silentLogger } from '../base/platform/log.ts';
import { systemRandom } from '../base/platform/random.ts';
import { requireMounted } from '../cluster/disks/history/earlier-data.ts';
import { requireOwnHosts } from '../cluster/free-addresses.ts';
import { ClusterLayout } from '../cluster/layout/cluster-layout.ts';
import type { NodeSettings } from '../contracts/config/node-settings.ts';
import {
  dataDirectoryOf,
  isBare,
  isUsed,
  type DataDirectory,
} from '../storage/data-directory/data-directory.ts';
import { requireMetadataMounted } from '../storage/data-directory/metadata-location.ts';
import { metadataTargetOf } from '../storage/data-directory/place-metadata.ts';

/**
 * Throws a `PassingCondition` that names the first one that is missing. If the node is being set up by hand,
 * a missing address is a mistake, and gives a plain `invalid-config`. A supervised node gets no such verdict,
 * because a machine that writes the file at every boot looks the same, and would stay down.
 */
export async function requireLateResources(
  settings: NodeSettings,
  { isSupervised } = { isSupervised: true },
): Promise<void> {
  const { node, basePath, metadataPath } = settings;
  const directory = dataDirectoryOf(basePath, node.id);
  await requireMounted(missingPaths(settings, directory));
  // For a node from `init` or `join`, this also notices a missing mount that /etc/fstab does not list.
  const layout = new ClusterLayout(settings, {
    clock: systemClock,
    random: systemRandom,
    logger: silentLogger,
  });
  // Another target means that the operator has moved the metadata, which the start checks.
  if (metadataTargetOf(directory, metadataPath, node.id) === directory.metadata) requireMetadata(directory);
  await requireOwnHosts(layout).catch((error: unknown) => {
    const isNew = isBare(directory.path) && wasWrittenSinceBoot(settings.config.file, systemClock);
    throw error instanceof PassingCondition && isNew && !isSupervised
      ? invalidConfig(error.message, error)
      : error;
  });
}

/** A handwritten file does not say whether its node has run, so a bare mount point looks like a new disk. */
export function emptyDirectoryNotices({ basePath, node, config }: NodeSettings): readonly string[] {
  const { path } = dataDirectoryOf(basePath, node.id);
  if (node.storage === undefined || !isBare(path) || wasWrittenSinceBoot(config.file, systemClock)) return [];
  return [
    `${config.file} is older than this boot, but ${path} holds no store, so the node starts with an empty one. If it has had data, stop it, mount its disk, and list that in /etc/fstab`,
  ];
}

/** A path with content is left out, so that an outdated line in /etc/fstab stops no node that has run. */
function missingPaths(settings: NodeSettings, directory: DataDirectory): readonly string[] {
  const { encryptionKeyFile, clusterKeyFile, previousEncryptionKeyFile, tls, metadataPath, node } = settings;
  const files = [encryptionKeyFile, clusterKeyFile, previousEncryptionKeyFile, tls?.certFile, tls?.keyFile];
  // A node that has run starts without a disk of shards, and opens that disk when it is mounted.
  const directories = isUsed(directory) ? [] : [directory.path, metadataPath, node.locations.shardDirectory];
  return [
    ...directories.filter((path) => path !== undefined).filter(isBare),
    ...files.filter((file) => file !== undefined).filter((file) => !existsSync(file)),
  ];
}

function requireMetadata({ path }: DataDirectory): void {
  try {
    requireMetadataMounted(path);
  } catch (error) {
    throw errorCodeOf(error) === 'store-failed' ? new PassingCondition(messageOf(error), error) : error;
  }
}

// Decides which file holds the cluster key of a node that is recovered (data-directory/node-keys.ts). The
// data directory records that choice, and may be lost, so the description of a disk takes precedence.

import { existsSync } from 'node:fs';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import { errorCodeOf } from '../../base/core/errors.ts';
import { dataDirectoryOf } from '../../storage/data-directory/data-directory.ts';
import { takesIamKey } from '../../storage/data-directory/node-keys.ts';
import { configuredPathOf } from '../../storage/disks/configured-disk.ts';
import { clusterFingerprint } from '../../storage/disks/disk-records.ts';
import { readDescription } from '../disks/history/disk-description.ts';
import { mountedDisksOf } from '../disks/history/earlier-data.ts';
import { loadMasterKey } from '../../base/platform/master-key.ts';

/** The settings with the choice, which then holds whatever the recovery does to the data directory. */
export async function withKeyChoice(settings: NodeSettings, disks: readonly string[]): Promise<NodeSettings> {
  const { config, node, basePath } = settings;
  if (!config.hostEntries || config.iam === undefined) return settings;
  const directory = dataDirectoryOf(basePath, node.id);
  const mounted = existsSync(directory.diskListFile) ? [] : await disksOfEncryptionKey(settings);
  for (const path of [directory.segments, disks, configuredPathOf(node) ?? [], mounted].flat()) {
    // The review of the disks reports a description that cannot be read.
    const description = await readDescription(path).catch(() => undefined);
    if (description?.node === node.id) return { ...settings, usesIamKey: description.usesIamKey };
  }
  return { ...settings, usesIamKey: takesIamKey(settings, directory) };
}

/** An empty data directory takes the key of `[iam]`, with which the review would not find these disks. */
async function disksOfEncryptionKey({ encryptionKeyFile, node }: NodeSettings): Promise<readonly string[]> {
  const key = await loadMasterKey(encryptionKeyFile).catch((error: unknown) => {
    // The command loads this key again, and refuses then.
    if (errorCodeOf(error) !== 'invalid-key-file') throw error;
    return undefined;
  });
  if (key === undefined) return [];
  const cluster = clusterFingerprint(key);
  key.fill(0);
  return mountedDisksOf({ cluster, node: node.id });
}

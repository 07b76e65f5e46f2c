// Loads a node's keys from their files, and zeroes them once the components have derived their own secrets.
//
// The encryption key wraps the data keys of this node's store. The logins of the embedded NATS servers, on
// which all nodes must always agree, are derived from the cluster key. By default both keys come from the
// same file; they differ once the encryption key has been rotated.
//
// Spinifex generates a separate encryption key on every machine, and one key that all machines share, that of
// `[iam]`. With a Spinifex configuration file, the shared key is the cluster key. A data directory created by
// an earlier version keeps using the encryption key, because clients hold logins derived from it.

import { rm } from 'node:fs/promises';
import type { Config } from '../../contracts/config/config.ts';
import { pathExists } from '../../base/platform/if-exists.ts';
import { loadMasterKey, loadSharedKey } from '../../base/platform/master-key.ts';
import { PRIVATE_MODE, replaceFile } from '../../base/platform/atomic-file.ts';
import { isUsed, type DataDirectory } from './data-directory.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';

/** The keys that open a node's store. */
export interface StoreKeys {
  readonly masterKey: Buffer;
  /** The previous encryption key or cluster key, during a key rotation. */
  readonly previousMasterKey: Buffer | undefined;
}

export interface NodeKeys extends StoreKeys {
  readonly clusterKey: Buffer;
  readonly clusterKeyFile: string;
}

export type StoreKeyFiles = Pick<NodeSettings, 'encryptionKeyFile' | 'previousEncryptionKeyFile'>;
export type KeyFiles = StoreKeyFiles & Pick<NodeSettings, 'clusterKeyFile' | 'usesIamKey' | 'config'>;

export async function loadNodeKeys(files: KeyFiles, directory: DataDirectory): Promise<NodeKeys> {
  const clusterKeyFile = clusterKeyFileOf(files, directory);
  const clusterKey = await loadClusterKey(files.config, clusterKeyFile);
  return { ...(await loadStoreKeys(files)), clusterKey, clusterKeyFile };
}

export function loadClusterKey({ iam }: Pick<Config, 'iam'>, file: string): Promise<Buffer> {
  // The key of `[iam]` belongs to a group of services.
  return file === iam?.masterKeyFile ? loadSharedKey(file) : loadMasterKey(file);
}

/**
 * The configured file if there is one, otherwise the key of `[iam]` with a Spinifex configuration, otherwise
 * the encryption key.
 */
export function clusterKeyFileOf(files: KeyFiles, directory: DataDirectory): string {
  const iamKeyFile = takesIamKey(files, directory) ? files.config.iam?.masterKeyFile : undefined;
  return files.clusterKeyFile ?? iamKeyFile ?? files.encryptionKeyFile;
}

export function takesIamKey({ config, usesIamKey }: KeyFiles, directory: DataDirectory): boolean {
  if (!config.hostEntries || config.iam === undefined) return false;
  return usesIamKey ?? (!isUsed(directory) || pathExists(directory.iamKeyMarker));
}

/**
 * Records the choice for the next start. Call it after claiming the directory, before anything else is
 * written.
 */
export async function persistKeyChoice(files: KeyFiles, directory: DataDirectory): Promise<void> {
  // A start in an empty directory has written the marker, although the disks were used with the other key.
  if (files.usesIamKey === false) await rm(directory.iamKeyMarker, { force: true });
  if (!takesIamKey(files, directory) || pathExists(directory.iamKeyMarker)) return;
  await replaceFile(directory.iamKeyMarker, '', PRIVATE_MODE);
}

/** Lends the keys of a store to `work`, and overwrites them when it has ended. */
export async function withStoreKeys<T>(
  files: StoreKeyFiles,
  work: (keys: StoreKeys) => Promise<T>,
): Promise<T> {
  const keys = await loadStoreKeys(files);
  try {
    return await work(keys);
  } finally {
    zeroizeKeys(keys);
  }
}

/** Overwrites the keys. Secrets that were derived from them are unaffected. */
export function zeroizeKeys({
  masterKey,
  previousMasterKey,
  clusterKey,
}: StoreKeys & Partial<NodeKeys>): void {
  masterKey.fill(0);
  previousMasterKey?.fill(0);
  clusterKey?.fill(0);
}

async function loadStoreKeys({
  encryptionKeyFile,
  previousEncryptionKeyFile,
}: StoreKeyFiles): Promise<StoreKeys> {
  return {
    masterKey: await loadMasterKey(encryptionKeyFile),
    previousMasterKey:
      previousEncryptionKeyFile === undefined ? undefined : await loadMasterKey(previousEncryptionKeyFile),
  };
}

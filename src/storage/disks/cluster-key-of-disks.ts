// Compares the cluster key with the labels of a node's disks, which name the key that the node last used.

import { isDeviceError, PredastoreError } from '../../base/core/errors.ts';
import { keyFilesBeside } from '../data-directory/kept-keys.ts';
import type { NodeKeys } from '../data-directory/node-keys.ts';
import { clusterFingerprint, LABEL_FILE, readLabel } from './disk-records.ts';

/** The fingerprints of the cluster keys that these stores were last used with. */
export async function labelledKeys(stores: readonly string[]): Promise<readonly string[]> {
  const labels = stores.map((path) =>
    readLabel(path).catch((error: unknown) => {
      // The disk fails alone, when it is opened.
      if (!isDeviceError(error)) throw error;
      return undefined;
    }),
  );
  return (await Promise.all(labels)).flatMap((label) => label?.cluster ?? []);
}

/**
 * Throws `invalid-key-file` if the stores have labels, and none is that of one of the node's keys. One is
 * enough, because a disk may have been absent during a change of the key.
 */
export async function requireClusterKeyOfDisks(
  stores: readonly string[],
  { clusterKey, clusterKeyFile, masterKey, previousMasterKey }: NodeKeys,
): Promise<void> {
  const labelled = await labelledKeys(stores);
  const isLabelled = (key: Buffer | undefined): boolean =>
    key !== undefined && labelled.includes(clusterFingerprint(key));
  if (labelled.length === 0 || [clusterKey, previousMasterKey, masterKey].some(isLabelled)) return;
  const files = await keyFilesBeside(clusterKeyFile);
  const holder = files.find(({ key }) => isLabelled(key))?.path;
  for (const { key } of files) key.fill(0);
  const remedy =
    holder === undefined
      ? `Restore the file from your copy. If that key is lost, remove ${LABEL_FILE} from each disk, which gives up the access keys and the objects under KMS keys`
      : `${holder} holds that key. To go back to it, run \`s3d rotate-key --new-cluster-key ${holder}\``;
  throw new PredastoreError(
    'invalid-key-file',
    `${clusterKeyFile} is not the cluster key that this node last used. ${remedy}. If you meant to change the key, pass the old one with --previous-encryption-key-file.`,
  );
}

// Finds out from a node's files which keys it needs besides its encryption key and its cluster key. It only
// reads, so the node may run.

import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { PredastoreError } from '../../../base/core/errors.ts';
import { systemFiles } from '../../../base/platform/files.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { kmsKeyCipher } from '../../../cluster/start-identities.ts';
import type { KmsKeyRecord } from '../../../contracts/records.ts';
import { liveCopies } from '../../../features/kms/copies/copy-rules.ts';
import { keyFilesDirectory, readKeyFile, UNFINISHED_PREFIX } from '../../../objects/recovery/key-files.ts';
import type { DataDirectory } from '../../../storage/data-directory/data-directory.ts';
import type { KeyFile } from '../../../storage/data-directory/kept-keys.ts';
import type { NodeKeys } from '../../../storage/data-directory/node-keys.ts';
import { labelledKeys } from '../../../storage/disks/cluster-key-of-disks.ts';
import { clusterFingerprint } from '../../../storage/disks/disk-records.ts';
import type { StoredDisk } from '../../../storage/disks/stored-disks.ts';
import { isWrappedWith } from '../../../storage/segments/master-key-rotation.ts';

const NAMED_KMS_KEYS_MAX = 10;

/** What a command knows of the node on its machine. */
export interface LocalKeys {
  readonly directory: DataDirectory;
  readonly present: readonly StoredDisk[];
  readonly skipped: readonly StoredDisk[];
  /** The keys of the node's settings. */
  readonly keys: NodeKeys;
  /** The files of those keys, and all others beside them. */
  readonly files: readonly KeyFile[];
}

export interface Need extends KeyFile {
  /** A sentence that says what needs the key, and one that says how to end that. */
  readonly reason: string;
}

type Pair = Pick<NodeKeys, 'masterKey' | 'clusterKey'>;

/** The other keys that the node would need if it ran with `pair`. A key may be listed for several reasons. */
export async function neededKeys(node: LocalKeys, pair: Pair): Promise<readonly Need[]> {
  const { clusterKey, previousMasterKey } = node.keys;
  // The copies keep every earlier wrapping of a secret, so it counts only for the newest key that opens it.
  const newestFirst = [clusterKey, previousMasterKey].flatMap((own) =>
    node.files.filter(({ key }) => own?.equals(key) === true),
  );
  const files = [...newestFirst, ...node.files].filter(
    ({ key }, at, all) => all.findIndex((one) => one.key.equals(key)) === at,
  );
  const [labelled, copies] = await Promise.all([
    labelledKeys(node.present.map(({ path }) => path)),
    kmsCopies(node.directory),
  ]);
  const opened = new Set(secretsUnder(pair.clusterKey, copies).map(({ secret }) => secret));
  const needs: Need[] = [];
  for (const file of files) {
    const reasons = file.key.equals(pair.masterKey) ? [] : await reasonsOfDisks(node, file.key);
    if (!file.key.equals(pair.clusterKey)) {
      if (labelled.includes(clusterFingerprint(file.key)))
        reasons.push('It is the cluster key that the node last used. Restart the node.');
      const left = secretsUnder(file.key, copies).filter(({ secret }) => !opened.has(secret));
      for (const { secret } of left) opened.add(secret);
      const ids = [...new Set(left.map(({ id }) => id))].slice(0, NAMED_KMS_KEYS_MAX);
      if (ids.length > 0)
        reasons.push(
          `Only it decrypts secrets of the KMS keys ${ids.join(', ')}. Run \`predastore kms rotate\` for each.`,
        );
    }
    needs.push(...reasons.map((reason) => ({ ...file, reason })));
  }
  return needs;
}

async function reasonsOfDisks({ present, skipped, keys }: LocalKeys, key: Buffer): Promise<string[]> {
  const reasons: string[] = [];
  for (const { id, path } of present)
    if (await isWrappedWith(systemFiles, path, key)) reasons.push(`It opens disk ${id}. Restart the node.`);
  if ([keys.masterKey, keys.previousMasterKey].some((own) => own?.equals(key) === true))
    for (const { id } of skipped)
      reasons.push(
        `Disk ${id} is missing, and may need it. Mount the disk, or run \`predastore disk replace\`.`,
      );
  return reasons;
}

async function kmsCopies({ path }: DataDirectory): Promise<readonly KmsKeyRecord[]> {
  const directory = keyFilesDirectory(path);
  const copies: KmsKeyRecord[] = [];
  for (const name of (await ifExists(readdir(directory))) ?? []) {
    const { keys, damage } = await readKeyFile(join(directory, name));
    // The node may be writing an unfinished file, whose predecessor is still there.
    if (damage !== undefined && !name.startsWith(UNFINISHED_PREFIX))
      throw new PredastoreError(
        'metadata-corrupt',
        `${join(directory, name)} is damaged, so it is unknown which keys the node needs. Restart the node, which writes the file again, and repeat this command.`,
      );
    copies.push(...liveCopies(keys));
  }
  return copies;
}

function secretsUnder(clusterKey: Buffer, copies: readonly KmsKeyRecord[]) {
  const cipher = kmsKeyCipher(clusterKey);
  return copies
    .filter(({ guard }) => guard === undefined)
    .flatMap(({ id, secrets }) =>
      secrets.flatMap((wrapped) => {
        const secret = cipher.decrypt(id, wrapped);
        return secret === undefined ? [] : [{ id, secret }];
      }),
    );
}

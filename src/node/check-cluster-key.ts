// Refuses a start with a wrong cluster key, before the node labels its disks and rewrites their copies of
// the metadata with it. A single machine has no other node that would refuse the key.

import { accessKeyCipher, kmsKeyCipher } from '../cluster/start-identities.ts';
import type { AccessKeyTable, KmsKeyTable } from '../metadata/tables/key-tables.ts';
import type { DataDirectory } from '../storage/data-directory/data-directory.ts';
import type { NodeKeys } from '../storage/data-directory/node-keys.ts';
import { requireClusterKeyOfDisks } from '../storage/disks/cluster-key-of-disks.ts';
import { pathsWithoutProblem, storedDisks } from '../storage/disks/stored-disks.ts';

interface Secrets {
  readonly accessKeys: Pick<AccessKeyTable, 'list'>;
  readonly kmsKeys: Pick<KmsKeyTable, 'list'>;
}

/** Throws `invalid-key-file` if the key opens none of the stored secrets, and their key is not at hand. */
export async function checkClusterKey(
  directory: DataDirectory,
  keys: NodeKeys,
  { accessKeys, kmsKeys }: Secrets,
): Promise<void> {
  const [ofAccess, ofKms] = [accessKeyCipher(keys.clusterKey), kmsKeyCipher(keys.clusterKey)];
  const stored = [
    ...kmsKeys
      .list()
      .filter(({ guard }) => guard === undefined)
      .flatMap(({ id, secrets }) => secrets.map((secret) => ({ id, secret, cipher: ofKms }))),
    ...accessKeys.list().map(({ id, secret }) => ({ id, secret, cipher: ofAccess })),
  ];
  if (
    stored.length === 0 ||
    stored.some(({ id, secret, cipher }) => cipher.decrypt(id, secret) !== undefined)
  )
    return;
  await requireClusterKeyOfDisks(pathsWithoutProblem(await storedDisks(directory)), keys);
}

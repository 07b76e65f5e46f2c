// Names the objects of a rebuilt view whose KMS secret is neither in it nor in the copies on this machine.

import { join } from 'node:path';
import { getOrCreate } from '../../base/core/maps.ts';
import type { KmsKeyRecord } from '../../contracts/records.ts';
import { encryptedRecords, keyIdOf } from '../../metadata/view/key-use.ts';
import type { View } from '../../metadata/view/view.ts';
import { keyFileOf, keyFilesDirectory, readKeyFile } from './key-files.ts';
import { NameList, type NamedKeys } from './name-list.ts';

export async function keylessObjects(view: View, dataDirectories: readonly string[]): Promise<NamedKeys> {
  const known = new Map<string, Promise<readonly KmsKeyRecord[]>>();
  const recordsOf = async (id: string): Promise<readonly KmsKeyRecord[]> => {
    const files = await Promise.all(
      dataDirectories.map((path) => readKeyFile(join(keyFilesDirectory(path), keyFileOf(id)))),
    );
    const copies = files.flatMap(({ keys }) => keys.filter((key) => key.id === id));
    return copies.concat(view.decoded.kmsKeys.get(id)?.record ?? []);
  };
  const buckets = new Map(view.decoded.buckets.list().map(({ record }) => [record.id, record.name]));
  const keyless = new NameList();
  for (const page of encryptedRecords(view))
    for (const { bucketId, key, kms } of page) {
      const id = keyIdOf(kms.key);
      const records = await getOrCreate(known, id, () => recordsOf(id));
      if (!records.some(({ state, secrets }) => state === 'deleted' || secrets.length >= kms.generation))
        keyless.add(`${buckets.get(bucketId) ?? bucketId}/${key}`);
    }
  return keyless;
}

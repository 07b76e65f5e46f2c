// Deletes the objects that loads have stored under new keys, so that a long run does not fill the disk.

import { connectStore, optionsFrom, type Store } from '../../../src/net/client/index.ts';
import type { NatsAccess } from './nats-route.ts';
import { NEW_KEYS } from './workload.ts';

export async function deleteNewObjects({ environment }: NatsAccess): Promise<void> {
  const store = await connectStore(optionsFrom(environment));
  try {
    for (const { Name } of (await store.listBuckets({})).Buckets) await deleteIn(store, Name);
  } finally {
    await store.close();
  }
}

async function deleteIn(store: Store, Bucket: string): Promise<void> {
  for (;;) {
    const { Versions = [] } = await store.listObjectVersions({ Bucket, Prefix: NEW_KEYS });
    if (Versions.length === 0) return;
    const Objects = Versions.map(({ Key, VersionId }) => ({ Key, VersionId }));
    const { Errors = [] } = await store.deleteObjects({ Bucket, Delete: { Objects, Quiet: true } });
    if (Errors.length > 0) throw new Error(`an object cannot be deleted: ${JSON.stringify(Errors[0])}`);
  }
}

// Paginates through the objects or versions under a prefix.

import type { Store } from '../../../net/client/index.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import { isS3Error } from '../../../contracts/s3-errors.ts';
import type { Location } from './location.ts';

export type ListedObject = NonNullable<ReplyOf<'ListObjectsV2'>['Contents']>[number];

export async function* pagesOf(
  store: Store,
  { bucket, key: prefix }: Location,
  delimiter?: string,
): AsyncGenerator<ReplyOf<'ListObjectsV2'>> {
  let token: string | undefined;
  do {
    const page = await store.listObjectsV2({
      Bucket: bucket,
      Prefix: prefix,
      ...(delimiter === undefined ? {} : { Delimiter: delimiter }),
      ...(token === undefined ? {} : { ContinuationToken: token }),
    });
    yield page;
    token = page.NextContinuationToken;
  } while (token !== undefined);
}

/** Yields the pages of all versions, ordered by key and newest first. */
export async function* versionPagesOf(
  store: Store,
  { bucket, key: prefix }: Location,
  delimiter?: string,
): AsyncGenerator<ReplyOf<'ListObjectVersions'>> {
  let from: { KeyMarker?: string; VersionIdMarker?: string } | undefined = {};
  while (from !== undefined) {
    const page: ReplyOf<'ListObjectVersions'> = await store.listObjectVersions({
      Bucket: bucket,
      Prefix: prefix,
      ...(delimiter === undefined ? {} : { Delimiter: delimiter }),
      ...from,
    });
    yield page;
    const { NextKeyMarker: KeyMarker, NextVersionIdMarker: VersionIdMarker } = page;
    from =
      KeyMarker === undefined
        ? undefined
        : { KeyMarker, ...(VersionIdMarker === undefined ? {} : { VersionIdMarker }) };
  }
}

/** Every object below a prefix, in the order of keys. */
export async function* objectsBelow(store: Store, location: Location): AsyncGenerator<ListedObject> {
  for await (const page of pagesOf(store, location)) yield* page.Contents ?? [];
}

export async function hasObjects(store: Store, { bucket, key }: Location): Promise<boolean> {
  const { Contents = [] } = await store.listObjectsV2({ Bucket: bucket, Prefix: key, MaxKeys: 1 });
  return Contents.length > 0;
}

/** Rejects if the bucket is known to be missing. A caller that may write to it need not be allowed to ask. */
export async function requireBucket(store: Store, bucket: string): Promise<void> {
  await store.headBucket({ Bucket: bucket }).catch((error: unknown) => {
    if (!isS3Error(error) || error.status !== 403) throw error;
  });
}

/** Treats `photos/2026` as the folder `photos/2026/`. */
export function folderOf({ bucket, key }: Location): Location {
  return { bucket, key: key === '' || key.endsWith('/') ? key : `${key}/` };
}

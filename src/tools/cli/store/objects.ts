// Paginates through the objects or versions under a prefix.

import type { Store } from '../../../net/client/index.ts';
import { listingMethods, type ListedObject } from '../../../net/client/listings.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { isS3Error } from '../../../contracts/s3-errors.ts';
import type { Location } from './location.ts';

function scopeOf({ bucket, key }: Location, delimiter?: string): RequestOf<'ListObjectsV2'> {
  return { Bucket: bucket, Prefix: key, ...(delimiter !== undefined && { Delimiter: delimiter }) };
}

export function pagesOf(
  store: Store,
  location: Location,
  delimiter?: string,
): AsyncGenerator<ReplyOf<'ListObjectsV2'>> {
  return listingMethods(store).listPages(scopeOf(location, delimiter));
}

/** Yields the pages of all versions, ordered by key and newest first. */
export function versionPagesOf(
  store: Store,
  location: Location,
  delimiter?: string,
): AsyncGenerator<ReplyOf<'ListObjectVersions'>> {
  return listingMethods(store).listVersionPages(scopeOf(location, delimiter));
}

/** Every object below a prefix, in the order of keys. */
export function objectsBelow(store: Store, location: Location): AsyncGenerator<ListedObject> {
  return listingMethods(store).list(scopeOf(location));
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

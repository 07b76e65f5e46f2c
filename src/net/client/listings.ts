// Turns the pages of listings into async iterators. An iterator asks for a page only when its consumer needs
// it. It throws if it cannot reach the end, also after its signal has fired.

import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { MethodOptions } from './requester.ts';

type ObjectsRequest = RequestOf<'ListObjectsV2'>;
type ObjectsPage = ReplyOf<'ListObjectsV2'>;
type VersionsRequest = RequestOf<'ListObjectVersions'>;
type VersionsPage = ReplyOf<'ListObjectVersions'>;

export type ListedObject = NonNullable<ObjectsPage['Contents']>[number];

/** `MaxKeys` is the size of a page. */
export interface ListingMethods {
  /** Yields every object. Common prefixes are only in `listPages`. */
  list(input: ObjectsRequest, options?: MethodOptions): AsyncGenerator<ListedObject, void>;
  listPages(input: ObjectsRequest, options?: MethodOptions): AsyncGenerator<ObjectsPage, void>;
  /** Yields the pages of versions and delete markers, ordered by key and newest first. */
  listVersionPages(input: VersionsRequest, options?: MethodOptions): AsyncGenerator<VersionsPage, void>;
}

interface Lister {
  listObjectsV2(input: ObjectsRequest, options?: MethodOptions): Promise<ObjectsPage>;
  listObjectVersions(input: VersionsRequest, options?: MethodOptions): Promise<VersionsPage>;
}

export function listingMethods(lister: Lister): ListingMethods {
  const listPages: ListingMethods['listPages'] = async function* (input, options) {
    for (let request = input; ;) {
      const page = await lister.listObjectsV2(request, options);
      const { NextContinuationToken: ContinuationToken } = page;
      yield page;
      if (ContinuationToken === undefined) return;
      request = { ...input, ContinuationToken };
    }
  };
  return {
    listPages,
    async *list(input, options) {
      for await (const { Contents = [] } of listPages(input, options)) yield* Contents;
    },
    async *listVersionPages(input, options) {
      for (let request = input; ;) {
        const page = await lister.listObjectVersions(request, options);
        const { NextKeyMarker: KeyMarker, NextVersionIdMarker: VersionIdMarker = '' } = page;
        yield page;
        if (KeyMarker === undefined) return;
        request = { ...input, KeyMarker, VersionIdMarker };
      }
    },
  };
}

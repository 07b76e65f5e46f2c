// Makes the record of a new object that shares the blobs of an object in a snapshot, and compares such
// records.
//
// The new object is a new write of the same content. It gets the current time as its modification time, so
// that sync tools and caches notice it and lifecycle rules count its age from now. It does not get what
// belongs to the old version alone: its version id, upload id, retention, legal hold and replication state.

import { isDeepStrictEqual } from 'node:util';
import { haveSameOrigins } from '../../contracts/blob-origin.ts';
import type { AclRecord, ObjectRecord } from '../../contracts/records.ts';

type Content = Omit<ObjectRecord, 'v' | 'blobs' | 'modified' | 'request'>;

export interface NewWrite {
  readonly nowMs: number;
  readonly requestId: string;
  readonly acl?: AclRecord | undefined;
}

export function sharedRecord(source: ObjectRecord, { nowMs, requestId, acl }: NewWrite): ObjectRecord {
  return {
    v: source.v,
    ...contentOf(source),
    ...(acl && { acl }),
    blobs: source.blobs,
    modified: new Date(nowMs).toISOString(),
    request: requestId,
  };
}

/** Ignores the ACL, and where and under which erasure code the shards are stored. */
export function haveSameContent(one: ObjectRecord, other: ObjectRecord): boolean {
  return haveSameOrigins(one.blobs, other.blobs) && isDeepStrictEqual(contentOf(one), contentOf(other));
}

function contentOf(record: ObjectRecord): Content {
  const { size, etag, headers, meta, checksums, parts, tags = {} } = record;
  const { customerKey, kms, storageClass, websiteRedirect } = record;
  return {
    size,
    etag,
    headers,
    meta,
    ...(checksums && { checksums }),
    ...(parts && { parts }),
    ...(Object.keys(tags).length > 0 && { tags }),
    ...(customerKey && { customerKey }),
    ...(kms && { kms }),
    ...(storageClass !== undefined && { storageClass }),
    ...(websiteRedirect !== undefined && { websiteRedirect }),
  };
}

// Decides whether two records of a key show the same object, so that a snapshot need not keep both.
//
// This is part of the format of the view: nodes that disagreed here would get different digests.

import { isDeepStrictEqual } from 'node:util';
import { haveSameOrigins } from '../../contracts/blob-origin.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import { versionName } from '../subjects.ts';

/** Repair, rebalancing, re-encoding, lifecycle transitions and replication change these fields. */
const IGNORED: ReadonlySet<string> = new Set([
  ...['v', 'request', 'blobs', 'storageClass'],
  ...['replication', 'copies', 'versionId', 'nullVersion'],
]);

export function isSameObject(one: ObjectRecord, other: ObjectRecord): boolean {
  return (
    one.modified === other.modified &&
    versionName(one) === versionName(other) &&
    haveSameOrigins(one.blobs, other.blobs) &&
    isDeepStrictEqual(comparedFields(one), comparedFields(other))
  );
}

function comparedFields(record: ObjectRecord): object {
  return Object.fromEntries(Object.entries(record).filter(([name]) => !IGNORED.has(name)));
}

// Puts objects that were appended to together again, for a rebuild of the metadata from shards.
//
// The record in the shards of an append describes the whole object, but names only its own blob and the
// one before it. It is a fragment, which must never be restored as it is. The chain of fragments ends at the
// first byte, or in a blob of a complete record of the same key.

import type { WriteId } from '../../base/core/ids.ts';
import { originOf } from '../../contracts/blob-origin.ts';
import type { BlobRecord, ObjectRecord } from '../../contracts/records.ts';

/** What is known of one key. */
export interface KeyWrites {
  /** The embedded records that may be restored. */
  readonly candidates: readonly ObjectRecord[];
  /** All embedded records, and those that the view has. */
  readonly records: readonly ObjectRecord[];
  readonly isReadable: (blob: BlobRecord) => boolean;
}

export interface Reassembly {
  /** The readable candidates that are complete, and the newest one that could be completed. */
  readonly written: readonly ObjectRecord[];
  /** `incomplete`: the last write of the key is an append that lacks some of its bytes. */
  readonly outcome: 'reassembled' | 'incomplete' | undefined;
}

interface Link {
  readonly blob: BlobRecord;
  readonly after: WriteId | undefined;
}

export function reassemble({ candidates, records, isReadable }: KeyWrites): Reassembly {
  const complete = candidates.filter((record) => !isFragment(record) && record.blobs.every(isReadable));
  const fragments = candidates.filter(isFragment).sort((a, b) => b.modified.localeCompare(a.modified));
  const [newest] = fragments;
  if (newest === undefined) return { written: complete, outcome: undefined };
  const made = firstCompleted(fragments, linksOf(records, isReadable));
  const origins = new Set(made?.blobs.map(originOf));
  const others = complete.filter(({ blobs }) => !blobs.some((blob) => origins.has(originOf(blob))));
  const written = made === undefined ? others : [...others, made];
  // Appends concern only the version from before versioning.
  const isReplaced = records.some(
    (record) => !isFragment(record) && record.versionId === undefined && record.modified >= newest.modified,
  );
  if (isReplaced) return { written, outcome: undefined };
  return { written, outcome: made?.etag === newest.etag ? 'reassembled' : 'incomplete' };
}

function bytesIn(blobs: readonly BlobRecord[]): number {
  return blobs.reduce((sum, { size }) => sum + size, 0);
}

function isFragment({ appended, blobs, size }: ObjectRecord): boolean {
  return appended !== undefined && bytesIn(blobs) < size;
}

/** The readable blobs by their origins. */
function linksOf(records: readonly ObjectRecord[], isReadable: KeyWrites['isReadable']): Map<WriteId, Link> {
  const links = new Map<WriteId, Link>();
  for (const record of records) {
    let after = isFragment(record) ? record.appended?.after : undefined;
    for (const blob of record.blobs) {
      if (isReadable(blob)) links.set(originOf(blob), { blob, after });
      after = originOf(blob);
    }
  }
  return links;
}

/** Removes each link that it follows, so that a broken chain is followed only once. */
function firstCompleted(
  fragments: readonly ObjectRecord[],
  links: Map<WriteId, Link>,
): ObjectRecord | undefined {
  for (const fragment of fragments) {
    const blobs: BlobRecord[] = [];
    let [origin] = fragment.blobs.map(originOf);
    while (origin !== undefined) {
      const link = links.get(origin);
      links.delete(origin);
      if (link !== undefined) blobs.push(link.blob);
      origin = link?.after;
    }
    if (bytesIn(blobs) === fragment.size) return { ...fragment, blobs: blobs.reverse() };
  }
  return undefined;
}

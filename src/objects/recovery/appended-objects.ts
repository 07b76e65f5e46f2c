// Puts objects that were appended to together again, for a rebuild of the metadata from shards.
//
// The record in the shards of an append describes the whole object, but names only its own blob and the
// one before it. It is a fragment, which must never be restored as it is. The chain of fragments ends at the
// first byte, or in a blob of a complete record. After a rename, a copy or a fork, it passes through writes
// of other keys.

import type { WriteId } from '../../base/core/ids.ts';
import { originOf } from '../../contracts/blob-origin.ts';
import type { BlobRecord, ObjectRecord } from '../../contracts/records.ts';
import type { EmbeddedRecord } from '../write/embedded-record.ts';

/** What is known of one key. */
export interface KeyWrites {
  /** The embedded records that may be restored, oldest first. */
  readonly candidates: readonly ObjectRecord[];
  /** All embedded records, and those that the view has. */
  readonly records: readonly ObjectRecord[];
  /** The record in the shards of a write of any key. */
  readonly embeddedIn: (origin: WriteId) => EmbeddedRecord | undefined;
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

export function reassemble(writes: KeyWrites): Reassembly {
  const { candidates, records, isReadable } = writes;
  const complete = candidates.filter((record) => !isFragment(record) && record.blobs.every(isReadable));
  const fragments = candidates.filter(isFragment).reverse();
  const [newest] = fragments;
  if (newest === undefined) return { written: complete, outcome: undefined };
  const made = firstCompleted(fragments, writes);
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

/** Follows each link only once, because a chain that joins a broken one is broken too. */
function firstCompleted(
  fragments: readonly ObjectRecord[],
  { records, embeddedIn, isReadable }: KeyWrites,
): ObjectRecord | undefined {
  const links = linksOf(records, isReadable);
  const linkElsewhere = (origin: WriteId): Link | undefined => {
    const found = embeddedIn(origin);
    // A part does not show which parts came before it.
    if (found === undefined || found.upload !== undefined) return undefined;
    return linksOf([found.record], isReadable).get(origin);
  };
  const followed = new Set<WriteId>();
  for (const fragment of fragments) {
    const blobs: BlobRecord[] = [];
    let [origin] = fragment.blobs.map(originOf);
    while (origin !== undefined && !followed.has(origin)) {
      followed.add(origin);
      const link = links.get(origin) ?? linkElsewhere(origin);
      if (link !== undefined) blobs.push(link.blob);
      origin = link?.after;
    }
    if (bytesIn(blobs) === fragment.size) return { ...fragment, blobs: blobs.reverse() };
  }
  return undefined;
}

// Chooses the id that each version of the source gets here.
//
// The id alone decides the position of a version, so versions can be copied in any order. It follows from the
// source's listing, so an import that repeats a write, even without its journal, makes no second version.

import { createHash } from 'node:crypto';
import {
  compareVersionIds,
  composeEarlierVersionId,
  composeVersionId,
  isVersionId,
  versionIdBytes,
  versionIdTimeMs,
} from '../../../../base/core/ids.ts';
import type { ListedEntry } from './listed-entries.ts';

export interface SourceVersion extends ListedEntry {
  /** The id here. Clients do not see that of a `null` version. */
  readonly id: string;
}

/** The most versions with the same key and time that are held in memory. */
const TIED_MAX = 1000;
const UNIQUE_BYTES = 16;
/** An id whose time is this close to that of its version was issued by Predastore. */
const OWN_ID_SLACK_MS = 24 * 60 * 60_000;

/** `entries` are ordered by key, and the newest version of a key comes first. */
export async function* withIds(entries: AsyncIterable<ListedEntry>): AsyncGenerator<SourceVersion> {
  let newer: SourceVersion | undefined;
  for await (const tied of byKeyAndTime(entries)) {
    for (const version of numberedFromOldest(tied)) {
      const before = newer?.key === version.key ? newer.id : undefined;
      // The order of the listing counts, even if the source's clock went back.
      newer =
        before === undefined || compareVersionIds(version.id, before) < 0
          ? version
          : { ...version, id: composeEarlierVersionId(version.timeMs, uniquePartOf(version.id), before) };
      yield newer;
    }
  }
}

async function* byKeyAndTime(entries: AsyncIterable<ListedEntry>): AsyncGenerator<readonly ListedEntry[]> {
  let tied: ListedEntry[] = [];
  for await (const entry of entries) {
    if (tied[0]?.key !== entry.key || tied[0].timeMs !== entry.timeMs || tied.length === TIED_MAX) {
      yield tied;
      tied = [];
    }
    tied.push(entry);
  }
  yield tied;
}

/** A version that the source adds with the same time then changes no other id. */
function numberedFromOldest(tied: readonly ListedEntry[]): readonly SourceVersion[] {
  const versions: SourceVersion[] = [];
  for (const entry of [...tied].reverse()) {
    // An entry without an id stands for what the source serves (served-versions.ts).
    const { timeMs, etag, versionId = `served ${timeMs} ${etag}` } = entry;
    const isOwn = isVersionId(versionId) && Math.abs(versionIdTimeMs(versionId) - timeMs) < OWN_ID_SLACK_MS;
    const unique = createHash('sha256').update(versionId).digest();
    const id = isOwn ? versionId : composeVersionId(timeMs, unique, versions.at(-1)?.id);
    versions.push({ ...entry, id });
  }
  return versions.reverse();
}

/** The part of an id that stays when the version gets another position. */
export function uniquePartOf(id: string): Buffer {
  return versionIdBytes(id).subarray(-UNIQUE_BYTES);
}

// Prefetches the pages that a batch will change, concurrently and off the JavaScript thread.
//
// LMDB faults pages in one at a time. If the view is not in memory, each overwrite would otherwise block the
// thread that serves requests for four disk reads.

import type { TailMessage } from '../../bus/jetstream/stream-session.ts';
import { writeIdBytes } from '../../core/ids.ts';
import { runInSlices, type Steps } from '../../platform/steps.ts';
import { blobsOf, decodeObject } from '../records/record-codec.ts';
import { parseSubject } from '../subjects.ts';
import { storedRecord, viewKey } from './view-rows.ts';
import type { Rows, ViewTables } from './view-tables.ts';

/** Half of the threads that a node has for files. */
const READERS = 8;
const MESSAGES_AT_ONCE = 256;
/** The references of a large object mostly share their pages, so its first blobs stand for all. */
const BLOBS_PER_RECORD = 16;

/** Changes nothing. Corrupt rows are left to the batch, which reports them. */
export async function prefetchFor(tables: ViewTables, messages: readonly TailMessage[]): Promise<void> {
  const { objects, references } = tables;
  for (let at = 0; at < messages.length; at += MESSAGES_AT_ONCE) {
    const names = messages.slice(at, at + MESSAGES_AT_ONCE).map(({ subject }) => parseSubject(subject));
    const keys = names.flatMap((name) => (name.kind === 'object' ? [viewKey(name.bucketId, name.key)] : []));
    // Each page says which one is next: the keys of groups, the group, and the counts of the blobs that are
    // replaced.
    await prefetch(objects.groups, keys);
    await prefetch(
      objects.groups,
      keys.map((key) => objects.groupKeyOf(key)),
    );
    await prefetch(references.groups, await runInSlices(replacedWrites(tables, keys)));
  }
}

function* replacedWrites(tables: ViewTables, keys: readonly Buffer[]): Steps<readonly Buffer[]> {
  const writes: Buffer[] = [];
  for (const key of keys) {
    writes.push(...writesAt(tables, key));
    yield;
  }
  return writes;
}

function writesAt({ objects }: ViewTables, key: Buffer): readonly Buffer[] {
  try {
    const row = objects.getBinary(key);
    return blobsOf(row && decodeObject(storedRecord(row)))
      .slice(0, BLOBS_PER_RECORD)
      .map(({ write }) => writeIdBytes(write));
  } catch {
    return []; // the batch meets it again, and reports it
  }
}

async function prefetch(rows: Rows, keys: readonly Buffer[]): Promise<void> {
  const each = Math.ceil(keys.length / READERS);
  const shares = Array.from({ length: READERS }, (_, reader) =>
    keys.slice(reader * each, (reader + 1) * each),
  );
  await Promise.all(shares.map((share) => rows.prefetch(share)));
}

// Lists the complete shards in a sidecar, acknowledged or not. Recovery may add these to the index.
//
// The row of a shard in the `.seg` file is written after its fragments are durable, so an intact row proves
// that the shard is complete. An inline shard shares one sync with its row, so its fragments are
// authenticated here.

import { join } from 'node:path';
import { ifExists, type Files } from '../../platform/files.ts';
import type { KeyRing } from '../format/data-key.ts';
import { FILE_HEADER_BYTES } from '../format/extent.ts';
import { scanSidecar } from '../format/sidecar.ts';
import { segmentFileName } from '../write/segment.ts';
import { entryOf, type IndexEntry } from './shard-index.ts';

export interface SidecarSource {
  readonly files: Files;
  /** `segments/` of the data directory. */
  readonly directory: string;
  readonly keys: KeyRing;
  /**
   * Syncs the sidecar first. Required before the index is written: a killed process may have left entries in
   * the page cache only.
   */
  readonly syncs: boolean;
}

export type CommittedItem =
  | { readonly kind: 'entry'; readonly entry: IndexEntry }
  | { readonly kind: 'damage'; readonly bytes: number }
  | { readonly kind: 'no sidecar' };

export async function* committedEntries(
  { files, directory, keys, syncs }: SidecarSource,
  segment: number,
  from = FILE_HEADER_BYTES,
): AsyncGenerator<CommittedItem> {
  // A crash while a dead segment is removed can leave either file alone.
  const data = await ifExists(files.open(join(directory, segmentFileName(segment, 'seg')), 'read'));
  await data?.close();
  const sidecar = await ifExists(files.open(join(directory, segmentFileName(segment, 'idx')), 'read'));
  if (sidecar === undefined) {
    yield { kind: 'no sidecar' };
    return;
  }
  try {
    if (syncs) await sidecar.datasync();
    for await (const item of scanSidecar(sidecar, keys, segment, { from, verifiesInline: true })) {
      if (item.kind === 'damage') yield item;
      else if (item.row.extent.isInline || data !== undefined) {
        yield { kind: 'entry', entry: entryOf(item.row, item.offset, item.bytes) };
      }
    }
  } finally {
    await sidecar.close();
  }
}

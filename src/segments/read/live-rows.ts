// Lists the object records stored with the live shards of a closed data directory, for metadata recovery.
//
// The sidecars are read in disk order. Rows that the index does not refer to (deleted, replaced or moved
// shards) are skipped. Nothing is modified, and no fragment is decrypted.

import { PredastoreError, isPredastoreError } from '../../core/errors.ts';
import type { ShardKey } from '../../core/shard-key.ts';
import { ifExists } from '../../platform/files.ts';
import type { IndexEntry, ShardIndex } from '../index/shard-index.ts';
import { scanSidecar } from '../format/sidecar.ts';
import type { SidecarRow } from '../format/sidecar-row.ts';
import { StoreInspection, type InspectionOptions } from '../store-inspection.ts';

export type LiveItem =
  | { readonly kind: 'shard'; readonly key: ShardKey; readonly record: Buffer }
  /** Bytes of a sidecar in which no row can be read: some shard may be unnamed by this. */
  | { readonly kind: 'damage'; readonly bytes: number };

/**
 * Throws `store-damaged` if the directory has no state file or no index (`s3d rebuild-index` recreates the
 * index).
 */
export async function* liveRows(options: InspectionOptions): AsyncGenerator<LiveItem> {
  const store = await StoreInspection.open(options);
  try {
    const segments = await store.segments();
    if (store.index.stateSequence === 0 && segments.length > 0) {
      const mend = 'Rebuild it with `s3d rebuild-index`.';
      throw new PredastoreError('store-damaged', `${options.directory} holds segments but no index. ${mend}`);
    }
    for (const segment of segments) yield* rowsOf(store, segment);
  } finally {
    await store.close();
  }
}

async function* rowsOf(store: StoreInspection, segment: number): AsyncGenerator<LiveItem> {
  const sidecar = await ifExists(store.files.open(store.path(segment, 'idx'), 'read'));
  if (sidecar === undefined) {
    yield { kind: 'damage', bytes: 0 };
    return;
  }
  try {
    for await (const item of scanSidecar(sidecar, store.keys, segment)) {
      if (item.kind === 'damage') yield { kind: 'damage', bytes: item.bytes };
      else if (isLive(store.index, item.row, item.offset))
        yield { kind: 'shard', key: item.row.identity.key, record: Buffer.from(item.row.record) };
    }
  } finally {
    await sidecar.close();
  }
}

/** Whether the index names this very row. */
export function isLive(index: ShardIndex, { identity, extent }: SidecarRow, rowOffset: number): boolean {
  let entry: IndexEntry | undefined;
  try {
    entry = index.get(identity.key);
  } catch (error) {
    if (isPredastoreError(error) && error.code === 'shard-corrupt') return false;
    throw error;
  }
  return entry?.extent.segment === extent.segment && entry.rowOffset === rowOffset;
}

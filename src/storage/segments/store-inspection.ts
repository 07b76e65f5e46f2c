// Opens the keys and the index of a data directory for operator commands, without taking its lock or changing
// its contents. The store may be running only if the caller passes read-only index tables.

import { join } from 'node:path';
import { PredastoreError, undefinedOn } from '../../base/core/errors.ts';
import type { ShardKey } from '../../base/core/shard-key.ts';
import type { Files } from '../../base/platform/files.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { unwrapWith, type KeyRing } from './format/data-key.ts';
import { onDisk } from './disk-errors.ts';
import type { OpenIndexTables } from './index/index-tables.ts';
import { segmentFileName, segmentNumbersIn } from './write/segment.ts';
import { findLateRows } from './index/late-rows.ts';
import { ShardIndex } from './index/shard-index.ts';
import { StateFile } from './format/state-file.ts';
import { INDEX_DIRECTORY, SEGMENTS_DIRECTORY } from './store-directory.ts';
import { masterKeysOf, type SegmentStoreOptions } from './store-options.ts';
import { scanSidecar } from './format/sidecar.ts';
import type { SidecarRow } from './format/sidecar-row.ts';

export interface InspectionOptions extends Pick<SegmentStoreOptions, 'masterKey' | 'previousMasterKey'> {
  readonly directory: string;
  readonly files: Files;
  /** Must open the tables read-only if the directory is in use. */
  readonly openIndexTables: OpenIndexTables;
}

/** Throws `store-damaged` if there is no state file, and `invalid-key-file` if no master key opens it. */
export async function loadStateAndKeys(
  options: InspectionOptions,
): Promise<{ state: StateFile; keys: KeyRing }> {
  const state = await StateFile.load(options.files, options.directory);
  if (state === undefined)
    throw new PredastoreError('store-damaged', `${options.directory} has no state file`);
  const { storeId, keySlots } = state.current;
  return { state, keys: unwrapWith(masterKeysOf(options), storeId, keySlots).keys };
}

export class StoreInspection {
  readonly storeId: Buffer;
  readonly keys: KeyRing;
  readonly index: ShardIndex;
  readonly files: Files;
  readonly #segments: string;

  private constructor(options: InspectionOptions, state: { storeId: Buffer; keys: KeyRing }) {
    this.storeId = state.storeId;
    this.keys = state.keys;
    this.files = options.files;
    this.#segments = join(options.directory, SEGMENTS_DIRECTORY);
    this.index = ShardIndex.open(join(options.directory, INDEX_DIRECTORY), options.openIndexTables);
  }

  /** Throws as `loadStateAndKeys` does. The caller closes the result. */
  static async open(options: InspectionOptions): Promise<StoreInspection> {
    const { files } = options;
    const { state, keys } = await loadStateAndKeys(options);
    const store = new StoreInspection(options, { storeId: state.current.storeId, keys });
    try {
      await findLateRows({ files, directory: store.#segments, keys, index: store.index, syncs: false });
      return store;
    } catch (error) {
      await store.close();
      throw error;
    }
  }

  /** Numbers of the segments, ascending. */
  async segments(): Promise<readonly number[]> {
    const names = await onDisk('listing segments', this.files.readdir(this.#segments));
    return segmentNumbersIn(names);
  }

  path(segment: number, extension: 'seg' | 'idx'): string {
    return join(this.#segments, segmentFileName(segment, extension));
  }

  close(): Promise<void> {
    return this.index.close();
  }
}

export type LiveItem =
  | { readonly kind: 'shard'; readonly key: ShardKey; readonly record: Buffer }
  /** Sidecar bytes in which no row is readable. They may have described a shard. */
  | { readonly kind: 'damage'; readonly bytes: number };

/**
 * Lists the object records stored with the live shards of a closed data directory, for metadata recovery. The
 * sidecars are read in disk order. Rows that the index does not refer to (deleted, replaced or moved shards)
 * are skipped, and no fragment is decrypted.
 *
 * Throws `store-damaged` if the directory has no state file or no index (`s3d rebuild-index` recreates the
 * index).
 */
export async function* liveRows(options: InspectionOptions): AsyncGenerator<LiveItem> {
  const store = await StoreInspection.open(options);
  try {
    const segments = await store.segments();
    if (store.index.stateSequence === 0 && segments.length > 0) {
      const remedy = 'Rebuild it with `s3d rebuild-index`.';
      throw new PredastoreError(
        'store-damaged',
        `${options.directory} holds segments but no index. ${remedy}`,
      );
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
  const entry = undefinedOn('shard-corrupt', () => index.get(identity.key));
  return entry?.extent.segment === extent.segment && entry.rowOffset === rowOffset;
}

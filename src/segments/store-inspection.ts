// Opens the keys and the index of a data directory for operator commands, without taking its lock or changing
// its contents. The store may be running only if the caller passes read-only index tables.

import { join } from 'node:path';
import { PredastoreError } from '../core/errors.ts';
import type { Files } from '../platform/files.ts';
import { unwrapWith, type KeyRing } from './format/data-key.ts';
import { onDisk } from './disk-errors.ts';
import type { OpenIndexTables } from './index/index-tables.ts';
import { segmentFileName, segmentNumbersIn } from './write/segment.ts';
import { findLateRows } from './index/late-rows.ts';
import { ShardIndex } from './index/shard-index.ts';
import { StateFile } from './format/state-file.ts';
import { INDEX_DIRECTORY, SEGMENTS_DIRECTORY } from './store-directory.ts';
import { masterKeysOf } from './store-options.ts';

export interface InspectionOptions {
  readonly directory: string;
  readonly masterKey: Uint8Array;
  /** The one before, while the master key is being changed. */
  readonly previousMasterKey?: Uint8Array | undefined;
  readonly files: Files;
  /** For a directory in use: one that only reads. */
  readonly openIndexTables: OpenIndexTables;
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

  /**
   * Throws `store-damaged` where there is no state file, `invalid-key-file` where no key opens it. The caller
   * closes it.
   */
  static async open(options: InspectionOptions): Promise<StoreInspection> {
    const { directory, files } = options;
    const state = await StateFile.load(files, directory);
    if (state === undefined) throw new PredastoreError('store-damaged', `${directory} has no state file`);
    const { storeId, keySlots } = state.current;
    const { keys } = unwrapWith(masterKeysOf(options), storeId, keySlots);
    const store = new StoreInspection(options, { storeId, keys });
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

// Opens or creates the files of a data directory, and recovers them after a crash.

import { dirname, join } from 'node:path';
import { PredastoreError, messageOf } from '../../base/core/errors.ts';
import { freesInPlace } from '../../base/platform/freed-space.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import type { Logger } from '../../base/platform/log.ts';
import { STORE_ID_BYTES, createKeySlot, rewrapKeys, unwrapWith, type KeyRing } from './format/data-key.ts';
import { lockDirectory, type DirectoryLock } from './directory-lock.ts';
import { onDisk } from './disk-errors.ts';
import { FileCache } from './read/file-cache.ts';
import { rejectForeignSegments, INDEX_DIRECTORY, SEGMENTS_DIRECTORY } from './store-directory.ts';
import { SpaceAccounts, type SpaceAccount } from '../../base/platform/space-account.ts';
import { StateFile, storeRewound } from './format/state-file.ts';
import type { Segment } from './write/segment.ts';
import { SegmentSet } from './write/segment-set.ts';
import { findLateRows } from './index/late-rows.ts';
import { NO_CHANGE, ShardIndex } from './index/shard-index.ts';
import { tornTailBytes } from './format/sidecar.ts';
import {
  checkOptions,
  masterKeysOf,
  segmentBytesFor,
  type CheckedOptions,
  type SegmentStoreOptions,
} from './store-options.ts';

const FIRST_KEY_EPOCH = 1;

export interface StoreParts {
  readonly options: CheckedOptions;
  /** A read-only store has none. */
  readonly lock: DirectoryLock | undefined;
  readonly state: StateFile;
  readonly keys: KeyRing;
  readonly index: ShardIndex;
  readonly segments: SegmentSet;
  readonly cache: FileCache;
  readonly space: SpaceAccount;
}

export async function openStoreParts(options: SegmentStoreOptions): Promise<StoreParts> {
  const checked = checkOptions(options);
  if (checked.isReadOnly) return openReadOnly(checked);
  const { files, directory } = checked;
  await onDisk('creating the data directory', files.mkdir(join(directory, SEGMENTS_DIRECTORY)));
  await onDisk('creating the data directory', files.mkdir(join(directory, INDEX_DIRECTORY)));
  const index = ShardIndex.open(join(directory, INDEX_DIRECTORY), checked.openIndexTables);
  try {
    await syncNames(checked);
    const lock = await lockDirectory(index, files, directory);
    try {
      return await assemble(checked, index, lock);
    } catch (error) {
      await releaseLock(lock, checked.logger);
      throw error;
    }
  } catch (error) {
    await index.close();
    throw error;
  }
}

async function openReadOnly(options: CheckedOptions): Promise<StoreParts> {
  const { files, directory } = options;
  const indexDirectory = join(directory, INDEX_DIRECTORY);
  // LMDB would create the directory.
  if (((await ifExists(files.readdir(indexDirectory))) ?? []).length === 0)
    throw new PredastoreError('index-missing', `${directory} has no index`);
  const index = ShardIndex.open(indexDirectory, options.openIndexTables);
  try {
    return await assemble(options, index, undefined);
  } catch (error) {
    await index.close();
    throw error;
  }
}

/** A leftover owner row is harmless: it is ignored once this process has exited. */
export async function releaseLock(lock: DirectoryLock | undefined, logger: Logger): Promise<void> {
  try {
    await lock?.release();
  } catch (error) {
    logger.warn('failed to release the data directory lock', { reason: messageOf(error) });
  }
}

/**
 * Syncs the directory entries. LMDB syncs only its file, and a new data directory has an entry in its parent.
 */
async function syncNames({ files, directory, logger }: CheckedOptions): Promise<void> {
  for (const path of [join(directory, INDEX_DIRECTORY), directory]) {
    await onDisk('syncing the data directory', files.syncDirectory(path));
  }
  try {
    await files.syncDirectory(dirname(directory));
  } catch (error) {
    // Parents are often not readable to a service; then the directory was made by the operator, long ago.
    logger.warn('the parent of the data directory cannot be synced', { reason: messageOf(error) });
  }
}

async function assemble(
  options: CheckedOptions,
  index: ShardIndex,
  lock: DirectoryLock | undefined,
): Promise<StoreParts> {
  const { files, directory, clock, logger, random, isReadOnly } = options;
  const segmentsDirectory = join(directory, SEGMENTS_DIRECTORY);
  const state = await loadOrCreateState(options, index);
  const { storeId, keySlots } = state.current;
  const { keys, isCurrent } = unwrapWith(masterKeysOf(options), storeId, keySlots);
  await rejectForeignSegments(files, segmentsDirectory, storeId);
  if (index.stateSequence > state.current.sequence)
    throw storeRewound('the state file is older than the index');
  if (!isReadOnly) {
    // This also replaces a version 1 state, before anything of format 2 is written.
    const { sequence } = await state.update(() => ({}));
    await index.setStateSequence(sequence);
    if (!isCurrent) await rewrapDataKeys(options.masterKey, options, state, keys);
  }
  if (index.marks.size > 0) {
    const shards = await findLateRows({
      files,
      directory: segmentsDirectory,
      keys,
      index,
      logger,
      syncs: !isReadOnly,
    });
    if (!isReadOnly) await index.apply(NO_CHANGE);
    logger.info('unclean shutdown: recovered the newest index rows from the sidecars', {
      shards,
    });
  }
  const cache = new FileCache(files, options.openFilesMax, logger);
  const accounts = options.accounts ?? new SpaceAccounts(options);
  const space = await onDisk('looking at the data directory', accounts.of(files, directory));
  const segments = await SegmentSet.open({
    files,
    clock,
    logger,
    state,
    index,
    cache,
    keys,
    random,
    isReadOnly,
    freesInPlace: freesInPlace(space.fileSystemType),
    inlineBytesMax: options.inlineBytesMax,
    directory: segmentsDirectory,
    segmentBytesMax: () => options.segmentBytesMax ?? segmentBytesFor(space.totalBytes),
  });
  await reportTornTail(options, keys, segments);
  return { options, lock, state, keys, index, segments, cache, space };
}

/**
 * Wraps the data keys under `masterKey`; the state is replaced whole, so a crash leaves them under one key or
 * the other.
 */
export async function rewrapDataKeys(
  masterKey: Uint8Array,
  { random, logger }: CheckedOptions,
  state: StateFile,
  keys: KeyRing,
): Promise<void> {
  const keySlots = rewrapKeys(masterKey, keys, random);
  await state.update(() => ({ keySlots }));
  logger.info('the data keys were wrapped with a new master key', { keys: keySlots.length });
}

/**
 * Logs a torn row at the end of the newest sidecar. No repair is needed, because the file is never appended
 * to again.
 */
async function reportTornTail(options: CheckedOptions, keys: KeyRing, segments: SegmentSet): Promise<void> {
  const newest = [...segments.all()].reduce<Segment | undefined>(
    (best, segment) => (best === undefined || segment.number > best.number ? segment : best),
    undefined,
  );
  if (newest === undefined) return;
  try {
    const file = await options.files.open(newest.sidecarPath, 'read');
    try {
      const bytes = await tornTailBytes(file, keys, newest.number);
      if (bytes > 0) options.logger.warn('a sidecar ends in a torn row', { segment: newest.number, bytes });
    } finally {
      await file.close();
    }
  } catch (error) {
    options.logger.error('a sidecar cannot be read', { segment: newest.number, reason: messageOf(error) });
  }
}

async function loadOrCreateState(options: CheckedOptions, index: ShardIndex): Promise<StateFile> {
  const { files, directory, masterKey, random } = options;
  const loaded = await StateFile.load(files, directory);
  const names = await onDisk('listing segments', files.readdir(join(directory, SEGMENTS_DIRECTORY)));
  if (loaded !== undefined) {
    // An empty index would declare every segment dead.
    if (index.stateSequence === 0 && names.length > 0) {
      const remedy = 'Rebuild it with `s3d rebuild-index`.';
      throw new PredastoreError(
        'index-missing',
        `${directory} holds segments but its index is missing. ${remedy}`,
      );
    }
    return loaded;
  }
  if (names.length > 0 || index.stateSequence > 0) {
    throw new PredastoreError('store-damaged', `${directory} holds data but its state file is missing`);
  }
  const storeId = random.bytes(STORE_ID_BYTES);
  return StateFile.create(files, directory, {
    storeId,
    sequence: 1,
    // Zero is never used, because a hole in a file reads as zero.
    shardHighWater: 1,
    nextSegment: 1,
    keySlots: [createKeySlot(masterKey, storeId, FIRST_KEY_EPOCH, random)],
  });
}

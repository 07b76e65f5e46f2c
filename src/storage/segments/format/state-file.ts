// Reads and writes the file `state` of a data directory, which holds the store id, the wrapped data keys, and
// the high-water marks of shard and segment numbers. Each update replaces the file atomically (temporary
// file, fsync, rename, directory fsync).
//
// Invariants:
//   T1. `update` resolves only when the new state is durable. Until then the old state applies.
//   T2. Counters never decrease.

import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { assert } from '../../../base/core/assert.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import type { MaybePromise } from '../../../base/core/maybe-promise.ts';
import type { Files } from '../../../base/platform/files.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { readUint64, writeUint64 } from './big-endian.ts';
import { KEY_EPOCH_MAX, STORE_ID_BYTES, WRAPPED_KEY_BYTES, type KeySlot } from './data-key.ts';
import { onDisk } from '../disk-errors.ts';

interface StoreState {
  readonly storeId: Buffer;
  /** Increases with every change, which reveals a state file that is older than the index. */
  readonly sequence: number;
  /** Shard numbers below may have been used. */
  readonly shardHighWater: number;
  /** Segment numbers below may have been used. */
  readonly nextSegment: number;
  readonly keySlots: readonly KeySlot[];
}

export const STATE_FILE = 'state';
const TEMPORARY_FILE = 'state.new';
const MAGIC = 'PDSTATE\0';
/**
 * Every start writes version 2, so that a program that cannot read format 2 segments refuses the directory.
 */
const VERSION = 2;
const FIXED_BYTES = 72;
const SLOT_BYTES = 4 + WRAPPED_KEY_BYTES;
const DIGEST_BYTES = 32;
const STATE_BYTES_MAX = FIXED_BYTES + KEY_EPOCH_MAX * SLOT_BYTES + DIGEST_BYTES;

export function encodeState(state: StoreState): Buffer {
  const checkedBytes = FIXED_BYTES + state.keySlots.length * SLOT_BYTES;
  const bytes = Buffer.alloc(checkedBytes + DIGEST_BYTES);
  bytes.write(MAGIC, 0, 'latin1');
  bytes.writeUInt32BE(VERSION, 8);
  bytes.writeUInt32BE(bytes.length, 12);
  state.storeId.copy(bytes, 16);
  writeUint64(bytes, state.sequence, 32);
  writeUint64(bytes, state.shardHighWater, 48);
  writeUint64(bytes, state.nextSegment, 56);
  bytes.writeUInt16BE(state.keySlots.length, 64);
  for (const [index, slot] of state.keySlots.entries()) {
    const at = FIXED_BYTES + index * SLOT_BYTES;
    bytes.writeUInt32BE(slot.epoch, at);
    slot.wrapped.copy(bytes, at + 4);
  }
  createHash('sha256').update(bytes.subarray(0, checkedBytes)).digest().copy(bytes, checkedBytes);
  return bytes;
}

/** Throws `store-damaged` for anything that is not a whole state of a known version. */
export function decodeState(bytes: Buffer): StoreState {
  const checkedBytes = bytes.length - DIGEST_BYTES;
  if (checkedBytes < FIXED_BYTES) throw damaged('is cut short');
  if (bytes.toString('latin1', 0, 8) !== MAGIC) throw damaged('has a wrong magic');
  const digest = createHash('sha256').update(bytes.subarray(0, checkedBytes)).digest();
  if (digest.compare(bytes, checkedBytes) !== 0) throw damaged('fails its checksum');
  const version = bytes.readUInt32BE(8);
  if (version !== 1 && version !== VERSION) {
    throw damaged(`has version ${version}, this program knows 1 and ${VERSION}: start a newer release`);
  }
  const slots = bytes.readUInt16BE(64);
  if (slots === 0 || checkedBytes !== FIXED_BYTES + slots * SLOT_BYTES) throw damaged('has a wrong length');
  return {
    storeId: Buffer.from(bytes.subarray(16, 16 + STORE_ID_BYTES)),
    sequence: readUint64(bytes, 32),
    shardHighWater: readUint64(bytes, 48),
    nextSegment: readUint64(bytes, 56),
    keySlots: Array.from({ length: slots }, (_, index) => slotAt(bytes, FIXED_BYTES + index * SLOT_BYTES)),
  };
}

function slotAt(bytes: Buffer, at: number): KeySlot {
  return { epoch: bytes.readUInt32BE(at), wrapped: Buffer.from(bytes.subarray(at + 4, at + SLOT_BYTES)) };
}

function damaged(how: string): PredastoreError {
  return new PredastoreError('store-damaged', `the state file ${how}`);
}

/** The files of a directory are from different times, so its index may not know all segments. */
export function storeRewound(cause: string): PredastoreError {
  const remedy = 'Run `s3d rebuild-index`, which keeps every shard.';
  return new PredastoreError('store-rewound', `${cause}. ${remedy}`);
}

type StateChange = (state: StoreState) => Partial<StoreState>;

export class StateFile {
  readonly #files: Files;
  readonly #directory: string;
  #state: StoreState;
  /** The most recently queued change. Changes run one at a time. */
  #tail: Promise<unknown> = Promise.resolve();

  private constructor(files: Files, directory: string, state: StoreState) {
    this.#files = files;
    this.#directory = directory;
    this.#state = state;
  }

  /** The state of an existing directory; `undefined` when it has none. */
  static async load(files: Files, directory: string): Promise<StateFile | undefined> {
    const bytes = await onDisk('reading the state file', readWhole(files, join(directory, STATE_FILE)));
    return bytes === undefined ? undefined : new StateFile(files, directory, decodeState(bytes));
  }

  static async create(files: Files, directory: string, state: StoreState): Promise<StateFile> {
    const file = new StateFile(files, directory, state);
    await file.#save(state);
    return file;
  }

  get current(): StoreState {
    return this.#state;
  }

  /** Applies `change` to the newest state and makes the result durable. */
  update(change: StateChange): Promise<StoreState> {
    return this.#enqueue(() => this.#update(change));
  }

  async #update(change: StateChange): Promise<StoreState> {
    const before = this.#state;
    const after = { ...before, ...change(before), sequence: before.sequence + 1 };
    assert(
      after.shardHighWater >= before.shardHighWater && after.nextSegment >= before.nextSegment,
      'a counter of the state went backwards',
    );
    await this.#save(after);
    this.#state = after;
    return after;
  }

  /** Runs `work` after the previous change, whether that succeeded or failed. */
  #enqueue(work: () => Promise<StoreState>): Promise<StoreState> {
    const result = this.#tail.then(work, work);
    this.#tail = result;
    return result;
  }

  async #save(state: StoreState): Promise<void> {
    await onDisk('writing the state file', this.#replace(encodeState(state)));
  }

  async #replace(bytes: Buffer): Promise<void> {
    const temporary = join(this.#directory, TEMPORARY_FILE);
    await ifExists(this.#files.unlink(temporary));
    const file = await this.#files.open(temporary, 'create');
    try {
      await file.pwrite(bytes, 0);
      await file.datasync();
    } finally {
      await file.close();
    }
    await this.#files.rename(temporary, join(this.#directory, STATE_FILE));
    await this.#files.syncDirectory(this.#directory);
  }
}

async function readWhole(files: Files, path: string): Promise<Buffer | undefined> {
  const file = await ifExists(files.open(path, 'read'));
  if (file === undefined) return undefined;
  try {
    const bytes = Buffer.alloc(Math.min(await file.sizeBytes(), STATE_BYTES_MAX));
    return bytes.subarray(0, await file.pread(bytes, 0));
  } finally {
    await file.close();
  }
}

/** Numbers reserved by one write of the state. */
const RESERVATION_WINDOW = 2 ** 20;

/**
 * Allocates shard numbers. They order the writes of one shard key, so that an index rebuild can find the
 * latest.
 *
 * A number is issued only after a high-water mark above it is durable, and a restart continues from that
 * mark. Numbers can repeat after a restore from a backup. That is harmless, because no nonce or key depends
 * on them.
 */
export class ShardNumbers {
  readonly #state: StateFile;
  #next: number;
  #extending: Promise<unknown> | undefined;

  constructor(state: StateFile) {
    this.#state = state;
    this.#next = state.current.shardHighWater;
  }

  /** Waits only when the window is used up. */
  take(): MaybePromise<number> {
    if (this.#next >= this.#state.current.shardHighWater) {
      this.#extending ??= this.#state
        .update(() => ({ shardHighWater: this.#next + RESERVATION_WINDOW }))
        .finally(() => (this.#extending = undefined));
      return this.#extending.then(() => this.take());
    }
    this.#next += 1;
    return this.#next - 1;
  }
}

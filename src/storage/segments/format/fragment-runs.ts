// Encrypts or decrypts consecutive fragments of one shard in place, starting at the beginning of a buffer.
//
// The native core does the work if it is loaded. Otherwise FragmentCodec processes one fragment at a time,
// with the same result. For large runs the core also offers jobs, which include the file I/O and run on
// another thread.

import { assert } from '../../../base/core/assert.ts';
import { zeros } from '../../../base/core/buffer-pool.ts';
import { writeIdBytes } from '../../../base/core/ids.ts';
import { FRAGMENT_BODY_BYTES } from '../../../base/core/limits.ts';
import { FRAGMENT_TASKS, nativeCore, type NativeCore, type SealKey } from '../../../base/native/addon.ts';
import type { FileJob } from '../../../base/platform/files.ts';
import { writeUint64 } from './big-endian.ts';
import { NONCE_BYTES, writeCounterNonce, type DataKey } from './data-key.ts';
import { FRAGMENT_BYTES, FRAGMENT_HEADER_BYTES, type Extent, type ShardIdentity } from './extent.ts';
import { FragmentCodec, corruptFragment } from './fragment.ts';

/**
 * `seal` encrypts in place, so each fragment's data must already be at its final position. The first fragment
 * gets `nonce`, and the others count up from it. `open` decrypts the fragments, and packs their data
 * contiguously from the start of the window.
 */
export type FragmentTask = { readonly kind: 'seal'; readonly nonce: Buffer } | { readonly kind: 'open' };

export const OPEN: FragmentTask = { kind: 'open' };

/** The data of fragments `first` … `first + count - 1`, in pieces of any length. */
export interface PlainRun {
  readonly first: number;
  readonly count: number;
  readonly pieces: readonly Uint8Array[];
  /** The nonce of the first fragment. */
  readonly nonce: Buffer;
}

/** Where a job puts the fragments of a run, and what it then writes. */
export interface RunTarget {
  readonly memory: Buffer;
  /** The first fragment begins at this byte of `memory`. */
  readonly runAt: number;
  /** So many bytes from the start of `memory` are written at `position`. */
  readonly lengthBytes: number;
  readonly position: number;
  /** Disk space that is preallocated first, from `position` on. */
  readonly allocationBytes: number;
}

/** The results of `readFragments` in the core. */
const ReadResult = { DONE: 0, CUT_SHORT: 1, FIRST_CORRUPT: 2 } as const;

/**
 * The core receives a shard's identity, format, key epoch, shard number and length, followed by the base
 * nonce.
 */
const NONCE_BASE_AT = 16 + 32 + 4 + 2 + 2 + 8 + 8;
/** The last four bytes of a nonce count the fragments of a run. */
const NONCE_COUNTER_AT = NONCE_BYTES - 4;

export class FragmentRuns {
  readonly #key: DataKey;
  readonly #identity: ShardIdentity;
  readonly #extent: Extent;
  readonly #core: NativeCore | null;
  #codec: FragmentCodec | undefined;
  #shard: Buffer | undefined;

  constructor(key: DataKey, identity: ShardIdentity, extent: Extent, core = nativeCore) {
    this.#key = key;
    this.#identity = identity;
    this.#extent = extent;
    this.#core = core;
  }

  /** Runs a task on fragments `first` … `first + count - 1`. Throws `shard-corrupt`. */
  run(task: FragmentTask, first: number, count: number, window: Buffer): void {
    const core = this.#core;
    if (core === null) {
      this.#runFallback(task, first, count, window);
      return;
    }
    const [key, shard] = [keyInCore(core, this.#key), this.#shardFor(task)];
    const result = core.fragments(FRAGMENT_TASKS.indexOf(task.kind), key, shard, first, count, window);
    if (result !== -1) throw this.#corrupt(first, result);
  }

  /** Copies the pieces to their fragments at the beginning of `window`, and encrypts them. */
  seal({ first, count, pieces, nonce }: PlainRun, window: Buffer): void {
    let placed = 0;
    for (const piece of pieces) {
      for (let at = 0; at < piece.length;) {
        const inFragment = placed % FRAGMENT_BODY_BYTES;
        const bytes = Math.min(piece.length - at, FRAGMENT_BODY_BYTES - inFragment);
        const fragmentAt = Math.floor(placed / FRAGMENT_BODY_BYTES) * FRAGMENT_BYTES;
        window.set(piece.subarray(at, at + bytes), fragmentAt + FRAGMENT_HEADER_BYTES + inFragment);
        at += bytes;
        placed += bytes;
      }
    }
    this.run({ kind: 'seal', nonce }, first, count, window);
  }

  /** A job that does what `seal` does, and writes the result. */
  writeJob({ first, count, pieces, nonce }: PlainRun, target: RunTarget): FileJob {
    const { memory, runAt, lengthBytes, position, allocationBytes } = target;
    return (core, descriptor) =>
      core.writeFragments(
        descriptor,
        keyInCore(core, this.#key),
        this.#shardFor({ kind: 'seal', nonce }),
        first,
        count,
        memory,
        position,
        pieces,
        runAt,
        lengthBytes,
        allocationBytes,
      );
  }

  /** A job that reads a run from its file into `window`, and opens it. Pass its result to `checkRead`. */
  readJob(first: number, count: number, window: Buffer): FileJob {
    const position = this.#extent.offset + first * FRAGMENT_BYTES;
    return (core, descriptor) => {
      const [key, shard] = [keyInCore(core, this.#key), this.#shardFor(OPEN)];
      return core.readFragments(descriptor, key, shard, first, count, window, position);
    };
  }

  /** Throws `shard-corrupt` for a corrupt fragment. */
  checkRead(first: number, result: number): 'done' | 'cut-short' {
    if (result === ReadResult.DONE) return 'done';
    if (result === ReadResult.CUT_SHORT) return 'cut-short';
    throw this.#corrupt(first, result - ReadResult.FIRST_CORRUPT);
  }

  /** The core copies the result before its call returns. */
  #shardFor(task: FragmentTask): Buffer {
    this.#shard ??= shardBytes(this.#key, this.#identity, this.#extent);
    if (task.kind === 'seal') task.nonce.copy(this.#shard, NONCE_BASE_AT);
    return this.#shard;
  }

  #corrupt(first: number, result: number): Error {
    assert(result >= 0, 'the native core does what it is asked');
    const how = result % 2 === 0 ? 'header' : 'seal';
    return corruptFragment(this.#identity, first + Math.floor(result / 2), how);
  }

  #runFallback(task: FragmentTask, first: number, count: number, window: Buffer): void {
    this.#codec ??= new FragmentCodec(this.#key, this.#identity, this.#extent);
    for (let at = 0; at < count; at += 1) {
      const offset = at * FRAGMENT_BYTES;
      if (task.kind === 'seal') this.#codec.seal(first + at, nonceAt(task.nonce, at), window, offset);
      // The copy never overwrites the next sealed fragment, because a body has 8192 bytes and a fragment
      // 8240.
      else this.#codec.open(first + at, window, offset).copy(window, at * FRAGMENT_BODY_BYTES);
    }
  }
}

function nonceAt(base: Buffer, at: number): Buffer {
  const nonce = Buffer.from(base);
  nonce.writeUInt32BE((base.readUInt32BE(NONCE_COUNTER_AT) + at) >>> 0, NONCE_COUNTER_AT);
  return nonce;
}

const keys = new WeakMap<DataKey, SealKey>();

function keyInCore(core: NativeCore, dataKey: DataKey): SealKey {
  const known = keys.get(dataKey);
  if (known !== undefined) return known;
  const plain = dataKey.key.export();
  const key = core.sealKey(plain);
  plain.fill(0);
  keys.set(dataKey, key);
  return key;
}

function shardBytes(key: DataKey, identity: ShardIdentity, extent: Extent): Buffer {
  const bytes = zeros(NONCE_BASE_AT + NONCE_BYTES);
  writeIdBytes(identity.key.writeId).copy(bytes, 0);
  bytes.set(identity.objectHash, 16);
  bytes.writeUInt32BE(identity.key.index, 48);
  bytes.writeUInt16BE(extent.format, 52);
  bytes.writeUInt16BE(key.epoch, 54);
  writeUint64(bytes, extent.shardNumber, 56);
  writeUint64(bytes, extent.lengthBytes, 64);
  if (extent.format === 1)
    writeCounterNonce(bytes.subarray(NONCE_BASE_AT), extent.firstFragment, key.storeId);
  return bytes;
}

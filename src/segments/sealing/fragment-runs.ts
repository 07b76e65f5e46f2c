// Runs of fragments of one shard, sealed, opened and proven where they lie: at the beginning of a window.
//
// Owns: who does it. The native core where there is one; else FragmentCodec, one fragment after the other, with the same result.

import { assert } from '../../core/assert.ts';
import { zeros } from '../../core/buffer-pool.ts';
import { writeIdBytes } from '../../core/ids.ts';
import { FRAGMENT_BODY_BYTES } from '../../core/limits.ts';
import { FRAGMENT_TASKS, nativeCore, type NativeCore, type SealKey } from '../../native/addon.ts';
import { writeUint64 } from '../format/big-endian.ts';
import { STORE_ID_BYTES, type DataKey } from '../format/data-key.ts';
import { FRAGMENT_BYTES, FRAGMENT_HEADER_BYTES, type Extent, type ShardIdentity } from '../format/extent.ts';
import { FragmentCodec, corruptFragment } from '../format/fragment.ts';

/**
 * `seal`: the bodies lie where fragments have them, and are sealed in place. `open`: sealed fragments become their data, one behind
 * the other from the beginning of the window. `prove`: sealed fragments are authenticated and stay as they are.
 */
export type FragmentTask = (typeof FRAGMENT_TASKS)[number];

/** Shorter runs are done before a thread of the pool would have begun. */
const BESIDE_FRAGMENTS_MIN = 9;
/** Identity of the seal, three numbers, epoch of the key: what the core must know of a shard. */
const SHARD_BYTES = 16 + 32 + 4 + 3 * 8 + 2;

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

  /** Does a task on fragments `first` … `first + count - 1`. Throws `shard-corrupt`. */
  run(task: FragmentTask, first: number, count: number, window: Buffer): void {
    if (this.#core === null) this.#runTwin(task, first, count, window);
    else this.#judge(first, this.#core.fragments(...this.#arguments(this.#core, task), first, count, window));
  }

  /** The same on a thread of the pool, where that is worth it: nobody touches the window until it has ended. */
  async runBeside(task: FragmentTask, first: number, count: number, window: Buffer): Promise<void> {
    const core = this.#core;
    if (core === null || count < BESIDE_FRAGMENTS_MIN) this.run(task, first, count, window);
    else {
      const shard = this.#arguments(core, task);
      this.#judge(first, await core.fragmentsBeside(...shard, first, count, window));
    }
  }

  #judge(first: number, result: number): void {
    if (result === -1) return;
    assert(result >= 0, 'the native core does what it is asked');
    const how = result % 2 === 0 ? 'header' : 'seal';
    throw corruptFragment(this.#identity, first + Math.floor(result / 2), how);
  }

  #arguments(core: NativeCore, task: FragmentTask): [number, SealKey, Buffer] {
    this.#shard ??= shardBytes(this.#key, this.#identity, this.#extent);
    return [FRAGMENT_TASKS.indexOf(task), keyInCore(core, this.#key), this.#shard];
  }

  #runTwin(task: FragmentTask, first: number, count: number, window: Buffer): void {
    this.#codec ??= new FragmentCodec(this.#key, this.#identity, this.#extent);
    for (let at = 0; at < count; at += 1) {
      const offset = at * FRAGMENT_BYTES;
      if (task === 'seal') {
        const bodyAt = offset + FRAGMENT_HEADER_BYTES;
        const body = window.subarray(bodyAt, bodyAt + FRAGMENT_BODY_BYTES);
        this.#codec.seal(first + at, body, window, offset);
      } else {
        const data = this.#codec.open(first + at, window, offset);
        // Never reaches into the next sealed fragment: 8192 bytes a fragment against 8240.
        if (task === 'open') data.copy(window, at * FRAGMENT_BODY_BYTES);
      }
    }
  }
}

const keys = new WeakMap<DataKey, SealKey>();

function keyInCore(core: NativeCore, dataKey: DataKey): SealKey {
  const known = keys.get(dataKey);
  if (known !== undefined) return known;
  const plain = dataKey.key.export();
  const key = core.sealKey(plain, dataKey.storeId.subarray(STORE_ID_BYTES - 4));
  plain.fill(0);
  keys.set(dataKey, key);
  return key;
}

function shardBytes(key: DataKey, identity: ShardIdentity, extent: Extent): Buffer {
  const bytes = zeros(SHARD_BYTES);
  writeIdBytes(identity.key.writeId).copy(bytes, 0);
  bytes.set(identity.objectHash, 16);
  bytes.writeUInt32BE(identity.key.index, 48);
  writeUint64(bytes, extent.firstFragment, 52);
  writeUint64(bytes, extent.shardNumber, 60);
  writeUint64(bytes, extent.lengthBytes, 68);
  bytes.writeUInt16BE(key.epoch, 76);
  return bytes;
}

// Encrypts and decrypts single fragments of a shard. This module defines the layout of a fragment and its
// additional authenticated data; it does no I/O.
//
// Invariants:
//   F1. A fragment passes authentication only if it is the one requested: the write id, object hash, shard
//       index, shard number, ordinal, size and end flag must all match.
//   F2. `open` returns plaintext only after it has verified the tag.

import { assert } from '../../../base/core/assert.ts';
import { zeros } from '../../../base/core/buffer-pool.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { writeIdBytes } from '../../../base/core/ids.ts';
import { FRAGMENT_BODY_BYTES } from '../../../base/core/limits.ts';
import { shardKeyText } from '../../../base/core/shard-key.ts';
import { openSealed } from '../../../base/platform/aes-gcm.ts';
import { writeUint64 } from './big-endian.ts';
import { NONCE_BYTES, sealInto, writeCounterNonce, type DataKey } from './data-key.ts';
import {
  FRAGMENT_HEADER_BYTES,
  SEAL_TAG_BYTES,
  fragmentsOf,
  type Extent,
  type ShardIdentity,
} from './extent.ts';

const FLAG_LAST = 1;
/** Write id, object hash, shard index; the header follows. */
const IDENTITY_BYTES = 16 + 32 + 4;

/** Seals and opens the fragments of one shard; its buffers are reused, so one call at a time. */
export class FragmentCodec {
  readonly #key: DataKey;
  readonly #extent: Extent;
  readonly #fragments: number;
  readonly #identity: ShardIdentity;
  /** The additional authenticated data: the shard's identity, then the header of the current fragment. */
  readonly #context = zeros(IDENTITY_BYTES + FRAGMENT_HEADER_BYTES);
  readonly #header: Buffer;
  readonly #nonce = zeros(NONCE_BYTES);

  constructor(key: DataKey, identity: ShardIdentity, extent: Extent) {
    this.#key = key;
    this.#extent = extent;
    this.#fragments = fragmentsOf(extent.lengthBytes);
    this.#identity = identity;
    writeIdBytes(identity.key.writeId).copy(this.#context, 0);
    this.#context.set(identity.objectHash, 16);
    this.#context.writeUInt32BE(identity.key.index, 48);
    this.#header = this.#context.subarray(IDENTITY_BYTES);
    writeUint64(this.#header, extent.shardNumber, extent.format === 1 ? 8 : NONCE_BYTES);
    this.#header.writeUInt16BE(extent.format, 28);
    this.#header.writeUInt16BE(key.epoch, 30);
  }

  /**
   * Seals fragment `ordinal` in place: it begins at `offset` of `window`, and its data is already behind the
   * room for its header.
   */
  seal(ordinal: number, nonce: Buffer, window: Buffer, offset: number): void {
    assert(this.#extent.format === 2, 'format 1 is read-only');
    nonce.copy(this.#nonce);
    const size = this.#fillHeader(ordinal);
    this.#header.copy(window, offset);
    const body = window.subarray(offset + FRAGMENT_HEADER_BYTES);
    sealInto(body, { key: this.#key.key, nonce }, this.#context, body.subarray(0, size));
  }

  /** The data bytes of fragment `ordinal`, found in `source` at `offset`. Throws `shard-corrupt`. */
  open(ordinal: number, source: Buffer, offset: number): Buffer {
    const extent = this.#extent;
    if (extent.format === 1)
      writeCounterNonce(this.#nonce, extent.firstFragment + ordinal, this.#key.storeId);
    else source.copy(this.#nonce, 0, offset, offset + NONCE_BYTES);
    const size = this.#fillHeader(ordinal);
    const bodyAt = offset + FRAGMENT_HEADER_BYTES;
    // The header must match the index row; a difference is damage even where the seal would still hold.
    if (this.#header.compare(source, offset, bodyAt) !== 0)
      throw corruptFragment(this.#identity, ordinal, 'header');
    const sealedBytes = (extent.format === 1 ? FRAGMENT_BODY_BYTES : size) + SEAL_TAG_BYTES;
    const sealed = source.subarray(bodyAt, bodyAt + sealedBytes);
    const body = openSealed(this.#key.key, this.#nonce, this.#context, sealed);
    if (body === undefined) throw corruptFragment(this.#identity, ordinal, 'seal');
    return size === body.length ? body : body.subarray(0, size);
  }

  /**
   * Fills the header for a fragment with the current nonce; returns how many bytes of data the fragment has.
   */
  #fillHeader(ordinal: number): number {
    const { format, lengthBytes } = this.#extent;
    const size = Math.min(FRAGMENT_BODY_BYTES, lengthBytes - ordinal * FRAGMENT_BODY_BYTES);
    if (format === 1) {
      this.#nonce.copy(this.#header, 0, 0, 8);
      this.#header.writeUInt32BE(ordinal, 16);
      this.#header.writeUInt32BE(size, 20);
    } else {
      this.#nonce.copy(this.#header);
      this.#header.writeUInt32BE(ordinal, 20);
      this.#header.writeUInt16BE(size, 24);
    }
    this.#header.writeUInt16BE(ordinal === this.#fragments - 1 ? FLAG_LAST : 0, 26);
    return size;
  }
}

/** The error for a fragment with a wrong header or authentication tag. */
export function corruptFragment(
  { key }: ShardIdentity,
  ordinal: number,
  part: 'header' | 'seal',
): PredastoreError {
  const how = part === 'header' ? 'has a wrong header' : 'failed authentication';
  return new PredastoreError('shard-corrupt', `fragment ${ordinal} of shard ${shardKeyText(key)} ${how}`);
}

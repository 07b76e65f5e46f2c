// Manages the encryption keys of a data directory: wraps and unwraps data keys with a key derived from the
// master key, and derives segment keys from data keys. The state file and the file headers store the wrapped
// keys. In this module and its callers, "seal" and "open" mean AES-256-GCM encryption and decryption.
//
// Invariants:
//   K1. A data key is never written to disk in plaintext. New data is encrypted only with segment keys
//       derived from it.
//   K2. A wrapped key can be unwrapped only with the same master key, store id and epoch.

import { createCipheriv, createSecretKey, hkdfSync, type KeyObject } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import { present } from '../../../base/core/assert.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import type { Random } from '../../../base/platform/random.ts';
import { openSealed } from '../../../base/platform/aes-gcm.ts';
import { writeUint64 } from './big-endian.ts';
import { SEAL_TAG_BYTES, type Extent } from './extent.ts';

export const STORE_ID_BYTES = 16;
export const KEY_BYTES = 32;
export const NONCE_BYTES = 12;
export const SALT_BYTES = 16;
/** Nonce, sealed key, tag. */
export const WRAPPED_KEY_BYTES = NONCE_BYTES + KEY_BYTES + SEAL_TAG_BYTES;
/** Every fragment stores the epoch in 16 bits. */
export const KEY_EPOCH_MAX = 0xffff;

const CIPHER = 'aes-256-gcm';
const WRAPPING_INFO = 'predastore segment v1';
const SEGMENT_KEY_INFO = 'predastore segment key v2';
/**
 * Enough for 32 TiB of full segments. Beyond that the least recently used key is dropped and derived again
 * when it is needed.
 */
const CACHED_KEYS_MAX = 8192;
const WRAP_LABEL = Buffer.from('predastore data key v1');

/** A data key as it is stored on disk. */
export interface KeySlot {
  readonly epoch: number;
  readonly wrapped: Buffer;
}

export interface DataKey {
  readonly epoch: number;
  readonly key: KeyObject;
  readonly storeId: Buffer;
}

/** The key of one format 2 segment. */
export interface SegmentKey extends DataKey {
  /** In hex. */
  readonly salt: string;
}

/**
 * The keys of a directory. New segment keys are derived from the newest data key; all data keys can decrypt.
 */
export class KeyRing {
  readonly current: DataKey;
  readonly #byEpoch: ReadonlyMap<number, DataKey>;
  readonly #bySalt = new LRUCache<string, SegmentKey>({ max: CACHED_KEYS_MAX });

  constructor(keys: readonly DataKey[]) {
    this.current = present(keys.at(-1), 'a data key');
    this.#byEpoch = new Map(keys.map((key) => [key.epoch, key]));
  }

  /** In the order of their epochs. */
  get all(): readonly DataKey[] {
    return [...this.#byEpoch.values()];
  }

  get(epoch: number): DataKey {
    const key = this.#byEpoch.get(epoch);
    if (key === undefined) throw new PredastoreError('shard-corrupt', `no data key of epoch ${epoch}`);
    return key;
  }

  /** The key that opens the fragments of an extent. */
  keyOf(extent: Extent): DataKey {
    return extent.format === 1 ? this.get(extent.keyEpoch) : this.segmentKey(extent.keyEpoch, extent.salt);
  }

  segmentKey(epoch: number, salt: string): SegmentKey {
    const cached = this.#bySalt.get(salt);
    if (cached?.epoch === epoch) return cached;
    const { key, storeId } = this.get(epoch);
    const derived = hkdfSync('sha256', key, Buffer.from(salt, 'hex'), SEGMENT_KEY_INFO, KEY_BYTES);
    const segmentKey = { epoch, key: secretOf(Buffer.from(derived)), storeId, salt };
    this.#bySalt.set(salt, segmentKey);
    return segmentKey;
  }

  newSegmentKey(random: Random): SegmentKey {
    return this.segmentKey(this.current.epoch, random.bytes(SALT_BYTES).toString('hex'));
  }
}

/** Generates a data key and wraps it. */
export function createKeySlot(
  masterKey: Uint8Array,
  storeId: Buffer,
  epoch: number,
  random: Random,
): KeySlot {
  const plain = random.bytes(KEY_BYTES);
  try {
    return wrap(masterKey, { epoch, storeId }, plain, random);
  } finally {
    plain.fill(0);
  }
}

/**
 * Wraps a directory's data keys with another master key. The data keys and the encrypted data do not change.
 */
export function rewrapKeys(masterKey: Uint8Array, keys: KeyRing, random: Random): readonly KeySlot[] {
  return keys.all.map((key) => {
    const plain = key.key.export();
    try {
      return wrap(masterKey, key, plain, random);
    } finally {
      plain.fill(0);
    }
  });
}

/** Whether a master key is the one that wraps a slot. */
export function opensWith(masterKey: Uint8Array, storeId: Buffer, slot: KeySlot): boolean {
  return unwrap(masterKey, storeId, slot) !== undefined;
}

export interface UnwrappedKeys {
  readonly keys: KeyRing;
  /** Whether the first master key opened every slot. */
  readonly isCurrent: boolean;
}

/**
 * Opens each slot with the first master key that matches; there are two during a rotation. Throws
 * `invalid-key-file` if none does.
 */
export function unwrapWith(
  masterKeys: readonly Uint8Array[],
  storeId: Buffer,
  slots: readonly KeySlot[],
): UnwrappedKeys {
  let isCurrent = true;
  const keys = slots.map((slot) => {
    for (const [at, masterKey] of masterKeys.entries()) {
      const key = unwrap(masterKey, storeId, slot);
      if (key === undefined) continue;
      isCurrent &&= at === 0;
      return { epoch: slot.epoch, storeId, key };
    }
    const remedy = 'If the master key was changed, pass the old key with --previous-encryption-key-file.';
    throw new PredastoreError(
      'invalid-key-file',
      `the data directory was made with a different master key. ${remedy}`,
    );
  });
  return { keys: new KeyRing(keys), isCurrent };
}

/** A nonce of format 1: `BE64(number) ‖ last 4 bytes of the store id`. */
export function writeCounterNonce(nonce: Buffer, number: number, storeId: Buffer): void {
  writeUint64(nonce, number, 0);
  storeId.copy(nonce, 8, STORE_ID_BYTES - 4);
}

/** Writes `ciphertext ‖ tag` to the beginning of `target`, which may overlap `plain`. */
export function sealInto(
  target: Buffer,
  { key, nonce }: { readonly key: KeyObject; readonly nonce: Uint8Array },
  context: Uint8Array,
  plain: Uint8Array,
): void {
  const cipher = createCipheriv(CIPHER, key, nonce);
  cipher.setAAD(context);
  cipher.update(plain).copy(target);
  cipher.final();
  cipher.getAuthTag().copy(target, plain.length);
}

function wrap(
  masterKey: Uint8Array,
  { epoch, storeId }: { readonly epoch: number; readonly storeId: Buffer },
  plain: Uint8Array,
  random: Random,
): KeySlot {
  const nonce = random.bytes(NONCE_BYTES);
  const cipher = createCipheriv(CIPHER, wrappingKey(masterKey, storeId), nonce);
  cipher.setAAD(wrapContext(storeId, epoch));
  const sealed = Buffer.concat([cipher.update(plain), cipher.final()]);
  return { epoch, wrapped: Buffer.concat([nonce, sealed, cipher.getAuthTag()]) };
}

function unwrap(masterKey: Uint8Array, storeId: Buffer, slot: KeySlot): KeyObject | undefined {
  const nonce = slot.wrapped.subarray(0, NONCE_BYTES);
  const sealed = slot.wrapped.subarray(NONCE_BYTES);
  const plain = openSealed(wrappingKey(masterKey, storeId), nonce, wrapContext(storeId, slot.epoch), sealed);
  return plain === undefined ? undefined : secretOf(plain);
}

function wrappingKey(masterKey: Uint8Array, storeId: Buffer): KeyObject {
  return secretOf(Buffer.from(hkdfSync('sha256', masterKey, storeId, WRAPPING_INFO, KEY_BYTES)));
}

/**
 * Moves a key into OpenSSL, which wipes its own copy, so that the garbage collector leaves no copies behind.
 */
function secretOf(plain: Buffer): KeyObject {
  try {
    return createSecretKey(plain);
  } finally {
    plain.fill(0);
  }
}

function wrapContext(storeId: Buffer, epoch: number): Buffer {
  const context = Buffer.alloc(WRAP_LABEL.length + STORE_ID_BYTES + 4);
  WRAP_LABEL.copy(context);
  storeId.copy(context, WRAP_LABEL.length);
  context.writeUInt32BE(epoch, WRAP_LABEL.length + STORE_ID_BYTES);
  return context;
}

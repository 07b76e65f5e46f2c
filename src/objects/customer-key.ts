// Server-side encryption with a key that the client sends with every request and the store does not keep
// (SSE-C), or with a key of the cluster's KMS (SSE-KMS), which takes the place of the client's key.
//
// A body is encrypted with AES-256-CTR before it is split into shards, so sizes, ranges and parts do not
// change. Integrity comes from the encryption at rest that every fragment gets in addition
// (docs/internals/decisions/0011-customer-keys.md).
//
// Invariants:
//   1. The client's key encrypts no data itself. Every blob has its own key, derived from the client's key,
//      the object's salt and the blob's write id. No keystream is reused, even if a part is uploaded again.
//      A re-encoded blob keeps its ciphertext, and uses the id of its origin (contracts/blob-origin.ts).
//   2. A record holds a salt and a check value that do not reveal the key. A wrong key is rejected before any
//      data is read.
//   3. When one KMS key replaces another, the salt that the old key needs is discarded, and no blob changes.

import { createCipheriv, createDecipheriv, createHmac, timingSafeEqual, type Cipher } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import { assert } from '../base/core/assert.ts';
import type { MaybePromise } from '../base/core/maybe-promise.ts';
import type { WriteId } from '../base/core/ids.ts';
import type { CustomerKeyRecord, KmsUse, ObjectProperties } from '../contracts/records.ts';
import type { Random } from '../base/platform/random.ts';

const ALGORITHM = 'AES256';
const KEY_BYTES = 32;
const SALT_BYTES = 16;
const CHECK_BYTES = 16;
const BLOCK_BYTES = 16;
const ETAG_BYTES = 16;
/** An input of every key derivation. A different derivation scheme must use a different value. */
const CONTEXT = 'predastore customer key 1';
/** AES key wrap (RFC 3394) with its default initial value. */
const KEY_WRAP = 'id-aes256-wrap';
const KEY_WRAP_BEGIN = Buffer.alloc(8, 0xa6);

/** The secret of one request: 32 bytes. */
export interface CustomerKey {
  readonly bytes: Uint8Array;
}

export interface KeyRefusal {
  /**
   * The request lacks the object's key, supplies a key for an object without one, or supplies the wrong key.
   */
  readonly kind: 'key-needed' | 'key-unneeded' | 'key-wrong';
}

/** Encrypts and decrypts the blobs of one object. */
export class ObjectCipher {
  /** The result of HKDF-Extract, from which all keys of the object are derived. */
  readonly #extracted: Buffer;
  /** The key of the blob that was read or written last. */
  #last: { readonly write: WriteId; readonly key: Buffer } | undefined;

  private constructor(extracted: Buffer) {
    this.#extracted = extracted;
  }

  static of(key: CustomerKey, salt: Uint8Array): ObjectCipher {
    assert(key.bytes.length === KEY_BYTES, 'a customer key has 32 bytes');
    return new ObjectCipher(createHmac('sha256', salt).update(key.bytes).digest());
  }

  /** The cipher whose `export` another thread has sent. */
  static import(exported: Uint8Array): ObjectCipher {
    return new ObjectCipher(Buffer.from(exported));
  }

  /** A copy of its secret, in memory of its own. */
  export(): Uint8Array {
    return new Uint8Array(this.#extracted);
  }

  /** Encrypts another cipher, so that only this one can unwrap it. */
  wrap(other: ObjectCipher): string {
    const cipher = createCipheriv(KEY_WRAP, this.#derive('wrap', KEY_BYTES), KEY_WRAP_BEGIN);
    return Buffer.concat([cipher.update(other.#extracted), cipher.final()]).toString('base64');
  }

  /** Returns undefined if another cipher wrapped it or it was modified. */
  unwrap(wrapped: string): ObjectCipher | undefined {
    const decipher = createDecipheriv(KEY_WRAP, this.#derive('wrap', KEY_BYTES), KEY_WRAP_BEGIN);
    try {
      const bytes = decipher.update(Buffer.from(wrapped, 'base64'));
      return new ObjectCipher(Buffer.concat([bytes, decipher.final()]));
    } catch {
      return undefined;
    }
  }

  /**
   * Returns a cipher for a blob, starting at `offset`. In CTR mode, encryption and decryption are the same.
   */
  stream(write: WriteId, offset: number): Cipher {
    const counter = Buffer.alloc(BLOCK_BYTES);
    counter.writeBigUInt64BE(BigInt(Math.floor(offset / BLOCK_BYTES)), BLOCK_BYTES - 8);
    const stream = createCipheriv('aes-256-ctr', this.keyOf(write), counter);
    // Even an empty update has a measurable cost for small reads.
    if (offset % BLOCK_BYTES > 0) stream.update(Buffer.alloc(offset % BLOCK_BYTES));
    return stream;
  }

  /** The key of `stream`, for the native core. */
  keyOf(write: WriteId): Buffer {
    if (this.#last?.write !== write) this.#last = { write, key: this.#derive(`blob ${write}`, KEY_BYTES) };
    return this.#last.key;
  }

  /** The ETag of a body: as long and as unique as its MD5, but it reveals nothing without the key. */
  etagOf(md5: string): string {
    const mac = createHmac('sha256', this.#derive('etag', KEY_BYTES)).update(md5, 'hex').digest();
    return mac.subarray(0, ETAG_BYTES).toString('hex');
  }

  check(): Buffer {
    return this.#derive('check', CHECK_BYTES);
  }

  /**
   * HKDF-SHA256 (RFC 5869) for at most 32 bytes. Node's version takes three times as long, which slows small
   * reads.
   */
  #derive(purpose: string, bytes: number): Buffer {
    const block = createHmac('sha256', this.#extracted).update(`${CONTEXT} ${purpose}\u0001`).digest();
    return block.subarray(0, bytes);
  }
}

/** The key information that is stored in the record of a new object. */
export function newKeyRecord(random: Random, key: CustomerKey): CustomerKeyRecord {
  const salt = random.bytes(SALT_BYTES);
  return keyRecord(salt, ObjectCipher.of(key, salt));
}

/** The key information to store when another key replaces the one that `cipher` was derived from. */
export function replacedKeyRecord(
  random: Random,
  cipher: ObjectCipher,
  next: CustomerKey,
): CustomerKeyRecord {
  const salt = random.bytes(SALT_BYTES);
  return { ...keyRecord(salt, cipher), wrapped: ObjectCipher.of(next, salt).wrap(cipher) };
}

function keyRecord(salt: Buffer, cipher: ObjectCipher): CustomerKeyRecord {
  return {
    algorithm: ALGORITHM,
    salt: salt.toString('base64'),
    check: cipher.check().toString('base64'),
  };
}

/** Returns the object's cipher (none if it needs no key), or the reason why the request's key is refused. */
export function unlock(
  record: CustomerKeyRecord | undefined,
  key: CustomerKey | undefined,
): ObjectCipher | undefined | KeyRefusal {
  if (record === undefined) return key === undefined ? undefined : { kind: 'key-unneeded' };
  if (key === undefined) return { kind: 'key-needed' };
  const own = ObjectCipher.of(key, Buffer.from(record.salt, 'base64'));
  const cipher = record.wrapped === undefined ? own : own.unwrap(record.wrapped);
  if (cipher === undefined) return { kind: 'key-wrong' };
  const kept = Buffer.from(record.check, 'base64');
  const check = cipher.check();
  if (kept.length !== check.length || !timingSafeEqual(kept, check)) return { kind: 'key-wrong' };
  return cipher;
}

/** The secrets of the cluster's own keys. */
export interface KmsSecrets {
  /** Throws an S3Error for a key that is disabled or gone, or whose guard does not answer in time. */
  secretOf(use: KmsUse): CustomerKey | Promise<CustomerKey>;
  /** Another secret of that number. After a recovery, a new secret may have taken the place of one. */
  displacedSecretOf?(
    use: KmsUse,
    matches: (secret: CustomerKey) => boolean,
  ): Promise<CustomerKey | undefined>;
}

/** The keys and permissions that a request supplies to decrypt an object. */
export interface DecryptionKeys {
  readonly customerKey?: CustomerKey;
  /** Throws unless the caller may decrypt with this KMS key. If absent, the caller may use no KMS key. */
  readonly permitKms?: ((use: KmsUse) => Promise<void>) | undefined;
}

/** Like `unlock`, but also for objects and uploads that are encrypted under KMS keys. */
export function unlockObject(
  secrets: KmsSecrets,
  { kms, customerKey: kept }: Pick<ObjectProperties, 'kms' | 'customerKey'>,
  shown: DecryptionKeys,
): MaybePromise<ObjectCipher | undefined | KeyRefusal> {
  if (kms === undefined) return unlock(kept, shown.customerKey);
  if (shown.customerKey !== undefined) return { kind: 'key-unneeded' };
  if (shown.permitKms === undefined) return { kind: 'key-wrong' };
  return shown.permitKms(kms).then(async () => {
    const cipher = unlockOnce(kept, await secrets.secretOf(kms));
    if (!isKeyRefusal(cipher)) return cipher;
    const other = await secrets.displacedSecretOf?.(kms, (secret) => !isKeyRefusal(unlock(kept, secret)));
    return other === undefined ? cipher : unlock(kept, other);
  });
}

/**
 * Caches the ciphers of recently opened objects by KMS secret. The entries disappear when the key service
 * drops the secret. Keys that clients supply are never cached.
 */
const opened = new WeakMap<CustomerKey, LRUCache<string, ObjectCipher>>();
const OPENED_MAX = 1_000;

/** As `unlock`. Repeated reads of one object, such as a guest's disk, unlock it only once. */
function unlockOnce(kept: CustomerKeyRecord | undefined, secret: CustomerKey): ReturnType<typeof unlock> {
  let ciphers = opened.get(secret);
  // With `max`, every key would allocate all of its slots at once.
  if (ciphers === undefined)
    opened.set(
      secret,
      (ciphers = new LRUCache<string, ObjectCipher>({ maxSize: OPENED_MAX, sizeCalculation: () => 1 })),
    );
  const name = kept === undefined ? '' : `${kept.salt} ${kept.check} ${kept.wrapped ?? ''}`;
  const known = ciphers.get(name);
  if (known !== undefined) return known;
  const cipher = unlock(kept, secret);
  if (cipher === undefined || isKeyRefusal(cipher)) return cipher;
  ciphers.set(name, cipher);
  return cipher;
}

export function isKeyRefusal(unlocked: ObjectCipher | undefined | KeyRefusal): unlocked is KeyRefusal {
  return unlocked !== undefined && 'kind' in unlocked;
}

// Stores the holds of one node. A hold is the time, on the monotonic clock, before which no reply may reveal
// a change, because another node may still serve the old state under its read lease.
//
// Invariant: at most HOLDS_MAX objects and access keys have a hold of their own. Beyond that, a hold covers
// the whole bucket or all access keys.

const HOLDS_MAX = 8_192;

/** What a reply may reveal. */
export interface Revealed {
  /** The settings of this bucket. It is also the bucket of `keys` and `prefix`. */
  readonly bucket?: string | undefined;
  readonly keys?: readonly string[] | undefined;
  /** Every key with this prefix. */
  readonly prefix?: string | undefined;
  readonly accessKeyId?: string | undefined;
  /** The state of any role, OIDC provider or session. */
  readonly sessions?: boolean;
  /** The state of any KMS key. */
  readonly kmsKeys?: boolean;
  /** The settings of any bucket, and any access key, session or KMS key. */
  readonly settings?: boolean;
}

const bucketName = (bucket: string): string => `b/${bucket}`;
const objectName = (bucket: string, key: string): string => `o/${bucket}/${key}`;
const accessKeyName = (id: string): string => `k/${id}`;

export class Holds {
  /** In the order in which they were made, which is nearly the order in which they end. */
  readonly #endsMs = new Map<string, number>();
  #everythingMs = -Infinity;
  #accessKeysMs = -Infinity;
  #kmsKeysMs = -Infinity;
  #sessionsMs = -Infinity;
  #settingsMs = -Infinity;
  #lastEndMs = -Infinity;

  /** When the last of all holds ends. */
  get lastEndMs(): number {
    return this.#lastEndMs;
  }

  holdObject(bucket: string, key: string, endMs: number): void {
    this.#set(this.#endsMs.size < HOLDS_MAX ? objectName(bucket, key) : bucketName(bucket), endMs);
  }

  /** Also holds the objects of the bucket. */
  holdBucket(bucket: string, endMs: number): void {
    this.#set(bucketName(bucket), endMs);
    this.#holdSettings(endMs);
  }

  holdAccessKey(id: string, endMs: number): void {
    if (this.#endsMs.size < HOLDS_MAX) this.#set(accessKeyName(id), endMs);
    else this.#accessKeysMs = Math.max(this.#accessKeysMs, endMs);
    this.#holdSettings(endMs);
  }

  holdKmsKeys(endMs: number): void {
    this.#kmsKeysMs = Math.max(this.#kmsKeysMs, endMs);
    this.#holdSettings(endMs);
  }

  holdSessions(endMs: number): void {
    this.#sessionsMs = Math.max(this.#sessionsMs, endMs);
    this.#holdSettings(endMs);
  }

  holdEverything(endMs: number): void {
    this.#everythingMs = Math.max(this.#everythingMs, endMs);
    this.#holdSettings(endMs);
  }

  /** When the last hold on anything in `revealed` ends. That may be in the past. */
  endFor(revealed: Revealed): number {
    const { bucket, accessKeyId, kmsKeys = false, sessions = false, settings = false } = revealed;
    let endMs = settings ? this.#settingsMs : this.#everythingMs;
    if (kmsKeys) endMs = Math.max(endMs, this.#kmsKeysMs);
    if (sessions) endMs = Math.max(endMs, this.#sessionsMs);
    if (accessKeyId !== undefined)
      endMs = Math.max(endMs, this.#accessKeysMs, this.#endOf(accessKeyName(accessKeyId)));
    return bucket === undefined ? endMs : Math.max(endMs, this.#endInBucket(bucket, revealed));
  }

  /** Forgets the oldest holds, as far as they have ended. */
  prune(nowMs: number): void {
    for (const [name, endMs] of this.#endsMs) {
      if (endMs > nowMs) return;
      this.#endsMs.delete(name);
    }
  }

  #endInBucket(bucket: string, { keys = [], prefix }: Revealed): number {
    let endMs = this.#endOf(bucketName(bucket));
    for (const key of keys) endMs = Math.max(endMs, this.#endOf(objectName(bucket, key)));
    if (prefix === undefined) return endMs;
    const start = objectName(bucket, prefix);
    for (const [name, heldMs] of this.#endsMs) if (heldMs > endMs && name.startsWith(start)) endMs = heldMs;
    return endMs;
  }

  #endOf(name: string): number {
    return this.#endsMs.get(name) ?? -Infinity;
  }

  #set(name: string, endMs: number): void {
    const laterMs = Math.max(endMs, this.#endOf(name));
    this.#endsMs.delete(name);
    this.#endsMs.set(name, laterMs);
    this.#lastEndMs = Math.max(this.#lastEndMs, endMs);
  }

  #holdSettings(endMs: number): void {
    this.#settingsMs = Math.max(this.#settingsMs, endMs);
    this.#lastEndMs = Math.max(this.#lastEndMs, endMs);
  }
}

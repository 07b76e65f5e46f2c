// Remembers, for all future leaders, which bucket each destination was when versions were sent to it.
// docs/internals/metadata-formats.md has the format.
//
// The KV bucket has 1 MiB, which leases share, and a value has 4 KiB. So names and identities are short
// hashes, and the source buckets share 256 values of a limited size.

import { hash } from 'node:crypto';
import { PredastoreError } from '../../base/core/errors.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import type { SiteConfig } from '../../contracts/config/config.ts';
import { fields, firstVersion, mapOf, parsed, text } from '../../contracts/stored-fields.ts';
import type { KvBucket } from '../../net/bus/jetstream/kv-bucket.ts';
import { NO_BUCKET, type Destination, type Target } from './destination.ts';

const KEY_PREFIX = 'replication-destinations.';
const HASH_LENGTH = 8;
/** About 3 KiB. The values have room for 10,000 destinations, although they fill unevenly. */
const ENTRIES_MAX = 78;
/** Stored for a bucket that gets versions before its identity is known. Any identity differs from it. */
const UNKNOWN = 'unknown';
/** Stored for a known bucket that no longer exists. */
const GONE = 'gone';
const valueFields = fields({ v: firstVersion, seen: mapOf(text) }, {});

type Seen = Readonly<Record<string, string>>;

/** A destination at a site. With another address of the site, it is another destination. */
export interface Place extends Pick<Target, 'bucket' | 'to'> {
  readonly site: Pick<SiteConfig, 'name' | 'endpoint' | 'id'>;
}

/** `recovered`: it is the same bucket, but its site has rebuilt its metadata. */
type OnChange = (change: 'replaced' | 'recovered') => Promise<void>;

export interface KnownDestinationsParts {
  readonly values: Pick<KvBucket, 'read' | 'write'>;
  /** While this is false, only this leader remembers the identities. */
  readonly mayStore: () => boolean;
  /** Those that enabled rules name. The array stays the same while they do not change. */
  readonly places: () => readonly Place[];
}

export class KnownDestinations {
  readonly #parts: KnownDestinationsParts;
  readonly #names = new WeakMap<object, ReadonlySet<string>>();
  /** The values that could not be stored yet, by key. */
  readonly #unstored = new Map<string, Seen>();
  readonly #changes = new Limiter(1, Infinity);

  constructor(parts: KnownDestinationsParts) {
    this.#parts = parts;
  }

  /** Why the stored identity does not prove that a noted `destination` is the same as before. */
  async doubtAbout(place: Place, destination: Destination): Promise<string | undefined> {
    const known = (await this.#read(place)).seen[nameOf(place)];
    if (known === undefined) return 'the rules name too many destinations to keep track of them';
    return identityOf(destination) === UNKNOWN && known !== UNKNOWN
      ? `the bucket ${place.to} is no longer listed. The key of the site needs s3:ListAllMyBuckets.`
      : undefined;
  }

  /** Calls `onChange` before it stores another identity, so that the next leader repeats a failed call. */
  note(place: Place, destination: Destination, onChange: OnChange): Promise<void> {
    const identity = identityOf(destination);
    // A verification would fail every version while a new bucket has no versioning yet.
    if (destination.refusal !== undefined && identity !== GONE) return Promise.resolve();
    return this.#changes.run(async () => {
      const name = nameOf(place);
      const { seen, sequence } = await this.#read(place);
      const known = seen[name];
      const next = isNews(known, identity) ? this.#withRoom({ ...seen, [name]: identity }) : undefined;
      if (next !== undefined && known !== undefined && !identity.startsWith(known))
        await onChange(identity.startsWith(known.slice(0, HASH_LENGTH)) ? 'recovered' : 'replaced');
      const key = keyOf(place);
      if (next !== undefined || this.#unstored.has(key)) await this.#write(key, next ?? seen, sequence);
    });
  }

  async #write(key: string, seen: Seen, expectedSequence: number): Promise<void> {
    if (!this.#parts.mayStore()) {
      this.#unstored.set(key, seen);
      return;
    }
    const value = Buffer.from(JSON.stringify({ v: 1, seen }));
    const outcome = await this.#parts.values.write({ key, value, expectedSequence });
    if (outcome.kind === 'conflict')
      throw new PredastoreError('metadata-unavailable', 'another node has begun to replicate');
    this.#unstored.delete(key);
  }

  /** An entry that no rule names stays while there is room, because its rule may return. */
  #withRoom(seen: Seen): Seen | undefined {
    if (Object.keys(seen).length <= ENTRIES_MAX) return seen;
    const places = this.#parts.places();
    const names = this.#names.get(places) ?? new Set(places.map(nameOf));
    this.#names.set(places, names);
    const named = Object.entries(seen).filter(([name]) => names.has(name));
    return named.length <= ENTRIES_MAX ? Object.fromEntries(named) : undefined;
  }

  async #read(place: Place): Promise<{ readonly seen: Seen; readonly sequence: number }> {
    const key = keyOf(place);
    const stored = await this.#parts.values.read(key);
    const seen = this.#unstored.get(key) ?? parsed(valueFields, stored?.payload)?.seen ?? {};
    return { seen, sequence: stored?.sequence ?? 0 };
  }
}

function isNews(known: string | undefined, identity: string): boolean {
  if (known === undefined) return identity !== GONE;
  // During an upgrade of the destination, only some of its nodes send the epoch.
  return identity === UNKNOWN ? known === GONE : !known.startsWith(identity);
}

function identityOf({ id, createdMs, epoch, refusal }: Destination): string {
  if (refusal?.reason === NO_BUCKET.reason) return GONE;
  const bucket = id ?? createdMs?.toString();
  return bucket === undefined ? UNKNOWN : shortHash(bucket) + (epoch === undefined ? '' : shortHash(epoch));
}

function keyOf({ bucket }: Place): string {
  return KEY_PREFIX + shortHash(bucket.id).slice(0, 2);
}

function nameOf({ bucket, to, site: { name, endpoint, id = '' } }: Place): string {
  return shortHash(bucket.id) + shortHash(`${name} ${endpoint} ${id} ${to}`);
}

function shortHash(value: string): string {
  return hash('sha256', value).slice(0, HASH_LENGTH);
}

// Remembers, for all future leaders, which bucket each destination was when versions were sent to it, and
// which of its losses were verified. docs/internals/metadata-formats.md has the format.
//
// The KV bucket has 1 MiB, which leases share, and a value has 4 KiB. So names and identities are short
// hashes, and the source buckets share 256 values of a limited size.

import { hash } from 'node:crypto';
import { PredastoreError } from '../../base/core/errors.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import type { SiteConfig } from '../../contracts/config/config.ts';
import { fields, firstVersion, mapOf, parsed, text } from '../../contracts/stored-fields.ts';
import { DISCARD_SEPARATOR, LOSSES_UNKNOWN, NO_LOSSES } from '../../contracts/replica.ts';
import type { KvBucket } from '../../net/bus/jetstream/kv-bucket.ts';
import { NO_BUCKET, type Destination, type Target } from './destination.ts';

const KEY_PREFIX = 'replication-destinations.';
const HASH_LENGTH = 8;
const ADDRESS_LENGTH = 4;
/** From 3.3 to 3.9 KiB. The values have room for 10,000 destinations, although they fill unevenly. */
const ENTRIES_MAX = 78;
/** Stored for a bucket that gets versions before its identity is known. Any identity differs from it. */
const UNKNOWN = 'unknown';
/** Stored for a known bucket that no longer exists. */
const GONE = 'gone';
const valueFields = fields({ v: firstVersion, seen: mapOf(text) }, {});

/** `losses`: it is the same bucket, but has lost or discarded versions. */
export type Change = 'replaced' | 'losses';

type Seen = Readonly<Record<string, string>>;

interface Value {
  readonly seen: Seen;
  readonly sequence: number;
}

/** A destination at a site. */
export interface Place extends Pick<Target, 'bucket' | 'to'> {
  readonly site: Pick<SiteConfig, 'name' | 'endpoint' | 'id'>;
}

export interface KnownDestinationsParts {
  readonly values: Pick<KvBucket, 'read' | 'write'>;
  /** Those that enabled rules name. The array stays the same while they do not change. */
  readonly places: () => readonly Place[];
  /** A text that changes with the rules that are in force for the bucket. */
  readonly rulesOf: (bucket: Place['bucket']) => string;
}

export class KnownDestinations {
  readonly #parts: KnownDestinationsParts;
  readonly #names = new WeakMap<object, ReadonlySet<string>>();
  readonly #changes = new Limiter(1, Infinity);

  constructor(parts: KnownDestinationsParts) {
    this.#parts = parts;
  }

  /** Why the stored identity does not prove that a noted `destination` is the same as before. */
  async doubtAbout(place: Place, destination: Destination): Promise<string | undefined> {
    const known = knownIn((await this.#read(keyOf(place.bucket))).seen, place);
    if (known === undefined) return 'the rules name too many destinations to keep track of them';
    return identityOf(destination) === UNKNOWN && known !== UNKNOWN
      ? `the bucket ${place.to} is no longer listed. The key of the site needs s3:ListAllMyBuckets.`
      : undefined;
  }

  /** Calls `onChange` before it stores another identity, so that the next leader repeats a failed call. */
  note(place: Place, destination: Destination, onChange: (change: Change) => Promise<void>): Promise<void> {
    const earlier = earlierIdentityOf(destination);
    const losses = lossesOf(destination);
    const identity = identityOf(destination) + losses;
    // A verification would fail every version while a new bucket has no versioning yet.
    if (destination.refusal !== undefined && identity !== GONE) return Promise.resolve();
    return this.#changes.run(async () => {
      const key = keyOf(place.bucket);
      const { seen, sequence } = await this.#read(key);
      const known = knownIn(seen, place);
      const entry = { [nameOf(place)]: addressOf(place) + identity };
      let next = isNews(known, identity) ? this.#withRoom({ ...seen, ...entry }) : undefined;
      const isSame = [identity, earlier].some((one) =>
        one.startsWith(known?.slice(0, 2 * HASH_LENGTH) ?? ''),
      );
      if (next !== undefined && !isSame) {
        await onChange('replaced');
        next = this.#withRoom({ ...next, ...this.#rulesEntry(place.bucket) }) ?? next;
      } else if (next !== undefined && losses !== '') await onChange('losses');
      if (next !== undefined) await this.#write(key, next, sequence);
    });
  }

  /**
   * A verification corrects only the records that the rules in force select. So `onChange` is called for a
   * bucket whose destination was once replaced, if its rules have changed since.
   */
  noteRules(
    buckets: readonly Place['bucket'][],
    onChange: (bucket: Place['bucket']) => Promise<void>,
  ): Promise<void> {
    return this.#changes.run(async () => {
      const values = new Map<string, Value>();
      for (const bucket of buckets) {
        const key = keyOf(bucket);
        const { seen, sequence } = values.get(key) ?? (await this.#read(key));
        values.set(key, { seen, sequence });
        const [name, entry] = [shortHash(bucket.id), this.#rulesEntry(bucket)];
        if (seen[name] === undefined || seen[name] === entry[name]) continue;
        await onChange(bucket);
        await this.#write(key, { ...seen, ...entry }, sequence);
        values.delete(key);
      }
    });
  }

  #rulesEntry(bucket: Place['bucket']): Seen {
    return { [shortHash(bucket.id)]: shortHash(this.#parts.rulesOf(bucket)) };
  }

  async #write(key: string, seen: Seen, expectedSequence: number): Promise<void> {
    const value = Buffer.from(JSON.stringify({ v: 1, seen }));
    const outcome = await this.#parts.values.write({ key, value, expectedSequence });
    if (outcome.kind === 'conflict')
      throw new PredastoreError('metadata-unavailable', 'another node has begun to replicate');
  }

  /** An entry that no rule names stays while there is room, because its rule may return. */
  #withRoom(seen: Seen): Seen | undefined {
    if (Object.keys(seen).length <= ENTRIES_MAX) return seen;
    const places = this.#parts.places();
    const names =
      this.#names.get(places) ?? new Set(places.flatMap((it) => [nameOf(it), shortHash(it.bucket.id)]));
    this.#names.set(places, names);
    const named = Object.entries(seen).filter(([name]) => names.has(name));
    return named.length <= ENTRIES_MAX ? Object.fromEntries(named) : undefined;
  }

  async #read(key: string): Promise<Value> {
    const stored = await this.#parts.values.read(key);
    const seen = parsed(valueFields, stored?.payload)?.seen ?? {};
    return { seen, sequence: stored?.sequence ?? 0 };
  }
}

/**
 * Whether the replicating node has requested every verification that `destination` calls for. Without a
 * stored identity that cannot be told, so only a bucket with unreadable versions is in doubt.
 */
export async function isNoted(
  values: Pick<KvBucket, 'read'>,
  place: Place,
  destination: Destination,
): Promise<boolean> {
  const stored = await values.read(keyOf(place.bucket));
  const known = knownIn(parsed(valueFields, stored?.payload)?.seen ?? {}, place);
  if (known === undefined) return destination.losses === NO_LOSSES;
  return known.startsWith(identityOf(destination) + lossesOf(destination));
}

/** The bucket that the site had at another address counts as gone. */
function knownIn(seen: Seen, place: Place): string | undefined {
  const entry = seen[nameOf(place)];
  if (entry === undefined) return undefined;
  return entry.startsWith(addressOf(place)) ? entry.slice(ADDRESS_LENGTH) : GONE;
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

/** An identity that was stored below cluster version 6 has the last discard as a part of the epoch. */
function earlierIdentityOf(destination: Destination): string {
  const { epoch, lastDiscard } = destination;
  if (lastDiscard === undefined) return identityOf(destination);
  return identityOf({ ...destination, epoch: [epoch, lastDiscard].join(DISCARD_SEPARATOR) });
}

/** Follows the identity. It is empty if there is nothing to verify, or if the site cannot tell yet. */
function lossesOf({ losses = LOSSES_UNKNOWN, lastDiscard = '' }: Destination): string {
  const isSound = losses === NO_LOSSES && lastDiscard === '';
  return isSound || losses === LOSSES_UNKNOWN ? '' : shortHash(`${losses} ${lastDiscard}`);
}

function keyOf(bucket: Place['bucket']): string {
  return KEY_PREFIX + shortHash(bucket.id).slice(0, 2);
}

function nameOf({ bucket, to, site }: Place): string {
  return shortHash(bucket.id) + shortHash(`${site.name} ${to}`);
}

function addressOf({ site: { endpoint, id = '' } }: Place): string {
  return shortHash(`${endpoint} ${id}`).slice(0, ADDRESS_LENGTH);
}

function shortHash(value: string): string {
  return hash('sha256', value).slice(0, HASH_LENGTH);
}

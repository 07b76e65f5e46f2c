// Remembers, for all future leaders, which bucket each destination was when versions were sent to it.
// docs/internals/metadata-formats.md has the format.
//
// The KV bucket has 1 MiB and a value 4 KiB, so names and identities are short hashes, and the source buckets
// share 256 values.

import { hash } from 'node:crypto';
import { PredastoreError } from '../../base/core/errors.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { fields, firstVersion, mapOf, parsed, text } from '../../contracts/stored-fields.ts';
import type { KvBucket } from '../../net/bus/jetstream/kv-bucket.ts';
import type { Destination, Target } from './destination.ts';

const KEY_PREFIX = 'replication-destinations.';
const HASH_LENGTH = 8;
/** Stored for a bucket that gets versions before its identity is known. Any identity differs from it. */
const UNKNOWN = 'unknown';
const valueFields = fields({ v: firstVersion, seen: mapOf(text) }, {});

type Seen = Readonly<Record<string, string>>;

export interface KnownDestinationsParts {
  readonly values: Pick<KvBucket, 'read' | 'write'>;
  /** All buckets of this site. The entries of others are dropped. */
  readonly buckets: () => readonly Pick<BucketRecord, 'id'>[];
}

export class KnownDestinations {
  readonly #parts: KnownDestinationsParts;
  readonly #hashes = new WeakMap<object, ReadonlySet<string>>();
  readonly #changes = new Limiter(1, Infinity);

  constructor(parts: KnownDestinationsParts) {
    this.#parts = parts;
  }

  async hasIdentity(site: string, target: Target): Promise<boolean> {
    return ((await this.#read(target)).seen[nameOf(site, target)] ?? UNKNOWN) !== UNKNOWN;
  }

  /** Calls `onReplaced` before it stores another identity, so that the next leader repeats a failed call. */
  note(
    site: string,
    target: Target,
    destination: Destination,
    onReplaced: () => Promise<void>,
  ): Promise<void> {
    const identity = identityOf(destination) ?? UNKNOWN;
    return this.#changes.run(async () => {
      const name = nameOf(site, target);
      const { seen, sequence } = await this.#read(target);
      const known = seen[name] ?? '';
      // During an upgrade of the destination, only some of its nodes send the epoch.
      if (known.startsWith(identity) || (identity === UNKNOWN && known !== '')) return;
      if (!identity.startsWith(known)) await onReplaced();
      const existing = this.#hashesOf(this.#parts.buckets());
      const kept = Object.entries(seen).filter(([other]) => existing.has(other.slice(0, HASH_LENGTH)));
      const value = Buffer.from(
        JSON.stringify({ v: 1, seen: { ...Object.fromEntries(kept), [name]: identity } }),
      );
      const outcome = await this.#parts.values.write({
        key: keyOf(target),
        value,
        expectedSequence: sequence,
      });
      if (outcome.kind === 'conflict')
        throw new PredastoreError('metadata-unavailable', 'another node has begun to replicate');
    });
  }

  #hashesOf(buckets: readonly Pick<BucketRecord, 'id'>[]): ReadonlySet<string> {
    const hashes = this.#hashes.get(buckets) ?? new Set(buckets.map(({ id }) => shortHash(id)));
    this.#hashes.set(buckets, hashes);
    return hashes;
  }

  async #read(target: Target): Promise<{ readonly seen: Seen; readonly sequence: number }> {
    const stored = await this.#parts.values.read(keyOf(target));
    return { seen: parsed(valueFields, stored?.payload)?.seen ?? {}, sequence: stored?.sequence ?? 0 };
  }
}

/** Undefined if the store does not tell which bucket it is. */
export function identityOf({ id, createdMs, epoch }: Destination): string | undefined {
  const bucket = id ?? createdMs?.toString();
  return bucket && shortHash(bucket) + (epoch === undefined ? '' : shortHash(epoch));
}

function keyOf({ bucket }: Target): string {
  return KEY_PREFIX + shortHash(bucket.id).slice(0, 2);
}

function nameOf(site: string, { bucket, to }: Target): string {
  return shortHash(bucket.id) + shortHash(`${site}/${to}`);
}

function shortHash(value: string): string {
  return hash('sha256', value).slice(0, HASH_LENGTH);
}

// What a destination bucket says about itself: which store it is in, whether it has versioning, and which
// bucket it is.

import { LRUCache } from 'lru-cache';
import { BUCKET_CREATED_HEADER, BUCKET_ID_HEADER } from '../../contracts/replica.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { RemoteBucket, SiteAnswer, SiteRefusal } from './remote-site.ts';

const CACHE_MS = 60_000;
/**
 * For decisions that an outdated answer would make wrong: the bucket may have been created again, or
 * suspended.
 */
const SHORT_CACHE_MS = 1_000;
const CACHED_BUCKETS_MAX = 10_000;

export const NOT_VERSIONED: SiteRefusal = { kind: 'refused', status: 409, reason: 'DestinationNotVersioned' };

export interface Destination {
  /**
   * `earlier-predastore`: a release that does not identify its buckets. `other`: a store that orders versions
   * by arrival.
   */
  readonly store: 'predastore' | 'earlier-predastore' | 'other';
  /** Absent unless the store is `predastore` and has answered. */
  readonly identity?: { readonly id: string; readonly createdMs: number };
  /** Why nothing may be sent to the bucket. */
  readonly refusal?: SiteRefusal;
}

interface CacheEntry {
  readonly destination: Promise<Destination>;
  /** Infinity while the request is in progress. */
  answeredMs: number;
}

/** Caches the descriptions of the buckets of one site. */
export class Destinations {
  readonly #clock: Clock;
  readonly #cache = new LRUCache<string, CacheEntry>({ max: CACHED_BUCKETS_MAX });

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `name` identifies the bucket and the credentials. Throws if the site cannot be reached. */
  async describe(name: string, bucket: RemoteBucket, needsIdentity: boolean): Promise<Destination> {
    const cached = this.#cache.get(name);
    if (cached !== undefined) {
      const ageMs = this.#clock.monotonicMs() - cached.answeredMs;
      const destination = await cached.destination;
      // An earlier release does not refuse replicas when its versioning is suspended.
      const mustBeRecent = needsIdentity || destination.store === 'earlier-predastore';
      if (ageMs < (mustBeRecent ? SHORT_CACHE_MS : CACHE_MS)) return destination;
    }
    return this.#request(name, bucket);
  }

  async #request(name: string, bucket: RemoteBucket): Promise<Destination> {
    const running = this.#cache.get(name);
    if (running?.answeredMs === Infinity) return running.destination;
    const answer = bucket.send({ method: 'GET', key: '', query: { versioning: '' } });
    const entry = { destination: answer.then(destinationIn), answeredMs: Infinity };
    this.#cache.set(name, entry);
    let isUsable = false;
    try {
      const destination = await entry.destination;
      entry.answeredMs = this.#clock.monotonicMs();
      isUsable = destination.refusal === undefined;
      return destination;
    } finally {
      if (!isUsable) this.#cache.delete(name);
    }
  }
}

function destinationIn(answer: SiteAnswer): Destination {
  const { [BUCKET_ID_HEADER]: id, [BUCKET_CREATED_HEADER]: created, server } = answer.headers ?? {};
  const isIdentified = typeof id === 'string' && typeof created === 'string';
  if (!isIdentified && server !== 'Predastore') return { store: 'other' };
  // It may be an earlier release without versioning, which would store a replica over a client's object.
  if (answer.kind === 'refused') return { store: 'predastore', refusal: answer };
  const refusal = answer.text.includes('<Status>Enabled</Status>') ? {} : { refusal: NOT_VERSIONED };
  return isIdentified
    ? { store: 'predastore', identity: { id, createdMs: Date.parse(created) }, ...refusal }
    : { store: 'earlier-predastore', ...refusal };
}

/**
 * Whether a replica came from, or through, the destination bucket. A bucket that was created again is a
 * different bucket.
 */
export function cameFrom(
  { sources, modified }: Pick<ObjectRecord, 'sources' | 'modified'>,
  { store, identity }: Destination,
): 'yes' | 'no' | 'unknown' {
  if (store === 'other') return 'no';
  // Earlier releases do not name themselves as a source, so a replica with sources is not theirs.
  if (store === 'earlier-predastore') return sources === undefined ? 'unknown' : 'no';
  if (identity === undefined) return 'unknown';
  if (sources !== undefined) return sources.includes(identity.id) ? 'yes' : 'no';
  return identity.createdMs > Date.parse(modified) ? 'no' : 'unknown';
}

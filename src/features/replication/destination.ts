// What a destination bucket says about itself: which store it is in, whether it has versioning, which bucket
// it is, and what it has lost.

import { LRUCache } from 'lru-cache';
import {
  ASK_LOSSES_HEADER,
  BUCKET_CREATED_HEADER,
  BUCKET_ID_HEADER,
  BUCKET_LOSSES_HEADER,
  DISCARD_SEPARATOR,
  METADATA_EPOCH_HEADER,
} from '../../contracts/replica.ts';
import type { ReplicationRule } from '../../contracts/bucket-settings.ts';
import type { BucketRecord, ObjectRecord } from '../../contracts/records.ts';
import { messageOf } from '../../base/core/errors.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { parseXml } from '../../s3/gateway/xml-parser.ts';
import { ownerHeadersOf } from './copy-headers.ts';
import type { RemoteSite, SiteAnswer, SiteDone, SiteRefusal } from './remote-site.ts';
import { ASK_VERSIONING } from './store-reply.ts';

/**
 * `recent` is for decisions that an outdated answer would make wrong: the bucket may have been created again,
 * or suspended.
 */
const AGE_MAX_MS = { cached: 60_000, recent: 1_000, new: 0 };
const CACHED_BUCKETS_MAX = 10_000;

export const NO_BUCKET: SiteRefusal = { kind: 'refused', status: 404, reason: 'NoSuchBucket' };
export const NOT_VERSIONED: SiteRefusal = { kind: 'refused', status: 409, reason: 'DestinationNotVersioned' };
export const IS_SOURCE: SiteRefusal = { kind: 'refused', status: 409, reason: 'DestinationIsSourceBucket' };

export interface Destination {
  /**
   * `earlier-predastore`: a release that does not identify its buckets. `other`: a store that orders versions
   * by arrival.
   */
  readonly store: 'predastore' | 'earlier-predastore' | 'other';
  /** Absent unless the store is `predastore` and has answered. */
  readonly id?: string;
  /** Absent if the store does not tell. */
  readonly createdMs?: number;
  /** See METADATA_EPOCH_HEADER. Other stores do not send it. */
  readonly epoch?: string;
  /** See BUCKET_LOSSES_HEADER. Other stores do not send it. */
  readonly losses?: string;
  /** Changes with every discard in the bucket. */
  readonly lastDiscard?: string;
  /** Why `createdMs` is absent, unless the store has refused to tell. */
  readonly failure?: string;
  /** Another store says that the bucket has never had versioning. It may return version ids all the same. */
  readonly isUnversioned?: boolean;
  /** Why nothing may be sent to the bucket. */
  readonly refusal?: SiteRefusal;
}

interface CacheEntry {
  readonly destination: Promise<Destination>;
  /** Infinity while the request is in progress. */
  answeredMs: number;
}

/** A source bucket, and the bucket `to` at a site that its rule names. */
export interface Target {
  readonly bucket: BucketRecord;
  readonly rule: ReplicationRule;
  readonly to: string;
}

export interface DestinationsParts extends Pick<Runtime, 'clock'> {
  readonly site: Pick<RemoteSite, 'bucket'>;
  /** Gets each description before it is used. */
  readonly onDescribed: (target: Target, destination: Destination) => Promise<void>;
}

/** Caches the descriptions of the buckets of one site. */
export class Destinations {
  readonly #parts: DestinationsParts;
  readonly #cache = new LRUCache<string, CacheEntry>({ max: CACHED_BUCKETS_MAX });
  /** The ListBuckets request in progress. */
  #listing: Promise<ReadonlyMap<string, number>> | undefined;

  constructor(parts: DestinationsParts) {
    this.#parts = parts;
  }

  /** Throws if the site cannot be reached. */
  async describe(target: Target, age: keyof typeof AGE_MAX_MS): Promise<Destination> {
    const name = `${target.bucket.id} ${target.rule.Destination.Bucket}`;
    const cached = this.#cache.get(name);
    if (cached !== undefined && age !== 'new') {
      const ageMs = this.#parts.clock.monotonicMs() - cached.answeredMs;
      const destination = await cached.destination;
      // An earlier release does not refuse replicas when its versioning is suspended.
      if (ageMs < AGE_MAX_MS[destination.store === 'earlier-predastore' ? 'recent' : age]) return destination;
    }
    const running = this.#cache.get(name);
    if (running?.answeredMs === Infinity && age !== 'new') return running.destination;
    const entry = { destination: this.#request(target), answeredMs: Infinity };
    this.#cache.set(name, entry);
    let isUsable = false;
    try {
      const destination = await entry.destination;
      entry.answeredMs = this.#parts.clock.monotonicMs();
      isUsable = destination.refusal === undefined;
      return destination;
    } finally {
      if (!isUsable) this.#cache.delete(name);
    }
  }

  async #request(target: Target): Promise<Destination> {
    const { site, onDescribed } = this.#parts;
    const answer = await askBucket(site, target);
    const destination = predastoreIn(answer, target) ?? (await this.#otherStore(target.to, answer));
    await onDescribed(target, destination);
    return destination;
  }

  async #otherStore(name: string, answer: SiteAnswer): Promise<Destination> {
    // A key may write to a bucket whose versioning it may not read.
    if (answer.kind === 'refused' && answer.reason === NO_BUCKET.reason)
      return { store: 'other', refusal: answer };
    this.#listing ??= this.#listBuckets().finally(() => (this.#listing = undefined));
    const isUnversioned = answer.kind === 'done' && !answer.text.includes('<Status>');
    const destination = { store: 'other', ...(isUnversioned && { isUnversioned }) } as const;
    try {
      const createdMs = (await this.#listing).get(name);
      return createdMs === undefined ? destination : { ...destination, createdMs };
    } catch (error) {
      // Versions are still sent, because a proxy may never pass this request on.
      return { ...destination, failure: messageOf(error) };
    }
  }

  /** The creation times by name. */
  async #listBuckets(): Promise<ReadonlyMap<string, number>> {
    const answer = await this.#parts.site.bucket('').send({ method: 'GET' });
    if (answer.kind === 'refused') return new Map();
    const buckets =
      parseXml(answer.text, 'ListAllMyBucketsResult').child('Buckets')?.children('Bucket') ?? [];
    const times = buckets.map(
      (one) => [one.child('Name')?.text ?? '', isoTimeMs(one.child('CreationDate')?.text ?? '')] as const,
    );
    return new Map(times.filter(([, createdMs]) => !Number.isNaN(createdMs)));
  }
}

function askBucket(site: DestinationsParts['site'], { to, rule }: Target): Promise<SiteAnswer> {
  return site
    .bucket(to, ownerHeadersOf(rule))
    .send({ ...ASK_VERSIONING, headers: { [ASK_LOSSES_HEADER]: 'true' } });
}

/** Uses no cache. Resolves with undefined for another store. */
export async function describePredastore(
  site: DestinationsParts['site'],
  target: Target,
): Promise<Destination | undefined> {
  return predastoreIn(await askBucket(site, target), target);
}

/** Undefined for another store. */
function predastoreIn(answer: SiteAnswer, { bucket }: Target): Destination | undefined {
  const { [BUCKET_ID_HEADER]: id, [BUCKET_CREATED_HEADER]: created, server } = answer.headers ?? {};
  const isIdentified = typeof id === 'string' && typeof created === 'string';
  if (!isIdentified && server !== 'Predastore') return undefined;
  // It may be an earlier release without versioning, which would store a replica over a client's object.
  if (answer.kind === 'refused') return { store: 'predastore', refusal: answer };
  if (id === bucket.id) return { store: 'predastore', refusal: IS_SOURCE };
  const refusal = answer.text.includes('<Status>Enabled</Status>') ? {} : { refusal: NOT_VERSIONED };
  if (!isIdentified) return { store: 'earlier-predastore', ...refusal };
  return {
    store: 'predastore',
    id,
    createdMs: isoTimeMs(created),
    ...stateIn(answer),
    ...refusal,
  };
}

function stateIn({ headers }: SiteDone): Pick<Destination, 'epoch' | 'lastDiscard' | 'losses'> {
  const { [METADATA_EPOCH_HEADER]: epochs, [BUCKET_LOSSES_HEADER]: losses } = headers;
  const [epoch, lastDiscard] = typeof epochs === 'string' ? epochs.split(DISCARD_SEPARATOR) : [];
  return {
    ...(epoch !== undefined && { epoch }),
    ...(lastDiscard !== undefined && { lastDiscard }),
    ...(typeof losses === 'string' && { losses }),
  };
}

/**
 * Whether a replica came from, or through, the destination bucket. A bucket that was created again is a
 * different bucket.
 */
export function cameFrom(
  { sources, modified }: Pick<ObjectRecord, 'sources' | 'modified'>,
  { store, id, createdMs = 0 }: Destination,
): 'yes' | 'no' | 'unknown' {
  if (store === 'other') return 'no';
  // Earlier releases do not name themselves as a source, so a replica with sources is not theirs.
  if (store === 'earlier-predastore') return sources === undefined ? 'unknown' : 'no';
  if (id === undefined) return 'unknown';
  if (sources !== undefined) return sources.includes(id) ? 'yes' : 'no';
  return createdMs > isoTimeMs(modified) ? 'no' : 'unknown';
}

// Lists the versions that a destination lacks, and retries the failed ones. Any node can do both. The leader
// also knows which key ranges to skip, and why a pending version waits.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { invalidRequest, S3Error } from '../../../contracts/s3-errors.ts';
import { isVersionId, NULL_VERSION } from '../../../base/core/ids.ts';
import { REPLICATION_LIST_VERSIONS_MAX } from '../../../base/core/limits.ts';
import type { MetadataStore } from '../../../metadata/metadata-store.ts';
import { versionName } from '../../../metadata/subjects.ts';
import type { ListedVersion } from '../../../metadata/view/version-listing.ts';
import { withRetry } from '../../../objects/copy-state.ts';
import type { ObjectStore } from '../../../objects/object-store.ts';
import type { LeaderTerm } from '../leader-term.ts';
import type { ReplicationSites } from '../sites/replication-sites.ts';
import { positionOf, SCAN_START, type ScanPosition, type VersionReader } from '../version-reader.ts';
import { excludedVersions, type Counts } from './counts.ts';
import { statesOf, type VersionState } from './version-state.ts';

/** A request returns after this many records even if none of them matched. */
export const EXAMINED_MAX = 20_000;
/** Each is a commit, and they run at the same time. */
const RETRIES_PER_REQUEST = 50;
const REASON_LENGTH_MAX = 512;
/** A page stays well below the size of a NATS message, whatever its keys are. */
const PAGE_BYTES_MAX = 256 * 1024;

export interface UnreplicatedVersionsParts {
  readonly buckets: Pick<MetadataStore['buckets'], 'list'>;
  readonly reader: VersionReader;
  readonly sites: Pick<ReplicationSites, 'route' | 'refresh'>;
  readonly objects: Pick<ObjectStore, 'revise'>;
  readonly newRequestId: () => string;
  /** Undefined if this node is not the leader. */
  readonly term: () => LeaderTerm | undefined;
}

type Query = RequestOf<'AdminReplicationList'>;
type Row = ReplyOf<'AdminReplicationList'>['versions'][number];

interface Match {
  readonly bucket: BucketRecord;
  readonly version: ListedVersion;
  readonly states: readonly VersionState[];
}

export class UnreplicatedVersions {
  readonly #parts: UnreplicatedVersionsParts;

  constructor(parts: UnreplicatedVersionsParts) {
    this.#parts = parts;
  }

  async list(query: Query): Promise<ReplyOf<'AdminReplicationList'>> {
    const { limit = REPLICATION_LIST_VERSIONS_MAX } = query;
    const versions: Row[] = [];
    let [matches, bytes] = [0, 0];
    const next = await this.#walk(await replicatedBuckets(this.#parts, query), query, (match) => {
      const rows = match.states.map((state) => this.#rowOf(match, state));
      versions.push(...rows);
      matches += 1;
      bytes += Buffer.byteLength(JSON.stringify(rows));
      return matches < limit && bytes < PAGE_BYTES_MAX;
    });
    return { versions, next };
  }

  /**
   * Sets failed versions back to PENDING in their records, so a retry survives a failover like any other
   * write.
   */
  async retry(request: RequestOf<'AdminReplicationRetry'>): Promise<ReplyOf<'AdminReplicationRetry'>> {
    const buckets = await replicatedBuckets(this.#parts, request);
    if ((request.after ?? '') === '') for (const { id } of buckets) this.#parts.term()?.retryNow(id);
    const matches: Match[] = [];
    const query = { ...request, state: 'failed' } as const;
    const next = await this.#walk(buckets, query, (match) => matches.push(match) < RETRIES_PER_REQUEST);
    const results = await Promise.all(matches.map((match) => this.#setPending(match)));
    return { retried: results.filter(Boolean).length, next };
  }

  /**
   * Passes matches to `visit` until it returns false. Returns the token of the next page, or '' after the
   * last one.
   */
  async #walk(
    buckets: readonly BucketRecord[],
    query: Query,
    visit: (match: Match) => boolean,
  ): Promise<string> {
    const { reader, sites } = this.#parts;
    const start = parseToken(query.after ?? '');
    await sites.refresh();
    const term = this.#parts.term();
    const inventory = (await term?.hasAllChanges()) === true ? term?.inventory : undefined;
    let examined = 0;
    for (const bucket of buckets.filter(({ name }) => name >= start.bucket)) {
      const after = bucket.name === start.bucket ? start.position : SCAN_START;
      const skipping = inventory?.only(bucket.id, (counts) =>
        [...counts].some((entry) => mayMatch(query, ...entry)),
      );
      for await (const version of reader.scan(bucket.id, { after, ...skipping })) {
        const states = statesOf(sites, bucket, version).filter((state) => isMatch(query, state));
        const wantsMore = states.length === 0 || visit({ bucket, version, states });
        examined += 1;
        if (!wantsMore || examined >= EXAMINED_MAX) return tokenOf(bucket.name, positionOf(version));
      }
    }
    return '';
  }

  #rowOf({ bucket, version: { key, record } }: Match, state: VersionState): Row {
    const { site, rule } = state;
    const reason =
      state.state === 'pending'
        ? this.#parts.term()?.reasonFor(site, { bucket, key, record, rule })
        : state.reason;
    return {
      bucket: bucket.name,
      key,
      version_id: versionName(record),
      size: record.size,
      modified: record.modified,
      site,
      destination: rule.Destination.Bucket,
      state: state.state,
      ...(state.state === 'excluded' && { exclusion: state.exclusion }),
      reason: (reason ?? '').slice(0, REASON_LENGTH_MAX),
    };
  }

  /** Returns false if the version was deleted or retried meanwhile. */
  async #setPending({ bucket, version: { key, record }, states }: Match): Promise<boolean> {
    const rules = states.map(({ rule }) => rule);
    const outcome = await this.#parts.objects.revise({
      bucket,
      key,
      versionId: versionName(record),
      change: (properties) => withRetry(properties, rules),
      markersToo: true,
      requestId: this.#parts.newRequestId(),
    });
    if (outcome.kind === 'conflict')
      throw new S3Error('ServiceUnavailable', `Other requests keep changing ${key}. Run the retry again.`);
    return outcome.kind === 'revised';
  }
}

/** In name order. */
export async function replicatedBuckets(
  parts: Pick<UnreplicatedVersionsParts, 'buckets'>,
  { bucket: name }: Pick<Query, 'bucket'>,
): Promise<readonly BucketRecord[]> {
  const all = (await parts.buckets.list()).map(({ record }) => record);
  const buckets = all.filter(
    (bucket) => bucket.settings?.replication !== undefined && (name ?? bucket.name) === bucket.name,
  );
  if (name !== undefined && buckets.length === 0)
    throw invalidRequest(`There is no bucket ${name} with replication rules.`);
  return buckets;
}

function isMatch(query: Query, { site, state }: VersionState): boolean {
  return (query.site ?? site) === site && (query.state ?? state) === state;
}

function mayMatch(query: Query, site: string, counts: Counts): boolean {
  const versions = {
    pending: counts.pendingVersions,
    failed: counts.failedVersions,
    excluded: excludedVersions(counts),
  };
  return (query.site ?? site) === site && (query.state === undefined || versions[query.state] > 0);
}

export function tokenOf(bucket: string, { key, version }: ScanPosition): string {
  return Buffer.from(`${bucket}/${version}/${key}`).toString('base64url');
}

export function parseToken(token: string): { readonly bucket: string; readonly position: ScanPosition } {
  if (token === '') return { bucket: '', position: SCAN_START };
  const [, bucket, version = '', key] =
    /^([^/]+)\/([^/]+)\/(.{1,1024})$/s.exec(Buffer.from(token, 'base64url').toString()) ?? [];
  if (bucket === undefined || key === undefined || (version !== NULL_VERSION && !isVersionId(version)))
    throw invalidRequest('`after` must be the `next` of an earlier page.');
  return { bucket, position: { key, version } };
}

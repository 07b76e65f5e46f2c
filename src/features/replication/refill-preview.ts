// Lists the current objects of a site that a refill of whole buckets would change, by asking that site.
//
// Only the newest version of a key that is sent to a bucket can become current there. In doubt, a key is
// listed.

import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { messageOf } from '../../base/core/errors.ts';
import { compareVersionIds, isVersionId } from '../../base/core/ids.ts';
import { httpTimeMs, isoTimeMs } from '../../base/core/time-text.ts';
import { inParallel } from '../../base/platform/parallel.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { ListedVersion } from '../../metadata/view/version-listing.ts';
import { replicationRules } from '../../objects/replication-rules.ts';
import { ownerHeadersOf } from './copy-headers.ts';
import { Destinations, type Target } from './destination.ts';
import { refilledSite } from './refill-versions.ts';
import type { SiteAnswer } from './remote-site.ts';
import {
  EXAMINED_MAX,
  parseToken,
  replicatedBuckets,
  tokenOf,
  type UnreplicatedVersionsParts,
} from './status/unreplicated-versions.ts';
import { statesOf, type Exclusion } from './status/version-state.ts';
import { positionOf, SCAN_START } from './version-reader.ts';
import { copyAt } from './version-to-copy.ts';

/** Each is a request to the site. The page stays below the size of a NATS message with the longest keys. */
const KEYS_PER_PAGE = 100;
const REQUESTS_AT_ONCE = 16;
/** The exclusions that a refill does not overcome. */
const NEVER_SENT: ReadonlySet<Exclusion> = new Set([
  'existing-object',
  'possible-expiry',
  'sse-c',
  'superseded',
]);
const VERSION_HEADER = 'x-amz-version-id';

type Parts = Pick<UnreplicatedVersionsParts, 'buckets' | 'reader' | 'sites'> &
  Pick<Runtime, 'clock' | 'logger'>;
type Query = RequestOf<'AdminReplicationList'>;
type Reply = ReplyOf<'AdminReplicationList'>;
type Change = NonNullable<Reply['changes']>[number]['change'];

type Candidate = Target & Pick<ListedVersion, 'key' | 'record'>;

export async function previewRefill(parts: Parts, query: Query): Promise<Reply> {
  const site = await refilledSite(parts, query);
  const { candidates, next } = await pageOf(parts, query);
  const destinations = new Destinations({ ...parts, site, onDescribed: () => Promise.resolve() });
  const found = new Map<Candidate, Change | undefined>();
  const ask = async (candidate: Candidate): Promise<void> => {
    const { key, rule, to } = candidate;
    const remote = site.bucket(to, ownerHeadersOf(rule));
    const { store } = await destinations.describe(candidate, 'cached');
    found.set(candidate, changeOf(candidate, await remote.send({ method: 'HEAD', key }), store !== 'other'));
  };
  await inParallel(candidates, ask, REQUESTS_AT_ONCE).catch((error: unknown) => {
    throw new S3Error('ServiceUnavailable', `${site.config.name} cannot be asked: ${messageOf(error)}`);
  });
  const changes = candidates.flatMap((candidate) => {
    const [{ to, key, record }, change] = [candidate, found.get(candidate)];
    return change === undefined ? [] : [{ bucket: to, key, version_id: versionName(record), change }];
  });
  return { versions: [], changes, next };
}

/** A page ends between two keys, so that the next one takes no older version for the newest. */
async function pageOf(
  parts: Parts,
  query: Query,
): Promise<{ readonly candidates: readonly Candidate[]; readonly next: string }> {
  const start = parseToken(query.after ?? '');
  const candidates: Candidate[] = [];
  let examined = 0;
  let last = start;
  for (const bucket of await replicatedBuckets(parts, query)) {
    if (bucket.name < start.bucket) continue;
    const after = bucket.name === start.bucket ? { key: start.position.key, version: '' } : SCAN_START;
    let ofKey = 0;
    for await (const version of parts.reader.scan(bucket.id, { after })) {
      if (version.key !== last.position.key || bucket.name !== last.bucket) {
        if (candidates.length >= KEYS_PER_PAGE || examined >= EXAMINED_MAX)
          return { candidates, next: tokenOf(last.bucket, last.position) };
        last = { bucket: bucket.name, position: positionOf(version) };
        ofKey = candidates.length;
      }
      examined += 1;
      const known = new Set(candidates.slice(ofKey).map(({ to }) => to));
      candidates.push(...sentOf(parts, query, bucket, version).filter(({ to }) => !known.has(to)));
    }
  }
  return { candidates, next: '' };
}

/** One entry for each bucket of the site that a refill sends the version to. */
function sentOf(
  { sites }: Parts,
  { site }: Query,
  bucket: BucketRecord,
  version: ListedVersion,
): Candidate[] {
  const { key, record } = version;
  const excluded = statesOf(sites, bucket, version).filter(
    (state) => state.state === 'excluded' && NEVER_SENT.has(state.exclusion),
  );
  return replicationRules(bucket, key, record).flatMap((rule) => {
    const route = sites.route(bucket, rule, record);
    const isSent =
      route.kind === 'allowed' && route.siteName === site && !excluded.some((state) => state.rule === rule);
    return isSent ? [{ bucket, key, record, rule, to: route.bucket }] : [];
  });
}

/** `served`: the answer for the current object of the key at the site. */
function changeOf(candidate: Candidate, served: SiteAnswer, ordersById: boolean): Change | undefined {
  if (staysCurrent(candidate, served, ordersById)) return undefined;
  const isMarker = candidate.record.deleteMarker === true;
  if (served.kind === 'done') return isMarker ? 'hidden' : 'replaced';
  if (served.status !== 404) return 'unknown';
  return isMarker ? undefined : 'created';
}

/** Whether the site serves this version already, or one that this version would not cover. */
function staysCurrent(
  { record, rule }: Candidate,
  { headers = {} }: SiteAnswer,
  ordersById: boolean,
): boolean {
  const id = headers[VERSION_HEADER];
  const { version: copyId, etag = record.etag } = copyAt(record, [rule.Destination.Bucket]) ?? {};
  if (ordersById && isVersionId(id) && record.versionId !== undefined)
    return id === copyId || compareVersionIds(id, record.versionId) >= 0;
  // A `null` version is ordered by its time. Another kind of store reports the time of arrival instead.
  const isNewer = httpTimeMs(headers['last-modified'] ?? '') > isoTimeMs(record.modified);
  return (ordersById && isNewer) || headers.etag === `"${etag}"`;
}

// Sends the versions that another site has lost back to it, and no others. Any node can do this, because it
// only marks their records as pending. The replicating node then sends them like any other write.

import type { ReplicationRule } from '../../contracts/bucket-settings.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { BucketRecord, CopyRecord, ObjectProperties, ObjectRecord } from '../../contracts/records.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import { isVersionId } from '../../base/core/ids.ts';
import { replicationRules } from '../../objects/replication-rules.ts';
import type { RemoteSite } from './remote-site.ts';
import { replicatedBuckets, type UnreplicatedVersionsParts } from './status/unreplicated-versions.ts';

type Parts = Pick<UnreplicatedVersionsParts, 'buckets' | 'sites' | 'objects' | 'newRequestId'>;
type Request = RequestOf<'AdminReplicationRetry'>;
type Lost = NonNullable<Request['lost']>[number];

const NO_RULE = 'no rule sends it to that site';
const NOT_HERE = 'this site does not have it';

export async function refillVersions(
  parts: Parts,
  request: Request,
): Promise<ReplyOf<'AdminReplicationRetry'>> {
  const { lost = [] } = request;
  const site = await refilledSite(parts, request);
  const buckets = await replicatedBuckets(parts, request);
  const unsent = await Promise.all(
    lost.map(async (version) => {
      const reason = await markPending(parts, buckets, site, version);
      return reason === undefined ? [] : [{ ...version, reason }];
    }),
  ).then((lists) => lists.flat());
  return { retried: lost.length - unsent.length, next: '', unsent };
}

/** Refuses a request that names no known site. */
export async function refilledSite(
  { sites }: Pick<Parts, 'sites'>,
  { site }: Pick<Request, 'site'>,
): Promise<RemoteSite> {
  if (site === undefined) throw invalidRequest('A refill needs `site`.');
  const found = (await sites.refresh()).find(({ config }) => config.name === site);
  if (found !== undefined) return found;
  throw invalidRequest(`There is no site ${site}. \`predastore replication site list\` names them.`);
}

/** Resolves with the reason if the version cannot be sent. Several buckets may have the same destination. */
async function markPending(
  { sites, objects, newRequestId }: Parts,
  buckets: readonly BucketRecord[],
  site: RemoteSite,
  { bucket: to, key, version_id: versionId }: Lost,
): Promise<string | undefined> {
  // The `null` version of this site is another object than the `null` version of that site.
  if (!isVersionId(versionId)) return 'the list has no id under which it was replicated';
  let reason = NO_RULE;
  for (const bucket of buckets) {
    const leadsThere = (rule: ReplicationRule, record?: ObjectRecord): boolean => {
      const route = sites.route(bucket, rule, record);
      return route.kind === 'allowed' && route.siteName === site.config.name && route.bucket === to;
    };
    if (bucket.settings?.replication?.Rules.some((rule) => leadsThere(rule)) !== true) continue;
    const { kind } = await objects.revise({
      bucket,
      key,
      versionId,
      change: (properties, record) => {
        const rule = replicationRules(bucket, key, record).find((one) => leadsThere(one, record));
        return rule && withRefill(properties, rule);
      },
      markersToo: true,
      requestId: newRequestId(),
    });
    if (kind === 'revised') return undefined;
    if (kind === 'conflict')
      throw new S3Error('ServiceUnavailable', `Other requests keep changing ${key}. Run the refill again.`);
    if (kind === 'refused') return NO_RULE;
    reason = NOT_HERE;
  }
  return reason;
}

/** `replication` keeps its value, because `PENDING` there would also apply to other destinations. */
function withRefill(
  properties: ObjectProperties,
  { Destination: { Bucket: arn } }: ReplicationRule,
): ObjectProperties {
  const { reason: _reason, ...before }: Partial<CopyRecord> = properties.copies?.[arn] ?? {};
  return {
    ...properties,
    copies: { ...properties.copies, [arn]: { ...before, state: 'PENDING', refill: 'true' } },
  };
}

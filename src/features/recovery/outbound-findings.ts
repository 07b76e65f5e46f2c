// Lists the settings that a recovery may have brought back and that disclose data or lock it: those that wait
// for the operator, and those that are in force because waiting would do more harm.

import { isPublicAcl } from '../../auth/acl.ts';
import { compileBucketAccess } from '../../auth/bucket-access.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { NameList } from '../../objects/recovery/name-list.ts';
import { isNotified } from '../events/event-targets.ts';
import type { FeatureContext } from '../feature.ts';
import { SCHEDULES } from '../snapshots/schedule-table.ts';
import { WEBHOOKS } from '../webhooks/webhook-records.ts';
import { findingOf, type Finding } from './finding.ts';

export async function outboundFindings({
  metadata,
  gate,
}: Pick<FeatureContext, 'metadata' | 'gate'>): Promise<readonly Finding[]> {
  const buckets = (await metadata.buckets.list()).map(({ record }) => record);
  const heldBuckets = buckets.filter(({ id }) => gate.admit('replication', id) === undefined);
  const heldWebhooks = metadata
    .records(WEBHOOKS)
    .list()
    .filter(({ id }) => gate.admit('webhooks', id) === undefined);
  const lockingSchedules = metadata
    .records(SCHEDULES)
    .list()
    .filter(({ lockSeconds = 0 }) => lockSeconds > 0);
  const names = {
    replication: heldBuckets.flatMap((bucket) => lineOf(bucket, destinationsOf(bucket))),
    // The path of a URL may be a secret.
    webhooks: heldWebhooks.map(({ name, url }) => `${name}: ${new URL(url).origin}`),
    disclosures: buckets.flatMap((bucket) => lineOf(bucket, disclosuresOf(bucket))),
    'locking-schedules': lockingSchedules.map(({ name, account }) => `${name} of account ${account}`),
  };
  return Object.entries(names).flatMap(([kind, all]) => {
    const list = new NameList();
    for (const name of all) list.add(name);
    return findingOf(kind, list);
  });
}

function lineOf({ name }: BucketRecord, details: readonly string[]): readonly string[] {
  return details.length === 0 ? [] : [`${name}: ${[...new Set(details)].join(', ')}`];
}

function destinationsOf({ settings }: BucketRecord): readonly string[] {
  const rules = settings?.replication?.Rules ?? [];
  return rules.filter(({ Status }) => Status === 'Enabled').map(({ Destination }) => Destination.Bucket);
}

function disclosuresOf({ name, settings = {} }: BucketRecord): readonly string[] {
  // An alias names one user, so it does not matter which.
  const { policyIsPublic, policy, block, aclsEnabled, acl } = compileBucketAccess(
    name,
    settings,
    (alias) => alias,
  );
  const hasPublicPolicy = policyIsPublic && policy !== 'unreadable' && !block.RestrictPublicBuckets;
  const hasPublicAcl = aclsEnabled && acl !== undefined && isPublicAcl(acl) && !block.IgnorePublicAcls;
  return [
    ...(hasPublicPolicy ? ['public policy'] : []),
    ...(hasPublicAcl ? ['public ACL'] : []),
    ...(settings.website === undefined ? [] : ['website']),
    ...(isNotified(settings) ? ['notifications'] : []),
    ...(settings.logging === undefined ? [] : [`access log in ${settings.logging.TargetBucket}`]),
  ];
}

// Answers `s3.admin.fastreads`: shows, replaces or removes the `fastReads` setting of a bucket. Also answers
// `s3.admin.clusterleases`, for the read leases of all buckets.
//
// Only operators may change the settings, because their costs fall on the whole cluster: full copies need
// more space, and leases delay the revocation of access keys.

import type { BucketStore } from '../../objects/buckets/bucket-store.ts';
import type { FastReads } from '../../contracts/bucket-settings.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { FAST_READ_LIMITS } from '../../contracts/fast-read-limits.ts';
import type { ClusterLease } from '../../metadata/tables/cluster-lease.ts';
import type { Logger } from '../../base/platform/log.ts';
import { currentBucket, storeSetting } from '../../s3/service/bucket-settings.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';
import { clearedSettingOf } from './viperblock-preset.ts';

type Request = RequestOf<'AdminFastReads'>;
type Reply = ReplyOf<'AdminFastReads'>;

export interface FastReadsParts {
  readonly buckets: BucketStore;
  readonly clusterLease: ClusterLease;
  readonly logger: Logger;
}

export async function answerFastReads(parts: FastReadsParts, request: Request): Promise<Reply> {
  const setting = settingIn(request);
  const bucket = await currentBucket(parts, request.bucket);
  if (request.rules === undefined) return replyOf(parts, bucket.name, bucket.settings?.fastReads);
  await storeSetting(parts, bucket, 'fastReads', setting ?? clearedSettingOf(bucket.name));
  parts.logger.info('an operator changed the fast-read options of a bucket', {
    bucket: bucket.name,
    setting: JSON.stringify(setting ?? null),
  });
  return replyOf(parts, bucket.name, setting);
}

export async function answerClusterLeases(
  { clusterLease, logger }: FastReadsParts,
  { enabled, lease_ms: asked }: RequestOf<'AdminClusterLeases'>,
): Promise<ReplyOf<'AdminClusterLeases'>> {
  if (asked !== undefined && enabled !== true)
    throw invalidRequest('A lease duration applies only when leases are turned on. Set enabled, or omit it.');
  let leaseMs = await clusterLease.readMs();
  if (enabled !== undefined) {
    leaseMs = enabled ? (asked ?? FAST_READ_LIMITS.leaseMsDefault) : 0;
    await clusterLease.set(leaseMs);
    logger.info('an operator changed the read leases of the cluster', { enabled, leaseMs });
  }
  return leaseMs === 0 ? { enabled: false } : { enabled: true, lease_ms: leaseMs };
}

/** Returns undefined for a request without rules. Throws if a part of the request would have no effect. */
function settingIn({ rules = [], lease_ms: leaseMs }: Request): FastReads | undefined {
  const idle = rules.find((rule) => rule.write_once !== true && rule.full_copy !== true);
  if (idle !== undefined)
    throw invalidRequest(
      `The rule for "${idle.keys}" has no option. Set write_once or full_copy, or omit it.`,
    );
  if (leaseMs !== undefined && !rules.some((rule) => rule.write_once === true))
    throw invalidRequest('A lease duration applies only to write-once keys. Add such a rule, or omit it.');
  if (rules.length === 0) return undefined;
  return {
    rules: rules.map(({ keys, write_once: writeOnce, full_copy: fullCopy }) => ({
      keys,
      ...(writeOnce === true && { writeOnce }),
      ...(fullCopy === true && { fullCopy }),
    })),
    leaseMs: leaseMs ?? FAST_READ_LIMITS.leaseMsDefault,
  };
}

function replyOf({ clusterLease }: FastReadsParts, bucket: string, setting: FastReads | undefined): Reply {
  const rules = (setting?.rules ?? []).map(({ keys, writeOnce = false, fullCopy = false }) => ({
    keys,
    write_once: writeOnce,
    full_copy: fullCopy,
  }));
  const hasLease = setting !== undefined && rules.some((rule) => rule.write_once);
  const clusterMs = clusterLease.viewedMs();
  return {
    bucket,
    rules,
    ...(hasLease && { lease_ms: setting.leaseMs }),
    ...(clusterMs > 0 && { cluster_lease_ms: clusterMs }),
  };
}

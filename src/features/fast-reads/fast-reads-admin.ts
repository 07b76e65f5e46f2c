// Answers `s3.admin.fastreads`: shows, replaces or removes the `fastReads` setting of a bucket.
//
// Only operators may change the setting, because its costs fall on the whole cluster: full copies need more
// space, and write-once keys delay the revocation of access keys.

import type { BucketStore } from '../../objects/buckets/bucket-store.ts';
import type { FastReads } from '../../contracts/bucket-settings.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { FAST_READ_LIMITS } from '../../contracts/fast-read-limits.ts';
import type { Logger } from '../../base/platform/log.ts';
import { currentBucket, storeSetting } from '../../s3/service/bucket-settings.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';

type Request = RequestOf<'AdminFastReads'>;
type Reply = ReplyOf<'AdminFastReads'>;

export interface FastReadsParts {
  readonly buckets: BucketStore;
  /** Why the cluster cannot use the options yet; undefined if it can. */
  readonly missingSupport: () => string | undefined;
  readonly logger: Logger;
}

export async function answerFastReads(parts: FastReadsParts, request: Request): Promise<Reply> {
  const setting = settingIn(request);
  const bucket = await currentBucket(parts, request.bucket);
  if (request.rules === undefined) return replyOf(bucket.name, bucket.settings?.fastReads);
  const refusal = setting === undefined ? undefined : parts.missingSupport();
  if (refusal !== undefined) throw invalidRequest(refusal);
  await storeSetting(parts, bucket, 'fastReads', setting);
  parts.logger.info('an operator changed the fast-read options of a bucket', {
    bucket: bucket.name,
    setting: JSON.stringify(setting ?? null),
  });
  return replyOf(bucket.name, setting);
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

function replyOf(bucket: string, setting: FastReads | undefined): Reply {
  const rules = (setting?.rules ?? []).map(({ keys, writeOnce = false, fullCopy = false }) => ({
    keys,
    write_once: writeOnce,
    full_copy: fullCopy,
  }));
  const hasLease = setting !== undefined && rules.some((rule) => rule.write_once);
  return { bucket, rules, ...(hasLease && { lease_ms: setting.leaseMs }) };
}

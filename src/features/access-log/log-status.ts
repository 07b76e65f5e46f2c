// Says which access logs have stopped, for the status of a node.

import { isPredastoreError, undefinedOn } from '../../base/core/errors.ts';
import type { StatusFields } from '../../cluster/node-status.ts';
import { STOP_REASON_MAX } from '../../contracts/protection-status.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { JsonLines } from './json-lines.ts';
import type { FailingLog, LogQueues } from './log-queues.ts';

type Buckets = Pick<MetadataPlane, 'viewedBucket' | 'usage'>;

export function logStatusOf(
  file: JsonLines | undefined,
  queues: LogQueues,
  buckets: Buckets | undefined,
): StatusFields {
  const problem = file?.problem;
  // A view that is unusable has its own finding.
  const failing = buckets && undefinedOn(isPredastoreError, () => failingLogsOf(queues, buckets));
  const [first, ...others] = failing ?? [];
  return {
    ...(problem !== undefined && { access_log_problem: problem.slice(0, STOP_REASON_MAX) }),
    ...(first !== undefined && { failing_bucket_logs: { count: 1 + others.length, ...first } }),
  };
}

/** A missing target is reported before any line is lost. */
function failingLogsOf(queues: LogQueues, buckets: Buckets): readonly FailingLog[] {
  const recordOf = (name: string) => buckets.viewedBucket(name)?.record;
  const failing = new Map<string, FailingLog>();
  const isWanted = ({ bucket, target }: FailingLog): boolean =>
    recordOf(bucket)?.settings?.logging?.TargetBucket === target;
  for (const log of queues.failingLogs(isWanted)) failing.set(log.bucket, log);
  for (const { name: bucket, account, settings } of buckets.usage.buckets()) {
    const target = settings?.logging?.TargetBucket;
    if (target !== undefined && recordOf(target)?.account !== account)
      failing.set(bucket, { bucket, target, reason: 'its account has no such bucket' });
  }
  return [...failing.values()];
}

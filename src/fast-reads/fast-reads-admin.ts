// Answers `s3.admin.fastreads`: shows, replaces or removes the `fastReads` setting of a bucket.
//
// Only operators may change the setting, because its costs fall on the whole cluster: full copies need more
// space, and write-once keys delay the revocation of access keys.

import type { BucketStore } from '../buckets/bucket-store.ts';
import type { FastReads } from '../contracts/bucket-settings.ts';
import type { ReplyOf, RequestOf } from '../contracts/operations.ts';
import { FAST_READ_LIMITS } from '../contracts/fast-read-limits.ts';
import type { NodeId } from '../core/ids.ts';
import type { AskNode } from '../health/observe.ts';
import { nodeList } from '../health/phrases.ts';
import type { Logger } from '../platform/log.ts';
import { currentBucket, storeSetting } from '../service/bucket-settings.ts';
import { invalidRequest } from '../service/handler.ts';

type Request = RequestOf<'AdminFastReads'>;
type Reply = ReplyOf<'AdminFastReads'>;

export interface FastReadsParts {
  readonly buckets: BucketStore;
  /** Every node that can commit a change, whether or not it stores shards at present. */
  readonly nodes: () => readonly NodeId[];
  readonly ask: AskNode;
  readonly logger: Logger;
}

export async function answerFastReads(parts: FastReadsParts, request: Request): Promise<Reply> {
  const setting = settingIn(request);
  const bucket = await currentBucket(parts, request.bucket);
  if (request.rules === undefined) return replyOf(bucket.name, bucket.settings?.fastReads);
  const refusal = setting === undefined ? undefined : await missingSupport(parts);
  if (refusal !== undefined) throw invalidRequest(refusal);
  await storeSetting(parts, bucket, 'fastReads', setting);
  parts.logger.info('an operator changed the fast-read options of a bucket', {
    bucket: bucket.name,
    setting: JSON.stringify(setting ?? null),
  });
  return replyOf(bucket.name, setting);
}

/**
 * Returns why the cluster cannot take the setting yet, or undefined. A node of an earlier release would
 * acknowledge a deletion without waiting for the read leases of the other nodes.
 */
export async function missingSupport({ nodes, ask }: FastReadsParts): Promise<string | undefined> {
  const answers = await Promise.all(
    nodes().map(async (id) => {
      // A busy node can miss one request, which is no reason to refuse the operator.
      const status = (await ask(id, 'AdminStatus')) ?? (await ask(id, 'AdminStatus'));
      return { id, status };
    }),
  );
  const outdated = answers.filter(({ status }) => status && status.supports_fast_reads !== true);
  if (outdated.length > 0)
    return `The release on ${nodeList(outdated.map(({ id }) => id))} does not support fast reads. Upgrade every node first.`;
  const silent = answers.filter(({ status }) => status === undefined).map(({ id }) => id);
  if (silent.length === 0) return undefined;
  return `No answer came from ${nodeList(silent)}, so its release is unknown. Start every node, or remove a lost one with predastore node remove --force.`;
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

// `predastore bucket quota` shows, sets and clears the quota of a bucket or an account.

import { bytesText, counted } from '../../../base/core/amounts.ts';
import type { RequestOf } from '../../../contracts/operations.ts';
import type { BUCKET_QUOTA } from '../declarations/bucket.ts';
import type { Input } from '../input.ts';
import { notFound } from '../command.ts';
import { actionOf, commandFor, requireTarget, targetOf, targetText, type Target } from './bucket-settings.ts';
import { changeSetting, type Values } from './change-setting.ts';
import { allPages, printOutcome, type NodeCalls } from './node-calls.ts';
import { largeCountIn } from '../values/numbers.ts';
import { sizeIn, sizeText } from '../values/sizes.ts';

type Quota = RequestOf<'AdminSetQuota'>;

export function quota(input: Input<typeof BUCKET_QUOTA>): Promise<number> {
  const { flags } = input;
  const target = targetOf(input);
  requireTarget(target, 'quota');
  const action = actionOf(flags, ['size', 'objects']) ?? 'show';
  const request = {
    ...target,
    ...(flags.size !== undefined && { quota_bytes: sizeIn('--size', flags.size) }),
    ...(flags.objects !== undefined && {
      quota_objects: largeCountIn('--objects', flags.objects, { min: 0 }),
    }),
  };
  return printOutcome(input, async (calls) => {
    if (action === 'show') {
      const json = await quotaOf(calls, target);
      return { json, lines: [sentenceOf(json, '')] };
    }
    await changeSetting(input, {
      read: () => quotaOf(calls, target),
      write: () => calls.askAny('AdminSetQuota', request),
      compare: (before) => ({
        subject: `the quota of the ${targetText(target)}`,
        before: valuesOf(before),
        after: valuesOf(request),
        ...commandFor('quota', target),
      }),
    });
    return { json: request, lines: [sentenceOf(request, 'now ')] };
  });
}

async function quotaOf(calls: NodeCalls, target: Target): Promise<Quota> {
  const pages = await allPages((cursor) => calls.askAny('AdminUsage', { ...target, ...cursor }));
  const found =
    target.bucket === undefined
      ? pages.at(-1)?.accounts.find(({ account }) => account === target.account)
      : pages.flatMap((page) => page.buckets).find(({ bucket }) => bucket === target.bucket);
  if (found === undefined && target.bucket !== undefined)
    throw notFound(`there is no bucket ${target.bucket}`);
  return {
    ...target,
    ...(found?.quota_bytes !== undefined && { quota_bytes: found.quota_bytes }),
    ...(found?.quota_objects !== undefined && { quota_objects: found.quota_objects }),
  };
}

function valuesOf({ quota_bytes: bytes, quota_objects: objects }: Quota): Values {
  return { '--size': bytes === undefined ? undefined : sizeText(bytes), '--objects': objects };
}

/** Names both limits, because a change also removes the one that was omitted. */
function sentenceOf({ quota_bytes: bytes, quota_objects: objects, ...target }: Quota, now: string): string {
  if (bytes === undefined && objects === undefined) return `The ${targetText(target)} ${now}has no quota.`;
  const size = bytes === undefined ? 'any amount of data' : `at most ${bytesText(bytes)}`;
  const count = objects === undefined ? 'any number of objects' : `at most ${counted(objects, 'object')}`;
  return `The ${targetText(target)} may ${now}hold ${size}, in ${count}.`;
}

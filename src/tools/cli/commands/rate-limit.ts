// `predastore bucket rate-limit` shows, sets and clears the rate limits of accounts and buckets.

import { bytesText } from '../../../base/core/amounts.ts';
import { ACCOUNT_ID_PATTERN } from '../../../base/core/ids.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import { RATE_LIMIT_BYTES_MIN } from '../../../base/core/limits.ts';
import type { BUCKET_RATE_LIMIT } from '../declarations/bucket.ts';
import type { Input } from '../input.ts';
import { misuse, notFound, report } from '../command.ts';
import { accountLabels, type AccountLabel } from './account-names.ts';
import { actionOf, commandFor, requireTarget, targetOf, targetText, type Target } from './bucket-settings.ts';
import { changeSetting, type Values } from './change-setting.ts';
import { NodeCalls, allPages, withCalls } from './node-calls.ts';
import { largeCountIn } from '../values/numbers.ts';
import { bytesPerSecondIn, sizeText } from '../values/sizes.ts';

type Entry = ReplyOf<'AdminRateLimits'>['limits'][number];
type LimitInput = Input<typeof BUCKET_RATE_LIMIT>;

export function rateLimit(input: LimitInput): Promise<number> {
  const action = actionOf(input.flags, ['requests', 'bytes']);
  const { bucket, account } = input.flags;
  // A listing may name a bucket and an account together.
  const isBoth = action === undefined && bucket !== undefined && account !== undefined;
  const target = isBoth ? { bucket, account } : targetOf(input);
  const change = action === 'set' || action === 'clear' ? changeOf(input, target) : undefined;
  return withCalls(input, async (calls) => {
    if (change !== undefined) await store(calls, input, change);
    const limits = change === undefined ? await listed(calls, target) : [change];
    // With --bucket, scripts rely on the exit code 0, so an unknown name there is only a warning.
    if (limits.length === 0 && bucket === undefined) await requireBucket(calls, target);
    const label = await accountLabels(calls);
    const lines = limits.map((entry) => lineOf(entry, label));
    report(input.flags, { limits }, limits.length === 0 ? ['no rate limits'] : lines);
    return 0;
  });
}

async function requireBucket(calls: NodeCalls, { bucket }: Target): Promise<void> {
  if (bucket === undefined) return;
  const { buckets } = await calls.askAny('AdminUsage', { bucket });
  if (buckets.length === 0) throw notFound(`there is no bucket ${bucket}`);
}

function changeOf({ flags: { requests, bytes } }: LimitInput, target: Target): Entry {
  requireTarget(target, 'rate-limit');
  if (target.account !== undefined && !ACCOUNT_ID_PATTERN.test(target.account))
    throw misuse(`--account takes a name or twelve digits, not "${target.account}"`);
  return {
    ...target,
    ...(requests !== undefined && { requests_per_second: largeCountIn('--requests', requests, { min: 1 }) }),
    ...(bytes !== undefined && {
      bytes_per_second: bytesPerSecondIn('--bytes', bytes, RATE_LIMIT_BYTES_MIN),
    }),
  };
}

async function store(calls: NodeCalls, input: LimitInput, change: Entry): Promise<void> {
  await changeSetting(input, {
    read: async () => (await listed(calls, change))[0],
    write: () => calls.askAny('AdminSetRateLimit', change),
    compare: (before) => ({
      subject: `the rate limit of the ${targetText(change)}`,
      before: valuesOf(before),
      after: valuesOf(change),
      ...commandFor('rate-limit', change),
    }),
  });
}

function valuesOf({ requests_per_second: requests, bytes_per_second: bytes }: Entry): Values {
  return { '--requests': requests, '--bytes': bytes === undefined ? undefined : sizeText(bytes) };
}

async function listed(calls: NodeCalls, { bucket, account }: Target): Promise<readonly Entry[]> {
  const pages = await allPages(({ after = '' }) => calls.askAny('AdminRateLimits', { after }));
  const limits = pages.flatMap((page) => page.limits);
  if ((bucket ?? account) === undefined) return limits;
  return limits.filter((entry) =>
    entry.bucket === undefined ? entry.account === account : entry.bucket === bucket,
  );
}

function lineOf(entry: Entry, label: AccountLabel): string {
  const { account, bucket = '', requests_per_second: requests, bytes_per_second: bytes } = entry;
  const rates = [
    ...(requests === undefined ? [] : [`${requests} requests/s`]),
    ...(bytes === undefined ? [] : [`${bytesText(bytes)}/s`]),
  ];
  const name = account === undefined ? `bucket ${bucket}` : `account ${label(account)}`;
  return `${name}: ${rates.length === 0 ? 'no limit' : rates.join(', ')}`;
}

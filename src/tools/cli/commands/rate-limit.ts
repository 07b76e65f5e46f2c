// predastore bucket rate-limit: lists, sets and lifts the rate limits of accounts and buckets.

import { bytesText } from '../../../base/core/amounts.ts';
import { ACCOUNT_ID_PATTERN } from '../../../base/core/ids.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { RATE_LIMIT_BYTES_MIN } from '../../../base/core/limits.ts';
import type { BUCKET_RATE_LIMIT } from '../declarations/bucket.ts';
import type { Input } from '../input.ts';
import { misuse, report } from '../command.ts';
import { accountLabels, type AccountLabel } from './account-names.ts';
import { NodeCalls, allPages, withCalls } from './node-calls.ts';
import { largeCountIn } from '../values/numbers.ts';
import { bytesPerSecondIn } from '../values/sizes.ts';

type Entry = ReplyOf<'AdminRateLimits'>['limits'][number];
type Flags = Input<typeof BUCKET_RATE_LIMIT>['flags'];

export function rateLimit(input: Input<typeof BUCKET_RATE_LIMIT>): Promise<number> {
  const change = changeOf(input.flags);
  return withCalls(input, async (calls) => {
    if (change !== undefined) await calls.askAny('AdminSetRateLimit', change);
    const limits = change === undefined ? await listed(calls, input.flags) : [change];
    const label = await accountLabels(calls);
    const lines = limits.map((entry) => lineOf(entry, label));
    report(input.flags, { limits }, limits.length === 0 ? ['no rate limits'] : lines);
    return 0;
  });
}

/** Undefined if the flags only ask for a list. */
function changeOf(flags: Flags): RequestOf<'AdminSetRateLimit'> | undefined {
  const { requests, bytes, lift = false } = flags;
  const hasNumbers = (requests ?? bytes) !== undefined;
  if (!hasNumbers && !lift) return undefined;
  if (hasNumbers && lift) throw misuse('--lift removes the whole limit: leave out --requests and --bytes');
  return {
    ...targetOf(flags),
    ...(requests !== undefined && { requests_per_second: largeCountIn('--requests', requests, { min: 1 }) }),
    ...(bytes !== undefined && {
      bytes_per_second: bytesPerSecondIn('--bytes', bytes, RATE_LIMIT_BYTES_MIN),
    }),
  };
}

function targetOf({ bucket, account }: Flags): Entry {
  if (bucket !== undefined && account === undefined) return { bucket };
  if (account === undefined || bucket !== undefined)
    throw misuse('name one of --bucket NAME and --account ACCOUNT');
  if (!ACCOUNT_ID_PATTERN.test(account))
    throw misuse(`--account takes a name or twelve digits, not "${account}"`);
  return { account };
}

async function listed(calls: NodeCalls, { bucket, account }: Flags): Promise<readonly Entry[]> {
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

// predastore rate-limit: lists, sets and lifts the rate limits of accounts and buckets.

import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { PredastoreError } from '../../core/errors.ts';
import { RATE_LIMIT_BYTES_MIN } from '../../core/limits.ts';
import { bytesText } from '../store/progress.ts';
import { ACCESS_HELP, ACCESS_OPTIONS, clusterAccess } from './cluster-access.ts';
import { parseLine, say, type Command } from './command.ts';
import { NodeCalls } from './node-calls.ts';
import { numberIn } from './usage.ts';

type Entry = ReplyOf<'AdminRateLimits'>['limits'][number];

const OPTIONS = {
  ...ACCESS_OPTIONS,
  bucket: { type: 'string' },
  account: { type: 'string' },
  requests: { type: 'string' },
  bytes: { type: 'string' },
  lift: { type: 'boolean' },
  json: { type: 'boolean' },
} as const;

interface Flags {
  readonly bucket?: string | undefined;
  readonly account?: string | undefined;
  readonly requests?: string | undefined;
  readonly bytes?: string | undefined;
  readonly lift?: boolean | undefined;
}

export const rateLimit: Command = {
  parameters: '[--bucket NAME|--account DIGITS] [--requests N] [--bytes SIZE] [--lift] [CLUSTER]',
  summary: 'limit the requests and bytes per second of a bucket or an account',
  details: `  --requests N   requests per second
  --bytes SIZE   bytes per second, in both directions together: 64K or more, also as 50M or 1G
  --lift         remove the limit
  --json         print JSON
A limit applies to the whole cluster and replaces the previous one. An omitted rate is unlimited.
A bucket's owner, all other accounts together, and anonymous callers each get the whole limit of the bucket.
A copy, or the end of an upload, may exceed the limit if its client would otherwise time out.
New transfers under the same limit are then rejected until the average rate is back within it.
Without --requests, --bytes and --lift the command lists the limits.

${ACCESS_HELP}`,
  run: async (args) => {
    const { values, positionals } = parseLine(args, OPTIONS);
    const change = changeOf(values);
    const calls = await NodeCalls.connect(clusterAccess(values, positionals));
    try {
      if (change !== undefined) await calls.askAny('AdminSetRateLimit', change);
      const limits = change === undefined ? await listed(calls, values) : [change];
      if (values.json === true) say(JSON.stringify({ limits }, undefined, 2));
      else say(limits.length === 0 ? 'no rate limits' : limits.map(lineOf).join('\n'));
      return 0;
    } finally {
      await calls.close();
    }
  },
};

/** Undefined if the flags only ask for a list. */
function changeOf(flags: Flags): RequestOf<'AdminSetRateLimit'> | undefined {
  const { requests, bytes, lift = false } = flags;
  const hasNumbers = (requests ?? bytes) !== undefined;
  if (!hasNumbers && !lift) return undefined;
  if (hasNumbers && lift) throw misuse('--lift removes the whole limit: leave out --requests and --bytes');
  return {
    ...targetOf(flags),
    ...(requests !== undefined && { requests_per_second: atLeast('--requests', requests, 1) }),
    ...(bytes !== undefined && { bytes_per_second: atLeast('--bytes', bytes, RATE_LIMIT_BYTES_MIN) }),
  };
}

function targetOf({ bucket, account }: Flags): Entry {
  if (bucket !== undefined && account === undefined) return { bucket };
  if (account === undefined || bucket !== undefined)
    throw misuse('name one of --bucket NAME and --account DIGITS');
  if (!/^\d{12}$/.test(account)) throw misuse(`--account takes twelve digits, not "${account}"`);
  return { account };
}

function atLeast(flag: string, text: string, min: number): number {
  const value = numberIn(flag, text);
  if (value < min) throw misuse(`${flag} must be at least ${min}; --lift removes a limit`);
  return value;
}

async function listed(calls: NodeCalls, { bucket, account }: Flags): Promise<readonly Entry[]> {
  const limits: Entry[] = [];
  let after = '';
  do {
    const page: ReplyOf<'AdminRateLimits'> = await calls.askAny('AdminRateLimits', { after });
    limits.push(...page.limits);
    after = page.next;
  } while (after !== '');
  if ((bucket ?? account) === undefined) return limits;
  return limits.filter((entry) =>
    entry.bucket === undefined ? entry.account === account : entry.bucket === bucket,
  );
}

function lineOf({
  account,
  bucket = '',
  requests_per_second: requests,
  bytes_per_second: bytes,
}: Entry): string {
  const rates = [
    ...(requests === undefined ? [] : [`${requests} requests/s`]),
    ...(bytes === undefined ? [] : [`${bytesText(bytes)}/s`]),
  ];
  const name = account === undefined ? `bucket ${bucket}` : `account ${account}`;
  return `${name}: ${rates.length === 0 ? 'no limit' : rates.join(', ')}`;
}

function misuse(message: string): PredastoreError {
  return new PredastoreError('invalid-config', message);
}

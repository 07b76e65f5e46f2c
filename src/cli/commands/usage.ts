// `predastore du` shows the storage usage of buckets, and `predastore quota` sets bucket and account quotas.

import type { ReplyOf } from '../../contracts/operations.ts';
import { PredastoreError } from '../../core/errors.ts';
import { bytesText } from '../store/progress.ts';
import { ACCESS_HELP, ACCESS_OPTIONS, clusterAccess } from './cluster-access.ts';
import { parseLine, say, type Command } from './command.ts';
import { NodeCalls } from './node-calls.ts';
import { ownUsage } from './own-usage.ts';

type Page = ReplyOf<'AdminUsage'>;
type BucketUsage = Page['buckets'][number];
type Row = Omit<BucketUsage, 'account'>;
type Quota = Pick<BucketUsage, 'quota_bytes' | 'quota_objects'>;

const OPTIONS = {
  ...ACCESS_OPTIONS,
  bucket: { type: 'string' },
  account: { type: 'string' },
  json: { type: 'boolean' },
} as const;
const SIZE = /^([0-9]+)([KMGTP]?)$/i;
const POWERS = ['', 'K', 'M', 'G', 'T', 'P'];

export const du: Command = {
  parameters: '[--bucket NAME] [--account DIGITS] [--own] [CLUSTER]',
  summary: 'show the storage usage of each bucket',
  details: `  --json    print JSON
  --own     show your own buckets, using only an S3 access key with s3:ListBucket. Set AWS_ENDPOINT_URL,
            AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_CA_BUNDLE; or set NATS_URL and the
            other variables of the object commands. This is the default if no cluster key is available.

${ACCESS_HELP}`,
  run: async (args) => {
    const { values, positionals } = parseLine(args, { ...OPTIONS, own: { type: 'boolean' } });
    const { bucket, account } = values;
    const access = clusterAccess(values, positionals);
    if (values.own === true || (positionals.length === 0 && !access.hasLogin)) {
      const buckets = (await ownUsage(bucket, process.env)).map(rowOf);
      show(buckets, [], values.json === true);
      return 0;
    }
    const filter = { ...(bucket !== undefined && { bucket }), ...(account !== undefined && { account }) };
    const calls = await NodeCalls.connect(access);
    try {
      const buckets: BucketUsage[] = [];
      let page: Page = await calls.askAny('AdminUsage', filter);
      buckets.push(...page.buckets);
      while (page.next !== '') {
        page = await calls.askAny('AdminUsage', { ...filter, after: page.next });
        buckets.push(...page.buckets);
      }
      show(buckets, page.accounts, values.json === true);
      return 0;
    } finally {
      await calls.close();
    }
  },
};

export const quota: Command = {
  parameters: '--bucket NAME|--account DIGITS [--size SIZE] [--objects N] [CLUSTER]',
  summary: 'set or remove the storage quota of a bucket or an account',
  details: `  --size SIZE    maximum size in bytes, or with a suffix: 500M, 10G, 2T
  --objects N    maximum number of objects, including versions
An omitted value is unlimited; omit both to remove the quota. A write over the quota gets 403 QuotaExceeded.

${ACCESS_HELP}`,
  run: async (args) => {
    const more = { size: { type: 'string' }, objects: { type: 'string' } } as const;
    const { values, positionals } = parseLine(args, { ...OPTIONS, ...more });
    const { bucket, account, size, objects } = values;
    if ((bucket === undefined) === (account === undefined))
      throw slip('a quota needs either --bucket NAME or --account DIGITS');
    const calls = await NodeCalls.connect(clusterAccess(values, positionals));
    try {
      await calls.askAny('AdminSetQuota', {
        ...(bucket !== undefined && { bucket }),
        ...(account !== undefined && { account }),
        ...(size !== undefined && { quota_bytes: numberIn('--size', size) }),
        ...(objects !== undefined && { quota_objects: numberIn('--objects', objects) }),
      });
      say(
        size === undefined && objects === undefined ? 'no quota any more' : 'the quota counts on every node',
      );
      return 0;
    } finally {
      await calls.close();
    }
  },
};

export function numberIn(flag: string, text: string): number {
  const [, digits, unit = ''] = SIZE.exec(text) ?? [];
  if (digits === undefined) throw slip(`${flag} takes a number, such as 500M or 10G, not "${text}"`);
  return Number(digits) * 1024 ** POWERS.indexOf(unit.toUpperCase());
}

function slip(message: string): PredastoreError {
  return new PredastoreError('invalid-config', message);
}

function show(buckets: readonly Row[], accounts: Page['accounts'], isForPrograms: boolean): void {
  if (isForPrograms) say(JSON.stringify({ buckets, accounts }, undefined, 2));
  else for (const line of tableOf(buckets, accounts)) say(line);
}

/** What users are told in the words of S3, as operators have it. */
function rowOf(usage: ReplyOf<'ListBucketUsage'>['Buckets'][number]): Row {
  return {
    bucket: usage.Name,
    objects: usage.Objects,
    bytes: usage.Bytes,
    versions: usage.Versions,
    version_bytes: usage.VersionBytes,
    uploads: usage.Uploads,
    part_bytes: usage.PartBytes,
    ...(usage.QuotaBytes !== undefined && { quota_bytes: usage.QuotaBytes }),
    ...(usage.QuotaObjects !== undefined && { quota_objects: usage.QuotaObjects }),
  };
}

function* tableOf(buckets: readonly Row[], accounts: Page['accounts']): Generator<string> {
  const width = Math.max(6, ...buckets.map(({ bucket }) => bucket.length));
  yield `${'BUCKET'.padEnd(width)}  ${'SIZE'.padStart(10)}  ${'OBJECTS'.padStart(10)}  BESIDE THEM`;
  for (const usage of buckets) {
    const { bucket, bytes, objects } = usage;
    yield `${bucket.padEnd(width)}  ${bytesText(bytes).padStart(10)}  ${String(objects).padStart(10)}  ${besides(usage)}`.trimEnd();
  }
  const total = buckets.reduce((sum, usage) => sum + usage.bytes + usage.version_bytes + usage.part_bytes, 0);
  yield `${buckets.length} ${buckets.length === 1 ? 'bucket' : 'buckets'}, ${bytesText(total)} with versions and uploads`;
  for (const account of accounts) yield `account ${account.account}: ${limitsOf(account)}`;
}

function besides(usage: Row): string {
  const { versions, version_bytes: versionBytes, uploads, part_bytes: partBytes } = usage;
  return [
    ...(versions === 0 ? [] : [`${versions} versions of ${bytesText(versionBytes)}`]),
    ...(uploads === 0 ? [] : [`${uploads} uploads of ${bytesText(partBytes)}`]),
    ...(limitsOf(usage) === '' ? [] : [limitsOf(usage)]),
  ].join(', ');
}

function limitsOf({ quota_bytes: bytes, quota_objects: objects }: Quota): string {
  const limits = [
    ...(bytes === undefined ? [] : [bytesText(bytes)]),
    ...(objects === undefined ? [] : [`${objects} objects`]),
  ];
  return limits.length === 0 ? '' : `at most ${limits.join(' and ')}`;
}

// `predastore du` shows the storage usage of buckets, and `predastore quota` sets bucket and account quotas.

import { readFile } from 'node:fs/promises';
import { bytesText } from '../../core/amounts.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { isS3Error } from '../../contracts/s3-errors.ts';
import type { Environment, Store } from '../../client/index.ts';
import { PredastoreError } from '../../core/errors.ts';
import { trustedAuthorities } from '../../platform/trusted-authorities.ts';
import type { Input } from '../command-table.ts';
import { misuse, notFound, report } from '../command.ts';
import { commandErrorOf } from './admin-errors.ts';
import { hasClusterLogin } from './cluster-access.ts';
import { allPages, withCalls } from './node-calls.ts';

type Page = ReplyOf<'AdminUsage'>;
type BucketUsage = Page['buckets'][number];
type Row = Omit<BucketUsage, 'account'>;
type Quota = Pick<BucketUsage, 'quota_bytes' | 'quota_objects'>;

const SIZE = /^([0-9]+)([KMGTP]?)$/i;
const POWERS = ['', 'K', 'M', 'G', 'T', 'P'];

export async function du(input: Input<'du'>): Promise<number> {
  const { flags, cluster } = input;
  const show = (buckets: readonly Row[], accounts: Page['accounts'] = []): number => {
    if (flags.bucket !== undefined && buckets.length === 0)
      throw notFound(`there is no bucket ${flags.bucket}${flags.account ? ' in that account' : ''}`);
    report(flags, { buckets, accounts }, [...tableOf(buckets, accounts)]);
    return 0;
  };
  if (flags.own === true || (cluster === undefined && !hasClusterLogin(input)))
    return show((await ownUsage(flags.bucket, process.env)).map(rowOf));
  return withCalls(input, async (calls) => {
    const pages = await allPages((cursor) => calls.askAny('AdminUsage', { ...targetOf(flags), ...cursor }));
    const buckets = pages.flatMap((page) => page.buckets);
    return show(buckets, pages.at(-1)?.accounts);
  });
}

export function quota(input: Input<'quota'>): Promise<number> {
  const { bucket, account, size, objects } = input.flags;
  if ((bucket === undefined) === (account === undefined))
    throw misuse('a quota needs either --bucket NAME or --account DIGITS');
  const request = {
    ...targetOf(input.flags),
    ...(size !== undefined && { quota_bytes: numberIn('--size', size) }),
    ...(objects !== undefined && { quota_objects: numberIn('--objects', objects) }),
  };
  return withCalls(input, async (calls) => {
    await calls.askAny('AdminSetQuota', request);
    const isRemoved = size === undefined && objects === undefined;
    report(input.flags, request, [isRemoved ? 'no quota any more' : 'the quota counts on every node']);
    return 0;
  });
}

function targetOf({ bucket, account }: Input<'du'>['flags']): { bucket?: string; account?: string } {
  return { ...(bucket !== undefined && { bucket }), ...(account !== undefined && { account }) };
}

export function numberIn(flag: string, text: string): number {
  const [, digits, unit = ''] = SIZE.exec(text) ?? [];
  if (digits === undefined) throw misuse(`${flag} takes a number, such as 500M or 10G, not "${text}"`);
  return Number(digits) * 1024 ** POWERS.indexOf(unit.toUpperCase());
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
  yield `${'BUCKET'.padEnd(width)}  ${'SIZE'.padStart(10)}  ${'OBJECTS'.padStart(10)}  OTHER`;
  for (const usage of buckets) {
    const { bucket, bytes, objects } = usage;
    yield `${bucket.padEnd(width)}  ${bytesText(bytes).padStart(10)}  ${String(objects).padStart(10)}  ${otherUsageOf(usage)}`.trimEnd();
  }
  const total = buckets.reduce((sum, usage) => sum + usage.bytes + usage.version_bytes + usage.part_bytes, 0);
  yield `${buckets.length} ${buckets.length === 1 ? 'bucket' : 'buckets'}, ${bytesText(total)} with versions and uploads`;
  for (const account of accounts) yield `account ${account.account}: ${limitsOf(account)}`;
}

function otherUsageOf(usage: Row): string {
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

type OwnPage = ReplyOf<'ListBucketUsage'>;
type UsageRequest = Parameters<Store['listBucketUsage']>[0];

/**
 * Fetches the usage of the caller's own buckets, without any cluster key. It uses NATS if NATS_URL is set,
 * like the object commands, and otherwise the S3 endpoint, like AWS tools.
 */
async function ownUsage(bucket: string | undefined, environment: Environment): Promise<OwnPage['Buckets']> {
  const { ask, close } = environment['NATS_URL'] ? await overNats(environment) : await overHttps(environment);
  const only = bucket === undefined ? {} : { BucketName: bucket };
  try {
    const buckets: OwnPage['Buckets'] = [];
    for (let token: string | undefined = undefined; ;) {
      const page: OwnPage = await ask({ ...only, ...(token !== undefined && { ContinuationToken: token }) });
      buckets.push(...page.Buckets);
      token = page.ContinuationToken;
      if (token === undefined) return buckets;
    }
  } catch (error) {
    throw isS3Error(error) ? commandErrorOf(error) : error;
  } finally {
    await close();
  }
}

interface UsageClient {
  readonly ask: (request: UsageRequest) => Promise<OwnPage>;
  readonly close: () => Promise<void> | void;
}

async function overNats(environment: Environment): Promise<UsageClient> {
  const { openStore } = await import('../store/store-command.ts');
  const store = await openStore({}, environment);
  return { ask: (request) => store.listBucketUsage(request), close: () => store.close() };
}

async function overHttps(environment: Environment): Promise<UsageClient> {
  const { AWS_ENDPOINT_URL: endpoint, AWS_ACCESS_KEY_ID: accessKeyId } = environment;
  const { AWS_SECRET_ACCESS_KEY: secretAccessKey, AWS_SESSION_TOKEN: sessionToken } = environment;
  if (!endpoint || !accessKeyId || !secretAccessKey || !URL.canParse(endpoint))
    throw new PredastoreError(
      'invalid-config',
      'no credentials found. Set AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or NATS_URL; see predastore du --help',
    );
  const { S3Source } = await import('../store/import/s3-source.ts');
  const caFile = environment['AWS_CA_BUNDLE'];
  const source = new S3Source({
    endpoint: new URL(endpoint),
    region: environment['AWS_REGION'] ?? environment['AWS_DEFAULT_REGION'] ?? 'us-east-1',
    accessKeyId,
    secretAccessKey,
    ...(sessionToken && { sessionToken }),
    authorities: `${await trustedAuthorities()}\n${caFile ? await readFile(caFile, 'utf8') : ''}`,
    connectionsMax: 1,
  });
  return { ask: (request) => source.usage(request), close: () => source.close() };
}

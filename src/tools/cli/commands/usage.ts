// `predastore du` shows the storage usage of buckets.

import { bytesText } from '../../../base/core/amounts.ts';
import { present } from '../../../base/core/assert.ts';
import { counted } from '../../../cluster/health/phrases.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import { isS3Error } from '../../../contracts/s3-errors.ts';
import type { Environment } from '../../../net/client/index.ts';
import type { DU } from '../declarations/monitoring.ts';
import type { Input } from '../input.ts';
import { misuse, notFound, report } from '../command.ts';
import { printMessage } from '../terminal.ts';
import { tableLines } from '../table.ts';
import { accountLabels, type AccountLabel } from './account-names.ts';
import { classCapacityLines } from './class-capacity-text.ts';
import { actsAsTenant } from './cluster-access.ts';
import { allPages, withCalls, type NodeCalls } from './node-calls.ts';
import { pagesOf, withTenantCalls } from './tenant-calls.ts';

type Page = ReplyOf<'AdminUsage'>;
type BucketUsage = Page['buckets'][number];
type Row = Omit<BucketUsage, 'account'> & Partial<Pick<BucketUsage, 'account'>>;
type Quota = Pick<BucketUsage, 'quota_bytes' | 'quota_objects'>;

type Counted = NonNullable<Page['counted_classes']>;
type ClassTotal = Counted['classes'][number];

/** What `du` adds about storage classes. */
interface ClassReport {
  readonly fields: object;
  readonly lines: readonly string[];
}

const NO_CLASSES: ClassReport = { fields: {}, lines: [] };
const COUNT_HINT = '--classes adds up the objects of each class, for which it lists them all.';

export async function du(input: Input<typeof DU>): Promise<number> {
  const { flags } = input;
  const show = (
    buckets: readonly Row[],
    accounts: Page['accounts'] = [],
    label: AccountLabel = String,
    classes = NO_CLASSES,
  ): number => {
    if (flags.bucket !== undefined && buckets.length === 0)
      throw notFound(`there is no bucket ${flags.bucket}${flags.account ? ' in that account' : ''}`);
    const owners = accounts.filter(
      ({ account }) => flags.bucket === undefined || buckets.some((one) => one.account === account),
    );
    report(flags, { buckets, accounts, ...classes.fields }, [
      ...tableOf(buckets, owners, label),
      ...classes.lines,
    ]);
    return 0;
  };
  if (actsAsTenant(input)) {
    if (flags.classes === true) throw misuse('--classes needs the cluster key, and does not go with --own.');
    if (flags.account !== undefined)
      printMessage(
        'predastore: warning: --account has no effect: an access key shows the usage of its own account',
      );
    return show((await ownUsage(flags.bucket, process.env)).map(rowOf));
  }
  return withCalls(input, async (calls) => {
    const pages = await allPages((cursor) => calls.askAny('AdminUsage', { ...targetOf(flags), ...cursor }));
    const buckets = pages.flatMap((page) => page.buckets);
    const classes = await classReport(calls, pages, flags.classes === true);
    return show(buckets, pages.at(-1)?.accounts, await accountLabels(calls), classes);
  });
}

async function classReport(calls: NodeCalls, pages: readonly Page[], counts: boolean): Promise<ClassReport> {
  const isDefined = pages.some((page) => page.has_storage_classes === true);
  const classes = isDefined ? (await calls.askAny('AdminHealth', {})).storage_classes : undefined;
  const lines = classCapacityLines(classes);
  if (!counts)
    return { fields: { storage_classes: classes }, lines: isDefined ? [...lines, COUNT_HINT] : [] };
  const buckets = pages.flatMap((page) => page.buckets).filter((one) => one.deleted_bucket === undefined);
  const totals = await classTotals(calls, buckets);
  const rows = totals.map(({ name, bytes, objects }) => [name, bytesText(bytes), String(objects)]);
  const table = tableLines([['CLASS', 'SIZE', 'OBJECTS'], ...rows]).map((line) => `  ${line}`);
  return {
    fields: { storage_classes: classes, class_totals: totals },
    lines: [...lines, 'Objects and versions by class, without uploads and snapshots:', ...table],
  };
}

async function classTotals(calls: NodeCalls, buckets: readonly Row[]): Promise<readonly ClassTotal[]> {
  const totals = new Map<string, ClassTotal>();
  for (const { bucket } of buckets) {
    for (let next: Counted['next'] = {}; next !== undefined;) {
      const reply: Page = await calls.askAny('AdminUsage', { bucket, count_classes: next }).catch(explain);
      const page = present(reply.counted_classes, 'the totals that were asked for');
      for (const { name, objects, bytes } of page.classes) {
        const before = totals.get(name) ?? { objects: 0, bytes: 0 };
        totals.set(name, { name, objects: before.objects + objects, bytes: before.bytes + bytes });
      }
      ({ next } = page);
    }
  }
  return [...totals.values()].sort((a, b) => b.bytes - a.bytes);
}

/** A node of an earlier release refuses the member `count_classes`. */
function explain(error: Error): never {
  if (!isS3Error(error.cause) || error.cause.code !== 'ValidationError') throw error;
  throw misuse(
    'a node of an earlier release answered, which cannot count by class. Upgrade every node.',
    error,
  );
}

function targetOf({ bucket, account }: Input<typeof DU>['flags']): { bucket?: string; account?: string } {
  return { ...(bucket !== undefined && { bucket }), ...(account !== undefined && { account }) };
}

/** Converts a tenant's usage reply to the form of the operator's reply. */
function rowOf(usage: ReplyOf<'ListBucketUsage'>['Buckets'][number]): Row {
  return {
    bucket: usage.Name,
    objects: usage.Objects,
    bytes: usage.Bytes,
    versions: usage.Versions,
    version_bytes: usage.VersionBytes,
    uploads: usage.Uploads,
    part_bytes: usage.PartBytes,
    ...(usage.SnapshotObjects !== undefined && { snapshot_objects: usage.SnapshotObjects }),
    ...(usage.SnapshotBytes !== undefined && { snapshot_bytes: usage.SnapshotBytes }),
    ...(usage.DeletedBucket !== undefined && { deleted_bucket: usage.DeletedBucket }),
    ...(usage.QuotaBytes !== undefined && { quota_bytes: usage.QuotaBytes }),
    ...(usage.QuotaObjects !== undefined && { quota_objects: usage.QuotaObjects }),
  };
}

function* tableOf(
  buckets: readonly Row[],
  accounts: Page['accounts'],
  label: AccountLabel,
): Generator<string> {
  const width = Math.max(6, ...buckets.map(({ bucket }) => bucket.length));
  yield `${'BUCKET'.padEnd(width)}  ${'SIZE'.padStart(10)}  ${'OBJECTS'.padStart(10)}  OTHER`;
  for (const usage of buckets) {
    const { bucket, bytes, objects } = usage;
    yield `${bucket.padEnd(width)}  ${bytesText(bytes).padStart(10)}  ${String(objects).padStart(10)}  ${otherUsageOf(usage)}`.trimEnd();
  }
  const total = buckets.reduce((sum, usage) => sum + usage.bytes + usage.version_bytes + usage.part_bytes, 0);
  const retained = buckets.reduce((sum, usage) => sum + (usage.snapshot_bytes ?? 0), 0);
  const kinds = retained === 0 ? 'versions and uploads' : 'versions, uploads and snapshots';
  yield `${buckets.length} ${buckets.length === 1 ? 'bucket' : 'buckets'}, ${bytesText(total + retained)} with ${kinds}`;
  for (const account of accounts) yield `account ${label(account.account)}: ${limitsOf(account)}`;
}

function otherUsageOf(usage: Row): string {
  const { versions, version_bytes: versionBytes, uploads, part_bytes: partBytes } = usage;
  const {
    snapshot_objects: retained = 0,
    snapshot_bytes: retainedBytes = 0,
    deleted_bucket: deleted,
  } = usage;
  return [
    ...(deleted === undefined ? [] : [`deleted bucket ${deleted}`]),
    ...(versions === 0 ? [] : [`${counted(versions, 'version')} of ${bytesText(versionBytes)}`]),
    ...(uploads === 0 ? [] : [`${counted(uploads, 'upload')} of ${bytesText(partBytes)}`]),
    ...(retained === 0
      ? []
      : [`${retained} ${retained === 1 ? 'object' : 'objects'} of ${bytesText(retainedBytes)} in snapshots`]),
    ...(limitsOf(usage) === '' ? [] : [limitsOf(usage)]),
  ].join(', ');
}

export function limitsOf({ quota_bytes: bytes, quota_objects: objects }: Quota): string {
  const limits = [
    ...(bytes === undefined ? [] : [bytesText(bytes)]),
    ...(objects === undefined ? [] : [counted(objects, 'object')]),
  ];
  return limits.length === 0 ? '' : `at most ${limits.join(' and ')}`;
}

type OwnPage = ReplyOf<'ListBucketUsage'>;

/** Fetches the usage of the caller's own buckets, without any cluster key. */
function ownUsage(bucket: string | undefined, environment: Environment): Promise<OwnPage['Buckets']> {
  const only = bucket === undefined ? {} : { BucketName: bucket };
  return withTenantCalls(environment, async (ask) => {
    const buckets: OwnPage['Buckets'] = [];
    for await (const page of pagesOf((cursor) => ask('ListBucketUsage', { ...only, ...cursor })))
      buckets.push(...page.Buckets);
    return buckets;
  });
}

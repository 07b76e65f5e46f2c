// Runs `predastore import`: determines the buckets and their owners, and imports one after another.

import { join } from 'node:path';
import { ACCOUNT_ID_PATTERN } from '../../../../base/core/ids.ts';
import {
  connectClient,
  type ConnectedClient,
  type ConnectOptions,
} from '../../../../net/client/connect-client.ts';
import { storeOver, type Store, type StoreOptions } from '../../../../net/client/store.ts';
import { isS3Error } from '../../../../contracts/s3-errors.ts';
import type { BucketConfig } from '../../../../contracts/config/config.ts';
import type { Environment } from '../../../../net/client/environment.ts';
import type { IMPORT } from '../../declarations/import.ts';
import type { Input } from '../../input.ts';
import { CommandError, EXIT, misuse } from '../../command.ts';
import { operatorOfStore } from '../../commands/account-names.ts';
import type { AccessInput } from '../../commands/cluster-access.ts';
import { connectionOf } from '../store-command.ts';
import type { Output } from '../output.ts';
import { reportDeletedBuckets } from './deleted-at-source.ts';
import { SourceError, stopIfFatal } from './failures.ts';
import { importBucket, type ImportParts } from './import-bucket.ts';
import {
  openSource,
  parseImport,
  stateDirectory,
  systemKeyOf,
  tenantsOf,
  type ImportOptions,
} from './import-options.ts';
import { ImportReport } from './import-report.ts';
import { Journal } from './journal.ts';
import { ListedItems } from './listed-items.ts';
import { creationOf, noteMinioBucket } from './minio-buckets.ts';
import type { S3Source } from './s3-source.ts';
import { findSourceDefaults } from './source-defaults.ts';

type Target = ConnectOptions & StoreOptions;

const MINIO_NOTE =
  "MinIO's S3 API does not show its users, keys and quotas, so this command does not copy them. " +
  '`predastore import --iam FILE` copies users and keys: see docs/guide/migrate-from-minio.md.';

/** Resolves with the exit code: zero when everything that the source lists is here or was accepted. */
export async function runImport({
  flags,
  environment,
  output: outputFor,
}: Input<typeof IMPORT>): Promise<number> {
  const options = parseImport(flags);
  const output = outputFor(options.json === true, options.quiet === true);
  const target = await connectionOf(options, environment);
  const source = await openSource(options, environment);
  const connected = await connectClient(target);
  const journal = await Journal.open(await stateDirectory(options, target, environment));
  try {
    const buckets = await planBuckets(source, options, target);
    const { origin } = options.endpoint;
    output.log(`${buckets.length} buckets from ${origin}; what is copied is noted in ${journal.directory}`);
    const stores = storesOf(connected, target);
    return await copyAll(buckets, stores, { source, options, output, journal, environment, target });
  } catch (error) {
    stopIfFatal(error);
    if (error instanceof SourceError && !error.retryable) {
      const remedy = 'Check --from and the key of the source, or name the buckets with --bucket.';
      throw new CommandError(EXIT.failed, `${error.message}. ${remedy}`, error);
    }
    if (!isS3Error(error)) throw error;
    throw misuse(`${error.message} (${error.code}) Is --from the S3 API of the source, and not its console?`);
  } finally {
    source.close();
    await connected.close();
    await journal.close();
  }
}

interface Around {
  readonly source: S3Source;
  readonly options: ImportOptions;
  readonly output: Output;
  readonly journal: Journal;
  readonly target: Target;
  readonly environment: Environment;
}

async function copyAll(
  buckets: readonly PlannedBucket[],
  storeOf: (bucket: Owned) => Store,
  { source, options, output, journal, environment, target }: Around,
): Promise<number> {
  const { isImmutable, atOnce } = options;
  const report = await ImportReport.open(output, join(journal.directory, 'not-copied.jsonl'));
  const parts = {
    source,
    journal,
    report,
    items: new ListedItems(journal, report, options.accept ?? []),
    atOnce,
    isImmutable,
    onBytes: (count: number) => report.countSent(count),
    overwrites: options.overwrite === true,
    deletes: options.delete === true,
    objectsOnly: options['objects-only'] === true,
    rechecksTags: options['recheck-tags'] === true,
    skipped: options.skip ?? [],
    onOnlyCopies: async (name: string) => {
      const account = buckets.find((bucket) => bucket.name === name)?.account;
      const owner = { ...(account && { account }) };
      const created = source.isMinio ? await creationOf(storeOf(owner), name) : undefined;
      if (created !== undefined)
        await noteMinioBucket(journal.directory, name, { servers: target.servers, created, ...owner });
    },
  };
  try {
    for (const bucket of buckets) await importBucket(bucket.name, storeOf(bucket), parts);
    const names = buckets.map(({ name }) => name);
    if (options.bucket === undefined) await reportDeletedBuckets(names, storeOf({}), parts);
    noteLimits(parts);
    const operator = (): AccessInput => operatorOfStore(options, environment);
    report.setDefaults(await findSourceDefaults(source, report.comparedBuckets, operator));
  } finally {
    await report.end();
  }
  if (!report.isUnfinished) await journal.complete();
  return report.failed > 0 ? EXIT.failed : EXIT.ok;
}

function noteLimits({ source, report, items, objectsOnly, rechecksTags }: ImportParts): void {
  for (const flag of items.unused) report.note(`--accept ${flag} had no effect: this run lists no such item`);
  if (source.isMinio) {
    report.note(MINIO_NOTE);
    report.addNotChecked('hidden-keys');
  }
  if (objectsOnly) report.addNotChecked('versions');
  if (!rechecksTags) report.addNotChecked('tags');
}

/** One connection; each bucket is asked for as the account that owns it. */
function storesOf({ client }: ConnectedClient, options: Target): (bucket: Owned) => Store {
  const stores = new Map<string | undefined, Store>();
  return ({ account }) => {
    const accountId = account ?? options.accountId;
    const store = stores.get(accountId) ?? storeOver(client, { ...options, ...(accountId && { accountId }) });
    stores.set(accountId, store);
    return store;
  };
}

interface PlannedBucket extends Owned {
  readonly name: string;
}

interface Owned {
  /** Twelve digits. Absent: the caller's own. */
  readonly account?: string;
}

/**
 * The buckets named with --bucket. Without any: those in the source's configuration, which its listings omit,
 * those that it lists for the key, and those of the tenants.
 */
async function planBuckets(
  source: S3Source,
  options: ImportOptions,
  target: Target,
): Promise<readonly PlannedBucket[]> {
  const { bucket: named = [] } = options;
  const configured = options.source?.buckets ?? [];
  const accounts = await tenantsOf(options);
  const own = target.accountId ?? systemKeyOf(options.source)?.accountId;
  if (named.length > 0) return named.map((text) => parseNamed(text, configured, own));
  const planned = new Map<string, PlannedBucket>();
  const add = (name: string, account: string | undefined): void => {
    if (!planned.has(name)) planned.set(name, { name, ...(account === undefined ? {} : { account }) });
  };
  for (const { name, accountId } of configured) add(name, accountId);
  for (const name of await source.buckets()) add(name, own);
  for (const account of accounts.filter((tenant) => tenant !== own)) {
    for (const name of await source.buckets(account)) add(name, account);
  }
  if (planned.size > 0) return [...planned.values()];
  throw misuse('the source lists no bucket: name them with --bucket, or its configuration with --config');
}

function parseNamed(
  text: string,
  configured: readonly BucketConfig[],
  own: string | undefined,
): PlannedBucket {
  const [name = '', namedAccount] = text.split(':');
  if (namedAccount !== undefined && !ACCOUNT_ID_PATTERN.test(namedAccount))
    throw misuse(`--bucket ${text}: an account has 12 digits, as in ${name}:123456789012`);
  const account = namedAccount ?? configured.find((bucket) => bucket.name === name)?.accountId ?? own;
  return { name, ...(account === undefined ? {} : { account }) };
}

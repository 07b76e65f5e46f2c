// Runs `predastore import`: imports one bucket after another, and says what it has left out.

import { join } from 'node:path';
import {
  connectClient,
  type ConnectedClient,
  type ConnectOptions,
} from '../../../../net/client/connect-client.ts';
import type { StoreOptions } from '../../../../net/client/requester.ts';
import { storeOver, type Store } from '../../../../net/client/store.ts';
import { isS3Error } from '../../../../contracts/s3-errors.ts';
import type { Environment } from '../../../../net/client/environment.ts';
import { counted } from '../../../../base/core/amounts.ts';
import type { IMPORT } from '../../declarations/import.ts';
import type { Input } from '../../input.ts';
import { CommandError, EXIT, misuse } from '../../command.ts';
import { operatorOfStore } from '../../commands/account-names.ts';
import type { AccessInput } from '../../commands/cluster-access.ts';
import { connectionOf } from '../store-command.ts';
import type { Output } from '../output.ts';
import type { AskBucket } from './bucket-losses.ts';
import { reportUnlistedBuckets } from './deleted-at-source.ts';
import { SourceError, stopIfFatal } from './failures.ts';
import { importBucket, type ImportParts } from './import-bucket.ts';
import { openSource, parseImport, type ImportOptions } from './import-options.ts';
import { ImportReport } from './import-report.ts';
import { Journal } from './journal.ts';
import { bucketAsker, findJournal, historyOf, noteDestination } from './journal-identity.ts';
import { ListedItems } from './listed-items.ts';
import { creationOf, noteMinioBucket } from './minio-buckets.ts';
import { otherBuckets, planBuckets, type Owned, type PlannedBucket } from './plan-buckets.ts';
import { previewImport } from './preview-import.ts';
import type { S3Source } from './s3-source.ts';
import { findSourceDefaults } from './source-defaults.ts';

type Target = ConnectOptions & StoreOptions;

const MINIO_NOTE =
  "MinIO's S3 API does not show its users, keys and quotas, so this command does not copy them. " +
  '`predastore import --iam FILE` copies users and keys: see docs/guide/migrate-from-minio.md.';

/** Resolves with the exit code: zero when both stores are equal, apart from what the output lists. */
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
  let journal: Journal | undefined;
  try {
    const buckets = await planBuckets(source, options, target.accountId);
    const stores = storesOf(connected, target);
    const creations = (bucket: PlannedBucket): Promise<string | undefined> =>
      creationOf(stores(bucket), bucket.name);
    const destination = { servers: target.servers, buckets, creationOf: creations };
    const directory = await findJournal(options, destination, environment);
    const { client } = connected;
    if (options['dry-run'] === true) {
      await previewImport(buckets, directory, {
        source,
        options,
        output,
        storeOf: stores,
        askerOf: (bucket) => bucketAsker(client, callerOf(bucket, target)),
      });
      return EXIT.ok;
    }
    journal = await Journal.open(directory);
    const { origin } = options.endpoint;
    output.log(
      `${counted(buckets.length, 'bucket')} from ${origin}; what is copied is noted in ${journal.directory}`,
    );
    return await copyAll(buckets, stores, { client, source, options, output, journal, environment, target });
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
    await journal?.close();
  }
}

interface Around {
  readonly client: ConnectedClient['client'];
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
  { client, source, options, output, journal, environment, target }: Around,
): Promise<number> {
  const { isImmutable, atOnce } = options;
  const report = await ImportReport.open(output, join(journal.directory, 'not-copied.jsonl'));
  const ownerOf = (name: string): Owned => {
    const account = buckets.find((bucket) => bucket.name === name)?.account;
    return { ...(account && { account }) };
  };
  const ask: AskBucket = (request) => bucketAsker(client, callerOf(ownerOf(request.Bucket), target))(request);
  const parts = {
    source,
    journal,
    report,
    items: new ListedItems(journal, report, options.accept ?? []),
    atOnce,
    isImmutable,
    lossParts: { ask, onUnknown: () => report.noteUnknownLosses() },
    onBytes: (count: number) => report.countSent(count),
    overwrites: options.overwrite === true,
    deletes: options.delete === true,
    objectsOnly: options['objects-only'] === true,
    rechecksTags: options['recheck-tags'] === true,
    skipped: options.skip ?? [],
    onOpened: async (name: string) => {
      const owner = ownerOf(name);
      await noteDestination(journal, options.endpoint, name, await creationOf(storeOf(owner), name));
      journal.follow(await historyOf(ask, name));
    },
    onOnlyCopies: async (name: string) => {
      const owner = ownerOf(name);
      const created = source.isMinio ? await creationOf(storeOf(owner), name) : undefined;
      if (created !== undefined)
        await noteMinioBucket(journal.directory, name, { servers: target.servers, created, ...owner });
    },
  };
  try {
    for (const bucket of buckets) await importBucket(bucket.name, storeOf(bucket), parts);
    const names = buckets.map(({ name }) => name);
    if (options.bucket === undefined) await reportUnlistedBuckets(names, storeOf({}), parts);
    const others = await otherBuckets(source, options, names);
    for (const name of others.names) report.addLeftOutBucket(name);
    if (!others.isComplete) report.addNotChecked('accounts');
    if (options.immutable !== undefined) report.addNotChecked('immutable');
    noteLimits(parts);
    const operator = (): AccessInput => operatorOfStore(options, environment);
    report.setDefaults(await findSourceDefaults(source, report.comparedBuckets, operator));
  } finally {
    await report.end();
  }
  return report.failed > 0 ? EXIT.failed : EXIT.ok;
}

function callerOf({ account }: Owned, target: Target): Parameters<typeof bucketAsker>[1] {
  const [accountId, { principalArn }] = [account ?? target.accountId, target];
  return { ...(accountId && { accountId }), ...(principalArn && { principalArn }) };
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

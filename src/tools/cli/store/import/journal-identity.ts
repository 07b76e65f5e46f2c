// Ties a journal to its source and to the buckets here, so that a later run finds it after the addresses of
// this cluster have changed. Also asks the cluster whether it has gone back since.
//
// A client cannot read the id of a cluster, so a bucket is identified by its name and the time of its
// creation. These are plain files, because another import may have the journal open.

import { hash } from 'node:crypto';
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { ifExists } from '../../../../base/platform/if-exists.ts';
import { systemRandom } from '../../../../base/platform/random.ts';
import { DISCARD_SEPARATOR, FIRST_EPOCH, METADATA_EPOCH_HEADER } from '../../../../contracts/replica.ts';
import { s3ErrorOf } from '../../../../contracts/s3-error-of.ts';
import type { CallContext } from '../../../../net/bus/rpc/operation.ts';
import type { Client } from '../../../../net/client/client.ts';
import type { Environment } from '../../../../net/client/environment.ts';
import { journalDirectories, journalDirectory, journalPath } from '../journal-directory.ts';
import type { AskBucket } from './bucket-losses.ts';
import { retrying } from './failures.ts';
import type { ImportOptions } from './import-options.ts';
import type { Journal } from './journal.ts';
import type { PlannedBucket } from './plan-buckets.ts';
import { absentSetting } from './target.ts';

/** It has one file for each bucket, with the result of `identityOf`. */
const FOLDER = 'destinations';
/** Each further address doubles the number of earlier names. */
const COMBINED_SERVERS_MAX = 12;

interface Destination {
  readonly servers: readonly string[];
  readonly buckets: readonly PlannedBucket[];
  readonly creationOf: (bucket: PlannedBucket) => Promise<string | undefined>;
}

/**
 * Returns the directory of the journal that has the most of these buckets. Journals of earlier releases do
 * not identify buckets, and are found by their name, which has a digest of the addresses at that time.
 */
export async function findJournal(
  { state, endpoint, 'dry-run': isDryRun }: Pick<ImportOptions, 'state' | 'endpoint' | 'dry-run'>,
  destination: Destination,
  environment: Environment,
): Promise<string> {
  const prefix = `import-${endpoint.hostname}-`;
  const nameFor = (servers: readonly string[]): string =>
    prefix + hash('sha256', `${endpoint.origin} ${servers.join()}`).slice(0, 8);
  const name = nameFor(destination.servers);
  const choose = isDryRun === true ? journalPath : journalDirectory;
  if (state !== undefined) return choose(name, state, environment);
  const all = await journalDirectories(undefined, environment);
  const existing = all.filter((directory) => basename(directory).startsWith(prefix));
  const named = [name, ...selectionsOf(destination.servers).map(nameFor)].flatMap((one) =>
    existing.filter((directory) => basename(directory) === one),
  );
  const known = await withMostBuckets([...new Set([...named, ...existing])], endpoint, destination);
  return choose(name, known ?? named[0], environment);
}

/** Records which bucket the journal describes. What it knows of the settings of another one is dropped. */
export async function noteDestination(
  journal: Pick<Journal, 'directory' | 'forgetSettings'>,
  source: URL,
  bucket: string,
  created: string | undefined,
): Promise<void> {
  if (created === undefined) return;
  const noted = await notedIn(journal.directory, bucket);
  if (noted === identityOf(source, created)) return;
  if (noted !== undefined && !noted.endsWith(` ${created}`)) await journal.forgetSettings(bucket);
  const folder = join(journal.directory, FOLDER);
  await mkdir(folder, { recursive: true });
  // No bucket has a name that begins with a dot.
  await writeFile(join(folder, `.${bucket}`), identityOf(source, created), { flush: true });
  await rename(join(folder, `.${bucket}`), join(folder, bucket));
}

/** The methods of a store do not return the headers of a reply. */
export function bucketAsker(
  client: Client,
  caller: Pick<CallContext, 'accountId' | 'principalArn'>,
): AskBucket {
  return async (request) => {
    const context = { requestId: systemRandom.bytes(8).toString('hex').toUpperCase(), ...caller };
    const ask = () =>
      client.call('GetBucketVersioning', request, { context, canRepeat: true }).catch((error: unknown) => {
        throw s3ErrorOf(error);
      });
    return (await retrying(ask).catch(absentSetting))?.headers;
  };
}

/**
 * The id of this cluster's history. Undefined if it has never gone back, or if the caller may not ask. A
 * discard is no change of history.
 */
export async function historyOf(ask: AskBucket, Bucket: string): Promise<string | undefined> {
  const [epoch] = (await ask({ Bucket }))?.[METADATA_EPOCH_HEADER]?.split(DISCARD_SEPARATOR) ?? [];
  return epoch === FIRST_EPOCH ? undefined : epoch;
}

/** The first directory wins a tie. Undefined if none has any of the buckets. */
async function withMostBuckets(
  directories: readonly string[],
  source: URL,
  { buckets, creationOf }: Destination,
): Promise<string | undefined> {
  if (directories.length === 0) return undefined;
  const identities = new Map<string, string>();
  for (const bucket of buckets) {
    const created = await creationOf(bucket);
    if (created !== undefined) identities.set(bucket.name, identityOf(source, created));
  }
  let best: { readonly directory?: string; readonly count: number } = { count: 0 };
  for (const directory of directories) {
    let count = 0;
    for (const [bucket, identity] of identities)
      count += Number((await notedIn(directory, bucket)) === identity);
    if (count > best.count) best = { directory, count };
  }
  return best.directory;
}

/** The lists of addresses that the cluster may have had before it grew, the longest first. */
function selectionsOf(servers: readonly string[]): readonly (readonly string[])[] {
  let selections: (readonly string[])[] = [[]];
  for (const server of servers.slice(0, COMBINED_SERVERS_MAX))
    selections = selections.flatMap((earlier) => [[...earlier, server], earlier]);
  return selections.sort((one, other) => other.length - one.length);
}

function identityOf(source: URL, created: string): string {
  return `1 ${source.origin} ${created}`;
}

function notedIn(directory: string, bucket: string): Promise<string | undefined> {
  return ifExists(readFile(join(directory, FOLDER, bucket), 'utf8'), ['EACCES', 'ENOTDIR']);
}

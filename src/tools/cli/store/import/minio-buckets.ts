// Notes beside the journal which buckets came from MinIO, because its export of identities names no buckets.
// These are plain files, so that `import --iam` can read them while an import of buckets runs.
//
// Invariant: a bucket whose note is missing or damaged does not count as MinIO's.

import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ifExists } from '../../../../base/platform/if-exists.ts';
import { addressOf, shareServer } from '../../cluster-selectors.ts';
import { isS3Error } from '../../../../contracts/s3-errors.ts';
import { fields, is, list, parsed, text, type TypeOf } from '../../../../contracts/stored-fields.ts';
import type { Store } from '../../../../net/client/index.ts';

/** It has one file for each bucket. */
const FOLDER = 'minio-buckets';
const UNREADABLE = ['EACCES', 'ENOTDIR'];

/** The cluster, by the addresses of NATS, the bucket's creation there, and the account if it is known. */
const destination = fields(
  { v: is((value) => value === 1), servers: list(text), created: text },
  { account: text },
);
type Note = Omit<TypeOf<typeof destination>, 'v'>;
type Destination = Omit<Note, 'created'>;
/** When each bucket was created here, by name. */
type Creations = ReadonlyMap<string, string>;

/** Undefined if the caller may not list the bucket, or another account owns it. */
export async function creationOf(store: Store, bucket: string): Promise<string | undefined> {
  try {
    const { Buckets } = await store.listBuckets({ Prefix: bucket, MaxBuckets: 1 });
    return Buckets.find(({ Name }) => Name === bucket)?.CreationDate;
  } catch (error) {
    if (isS3Error(error) && error.code === 'AccessDenied') return undefined;
    throw error;
  }
}

export async function noteMinioBucket(journal: string, bucket: string, to: Note): Promise<void> {
  await mkdir(join(journal, FOLDER), { recursive: true });
  await writeFile(
    join(journal, FOLDER, bucket),
    JSON.stringify({ v: 1, ...to, servers: to.servers.map(addressOf) }),
  );
}

/** If the account has several sources, the users may be those of any, so a bucket must have come from all. */
export async function minioBuckets(journals: readonly string[], to: Destination): Promise<Creations> {
  const sources = await Promise.all(journals.map((journal) => notedIn(join(journal, FOLDER), to)));
  const [first = [], ...others] = sources.filter(({ size }) => size > 0);
  return new Map(
    [...first].filter(([bucket, created]) => others.every((other) => other.get(bucket) === created)),
  );
}

async function notedIn(folder: string, { servers, account }: Destination): Promise<Creations> {
  const found = new Map<string, string>();
  for (const bucket of (await ifExists(readdir(folder), UNREADABLE)) ?? []) {
    const note = parsed(
      destination,
      (await ifExists(readFile(join(folder, bucket), 'utf8'), UNREADABLE)) ?? '',
    );
    if (note && (note.account ?? account) === account && shareServer(note.servers, servers))
      found.set(bucket, note.created);
  }
  return found;
}

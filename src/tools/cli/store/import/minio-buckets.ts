// Notes beside the journal which buckets came from MinIO, because its export of identities names no buckets.
// These are plain files, so that `import --iam` can read them while an import of buckets runs.
//
// Invariant: a bucket whose note is missing or damaged does not count as MinIO's.

import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ifExists } from '../../../../base/platform/if-exists.ts';
import { fields, is, list, parsed, text, type TypeOf } from '../../../../contracts/stored-fields.ts';

/** It has one file for each bucket. */
const FOLDER = 'minio-buckets';
const UNREADABLE = ['EACCES', 'ENOTDIR'];

/** The cluster, by the addresses of NATS, and the account if the import was told it. */
const destination = fields({ v: is((value) => value === 1), servers: list(text) }, { account: text });
type Destination = Omit<TypeOf<typeof destination>, 'v'>;

export async function noteMinioBucket(journal: string, bucket: string, to: Destination): Promise<void> {
  await mkdir(join(journal, FOLDER), { recursive: true });
  await writeFile(
    join(journal, FOLDER, bucket),
    JSON.stringify({ v: 1, ...to, servers: to.servers.map(addressOf) }),
  );
}

/** If the account has several sources, the users may be those of any, so a bucket must have come from all. */
export async function minioBuckets(
  journals: readonly string[],
  to: Destination,
): Promise<ReadonlySet<string>> {
  const sources = await Promise.all(journals.map((journal) => notedIn(join(journal, FOLDER), to)));
  const [first = [], ...others] = sources.filter(({ size }) => size > 0);
  return new Set([...first].filter((bucket) => others.every((other) => other.has(bucket))));
}

export function shareServer(some: readonly string[], others: readonly string[]): boolean {
  return some.some((url) => others.map(addressOf).includes(addressOf(url)));
}

async function notedIn(folder: string, { servers, account }: Destination): Promise<ReadonlySet<string>> {
  const found = new Set<string>();
  for (const bucket of (await ifExists(readdir(folder), UNREADABLE)) ?? []) {
    const note = parsed(
      destination,
      (await ifExists(readFile(join(folder, bucket), 'utf8'), UNREADABLE)) ?? '',
    );
    if (note && (note.account ?? account) === account && shareServer(note.servers, servers))
      found.add(bucket);
  }
  return found;
}

/** Without the protocol and a password. */
function addressOf(url: string): string {
  return url.trim().replace(/^(\w+:\/\/)?(.*@)?/, '');
}

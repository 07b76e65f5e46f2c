// `predastore ls` lists buckets, objects or versions, and `stat` shows the metadata of a bucket or an object.

import { bytesText } from '../../../base/core/amounts.ts';
import { isoTimeMs } from '../../../base/core/time-text.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import type { LS, STAT } from '../declarations/objects.ts';
import type { Input } from '../input.ts';
import type { ListedObject } from '../../../net/client/index.ts';
import { pagesOf, versionPagesOf } from './objects.ts';
import { parseLocation, show, type Location } from './location.ts';
import { result, type Output } from './output.ts';
import { withStore, type Session } from './store-command.ts';

/** Where the names begin in a long listing. */
const PREFIX_COLUMN = 36;

export function ls(input: Input<typeof LS>): Promise<number> {
  const [name] = input.args;
  if (name === undefined) return withStore(input, listBuckets);
  const location = parseLocation(name, 'prefix');
  const list = input.flags.versions === true ? listVersions : listObjects;
  return withStore(input, async (session) => {
    if ((await list(session, location)) > 0 || location.key === '') return;
    session.warn('NothingFound', `no key begins with ${show(location)}`);
  });
}

async function listBuckets({ store, output, flags }: Session): Promise<void> {
  let token: string | undefined;
  do {
    const page = await store.listBuckets(token === undefined ? {} : { ContinuationToken: token });
    for (const bucket of page.Buckets) {
      await result(
        output,
        bucket,
        flags.long === true ? `${bucket.CreationDate}  ${bucket.Name}` : bucket.Name,
      );
    }
    token = page.ContinuationToken;
  } while (token !== undefined);
}

/** Resolves with the number of entries. */
async function listObjects({ store, output, flags }: Session, location: Location): Promise<number> {
  let count = 0;
  for await (const page of pagesOf(store, location, flags.recursive === true ? undefined : '/')) {
    for (const { Prefix } of page.CommonPrefixes ?? [])
      await result(
        output,
        { Prefix },
        flags.long === true ? `${' '.repeat(PREFIX_COLUMN)}${Prefix}` : Prefix,
      );
    for (const object of page.Contents ?? []) await listObject(output, object, flags.long === true);
    count += (page.CommonPrefixes?.length ?? 0) + (page.Contents?.length ?? 0);
  }
  return count;
}

function listObject(output: Output, object: ListedObject, long: boolean): Promise<void> {
  const { Key, Size, LastModified } = object;
  return result(output, object, long ? `${LastModified} ${bytesText(Size).padStart(10)}  ${Key}` : Key);
}

/** A line for each version and each delete marker: its id, its key, and whether it is current. */
async function listVersions({ store, output, flags }: Session, location: Location): Promise<number> {
  let count = 0;
  for await (const page of versionPagesOf(store, location, flags.recursive === true ? undefined : '/')) {
    for (const { Prefix } of page.CommonPrefixes ?? []) await result(output, { Prefix }, Prefix);
    count += page.CommonPrefixes?.length ?? 0;
    for (const entry of inOrder(page)) {
      count += 1;
      const { Key, VersionId, IsLatest, LastModified } = entry;
      const size = 'Size' in entry ? bytesText(entry.Size) : 'deleted';
      const name = `${VersionId}  ${Key}${IsLatest ? '  (current)' : ''}`;
      await result(
        output,
        entry,
        flags.long === true ? `${LastModified} ${size.padStart(10)}  ${name}` : name,
      );
    }
  }
  return count;
}

type Version = NonNullable<ReplyOf<'ListObjectVersions'>['Versions']>[number];
type Marker = NonNullable<ReplyOf<'ListObjectVersions'>['DeleteMarkers']>[number] & {
  readonly DeleteMarker: true;
};

/** Versions and markers of a page together, as they follow each other. */
function inOrder({ Versions = [], DeleteMarkers = [] }: ReplyOf<'ListObjectVersions'>): (Version | Marker)[] {
  const markers = DeleteMarkers.map((marker): Marker => ({ ...marker, DeleteMarker: true }));
  return [...Versions, ...markers].sort(
    (one, other) =>
      Buffer.compare(Buffer.from(one.Key), Buffer.from(other.Key)) ||
      Number(other.IsLatest) - Number(one.IsLatest) ||
      isoTimeMs(other.LastModified) - isoTimeMs(one.LastModified),
  );
}

export function stat(input: Input<typeof STAT>): Promise<number> {
  const location = parseLocation(input.args[0], 'bucket or object');
  return withStore(input, async ({ store, output, version }) => {
    const { bucket: Bucket, key: Key } = location;
    if (Key === '' && version.VersionId !== undefined)
      output.log('predastore: warning: --version-id has no effect on a bucket');
    const found: object =
      Key === ''
        ? await store.headBucket({ Bucket })
        : await store.headObject({ Bucket, Key, ...version, ChecksumMode: 'ENABLED' });
    const document = { Bucket, ...(Key === '' ? {} : { Key }), ...found };
    const lines = Object.entries(document).map(
      ([field, value]) =>
        `  ${field.padEnd(20)} ${typeof value === 'string' ? value : JSON.stringify(value)}`,
    );
    await result(output, document, show(location), ...lines);
  });
}

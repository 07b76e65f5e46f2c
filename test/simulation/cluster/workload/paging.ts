// Checks that the pages of a listing, with or without a delimiter, add up to the listing in one page.

import type { ReplyOf } from '../../../../src/contracts/operations.ts';
import type { Bucket } from './bucket.ts';
import type { World } from './world.ts';

const LISTINGS = ['ListObjectsV2', 'ListObjectVersions', 'ListMultipartUploads'] as const;
type Listing = (typeof LISTINGS)[number];
type AnyPage = Partial<
  ReplyOf<'ListObjectsV2'> & ReplyOf<'ListObjectVersions'> & ReplyOf<'ListMultipartUploads'>
>;
const PAGES_MAX = 6;

/** Call it while the clients are paused. */
export async function checkPaging(world: World, bucket: Bucket): Promise<void> {
  const { chance } = world;
  const view = chance.chance(0.25) ? world.views.findLast((one) => one.bucket === bucket) : undefined;
  const name = view ? 'ListObjectsV2' : chance.pick([...LISTINGS, 'ListObjectVersions'] as const);
  const list = (request: object) =>
    listAll(world, name, { Bucket: (view ?? bucket).name, ...request }, bucket);
  const whole = await list({});
  if (whole === undefined) return;
  const Delimiter = chance.chance(0.3) ? '/' : undefined;
  const expected = Delimiter ? [...new Set(whole.map((entry) => entry.replace(/\/.*/, '/')))] : whole;
  const limit = Math.ceil(expected.length / chance.integer(2, PAGES_MAX - 2)) || 1;
  const paged = await list({
    Delimiter,
    [name === 'ListMultipartUploads' ? 'MaxUploads' : 'MaxKeys']: limit,
  });
  if (paged === undefined || paged.join() === expected.join()) return;
  // A lifecycle rule or a late write may have changed the bucket.
  if ((await list({}))?.join() === whole.join())
    world.report(
      { by: `${name} of ${bucket.name}` },
      `pages of ${limit} have [${paged}] instead of [${expected}]`,
    );
}

/** The sorted entries of all pages, or undefined if a request has failed. */
async function listAll(
  world: World,
  name: Listing,
  request: object,
  { account }: Bucket,
): Promise<string[] | undefined> {
  const entries: string[] = [];
  let position = {};
  for (let pages = 0; pages < PAGES_MAX; pages += 1) {
    const answer = await world.ask(name, { ...request, ...position } as never, {
      account,
      expects: ['NoSuchBucket'],
    });
    const page: AnyPage | undefined = answer.reply;
    if (page === undefined) return undefined;
    entries.push(...entriesOf(page));
    if (!page.IsTruncated) break;
    position = {
      ContinuationToken: page.NextContinuationToken,
      KeyMarker: page.NextKeyMarker,
      VersionIdMarker: page.NextVersionIdMarker,
      UploadIdMarker: page.NextUploadIdMarker,
    };
  }
  return entries.sort();
}

function entriesOf({
  Contents = [],
  Versions = [],
  DeleteMarkers = [],
  Uploads = [],
  CommonPrefixes = [],
}: AnyPage): string[] {
  return [
    ...Contents.map(({ Key }) => Key),
    ...[...Versions, ...DeleteMarkers].map(
      ({ Key, VersionId, IsLatest }) => `${Key} ${VersionId} ${IsLatest}`,
    ),
    ...Uploads.map(({ Key, UploadId }) => `${Key} ${UploadId}`),
    ...CommonPrefixes.map(({ Prefix }) => Prefix),
  ];
}

// The models of the reads and listings of objects, in a bucket or in a view of a snapshot. Each one checks the
// bytes of its reply at once, and adds what the reply shows to the history.

import { CELL_BYTES } from '../../../../src/base/core/limits.ts';
import type { OperationName, ReplyOf } from '../../../../src/contracts/operations.ts';
import type { Bucket } from './bucket.ts';
import { isDefinite, type Answer } from './caller.ts';
import { crc32Of } from './contents.ts';
import type { KeyGroup } from './key-group.ts';
import { ABSENT, NULL_ID, type ListedKey, type Properties, type Sight } from './key-model.ts';
import type { View } from './snapshot.ts';
import { ACCOUNTS, type Asking, type Place, type Request, type World } from './world.ts';

/** The errors that say that there is no object. */
export const ABSENCES = ['NoSuchKey', 'NoSuchVersion', 'MethodNotAllowed'];

/** No requested retention ends before this year, and every default retention and every run does. */
export const RETENTION_YEAR = 2090;

/** A version to read: the one with the id `at`, or else the current one. */
export interface Target extends Place {
  readonly at?: string | undefined;
  readonly view?: View | undefined;
}

export interface Source {
  readonly bucket: Bucket;
  readonly view?: View | undefined;
}

interface Range {
  readonly Prefix?: string | undefined;
  readonly after?: string | undefined;
  readonly MaxKeys?: number | undefined;
}

/** `next` is the key after which the listing continues. */
export interface Page<Entry> {
  readonly entries: readonly Entry[];
  readonly next: string | undefined;
}

/** Sometimes names a version, which may have been deleted. */
export function drawVersion(world: World, { bucket, group, key }: Place, share: number): string | undefined {
  if (bucket.kind === 'plain' || bucket.kind === 'temporary' || !world.chance.chance(share)) return undefined;
  const ids = [...group.versions.get(key)!.keys()].slice(world.chance.pick([-1, -2, -5]));
  return world.pickAny(bucket.kind === 'versioned' ? [...ids, NULL_ID] : ids);
}

function drawSource(world: World, bucket: Bucket): Source {
  const now = world.fromNow();
  const views = world.views.filter(({ isFork, snapshot }) => isFork || !snapshot.mayBeGone(now));
  const view = world.chance.chance(0.2)
    ? world.pickAny(views.filter((one) => !one.bucket.isForgotten))
    : undefined;
  return { bucket: view?.bucket ?? bucket, view };
}

function drawTarget(world: World, preferred: Bucket): Target {
  const { bucket, view } = drawSource(world, preferred);
  const place = world.shares.kept === 0 ? world.hotPlace(bucket) : world.anyPlace(bucket);
  return { ...place, view, at: view === undefined ? drawVersion(world, place, 0.3) : undefined };
}

async function askSource<Name extends OperationName>(
  world: World,
  { bucket, view }: Source,
  [name, request]: readonly [Name, Omit<Request<Name>, 'Bucket'>],
  asking: Asking & { readonly expects: readonly string[] },
): Promise<Answer<ReplyOf<Name>>> {
  if (view === undefined) return world.askIn(bucket, name, request, asking);
  const answer = await world.ask(name, { Bucket: view.name, ...request } as unknown as Request<Name>, {
    ...asking,
    account: bucket.account,
    expects: [...asking.expects, 'NoSuchBucket'],
  });
  if (answer.refusal === 'NoSuchBucket' && (view.isFork || !view.snapshot.mayBeGone(answer)))
    world.report(answer, `${view.name} has disappeared`);
  return answer;
}

/** Adds what one reply shows of the keys of a group. */
export function see(
  world: World,
  { group, view }: Pick<Target, 'group' | 'view'>,
  sights: readonly Sight[],
  answer: Answer,
): void {
  for (const sight of sights) {
    const { key, size = ABSENT } = sight;
    if (!group.wasOffered(size))
      world.report(answer, `${key} has ${size} bytes, which no client wrote there`);
    view?.snapshot.see(group, sight, answer.by);
  }
  if (view === undefined) group.observe({ kind: 'see', sights }, answer);
}

/** Adds what the refusal shows, if it says that there is no object. */
export function seeAbsence(world: World, target: Target, answer: Answer): void {
  const { key, at } = target;
  if (!ABSENCES.includes(answer.refusal ?? '')) return;
  const isMissing = at !== undefined && answer.refusal !== 'MethodNotAllowed';
  see(world, target, [isMissing ? { key, at, isMissing } : { key, at, size: ABSENT }], answer);
}

export function noteEtag(world: World, size: number, etag: string, answer: Answer): void {
  if (!world.contents.noteEtag(size, etag)) world.report(answer, `${size} bytes have the ETag of others`);
}

function seeHead(world: World, target: Target, head: ReplyOf<'HeadObject'>, answer: Answer): number {
  const size = Number(head.ContentRange?.split('/')[1] ?? head.ContentLength);
  noteEtag(world, size, head.ETag, answer);
  const sight = {
    key: target.key,
    at: target.at,
    size,
    id: head.VersionId ?? NULL_ID,
    class: head.StorageClass ?? 'STANDARD',
    etag: head.ETag,
    isKms: head.ServerSideEncryption === 'aws:kms',
    ...descriptionOf(head),
  };
  see(world, target, [sight], answer);
  return size;
}

function descriptionOf(head: ReplyOf<'HeadObject'>): Properties {
  const year = new Date(head.ObjectLockRetainUntilDate ?? 0).getUTCFullYear();
  const label = head.Metadata?.['label'];
  return {
    hold: head.ObjectLockLegalHoldStatus === 'ON',
    retention: head.ObjectLockMode ?? '',
    until: year < RETENTION_YEAR ? 0 : year,
    label: label === head.ContentType ? label : `${label} and ${head.ContentType}`,
    tags: head.TagCount ? undefined : '',
  };
}

/** What a read asks for besides the object. A negative `first` counts from the end. */
interface Selection {
  readonly first?: number;
  readonly last?: number;
  readonly PartNumber?: number;
  readonly IfMatch?: string | undefined;
  readonly IfNoneMatch?: string | undefined;
}

/** The refusals that a selection can cause, each with what it shows of the object. */
function refusalsOf({
  first = -1,
  PartNumber = 1,
  IfMatch,
  IfNoneMatch,
}: Selection): Record<string, Omit<Sight, 'key'>> {
  return {
    ...(first >= 0 && { InvalidRange: { notAbove: first } }),
    ...(PartNumber > 1 && { InvalidPartNumber: {} }),
    ...(IfMatch && { PreconditionFailed: { notEtag: IfMatch } }),
    ...(IfNoneMatch && { NotModified: { etag: IfNoneMatch } }),
  };
}

/** Returns whether the answer was definite. */
export async function readObject(world: World, target: Target, selection: Selection = {}): Promise<boolean> {
  const { key, at, group } = target;
  const { first, last = '', ...members } = selection;
  const Range = first === undefined ? undefined : `bytes=${first < 0 ? first : `${first}-${last}`}`;
  const request = { Key: key, VersionId: at, Range, ChecksumMode: 'ENABLED', ...members } as const;
  const refusals = refusalsOf(selection);
  const expects = [...ABSENCES, ...Object.keys(refusals)];
  const answer = await askSource(world, target, ['GetObject', request], { expects, group });
  const { reply, refusal = '' } = answer;
  seeAbsence(world, target, answer);
  if (refusal in refusals) see(world, target, [{ key, at, ...refusals[refusal] }], answer);
  if (reply !== undefined) await judgeBody(world, target, selection, answer);
  return isDefinite(answer);
}

async function judgeBody(
  world: World,
  target: Target,
  selection: Selection,
  answer: Answer<ReplyOf<'GetObject'>>,
): Promise<void> {
  const reply = answer.reply!;
  const size = seeHead(world, target, reply, answer);
  if (reply.ETag === selection.IfNoneMatch || reply.ETag !== (selection.IfMatch ?? reply.ETag))
    world.report(answer, `the ETag ${reply.ETag} does not meet the condition`);
  if (!world.contents.has(size)) return;
  const parts = reply.PartsCount === undefined ? undefined : world.contents.partSizes.get(size);
  const written = selected(world.contents.bytesOf(size), selection, parts ?? [size]);
  compareBytes(world, target, written, answer);
  if (reply.ChecksumCRC32 !== undefined && reply.ChecksumCRC32 !== (await crc32Of(written)))
    world.report(answer, `${target.key} has the wrong checksum ${reply.ChecksumCRC32}`);
}

function selected(
  bytes: Buffer,
  { first, last = Infinity, PartNumber }: Selection,
  parts: readonly number[],
): Buffer {
  if (PartNumber === undefined) return bytes.subarray(first, last + 1);
  const endOf = (count: number): number => parts.slice(0, count).reduce((sum, size) => sum + size, 0);
  return bytes.subarray(endOf(PartNumber - 1), endOf(PartNumber));
}

/** Ranges often begin or end next to the boundary of a cell, a part or the object. */
export function drawSelection({ chance, contents }: World, size: number): Selection {
  const parts = contents.partSizes.get(size) ?? [];
  const offset = (): number => {
    const inside = chance.integer(0, size);
    const near = chance.pick([inside, inside, inside - (inside % CELL_BYTES), parts[0] ?? inside, size]);
    return Math.max(0, near + chance.integer(-1, 1));
  };
  const [first, last] = [offset(), offset()].sort((one, other) => one - other);
  if (parts.length > 1 && chance.chance(0.3)) return { PartNumber: chance.integer(1, parts.length) };
  const range = chance.pick([{ first, last }, { first, last }, { first }, { first: -1 - first }]);
  return chance.chance(0.3)
    ? { ...range, [chance.pick(['IfMatch', 'IfNoneMatch'])]: contents.etagOf(size) }
    : range;
}

function compareBytes(world: World, { bucket, key }: Place, written: Buffer, answer: Answer): void {
  const { bytes = Buffer.alloc(0), error } = answer;
  if (bytes.equals(error === undefined ? written : written.subarray(0, bytes.length))) return;
  const first = bytes.findIndex((byte, index) => byte !== written[index]);
  const difference = `${bytes.length} instead of ${written.length}, first difference at ${first}`;
  world.report(answer, `${bucket.name}/${key} has wrong bytes (${difference})`);
}

export async function getObject(world: World, bucket: Bucket): Promise<void> {
  const { chance } = world;
  const target = drawTarget(world, bucket);
  if (chance.chance(0.05)) {
    const account = ACCOUNTS.find((other) => other !== target.bucket.account);
    const request = { Bucket: (target.view ?? target.bucket).name, Key: target.key };
    const answer = await world.ask('GetObject', request, {
      account,
      expects: ['AccessDenied', 'NoSuchBucket'],
    });
    if (answer.reply !== undefined)
      world.report(answer, `another account has read ${JSON.stringify(request)}`);
    return;
  }
  const size = target.group.lastSizes.get(target.key) ?? 0;
  await readObject(world, target, chance.chance(0.5) ? drawSelection(world, size) : {});
}

export async function readHead(world: World, target: Target, after?: Answer): Promise<Answer> {
  const request = { Key: target.key, VersionId: target.at };
  const answer = await askSource(world, target, ['HeadObject', request], { expects: ABSENCES, after });
  seeAbsence(world, target, answer);
  if (answer.reply !== undefined) seeHead(world, target, answer.reply, answer);
  return answer;
}

/** What one node has just acknowledged or shown, every other one must show. */
export async function readBack(world: World, target: Target, answer: Answer): Promise<void> {
  const { chance, shares } = world;
  if (!isDefinite(answer) || !chance.chance(shares.readBack)) return;
  const drawn = chance.fraction();
  if (drawn < 0.6) await readHead(world, target, answer);
  else if (drawn < 0.85) await readObject(world, target);
  else await listPage(world, target, { Prefix: target.group.prefix });
}

export async function headObject(world: World, bucket: Bucket): Promise<void> {
  const target = drawTarget(world, bucket);
  await readBack(world, target, await readHead(world, target));
}

export async function getObjectTagging(world: World, bucket: Bucket): Promise<void> {
  const target = drawTarget(world, bucket);
  const { key, at } = target;
  const answer = await askSource(world, target, ['GetObjectTagging', { Key: key, VersionId: at }], {
    expects: ABSENCES,
  });
  seeAbsence(world, target, answer);
  const tags = answer.reply?.TagSet.map(({ Key, Value }) => `${Key}=${Value}`).join('&');
  if (tags !== undefined) see(world, target, [{ key, at, tags }], answer);
}

/** Each group with those of its keys that a page covers. Reports the listed keys that no client wrote. */
function covered(
  world: World,
  bucket: Bucket,
  { Prefix = '', after = '', last, listed }: Range & { last: string | undefined; listed: readonly string[] },
  answer: Answer,
): (readonly [KeyGroup, string[]])[] {
  const isCovered = (key: string): boolean => key.startsWith(Prefix) && key > after && key <= (last ?? key);
  for (const key of listed) {
    if (bucket.groupOf(key) === undefined || !isCovered(key)) world.report(answer, `it lists the key ${key}`);
  }
  const groups = [...bucket.groups.values()].map((group) => [group, group.keys.filter(isCovered)] as const);
  return groups.filter(([, keys]) => keys.length > 0);
}

/** Lists the keys of one page. Returns undefined if the answer was not definite. */
export async function listPage(
  world: World,
  source: Source,
  range: Range,
  name: 'ListObjects' | 'ListObjectsV2' = 'ListObjectsV2',
): Promise<Page<string> | undefined> {
  const { Prefix, after, MaxKeys } = range;
  const request = { Prefix, MaxKeys, [name === 'ListObjects' ? 'Marker' : 'StartAfter']: after };
  const answer = await askSource(world, source, [name, request], { expects: [] });
  if (answer.reply === undefined) return isDefinite(answer) ? { entries: [], next: undefined } : undefined;
  const { Contents = [], IsTruncated } = answer.reply;
  const listed = Contents.map(({ Key }) => Key);
  if (listed.some((key, index) => index > 0 && key <= listed[index - 1]))
    world.report(answer, `the keys are out of order: ${listed.join(' ')}`);
  for (const { Size, ETag } of Contents) noteEtag(world, Size, ETag, answer);
  const byKey = new Map(Contents.map((entry) => [entry.Key, entry]));
  const last = IsTruncated ? (listed.at(-1) ?? '') : undefined;
  for (const [group, keys] of covered(world, source.bucket, { ...range, last, listed }, answer)) {
    const sights = keys.map((key) => ({
      key,
      size: byKey.get(key)?.Size ?? ABSENT,
      class: byKey.get(key)?.StorageClass,
      etag: byKey.get(key)?.ETag,
    }));
    see(world, { group, view: source.view }, sights, answer);
  }
  return { entries: listed, next: last };
}

/** Lists the versions of one page, without a last key that continues on the next page. */
export async function listVersionPage(
  world: World,
  bucket: Bucket,
  range: Range,
): Promise<Page<ListedKey> | undefined> {
  const { Prefix, after, MaxKeys } = range;
  const answer = await world.askIn(bucket, 'ListObjectVersions', { Prefix, KeyMarker: after, MaxKeys });
  if (answer.reply === undefined) return isDefinite(answer) ? { entries: [], next: undefined } : undefined;
  const { Versions = [], DeleteMarkers = [], IsTruncated } = answer.reply;
  const all = [...Versions, ...DeleteMarkers];
  const listed = [...new Set(all.map(({ Key }) => Key))].sort().slice(0, IsTruncated ? -1 : undefined);
  const last = IsTruncated ? (listed.at(-1) ?? '') : undefined;
  for (const { Size, ETag } of Versions) noteEtag(world, Size, ETag, answer);
  const entries: ListedKey[] = [];
  for (const [group, names] of covered(world, bucket, { ...range, last, listed }, answer)) {
    const keys = names.map((key) => ({
      key,
      objects: Versions.filter(({ Key }) => Key === key).map(
        ({ VersionId, Size }) => [VersionId, Size] as const,
      ),
      markers: DeleteMarkers.filter(({ Key }) => Key === key).map(({ VersionId }) => VersionId),
      latest: all.find(({ Key, IsLatest }) => Key === key && IsLatest)?.VersionId,
    }));
    group.observe({ kind: 'versions', keys }, answer);
    entries.push(...keys);
  }
  return { entries, next: last };
}

function drawRange(world: World, bucket: Bucket): Range {
  const { chance } = world;
  const { group, key } = world.anyPlace(bucket);
  return chance.pick([
    {},
    { Prefix: group.prefix },
    { Prefix: 'hot-' },
    { after: key, MaxKeys: chance.integer(1, 8) },
  ]);
}

export function listObjects(name: 'ListObjects' | 'ListObjectsV2') {
  return async (world: World, bucket: Bucket): Promise<void> => {
    const source = drawSource(world, bucket);
    await listPage(world, source, drawRange(world, source.bucket), name);
  };
}

export async function listObjectVersions(world: World, bucket: Bucket): Promise<void> {
  await listVersionPage(world, bucket, drawRange(world, bucket));
}

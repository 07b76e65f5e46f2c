// The S3 operations and paged admin operations that the console uses.

import type { ReplyOf } from '../../contracts/operations.ts';
import type { Usage as Counts } from '../../contracts/usage.ts';
import { Refusal, type Session } from './session.ts';
import { elements, parseXml, textIn, xml, xmlText, type Xml } from './xml.ts';

export interface Bucket {
  readonly name: string;
  readonly created: string;
}

export interface BucketList {
  readonly buckets: readonly Bucket[];
  /** The twelve-digit id of the owning account. */
  readonly account: string;
}

/** One version of an object, or a delete marker. */
export interface Entry {
  readonly key: string;
  readonly bytes: number;
  readonly modified: string;
  readonly tag: string;
  /** Empty in a listing of objects. */
  readonly version: string;
  readonly isLatest: boolean;
  readonly isDeletion: boolean;
}

export interface Page {
  readonly folders: readonly string[];
  readonly entries: readonly Entry[];
  /** The query for the next page. Absent on the last page. */
  readonly next?: Readonly<Record<string, string>>;
}

export async function listBuckets(session: Session, account?: string): Promise<BucketList> {
  const headers = account === undefined ? {} : { 'x-predastore-owner-account-id': account };
  const buckets: Bucket[] = [];
  let query: Readonly<Record<string, string>> = {};
  for (;;) {
    const root = parseXml((await session.s3({ method: 'GET', headers, query })).text);
    for (const bucket of elements(root, 'Buckets/Bucket'))
      buckets.push({ name: textIn(bucket, 'Name'), created: textIn(bucket, 'CreationDate') });
    const token = textIn(root, 'ContinuationToken');
    if (token === '') return { buckets, account: textIn(root, 'Owner/ID') };
    query = { 'continuation-token': token };
  }
}

/** The number in the derived name of a read-only snapshot. No ordinary bucket can have such a name. */
export function snapshotNumberOf(bucket: string): string | undefined {
  return /-snap-(\d+)(?:-x[a-z0-9]+)?-s3alias$/.exec(bucket)?.[1];
}

/** How much is in a bucket. */
export interface Usage extends Omit<Counts, 'deleteMarkers'> {
  readonly bucket: string;
  readonly account: string;
  /** The former name of a deleted bucket that still has snapshots. */
  readonly deletedBucket: string | undefined;
  readonly quotaBytes: number | undefined;
}

/** The usage of the caller's buckets that the key may list. */
export async function listUsage(session: Session, account: string): Promise<readonly Usage[]> {
  const usage: Usage[] = [];
  let query: Readonly<Record<string, string>> = { usage: '' };
  for (;;) {
    const root = parseXml((await session.s3({ method: 'GET', query })).text);
    for (const item of elements(root, 'Buckets/Bucket')) {
      const number = (name: string): number => Number(textIn(item, name));
      usage.push({
        bucket: textIn(item, 'Name'),
        account,
        objects: number('Objects'),
        bytes: number('Bytes'),
        versions: number('Versions'),
        versionBytes: number('VersionBytes'),
        uploads: number('Uploads'),
        partBytes: number('PartBytes'),
        snapshotObjects: number('SnapshotObjects'),
        snapshotBytes: number('SnapshotBytes'),
        deletedBucket: textIn(item, 'DeletedBucket') || undefined,
        quotaBytes: textIn(item, 'QuotaBytes') === '' ? undefined : number('QuotaBytes'),
      });
    }
    const token = textIn(root, 'ContinuationToken');
    if (token === '') return usage;
    query = { usage: '', 'continuation-token': token };
  }
}

/** The usage of the buckets of all accounts. Only operators may read it. */
export async function listAllUsage(session: Session): Promise<readonly Usage[]> {
  const usage: Usage[] = [];
  let after = '';
  do {
    const page: ReplyOf<'AdminUsage'> = await session.admin('AdminUsage', { after });
    for (const found of page.buckets) {
      const { version_bytes: versionBytes, part_bytes: partBytes, quota_bytes: quotaBytes } = found;
      const { snapshot_objects: snapshotObjects = 0, snapshot_bytes: snapshotBytes = 0 } = found;
      const retained = { snapshotObjects, snapshotBytes, deletedBucket: found.deleted_bucket };
      usage.push({ ...found, versionBytes, partBytes, quotaBytes, ...retained });
    }
    after = page.next;
  } while (after !== '');
  return usage;
}

/** The access keys that were created at run time. Only operators may list them. */
export async function listKeys(session: Session): Promise<ReplyOf<'AdminListKeys'>['keys']> {
  return (await allPages((cursor) => session.admin('AdminListKeys', cursor))).flatMap(({ keys }) => keys);
}

/** The accounts that have a name or own something. Only operators may list them. */
export async function listAccounts(session: Session): Promise<ReplyOf<'AdminAccounts'>['accounts']> {
  return (await allPages((cursor) => session.admin('AdminAccounts', cursor))).flatMap(
    ({ accounts }) => accounts,
  );
}

/** Reads all pages of an admin operation. */
export async function allPages<Reply extends { readonly next: string }>(
  read: (cursor: { readonly after?: string }) => Promise<Reply>,
): Promise<readonly Reply[]> {
  let page = await read({});
  const pages = [page];
  while (page.next !== '') {
    page = await read({ after: page.next });
    pages.push(page);
  }
  return pages;
}

/** `locks` enables Object Lock, and with it versioning. */
export async function createBucket(session: Session, bucket: string, locks: boolean): Promise<void> {
  const headers = locks ? { 'x-amz-bucket-object-lock-enabled': 'true' } : {};
  // In the region us-east-1, S3 reports success for a bucket that the caller has already.
  const exists = await session.s3({ method: 'HEAD', bucket }).then(
    () => true,
    (error: unknown) => {
      if (error instanceof Refusal && [400, 403, 404].includes(error.status)) return false;
      throw error;
    },
  );
  if (exists) throw new Refusal('BucketAlreadyOwnedByYou', 409, 'The bucket exists.');
  await session.s3({ method: 'PUT', bucket, headers });
}

export async function deleteBucket(session: Session, bucket: string): Promise<void> {
  await session.s3({ method: 'DELETE', bucket });
}

export interface Listing {
  readonly bucket: string;
  readonly prefix: string;
  /** Absent: keys below folders too. */
  readonly delimiter?: '/';
  readonly next?: Readonly<Record<string, string>> | undefined;
}

/** Keys may contain characters that XML cannot represent. */
const ENCODED = { 'encoding-type': 'url' };

export async function listObjects(session: Session, listing: Listing): Promise<Page> {
  const { bucket, prefix, next = {} } = listing;
  const query = { 'list-type': '2', prefix, ...delimiterOf(listing), ...ENCODED, ...next };
  const root = parseXml((await session.s3({ method: 'GET', bucket, query })).text);
  const token = textIn(root, 'NextContinuationToken');
  return {
    folders: foldersIn(root),
    entries: elements(root, 'Contents').map((item) => entryOf(item, true)),
    ...(token !== '' && { next: { 'continuation-token': token } }),
  };
}

/** Every version, the newest of a key first. */
export async function listVersions(session: Session, listing: Listing): Promise<Page> {
  const { bucket, prefix, next = {} } = listing;
  const query = { versions: '', prefix, ...delimiterOf(listing), ...ENCODED, ...next };
  const root = parseXml((await session.s3({ method: 'GET', bucket, query })).text);
  const entries = root.children
    .filter(({ name }) => name === 'Version' || name === 'DeleteMarker')
    .map((item) => entryOf(item, textIn(item, 'IsLatest') === 'true'));
  const marker = decodedKey(textIn(root, 'NextKeyMarker'));
  const version = textIn(root, 'NextVersionIdMarker');
  return {
    folders: foldersIn(root),
    entries,
    ...(textIn(root, 'IsTruncated') === 'true' && {
      next: { 'key-marker': marker, ...(version !== '' && { 'version-id-marker': version }) },
    }),
  };
}

/** The newest versions of one key, at most a page of them. `isCut`: it may have more. */
export async function versionsOf(
  session: Session,
  { bucket, key }: Place,
): Promise<{ readonly versions: readonly Entry[]; readonly isCut: boolean }> {
  const { entries, next } = await listVersions(session, { bucket, prefix: key });
  const versions = entries.filter((entry) => entry.key === key);
  return { versions, isCut: next !== undefined && versions.length === entries.length };
}

function delimiterOf({ delimiter }: Listing): Readonly<Record<string, string>> {
  return delimiter === undefined ? {} : { delimiter };
}

function foldersIn(root: Xml): readonly string[] {
  return elements(root, 'CommonPrefixes').map((item) => decodedKey(textIn(item, 'Prefix')));
}

function entryOf(item: Xml, isLatest: boolean): Entry {
  return {
    key: decodedKey(textIn(item, 'Key')),
    bytes: Number(textIn(item, 'Size')),
    modified: textIn(item, 'LastModified'),
    tag: textIn(item, 'ETag').replaceAll('"', ''),
    version: textIn(item, 'VersionId'),
    isLatest,
    isDeletion: item.name === 'DeleteMarker',
  };
}

/** Undoes `encoding-type=url`. */
export function decodedKey(text: string): string {
  return decodeURIComponent(text.replaceAll('+', ' '));
}

export interface ObjectToDelete {
  readonly key: string;
  /** Absent or empty: the current object, which a versioned bucket hides with a delete marker. */
  readonly version?: string;
}

const DELETED_AT_ONCE_MAX = 1000;

/** Deletes the objects and describes the failures. `onProgress` receives the number processed. */
export async function deleteObjects(
  session: Session,
  bucket: string,
  toDelete: readonly ObjectToDelete[],
  onProgress: (done: number) => void = () => undefined,
): Promise<readonly { readonly key: string; readonly reason: string }[]> {
  const problems: { key: string; reason: string }[] = [];
  for (let at = 0; at < toDelete.length; at += DELETED_AT_ONCE_MAX) {
    onProgress(at);
    const objects = toDelete.slice(at, at + DELETED_AT_ONCE_MAX).map(({ key, version = '' }) => {
      return xml('Object', [xml('Key', key), ...(version === '' ? [] : [xml('VersionId', version)])]);
    });
    const body = xmlText(xml('Delete', [xml('Quiet', 'true'), ...objects]));
    const root = parseXml((await session.s3({ method: 'POST', bucket, query: { delete: '' }, body })).text);
    for (const error of elements(root, 'Error'))
      problems.push({ key: textIn(error, 'Key'), reason: textIn(error, 'Message') });
  }
  return problems;
}

export interface StoredPart {
  readonly number: number;
  readonly bytes: number;
  readonly tag: string;
  /** The SHA-256 in Base64; empty if another program made the upload. */
  readonly digest: string;
}

export interface OpenUpload {
  readonly key: string;
  readonly id: string;
  readonly begun: string;
}

/** Lists the multipart uploads that were neither completed nor aborted. */
export async function listUploads(
  session: Session,
  bucket: string,
  prefix: string,
): Promise<readonly OpenUpload[]> {
  const query = { uploads: '', prefix, ...ENCODED };
  const root = parseXml((await session.s3({ method: 'GET', bucket, query })).text);
  return elements(root, 'Upload').map((upload) => ({
    key: decodedKey(textIn(upload, 'Key')),
    id: textIn(upload, 'UploadId'),
    begun: textIn(upload, 'Initiated'),
  }));
}

export interface Place {
  readonly bucket: string;
  readonly key: string;
}

export async function beginUpload(session: Session, place: Place, type: string): Promise<string> {
  const headers = { 'x-amz-checksum-algorithm': 'SHA256', ...(type !== '' && { 'content-type': type }) };
  const { text } = await session.s3({ method: 'POST', ...place, query: { uploads: '' }, headers });
  return textIn(parseXml(text), 'UploadId');
}

export async function listParts(session: Session, place: Place, id: string): Promise<readonly StoredPart[]> {
  const parts: StoredPart[] = [];
  for (let marker = '0'; marker !== '';) {
    const query = { uploadId: id, 'part-number-marker': marker };
    const root = parseXml((await session.s3({ method: 'GET', ...place, query })).text);
    for (const part of elements(root, 'Part'))
      parts.push({
        number: Number(textIn(part, 'PartNumber')),
        bytes: Number(textIn(part, 'Size')),
        tag: textIn(part, 'ETag'),
        digest: textIn(part, 'ChecksumSHA256'),
      });
    marker = textIn(root, 'IsTruncated') === 'true' ? textIn(root, 'NextPartNumberMarker') : '';
  }
  return parts;
}

export async function completeUpload(
  session: Session,
  place: Place,
  {
    id,
    parts,
    headers,
  }: {
    readonly id: string;
    readonly parts: readonly StoredPart[];
    readonly headers: Readonly<Record<string, string>>;
  },
): Promise<void> {
  const list = parts.map(({ number, tag, digest }): Xml => {
    const members = [xml('PartNumber', String(number)), xml('ETag', tag), xml('ChecksumSHA256', digest)];
    return xml('Part', members);
  });
  const body = xmlText(xml('CompleteMultipartUpload', list));
  await session.s3({ method: 'POST', ...place, query: { uploadId: id }, headers, body, sumsObject: true });
}

export async function abortUpload(session: Session, place: Place, id: string): Promise<void> {
  await session.s3({ method: 'DELETE', ...place, query: { uploadId: id } });
}

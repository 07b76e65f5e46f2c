// Handles ListObjects, ListObjectsV2 and ListObjectVersions.
//
// A page is limited by MaxKeys and by its size in bytes, because the reply is one NATS message and S3 allows
// short pages. Callers with unlimited listing are the exception. They never request a second page, so a page
// cut short for its size would mislead them: theirs is returned whole or the request fails.

import type { ListedFields } from '../../../metadata/view/listed-fields.ts';
import type { ListEntry, ListPage } from '../../../metadata/view/listing.ts';
import { scanExcerpt } from '../../../metadata/view/listing-excerpt.ts';
import type { VersionEntry, VersionQuery } from '../../../metadata/view/version-listing.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import type { BucketRecord, ObjectRecord } from '../../../contracts/records.ts';
import { invalidArgument, S3Error } from '../../../contracts/s3-errors.ts';
import { LIST_KEYS_MAX, LIST_KEYS_UNLIMITED_MAX, LIST_PAGE_BYTES_MAX } from '../../../base/core/limits.ts';
import { versionName, type ListRequest } from '../../../objects/object-store.ts';
import { accessOf, authorizeBucket, noSuchBucket } from '../access/access.ts';
import { type AccountFields, describeOwner } from '../account-fields.ts';
import { definedFields, type ServiceParts, type TypedHandler } from '../handler.ts';
import { listedChecksumsOf } from '../objects/checksums.ts';
import { storageClassOf } from '../objects/object-headers.ts';
import { quoted } from '../reading/object-reading.ts';
import { versionOf } from '../versioning/version-id.ts';
import { pageLimit } from '../multipart/upload-locator.ts';
import { DeferredListing, type ListingOrder } from './deferred-listing.ts';
import { withDetails, type Detailed, type ListedKey, type Page } from './listed-details.ts';

type ListingRequest = Readonly<
  Omit<RequestOf<'ListObjects'>, 'Marker'> & Pick<RequestOf<'ListObjectsV2'>, 'IncludeMetadata'>
>;

/** The reply fields that ListObjects and ListObjectsV2 share. */
type ListingFields = Pick<
  ReplyOf<'ListObjectsV2'>,
  | 'Position'
  | 'Name'
  | 'Prefix'
  | 'Delimiter'
  | 'MaxKeys'
  | 'EncodingType'
  | 'IsTruncated'
  | 'Contents'
  | 'CommonPrefixes'
>;

export interface Listing {
  readonly fields: ListingFields;
  readonly entryCount: number;
  /** The last key or common prefix; set when there is more. */
  readonly continueAfter?: string;
}

type Content = NonNullable<ReplyOf<'ListObjectsV2'>['Contents']>[number];
type OwnerOf = (record: Pick<ObjectRecord, 'acl'>) => AccountFields;

/** The JSON size of an entry without its name: ETag, time, size, class, owner, checksum algorithms. */
const ENTRY_BYTES = 300;
/** The most that one UTF-16 code unit takes in JSON. */
const ESCAPED_BYTES_MAX = 6;
/** A page of zero keys is never truncated. The store is asked only for its position. */
const EMPTY_PAGE = { entries: [], truncated: false } as const;

/** Lists what comes after `after`. `replyOf` turns the page into the result of the operation. */
async function listPage<Result>(
  parts: ServiceParts,
  call: OperationCall,
  request: ListingRequest,
  view: {
    readonly after: string;
    readonly withOwner: boolean;
    readonly replyOf: (listing: Listing) => Result;
  },
): Promise<{ readonly result: Result; readonly body?: DeferredListing }> {
  const isWhole = isUnlimited(parts, call, request);
  const limit = isWhole ? LIST_KEYS_UNLIMITED_MAX : pageLimit(request.MaxKeys, LIST_KEYS_MAX, 'max-keys');
  const bucket = await authorizeBucket(parts, call, request, 's3:ListBucket');
  const query = { bucket, ...namesOf(request), after: view.after, limit };
  const ownerOf = view.withOwner ? ownerIn(parts, bucket) : undefined;
  const mayDefer = mayDeferPage(parts, call, query, view.withOwner);
  const outcome = await (mayDefer ? parts.objects.listOrCopy(query) : parts.objects.list(query));
  if (outcome.kind === 'no-such-bucket') throw noSuchBucket(request.Bucket);
  const resultOf = (page: ListPage): Result => {
    const listing = listingOf(request, page, limit, ownerOf);
    Object.assign(listing.fields, positionOf(parts, bucket, outcome.page));
    return view.replyOf(listing);
  };
  if ('index' in outcome.page) {
    const { index, bytes } = outcome.page;
    return {
      result: resultOf(EMPTY_PAGE),
      body: new DeferredListing({ index, owner: ownerOf?.({}) }, bytes),
    };
  }
  const found = limit === 0 ? EMPTY_PAGE : outcome.page;
  const brief = isWhole ? found : fitting(found, nameOf);
  const page = request.IncludeMetadata === true ? await withObjectDetails(parts, call, bucket, brief) : brief;
  if (page.entries.length > LIST_KEYS_MAX) parts.unlimitedPages.add(1);
  return { result: resultOf(page) };
}

function namesOf({ Prefix = '', Delimiter = '' }: ListingRequest): Pick<ListRequest, 'prefix' | 'delimiter'> {
  return { prefix: Prefix, delimiter: Delimiter };
}

/** A worker builds a page of a usual length whose entries need nothing but their own records. */
function mayDeferPage(
  parts: ServiceParts,
  { defersBody, parameters }: OperationCall,
  { bucket, limit }: ListRequest,
  withOwner: boolean,
): boolean {
  if (defersBody !== true || limit === 0 || limit > LIST_KEYS_MAX) return false;
  return parameters['IncludeMetadata'] !== true && !(withOwner && accessOf(parts, bucket).aclsEnabled);
}

function withObjectDetails(
  parts: ServiceParts,
  call: OperationCall,
  bucket: BucketRecord,
  page: ListPage,
): Promise<ListPage> {
  return withDetails<ListEntry>(parts, call, page, {
    bucket,
    objectOf: (entry) => (entry.kind === 'object' ? { Key: entry.object.key, isCurrent: true } : undefined),
    bytesOf: (entry) => entryBytes(nameOf(entry)),
  });
}

/**
 * In a gateway worker: the members that replace those of the empty page which came with a `DeferredListing`.
 * Throws if the excerpt is corrupt.
 */
export function finishListing(
  operation: string,
  request: ListingRequest,
  { index, owner }: ListingOrder,
  bytes: Uint8Array,
): object {
  const page = fitting(scanExcerpt(index, bytes), nameOf);
  const listing = listingOf(request, page, index.query.limit, owner && (() => owner));
  return operation === 'ListObjects' ? versionOneReply(request, listing) : versionTwoReply(request, listing);
}

function listingOf(
  request: ListingRequest,
  page: ListPage,
  limit: number,
  ownerOf: OwnerOf | undefined,
): Listing {
  const last = page.entries.at(-1);
  return {
    fields: fieldsOf(request, page, limit, ownerOf),
    entryCount: page.entries.length,
    ...(page.truncated && last !== undefined ? { continueAfter: nameOf(last) } : {}),
  };
}

function positionOf(
  { changeFeed }: ServiceParts,
  bucket: BucketRecord,
  { position }: Pick<ListPage, 'position'>,
): { Position?: string } {
  return position ? { Position: changeFeed.positionOf(bucket, position) } : {};
}

function isUnlimited(parts: ServiceParts, { context }: OperationCall, request: ListingRequest): boolean {
  if (request.MaxKeys !== undefined || request.IncludeMetadata === true) return false;
  const { accountId, principalArn } = context;
  if (accountId !== undefined && parts.unlimitedListAccounts.has(accountId)) return true;
  return principalArn !== undefined && parts.unlimitedListPrincipals.has(principalArn);
}

function entryBytes(name: string): number {
  return ENTRY_BYTES + Buffer.byteLength(JSON.stringify(name));
}

/** Cuts a page before the first entry that does not fit into one message. */
export function fitting<Entry>(page: Page<Entry>, name: (entry: Entry) => string): Page<Entry> {
  const mostBytes = page.entries.reduce(
    (sum, entry) => sum + ESCAPED_BYTES_MAX * (name(entry).length + 1),
    0,
  );
  if (mostBytes + page.entries.length * ENTRY_BYTES <= LIST_PAGE_BYTES_MAX) return page;
  let sizeBytes = 0;
  const end = page.entries.findIndex((entry) => {
    sizeBytes += entryBytes(name(entry));
    return sizeBytes > LIST_PAGE_BYTES_MAX;
  });
  return end < 0 ? page : { entries: page.entries.slice(0, end), truncated: true };
}

function fieldsOf(
  request: ListingRequest,
  page: ListPage,
  maxKeys: number,
  ownerOf: OwnerOf | undefined,
): ListingFields {
  const contents: Content[] = [];
  const prefixes: { Prefix: string }[] = [];
  for (const entry of page.entries) {
    if (entry.kind === 'prefix') prefixes.push({ Prefix: entry.prefix });
    else contents.push(contentOf(entry, ownerOf));
  }
  const { Bucket, Prefix = '', Delimiter = '', EncodingType } = request;
  return {
    Name: Bucket,
    Prefix,
    MaxKeys: maxKeys,
    IsTruncated: page.truncated,
    ...(Delimiter === '' ? {} : { Delimiter }),
    ...(EncodingType === undefined ? {} : { EncodingType }),
    ...(contents.length === 0 ? {} : { Contents: contents }),
    ...(prefixes.length === 0 ? {} : { CommonPrefixes: prefixes }),
  };
}

function contentOf(entry: Detailed<ListEntry> & { kind: 'object' }, ownerOf: OwnerOf | undefined): Content {
  const { key, record } = entry.object;
  const content: Content = {
    Key: key,
    LastModified: record.modified,
    ETag: quoted(record.etag),
    Size: record.size,
    StorageClass: storageClassOf(record),
  };
  Object.assign(content, listedChecksumsOf(record), entry.details);
  if (ownerOf !== undefined) content.Owner = ownerOf(record);
  return content;
}

function ownerIn(parts: ServiceParts, bucket: BucketRecord): OwnerOf {
  return (record) => describeOwner(parts, bucket, record);
}

function nameOf(entry: ListEntry): string {
  return entry.kind === 'object' ? entry.object.key : entry.prefix;
}

// ListObjects (version 1) paginates by key. AWS returns NextMarker only with a delimiter. Other stores always
// return it and clients rely on that, so every truncated page has it here.

export function listObjects(parts: ServiceParts): TypedHandler<'ListObjects'> {
  return (request, call) => {
    const replyOf = (listing: Listing): ReplyOf<'ListObjects'> => versionOneReply(request, listing);
    return listPage(parts, call, request, { after: request.Marker ?? '', withOwner: true, replyOf });
  };
}

function versionOneReply(
  { Marker = '' }: Readonly<RequestOf<'ListObjects'>>,
  { fields, continueAfter }: Listing,
): ReplyOf<'ListObjects'> {
  return { ...fields, Marker, ...(continueAfter !== undefined && { NextMarker: continueAfter }) };
}

// ListObjectsV2 paginates by an opaque token, which every truncated page carries.

export function listObjectsV2(parts: ServiceParts): TypedHandler<'ListObjectsV2'> {
  return async (request, call) => {
    const { ContinuationToken: token, StartAfter: startAfter } = request;
    // As at AWS, an empty token is ignored but echoed.
    const after = token === undefined || token === '' ? (startAfter ?? '') : decodeToken(token);
    const withOwner = request.FetchOwner ?? false;
    const replyOf = (listing: Listing): ReplyOf<'ListObjectsV2'> => versionTwoReply(request, listing);
    return await listPage(parts, call, request, { after, withOwner, replyOf });
  };
}

function versionTwoReply(
  { StartAfter, ContinuationToken }: Readonly<RequestOf<'ListObjectsV2'>>,
  { fields, entryCount, continueAfter: next }: Listing,
): ReplyOf<'ListObjectsV2'> {
  const paging = definedFields<Partial<ReplyOf<'ListObjectsV2'>>>({
    StartAfter,
    ContinuationToken,
    NextContinuationToken: next === undefined ? undefined : encodeToken(next),
  });
  return { ...fields, KeyCount: entryCount, ...paging };
}

// A continuation token is the base64url of one version byte and the last name in UTF-8. It holds a name
// rather than an offset, so objects created or deleted between two pages do not shift the listing.

const VERSION = 1;
const BASE64URL = /^[A-Za-z0-9_-]+$/;

export function encodeToken(lastName: string): string {
  return Buffer.concat([Uint8Array.of(VERSION), Buffer.from(lastName)]).toString('base64url');
}

/** Returns the name in a token. Throws S3's error for a token that this store did not issue. */
export function decodeToken(token: string): string {
  const bytes = BASE64URL.test(token) ? Buffer.from(token, 'base64url') : Buffer.alloc(0);
  const name = bytes.toString('utf8', 1);
  if (bytes[0] !== VERSION || encodeToken(name) !== token) {
    throw invalidArgument('The continuation token provided is incorrect', 'continuation-token');
  }
  return name;
}

// ListObjectVersions lists versions and delete markers by key, newest first.

type BriefEntry = VersionEntry<ListedFields>;
type Listed = Detailed<BriefEntry> & { readonly kind: 'version' };
type Versions = NonNullable<ReplyOf<'ListObjectVersions'>['Versions']>;
type Markers = NonNullable<ReplyOf<'ListObjectVersions'>['DeleteMarkers']>;

const ID_MARKER = 'version-id-marker';

export function listObjectVersions(parts: ServiceParts): TypedHandler<'ListObjectVersions'> {
  return async (request, call) => {
    const range = rangeOf(request);
    // Pages of versions are never unlimited: clean-up tools delete a page in one request of at most 1000.
    const limit = pageLimit(request.MaxKeys, LIST_KEYS_MAX, 'max-keys');
    const bucket = await authorizeBucket(parts, call, request, 's3:ListBucketVersions');
    const outcome = await parts.objects.listVersionsBriefly({ bucket, ...range, limit });
    if (outcome.kind === 'no-such-bucket') throw noSuchBucket(request.Bucket);
    const found = limit === 0 ? EMPTY_PAGE : outcome.page;
    const brief = fitting(found, versionKeyOf);
    const page =
      request.IncludeMetadata === true
        ? await withDetails<BriefEntry>(parts, call, brief, {
            bucket,
            objectOf: listedVersionOf,
            bytesOf: (entry) => entryBytes(versionKeyOf(entry)),
          })
        : brief;
    return {
      result: {
        ...echoOf(request, range),
        ...positionOf(parts, bucket, outcome.page),
        MaxKeys: limit,
        IsTruncated: page.truncated,
        ...(page.truncated ? nextMarkersOf(page.entries.at(-1)) : {}),
        ...contentsOf(page.entries, ownerIn(parts, bucket)),
      },
    };
  };
}

function versionKeyOf(entry: BriefEntry): string {
  return entry.kind === 'prefix' ? entry.prefix : entry.version.key;
}

function listedVersionOf(entry: BriefEntry): ListedKey | undefined {
  if (entry.kind === 'prefix' || entry.version.record.deleteMarker === true) return undefined;
  const { key, record, isLatest } = entry.version;
  return { Key: key, VersionId: versionName(record), isCurrent: isLatest };
}

type Range = Pick<VersionQuery, 'prefix' | 'delimiter' | 'keyMarker' | 'versionMarker'>;

function rangeOf(request: RequestOf<'ListObjectVersions'>): Range {
  const { Prefix: prefix = '', Delimiter: delimiter = '', KeyMarker: keyMarker = '' } = request;
  const { VersionIdMarker: versionMarker = '' } = request;
  if (versionMarker !== '' && keyMarker === '')
    throw invalidArgument(
      'A version-id marker cannot be specified without a key marker.',
      ID_MARKER,
      versionMarker,
    );
  const marked = versionMarker === '' ? undefined : versionOf(versionMarker, ID_MARKER).versionId;
  return { prefix, delimiter, keyMarker, versionMarker: marked ?? '' };
}

function echoOf(
  { Bucket, EncodingType, VersionIdMarker = '' }: RequestOf<'ListObjectVersions'>,
  { prefix, delimiter, keyMarker }: Range,
): Pick<
  ReplyOf<'ListObjectVersions'>,
  'Name' | 'Prefix' | 'Delimiter' | 'KeyMarker' | 'VersionIdMarker' | 'EncodingType'
> {
  return {
    Name: Bucket,
    Prefix: prefix,
    ...(delimiter === '' ? {} : { Delimiter: delimiter }),
    KeyMarker: keyMarker,
    VersionIdMarker,
    ...(EncodingType === undefined ? {} : { EncodingType }),
  };
}

function nextMarkersOf(last: BriefEntry | undefined): Partial<ReplyOf<'ListObjectVersions'>> {
  if (last === undefined) throw new S3Error('InternalError');
  if (last.kind === 'prefix') return { NextKeyMarker: last.prefix };
  const { key, record } = last.version;
  return { NextKeyMarker: key, NextVersionIdMarker: versionName(record) };
}

function contentsOf(
  entries: readonly BriefEntry[],
  ownerOf: OwnerOf,
): Partial<ReplyOf<'ListObjectVersions'>> {
  const versions: Versions = [];
  const markers: Markers = [];
  const prefixes: { Prefix: string }[] = [];
  for (const entry of entries) {
    if (entry.kind === 'prefix') prefixes.push({ Prefix: entry.prefix });
    else if (entry.version.record.deleteMarker === true) markers.push(markerOf(entry, ownerOf));
    else versions.push(versionContentOf(entry, ownerOf));
  }
  return {
    ...(versions.length === 0 ? {} : { Versions: versions }),
    ...(markers.length === 0 ? {} : { DeleteMarkers: markers }),
    ...(prefixes.length === 0 ? {} : { CommonPrefixes: prefixes }),
  };
}

function markerOf({ version }: Listed, ownerOf: OwnerOf): Markers[number] {
  const { key, record, isLatest } = version;
  return {
    Key: key,
    VersionId: versionName(record),
    IsLatest: isLatest,
    LastModified: record.modified,
    Owner: ownerOf(record),
  };
}

function versionContentOf(entry: Listed, ownerOf: OwnerOf): Versions[number] {
  const { key, record, isLatest } = entry.version;
  // A spread of `markerOf` would take longer than all other work for the entry.
  const content: Versions[number] = {
    Key: key,
    VersionId: versionName(record),
    IsLatest: isLatest,
    LastModified: record.modified,
    Owner: ownerOf(record),
    ETag: quoted(record.etag),
    Size: record.size,
    StorageClass: storageClassOf(record),
  };
  Object.assign(content, listedChecksumsOf(record), entry.details);
  return content;
}

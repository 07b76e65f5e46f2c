// The pages that list objects, versions, uploads and parts.
//
// Names are percent-encoded where the client asks for that (`encoding-type=url`), because XML cannot carry
// every key.

import { operations, type OperationName, type ReplyOf } from '../../../contracts/operations.ts';
import { deniedBecause, invalidArgument } from '../../../contracts/s3-errors.ts';
import { present } from '../../../base/core/assert.ts';
import { isLaterVersion, isVersionId } from '../../../base/core/ids.ts';
import { writeMembers, type Spelling } from '../document-codec.ts';
import { readFields, replyHeaders } from '../field-codec.ts';
import { given } from '../header-text.ts';
import type { GatewayReply, GatewayRequest, Handler } from '../operation.ts';
import { tagsOf, XmlWriter } from '../xml-writer.ts';
import { documentStart, FOREIGN_TO_XML } from '../xml.ts';
import { findMapHead, isMapHeadLookup, MAP_HEAD_CONFIRMATION, refuseReadMode } from './map-head.ts';

type Versions = Pick<ReplyOf<'ListObjectVersions'>, 'Versions' | 'DeleteMarkers'>;
type Version = NonNullable<Versions['Versions']>[number];
type Marker = NonNullable<Versions['DeleteMarkers']>[number];

/** The members that hold object keys or parts of keys. */
const NAMES: ReadonlySet<string> = new Set([
  ...['Key', 'Prefix', 'Delimiter', 'Marker', 'NextMarker', 'KeyMarker', 'NextKeyMarker', 'StartAfter'],
]);

/** Most keys need no encoding, and boto3 asks for it in every listing. */
const UNRESERVED = /^[\w./~-]*$/;

const encodeNames: Spelling = (member, text) => (NAMES.has(member) ? urlEncoded(text) : text);

/** Percent-encoding with slashes left alone; a lone surrogate cannot occur, because keys are UTF-8. */
export function urlEncoded(text: string): string {
  if (UNRESERVED.test(text)) return text;
  return encodeURIComponent(text)
    .replaceAll('%2F', '/')
    .replace(/[!'()]/g, (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`);
}

/** Builds the handler of a listing whose reply follows its declaration. */
export function lister(
  name: 'DiffSnapshots' | 'ListMultipartUploads' | 'ListParts' | 'RestoreSnapshot',
): Handler {
  return async (request) => {
    const fields = readFields(request, name);
    const { result } = await request.call(name, fields);
    return pageOf(name, { ...result, ...given({ EncodingType: fields.EncodingType }) });
  };
}

/** The request has no `encoding-type`, so the keys of a reply are always encoded. */
export async function forkBucket(request: GatewayRequest): Promise<GatewayReply> {
  const { result } = await request.call('ForkBucket', readFields(request, 'ForkBucket'));
  return pageOf('ForkBucket', result.Errors === undefined ? result : { ...result, EncodingType: 'url' });
}

export function pageOf(
  name: OperationName,
  result: { readonly EncodingType?: 'url' | undefined },
  spell: Spelling | undefined = result.EncodingType === 'url' ? encodeNames : undefined,
  writeMore?: (out: XmlWriter) => void,
): GatewayReply {
  const { reply, replyDocument } = operations[name];
  const root = present(replyDocument, 'the root of a page');
  const out = new XmlWriter();
  out.rendered(documentStart(root));
  writeMembers(out, result, present(reply.parts.members, 'the members of a page'), spell);
  writeMore?.(out);
  out.rendered(`</${root}>`);
  return { status: 200, headers: replyHeaders(name, result), xml: out.written };
}

export async function listObjects(request: GatewayRequest): Promise<GatewayReply> {
  const fields = readFields(request, 'ListObjects');
  refuseReadMode(request);
  const { result } = await request.call('ListObjects', fields);
  // boto3 requests encoded names but does not decode the page's prefix, so the prefix is sent unencoded if
  // XML can represent it.
  const plain = FOREIGN_TO_XML.test(result.Prefix) ? undefined : result.Prefix;
  const spell: Spelling = (member, text) =>
    member === 'Prefix' && text === plain ? text : encodeNames(member, text);
  const page = { ...result, ...given({ EncodingType: fields.EncodingType }) };
  return pageOf('ListObjects', page, fields.EncodingType === 'url' ? spell : undefined);
}

export async function listObjectsV2(request: GatewayRequest): Promise<GatewayReply> {
  const { query } = request;
  if (query.get('list-type') !== '2')
    throw invalidArgument('Invalid List Type', 'list-type', query.get('list-type') ?? '');
  const fields = readFields(request, 'ListObjectsV2');
  if (isMapHeadLookup(request, fields)) {
    const page = { ...(await findMapHead(request, fields)), ...given({ EncodingType: fields.EncodingType }) };
    return { ...pageOf('ListObjectsV2', page), headers: MAP_HEAD_CONFIRMATION };
  }
  if (fields.IncludeMetadata === true) refuseVersionTwoUrl(request);
  const { result } = await request.call('ListObjectsV2', fields);
  const echo = { ContinuationToken: query.get('continuation-token'), StartAfter: query.get('start-after') };
  return pageOf('ListObjectsV2', { ...result, ...given({ ...echo, EncodingType: fields.EncodingType }) });
}

export async function listObjectVersions(request: GatewayRequest): Promise<GatewayReply> {
  const { query } = request;
  const size = query.get('max-keys') ?? '';
  // AWS uses a different error message here than for object listings.
  if (/^-0*[1-9]\d*$/.test(size)) throw invalidArgument('max-keys cannot be negative', 'maxKeys', size);
  // Clients send both markers empty for the first page.
  if (query.get('version-id-marker') === '' && (query.get('key-marker') ?? '') !== '')
    throw invalidArgument('A version-id marker cannot be empty.', 'version-id-marker', '');
  const fields = readFields(request, 'ListObjectVersions');
  if (fields.IncludeMetadata === true) refuseVersionTwoUrl(request);
  const { result } = await request.call('ListObjectVersions', fields);
  const { Versions, DeleteMarkers, ...page } = result;
  const spell = fields.EncodingType === 'url' ? encodeNames : undefined;
  const entries = { Versions: Versions ?? [], DeleteMarkers: DeleteMarkers ?? [] };
  return pageOf(
    'ListObjectVersions',
    { ...page, ...given({ EncodingType: fields.EncodingType }) },
    spell,
    (out) => writeInOrder(out, entries, spell),
  );
}

/** Such a signature does not cover `metadata`, so a client that holds the URL of a listing could add it. */
function refuseVersionTwoUrl({ authentication }: GatewayRequest): void {
  if (authentication.kind === 'signed' && authentication.version === 2 && authentication.presigned)
    throw deniedBecause('A presigned URL for a listing with metadata needs Signature Version 4.');
}

const VERSION = { tags: tagsOf('Version'), members: membersOf('Versions') };
const MARKER = { tags: tagsOf('DeleteMarker'), members: membersOf('DeleteMarkers') };

function membersOf(
  list: keyof Versions,
): NonNullable<(typeof operations.ListObjectVersions.reply.parts)['members']> {
  const { members } = operations.ListObjectVersions.reply.parts;
  return present(members?.[list]?.parts.items?.parts.members, 'the members of an entry');
}

/** Writes the versions and delete markers of a page interleaved, as AWS does: by key, newest first. */
function writeInOrder(
  out: XmlWriter,
  { Versions, DeleteMarkers }: Required<Versions>,
  spell: Spelling | undefined,
): void {
  const write = ({ tags, members }: typeof VERSION, entry: Version | Marker): void => {
    out.markup(tags.open);
    writeMembers(out, entry, members, spell);
    out.markup(tags.close);
  };
  let at = 0;
  for (const version of Versions) {
    for (; at < DeleteMarkers.length; at += 1) {
      const marker = DeleteMarkers[at];
      if (marker === undefined || !precedes(marker, version)) break;
      write(MARKER, marker);
    }
    write(VERSION, version);
  }
  for (const marker of DeleteMarkers.slice(at)) write(MARKER, marker);
}

function precedes(marker: Marker, version: Version): boolean {
  const byKey = Buffer.from(marker.Key).compare(Buffer.from(version.Key));
  if (byKey !== 0) return byKey < 0;
  if (marker.IsLatest || version.IsLatest) return marker.IsLatest;
  // Compare ids, which ascend in commit order. A slow upload can have an earlier date than a deletion before
  // it.
  if (isVersionId(marker.VersionId) && isVersionId(version.VersionId))
    return isLaterVersion(marker.VersionId, version.VersionId);
  return marker.LastModified > version.LastModified;
}

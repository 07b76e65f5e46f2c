// Answers Viperblock's map-head lookup: a ListObjectsV2 with `X-Predastore-Read-Mode: latest-map-head`, whose
// reply has only the greatest key of the prefix `VOLUME/map/head.`.
//
// An outdated answer attaches an old state of the disk, whose newer chunks Viperblock then deletes.
//
// Invariants:
//   1. The answer comes from one page, which is linearizable and reaches the end of the prefix. Earlier pages
//      only say where that page begins, because their keys may have been deleted since.
//   2. Only this reply carries the header. Viperblock trusts every listing that has it.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import {
  deniedBecause,
  invalidArgument,
  invalidRequest,
  type S3Error,
} from '../../../contracts/s3-errors.ts';
import { LIST_KEYS_MAX } from '../../../base/core/limits.ts';
import type { GatewayRequest } from '../operation.ts';

type Page = ReplyOf<'ListObjectsV2'>;

const HEADER = 'x-predastore-read-mode';
const MODE = 'latest-map-head';
const HEADS = /.\/map\/head\.$/s;
/** Viperblock keeps little more than 512 heads of a volume. */
const PAGES_MAX = 100;

export const MAP_HEAD_CONFIRMATION = { [HEADER]: MODE };

/** Whether a ListObjectsV2 is a lookup. Throws if it has a read mode, but is no valid lookup. */
export function isMapHeadLookup(request: GatewayRequest, fields: RequestOf<'ListObjectsV2'>): boolean {
  const mode = readModeOf(request);
  if (mode === '') return false;
  const { Prefix = '', MaxKeys, Delimiter, ContinuationToken, StartAfter, IncludeMetadata } = fields;
  const isPlain = [Delimiter, ContinuationToken, StartAfter].every((text = '') => text === '');
  if (mode === MODE && MaxKeys === 1 && HEADS.test(Prefix) && isPlain && IncludeMetadata !== true)
    return true;
  throw invalidLookup(mode);
}

/** For a listing of version 1. */
export function refuseReadMode(request: GatewayRequest): void {
  const mode = readModeOf(request);
  if (mode !== '') throw invalidLookup(mode);
}

/** Empty if there is none. Signature Version 4 has verified that it covers the header. */
function readModeOf({ headers, authentication }: GatewayRequest): string {
  const mode = headers[HEADER]?.toString() ?? '';
  if (mode === '' || (authentication.kind === 'signed' && authentication.version !== 2)) return mode;
  throw deniedBecause('A map-head lookup must be signed with Signature Version 4.');
}

function invalidLookup(mode: string): S3Error {
  const form = 'list-type=2, max-keys=1 and the prefix "VOLUME/map/head.", without a delimiter or a marker';
  return invalidArgument(`The only read mode is ${MODE}. It needs ${form}.`, HEADER, mode);
}

export async function findMapHead(
  request: GatewayRequest,
  fields: RequestOf<'ListObjectsV2'>,
): Promise<Page> {
  let after = '';
  for (let pages = 0; pages < PAGES_MAX; pages += 1) {
    const query = { ...fields, MaxKeys: LIST_KEYS_MAX, StartAfter: after };
    const { Name, Prefix, Contents = [], IsTruncated } = (await request.call('ListObjectsV2', query)).result;
    const last = Contents.slice(-1);
    if (!IsTruncated && (last.length > 0 || after === ''))
      return { Name, Prefix, MaxKeys: 1, KeyCount: last.length, IsTruncated, Contents: last };
    // If the keys after the previous page were deleted meanwhile, the search begins again.
    after = last[0]?.Key ?? '';
  }
  throw invalidRequest(`A map-head lookup reads at most ${PAGES_MAX * LIST_KEYS_MAX} keys.`);
}

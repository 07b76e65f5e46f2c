// Provides what the pages of a restore and of a fork have in common: continuation tokens, and the errors of
// single keys.

import { createHash } from 'node:crypto';
import { RESTORE_MESSAGE_MAX } from '../../../contracts/restore-limits.ts';
import { invalidArgument, type S3Error } from '../../../contracts/s3-errors.ts';
import { NO_CHARGE, type Charge } from '../../../metadata/records/charge.ts';
import { decodeToken, encodeToken } from '../../../s3/service/listing/listing.ts';

const DIGEST_LENGTH = 16;
const GROWTH_MARK = '\0\0growth ';

/** `identity` names the work that the token belongs to, so that it cannot continue any other. */
export function pageToken(identity: string, position: string): string {
  return encodeToken(digestOf(identity) + position);
}

/** Returns the position in a token, or an empty one if there is no token. */
export function positionIn(token: string | undefined, identity: string): string {
  if (token === undefined || token === '') return '';
  const text = decodeToken(token);
  if (text.startsWith(digestOf(identity))) return text.slice(DIGEST_LENGTH);
  throw invalidArgument(
    'The continuation token belongs to another bucket, snapshot or set of options. Start again without it.',
    'continuation-token',
  );
}

/** A restore's position, with what the pages of a dry run would have added to the usage. */
export function withGrowth(key: string, { bytes, objects, markersAndUploads }: Charge): string {
  return `${key}${GROWTH_MARK}${bytes} ${objects} ${markersAndUploads}`;
}

/** A caller who alters the growth changes only the report of a dry run. */
export function splitGrowth(position: string): { readonly after: string; readonly growth: Charge } {
  const at = position.lastIndexOf(GROWTH_MARK);
  if (at < 0) return { after: position, growth: NO_CHARGE };
  const numbers = position.slice(at + GROWTH_MARK.length).split(' ');
  const [bytes = 0, objects = 0, markersAndUploads = 0] = numbers.map(Number);
  return { after: position.slice(0, at), growth: { bytes, objects, markersAndUploads } };
}

export interface KeyError {
  readonly Key: string;
  readonly Code: string;
  readonly Message: string;
}

export function keyError(Key: string, { code, message }: S3Error): KeyError {
  return { Key, Code: code, Message: message.slice(0, RESTORE_MESSAGE_MAX) };
}

function digestOf(identity: string): string {
  return createHash('sha256').update(identity).digest('hex').slice(0, DIGEST_LENGTH);
}

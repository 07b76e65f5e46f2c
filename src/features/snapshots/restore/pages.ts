// Provides what the pages of a restore and of a fork have in common: continuation tokens.

import { createHash } from 'node:crypto';
import { invalidArgument } from '../../../contracts/s3-errors.ts';
import { decodeToken, encodeToken } from '../../../s3/service/listing/listing.ts';

const DIGEST_LENGTH = 16;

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

function digestOf(identity: string): string {
  return createHash('sha256').update(identity).digest('hex').slice(0, DIGEST_LENGTH);
}

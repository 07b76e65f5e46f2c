// Provides what the pages of a restore and of a fork have in common: the check of their actions, and their
// continuation tokens.

import { createHash } from 'node:crypto';
import type { BucketRecord } from '../../contracts/records.ts';
import { invalidArgument, S3Error } from '../../contracts/s3-errors.ts';
import { present } from '../../core/assert.ts';
import type { Restorer } from '../../objects/restore/restorer.ts';
import type { ServiceParts } from '../handler.ts';
import { decodeToken, encodeToken } from '../listing/listing.ts';
import type { SnapshotCaller } from '../snapshots/caller.ts';

const DIGEST_LENGTH = 16;

export function restorerOf({ restorer }: ServiceParts): Restorer {
  return present(restorer, 'a node that has snapshots can restore them');
}

export async function requireActions(
  caller: SnapshotCaller,
  bucket: BucketRecord,
  actions: readonly string[],
  prefix: string,
): Promise<void> {
  for (const action of actions) {
    if (!(await caller.may(action, bucket, prefix)))
      throw new S3Error('AccessDenied', `The caller needs ${action} on the bucket.`);
  }
}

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

// Stores the bytes of an object again under its own key, for a copy onto itself that has to move data.
//
// The steps are those of a PUT (write/put-object.ts). But while the bytes were copied, a client may have
// changed the object, and repair may have completed its blobs. So each try of the commit reads the current
// record, and checks that the rewrite neither undoes a change nor protects the bytes less.

import type { IncomingBody } from '../../base/core/body.ts';
import { haveSameOrigins } from '../../contracts/blob-origin.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import { checkPreconditionsOn, type CommitDecision } from '../commit/commit-object.ts';
import { keepsProtection, protectionError } from '../commit/rewrite-protection.ts';
import { fingerprintOf } from '../commit/rewrite-source.ts';
import type { ObjectContext } from '../object-context.ts';
import type { PutOutcome, PutRequest } from '../object-store.ts';
import { addressOf } from '../read/find-record.ts';
import { writeObject } from '../write/put-object.ts';

export interface Rewrite {
  readonly body: IncomingBody;
  readonly signal: AbortSignal;
  /** The blobs that the body is read from, if the write releases them. It fails rather than protect less. */
  readonly released: ObjectRecord['blobs'] | undefined;
  /** The outcome is `conflict` unless the current object has this fingerprint (commit/rewrite-source.ts). */
  readonly fingerprint: string | undefined;
}

export function rewriteObject(
  context: ObjectContext,
  request: PutRequest,
  rewrite: Rewrite,
): Promise<PutOutcome> {
  const { body, signal } = rewrite;
  const check = (record: ObjectRecord): Promise<CommitDecision> =>
    checkRewrite(context, request, rewrite, record);
  return writeObject(context, request, { body, signal, check });
}

async function checkRewrite(
  context: ObjectContext,
  request: PutRequest,
  { released, fingerprint }: Rewrite,
  { storageClass, blobs }: ObjectRecord,
): Promise<CommitDecision> {
  const current = await context.metadata.objects.get(addressOf(request));
  if (fingerprint !== undefined && !mayRewrite(current?.record, fingerprint, blobs))
    return { kind: 'refused', verdict: 'conflict' };
  if (released !== undefined) {
    const isSource = current !== undefined && haveSameOrigins(current.record.blobs, released);
    const replaced = isSource ? current.record.blobs : released;
    if (!keepsProtection(context, { replaced, storageClass, blobs })) throw protectionError();
  }
  return checkPreconditionsOn(request.conditions, current);
}

/**
 * The current record may be that of an earlier try, whose batch was stored in part and reported as a lost
 * race (see `commitStoredBody` in write/put-object.ts). That is no change by another request.
 */
function mayRewrite(
  current: ObjectRecord | undefined,
  fingerprint: string,
  written: ObjectRecord['blobs'],
): boolean {
  if (current === undefined) return false;
  const isOwn = written.length > 0 && haveSameOrigins(current.blobs, written);
  return isOwn || fingerprintOf(current) === fingerprint;
}

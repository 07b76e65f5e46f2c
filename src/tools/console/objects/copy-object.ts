// Copies and renames an object on the server, and makes an older version current.
// S3 has no rename, so that is a copy followed by a deletion.
//
// Invariants:
//   1. The source is deleted only after the server has confirmed the copy, and only if it is still the object
//      that was copied.
//   2. An existing object is replaced only after the user has agreed. The server checks that with the write.
//   3. The copy of an SSE-KMS object has the same KMS key. Without that request it would get the bucket's
//      default encryption.

import type { Place } from '../s3.ts';
import { describeFailure, isRefusal, Refusal, type Answer, type S3Caller } from '../session.ts';
import { pathOf, queryText } from '../sign.ts';
import { keyProblem } from './object-names.ts';

export interface CopyRequest {
  readonly source: Place;
  readonly target: Place;
  readonly deletesSource: boolean;
  /** Called if the target exists. */
  readonly mayReplace: () => Promise<boolean>;
  /** The time of the server. */
  readonly nowMs: number;
}

export type CopyOutcome =
  { readonly kind: 'done' | 'cancelled' } | { readonly kind: 'source-kept'; readonly reason: string };

/** Properties that a copy has only if the request repeats them. */
const KEPT_HEADERS = ['x-amz-storage-class', 'x-amz-website-redirect-location'];
const ENCRYPTION = 'x-amz-server-side-encryption';
const KMS_HEADERS = [ENCRYPTION, `${ENCRYPTION}-aws-kms-key-id`, `${ENCRYPTION}-bucket-key-enabled`];
const SOURCE_CHANGED = 'The object was changed meanwhile.';

export async function copyObject(session: S3Caller, request: CopyRequest): Promise<CopyOutcome> {
  const { source, target, deletesSource } = request;
  const problem = keyProblem(target.key);
  if (problem !== undefined) throw new Error(problem);
  if (source.bucket === target.bucket && source.key === target.key)
    throw new Error('The new name is the same as the current one.');
  const head = await headObject(session, source);
  if (deletesSource && isLocked(head, request.nowMs))
    throw new Error('Object Lock protects this object, so it cannot be renamed. Copy it instead.');
  if (!(await tryCopy(session, request, head, { 'if-none-match': '*' }))) {
    if (!(await request.mayReplace())) return { kind: 'cancelled' };
    await tryCopy(session, request, head, {});
  }
  return deletesSource ? deleteSource(session, source, head) : { kind: 'done' };
}

/** Copies the version onto its own key, so that the newer versions stay. */
export async function makeCurrent(session: S3Caller, place: Place, versionId: string): Promise<void> {
  const head = await headObject(session, place, { versionId });
  await sendCopy(session, place, head, {
    'x-amz-copy-source': `${pathOf(place.bucket, place.key)}?${queryText({ versionId })}`,
  });
}

/** The reply to a HEAD has no message. For a listed object, status 400 means that it needs a customer key. */
export async function headObject(
  session: S3Caller,
  place: Place,
  query: Readonly<Record<string, string>> = {},
): Promise<Answer> {
  try {
    return await session.s3({ method: 'HEAD', ...place, query });
  } catch (error) {
    if (!(error instanceof Refusal) || error.status !== 400) throw error;
    const message =
      'This object is encrypted with a customer key (SSE-C). The console cannot read or copy it.';
    throw new Error(message, { cause: error });
  }
}

function isLocked({ header }: Answer, nowMs: number): boolean {
  const retainedUntilMs = Date.parse(header('x-amz-object-lock-retain-until-date'));
  return header('x-amz-object-lock-legal-hold') === 'ON' || retainedUntilMs > nowMs;
}

/** Returns false if the target exists and `conditions` forbid that. */
async function tryCopy(
  session: S3Caller,
  { source, target }: CopyRequest,
  head: Answer,
  conditions: Readonly<Record<string, string>>,
): Promise<boolean> {
  const { header } = head;
  try {
    await sendCopy(session, target, head, {
      'x-amz-copy-source': pathOf(source.bucket, source.key),
      ...conditions,
    });
    return true;
  } catch (error) {
    if (!isRefusal(error, 'PreconditionFailed')) throw error;
    // The condition on the source and the one on the target fail with the same code.
    const isSameSource = (await headObject(session, source)).header('etag') === header('etag');
    if (isSameSource && 'if-none-match' in conditions) return false;
    throw new Error(`${SOURCE_CHANGED} Nothing was copied.`, { cause: error });
  }
}

async function sendCopy(
  session: S3Caller,
  target: Place,
  { header }: Answer,
  more: Readonly<Record<string, string>>,
): Promise<void> {
  const names = [...KEPT_HEADERS, ...(header(ENCRYPTION).startsWith('aws:kms') ? KMS_HEADERS : [])];
  const headers = {
    'x-amz-copy-source-if-match': header('etag'),
    ...Object.fromEntries(names.filter((name) => header(name) !== '').map((name) => [name, header(name)])),
    ...more,
  };
  const { text } = await session.s3({ method: 'PUT', ...target, headers });
  if (!text.includes('<CopyObjectResult')) throw new Error('The server did not confirm the copy.');
}

async function deleteSource(session: S3Caller, source: Place, { header }: Answer): Promise<CopyOutcome> {
  const headers = {
    'if-match': header('etag'),
    'x-amz-if-match-last-modified-time': header('last-modified'),
  };
  try {
    await session.s3({ method: 'DELETE', ...source, headers });
    return { kind: 'done' };
  } catch (error) {
    if (isRefusal(error, 'NoSuchKey')) return { kind: 'done' };
    const reason = isRefusal(error, 'PreconditionFailed') ? SOURCE_CHANGED : describeFailure(error);
    return { kind: 'source-kept', reason };
  }
}

// Decides who may list the parts of an upload, or abort it, without a policy statement that allows it.
//
// Source: https://docs.aws.amazon.com/AmazonS3/latest/userguide/mpuoverview.html#mpuAndPermissions.
//
// Invariants:
//   1. The initiator, its account and the bucket's account have these permissions. An account passes them on
//      to its principals through their policies.
//   2. A Deny prevails, and a VPC endpoint's policy must allow the action.
//   3. A session counts as the initiator only while it may write the key. Callers choose the names of their
//      sessions, so sessions with different policies can have one ARN.
//   4. A user from MinIO or of Spinifex has none of these permissions, because its policies were written
//      for a store without this rule.

import { denialOf, type AccessRequest, type Denial } from '../../../auth/authorize.ts';
import type { Identity } from '../../../auth/identity.ts';
import type { BucketRecord, UploadRecord } from '../../../contracts/records.ts';
import { isSnapshotBucket } from '../../../contracts/snapshot-buckets.ts';
import { MULTIPART_PARTS_MAX } from '../../../base/core/limits.ts';
import type { ServiceParts } from '../handler.ts';
import { isUploadId } from '../../../metadata/subjects.ts';

const ACTIONS: ReadonlySet<string> = new Set(['s3:AbortMultipartUpload', 's3:ListMultipartUploadParts']);
const NOT_FORBIDDEN: ReadonlySet<Denial> = new Set(['ungranted', 'identity-silent', 'session-silent']);

interface UploadQuestion {
  readonly bucket: BucketRecord;
  readonly request: Readonly<Record<string, unknown>>;
}

interface CallerQuestion extends UploadQuestion {
  readonly identity: Identity | undefined;
}

export function hasDefaultGrants(action: string): boolean {
  return ACTIONS.has(action);
}

/** The upload that a request names, if it is open. */
export async function namedUpload(
  { multipart }: Pick<ServiceParts, 'multipart'>,
  { bucket, request: { Key: key, UploadId: uploadId } }: UploadQuestion,
): Promise<UploadRecord | undefined> {
  if (typeof key !== 'string' || typeof uploadId !== 'string' || !isUploadId(uploadId)) return undefined;
  const found = await multipart.listParts({ bucket, key, uploadId }, MULTIPART_PARTS_MAX, 1);
  return found.kind === 'page' ? found.upload : undefined;
}

/** `refusal`: the check that no policy has passed. */
export async function isGrantedByDefault(
  parts: Pick<ServiceParts, 'multipart'>,
  question: CallerQuestion,
  refusal: AccessRequest,
  mayWrite: () => Promise<boolean>,
): Promise<boolean> {
  const { caller } = refusal;
  if (caller.accountId === undefined || isExempt(question)) return false;
  const denial = denialOf(refusal);
  if (refusal.access?.policy === 'unreadable' || !NOT_FORBIDDEN.has(denial)) return false;
  const upload = await namedUpload(parts, question);
  // A writer gets NoSuchUpload, which UploadPart would tell it too. Clients expect it when they abort again.
  if (upload === undefined) return mayWrite();
  if (denial === 'ungranted' && [upload.account, question.bucket.account].includes(caller.accountId))
    return true;
  return isInitiator(question, upload) && (!isOfSession(refusal) || mayWrite());
}

function isExempt({ bucket, identity }: CallerQuestion): boolean {
  return isSnapshotBucket(bucket) || identity?.isFromMinio === true || identity?.caller.ofSpinifex === true;
}

/** An upload from before cluster version 5 has only the ARN. */
function isInitiator({ identity }: CallerQuestion, { initiator, initiatorId }: UploadRecord): boolean {
  if (initiator === undefined || initiator !== identity?.caller.arns[0]) return false;
  return initiatorId === undefined || initiatorId === identity.userId;
}

function isOfSession({ identity = [] }: AccessRequest): boolean {
  return identity.some(({ boundary }) => boundary !== undefined);
}

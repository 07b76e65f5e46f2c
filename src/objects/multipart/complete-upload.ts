// Implements CompleteMultipartUpload. One commit turns the parts into an object; no data is moved.
//
// Invariants:
//   C1. The object is committed before the upload is removed. A crash in between leaves both; a repeated
//       completion finds the object and only removes the upload. If the key was written meanwhile, the
//       upload is still open and becomes the object again.
//   C2. The commit has the condition that the upload is open and its parts are unchanged, so no blob can have
//       been reclaimed.
//   C3. If a part was copied from the upload's own key, the commit replaces only the object that it was
//       copied from (commit/rewrite-source.ts). Parts record that from cluster version 6 on.
//
// A concurrent completion and abort may both succeed. The object then exists.

import { createDigest } from '../../base/platform/digests.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { LIST_PARTS_MAX, MULTIPART_PARTS_MAX, PART_BYTES_MIN } from '../../base/core/limits.ts';
import { nextTurn } from '../../base/platform/clock.ts';
import type { Versioned } from '../../metadata/records/commits.ts';
import { assembledObject } from './assembled-object.ts';
import { journalMissing } from '../write/after-write.ts';
import {
  tryCommit,
  checkPreconditionsOn,
  UNCONDITIONAL,
  type CommitDecision,
} from '../commit/commit-object.ts';
import { unconditional } from '../conditions.ts';
import { isKeyRefusal, unlockObject, type KeyRefusal } from '../customer-key.ts';
import { addressOf, findRecord } from '../read/find-record.ts';
import { openRange } from '../read/open-range.ts';
import { checksumOfParts, sameChecksum, type ChecksumPlan } from './part-checksums.ts';
import { replicaOf, retained, versioningOf } from '../commit/next-version.ts';
import { retryWhileRaced } from '../commit/retry-commit.ts';
import { fingerprintOf } from '../commit/rewrite-source.ts';
import { uploadAddressOf } from './upload-part.ts';
import { versionName } from '../../metadata/subjects.ts';
import { haveSameOrigins } from '../../contracts/blob-origin.ts';
import type { ObjectRecord, PartRecord, UploadRecord } from '../../contracts/records.ts';
import type { CompletedPart, CompleteUploadOutcome, CompleteUploadRequest } from '../multipart-store.ts';
import type { ObjectContext } from '../object-context.ts';

type Refusal = Exclude<CompleteUploadOutcome, { readonly kind: 'completed' }>;
type Attempt = CompleteUploadOutcome | { readonly kind: 'raced' };
/** `hashed` has the MD5 of the whole object, and the blobs from which it was computed. */
type Completion = CompleteUploadRequest & {
  readonly hashed: Pick<ObjectRecord, 'etag' | 'blobs'> | undefined;
};

export async function completeUpload(
  context: ObjectContext,
  request: CompleteUploadRequest,
): Promise<CompleteUploadOutcome> {
  const hashed = request.fullMd5 && (await hashParts(context, request, request.fullMd5.signal));
  return retryWhileRaced<CompleteUploadOutcome>(context, request.conditions, () =>
    tryToComplete(context, { hashed, ...request }),
  );
}

/**
 * Readers trust an ETag, so the node computes it and does not take it from the caller. This may take long,
 * so the completion reads the records again. An object with its own key must not reveal its MD5.
 */
async function hashParts(
  context: ObjectContext,
  request: CompleteUploadRequest,
  signal: AbortSignal,
): Promise<Completion['hashed']> {
  const { uploads } = context.metadata;
  const address = uploadAddressOf(request);
  const upload = await uploads.get(address);
  if (upload === undefined || upload.record.customerKey !== undefined) return undefined;
  const { parts } = await uploads.parts(address, 0, MULTIPART_PARTS_MAX);
  const object = await assemble(context, { hashed: undefined, ...request }, upload.record, parts);
  if ('kind' in object) return undefined;
  const digest = await createDigest('md5');
  const opened = await openRange(context, object.blobs, { start: 0, end: object.size });
  if (opened.kind === 'gone') throw new PredastoreError('shards-unavailable', 'a part of the upload is gone');
  for await (const chunk of opened.read(undefined).bytes) {
    signal.throwIfAborted();
    digest.update(chunk);
  }
  return { etag: digest.finish().toString('hex'), blobs: object.blobs };
}

async function tryToComplete(context: ObjectContext, request: Completion): Promise<Attempt> {
  const { uploads, objects } = context.metadata;
  const address = uploadAddressOf(request);
  const upload = await uploads.get(address);
  if (upload === undefined) return completedBefore(context, request);
  const uploaded = await uploads.parts(address, 0, MULTIPART_PARTS_MAX);
  await yieldIfMany(uploaded.parts);
  const assembled = await assemble(context, request, upload.record, uploaded.parts);
  await yieldIfMany(uploaded.parts);
  if ('kind' in assembled) {
    // Parts are removed with their upload, which may have been completed between the two lookups.
    const isOpen = (await uploads.get(address)) !== undefined;
    return isOpen ? assembled : completedBefore(context, request);
  }
  const current = await objects.get(addressOf(request));
  const made = current?.record;
  if (made?.upload === request.uploadId && made.etag === assembled.etag) {
    await uploads.remove(address, { revision: upload.revision });
    return { kind: 'completed', record: made };
  }
  const numbers = new Set(request.parts.map(({ number }) => number));
  // An empty list means all parts.
  const chosen = uploaded.parts.filter(({ record }) => numbers.size === 0 || numbers.has(record.number));
  const decision = await checkCompletion(context, request, current, chosen);
  if (decision.kind === 'source-changed') return decision;
  if (decision.kind === 'refused') return { kind: decision.verdict };
  const condition = (): boolean => uploads.isUnchanged(address, chosen);
  const completes = {
    partBytes: uploaded.parts.reduce((sum, { record }) => sum + record.size, 0),
    end: () => uploads.remove(address, { revision: upload.revision }),
  };
  const target = { ...request, condition, completes };
  const ending = await tryCommit(context, target, assembled, decision);
  if (ending.kind !== 'committed') return ending;
  journalMissing(context, request, assembled.blobs);
  return { kind: 'completed', record: ending.record };
}

/** A new version expects the record that was read, or two concurrent completions would each add one. */
async function checkCompletion(
  context: ObjectContext,
  { bucket, conditions, replica }: CompleteUploadRequest,
  current: Versioned<ObjectRecord> | undefined,
  chosen: readonly Versioned<PartRecord>[],
): Promise<CommitDecision | { readonly kind: 'source-changed' }> {
  // A recovery completes a reopened upload as a replica. Its parts may be all that is left of the object.
  const sources = replica === undefined ? chosen.flatMap(({ record }) => record.rewrites ?? []) : [];
  const replacesAny = unconditional(conditions) && versioningOf(context, bucket) === undefined;
  if (replacesAny && sources.length === 0) return UNCONDITIONAL;
  const decision = await checkPreconditionsOn(conditions, current);
  if (decision.kind === 'refused' || sources.length === 0) return decision;
  const fingerprint = current && fingerprintOf(current.record);
  return sources.every((source) => source === fingerprint) ? decision : { kind: 'source-changed' };
}

/** Each step over 10,000 parts takes tens of milliseconds. */
async function yieldIfMany(parts: readonly unknown[]): Promise<void> {
  if (parts.length > LIST_PARTS_MAX) await nextTurn();
}

/** The upload is gone: either this very completion has happened already, or another request ended it. */
async function completedBefore(
  context: ObjectContext,
  request: CompleteUploadRequest,
): Promise<CompleteUploadOutcome> {
  const { replica } = request;
  const version = replica?.versionId === undefined ? {} : { versionId: versionName(replica) };
  const found = await findRecord(context, { ...request, ...version });
  if ('kind' in found) return { kind: found.kind === 'no-such-bucket' ? found.kind : 'no-such-upload' };
  if (found.record.upload !== request.uploadId) return { kind: 'no-such-upload' };
  return { kind: 'completed', record: found.record };
}

async function assemble(
  context: ObjectContext,
  request: Completion,
  upload: UploadRecord,
  uploaded: readonly Versioned<PartRecord>[],
): Promise<ObjectRecord | Refusal> {
  const refusal = await keyRefusalOf(context, upload, request);
  if (refusal !== undefined) return refusal;
  const chosen = chooseParts(
    request.parts,
    uploaded.map(({ record }) => record),
    upload.checksum,
  );
  if (chosen.kind !== 'chosen') return chosen;
  const { parts, sizeBytes } = chosen;
  if (request.sizeBytes !== undefined && request.sizeBytes !== sizeBytes)
    return { kind: 'size-mismatch', sizeBytes };
  const plan = planOf(request, upload);
  if (plan !== undefined && 'kind' in plan) return plan;
  await yieldIfMany(parts);
  const checksum = plan === undefined ? undefined : await checksumOfParts(plan, parts);
  await yieldIfMany(parts);
  // A claimed checksum cannot be verified if the upload keeps no such checksum.
  if (request.checksum !== undefined && checksum !== undefined) {
    const { algorithm, digest } = request.checksum;
    if (!sameChecksum(digest, checksum)) return { kind: 'checksum-mismatch', algorithm };
  }
  const modified = new Date(context.clock.nowMs()).toISOString();
  const made = assembledObject({ upload, parts, plan, checksum, modified, request: request.requestId });
  return asRequested(context, request, made);
}

/** Applies the MD5 or the fields of a replica. An object with the ETag of a single PUT has no parts. */
function asRequested(context: ObjectContext, request: Completion, made: ObjectRecord): ObjectRecord {
  const { hashed } = request;
  const own = hashed && haveSameOrigins(hashed.blobs, made.blobs) ? { ...made, etag: hashed.etag } : made;
  const version = replicaOf(context, request);
  const record = version === undefined ? own : retained(context, request, { ...own, ...version });
  const { parts: _parts, ...whole } = record;
  return record.etag.includes('-') ? record : whole;
}

/** AWS encrypts the checksums of parts with the upload's key, and so requires the key if there are any. */
async function keyRefusalOf(
  { kmsSecrets }: ObjectContext,
  upload: UploadRecord,
  request: CompleteUploadRequest,
): Promise<KeyRefusal | undefined> {
  if (upload.checksum === undefined || upload.customerKey === undefined) return undefined;
  const unlocked = await unlockObject(kmsSecrets, upload, request);
  return isKeyRefusal(unlocked) ? unlocked : undefined;
}

/** Uses the checksum settings of the upload, or those of the completion request if the upload has none. */
function planOf(
  { checksum, checksumType }: CompleteUploadRequest,
  upload: UploadRecord,
): ChecksumPlan | undefined | Refusal {
  if (upload.checksum === undefined) {
    if (checksum === undefined) return undefined;
    return { algorithm: checksum.algorithm, type: checksumType ?? 'COMPOSITE' };
  }
  const { algorithm: expected, type } = upload.checksum;
  if (checksumType !== undefined && checksumType !== type)
    return { kind: 'checksum-type-differs', expected: type };
  if (checksum !== undefined && checksum.algorithm !== expected)
    return { kind: 'checksum-differs', expected, actual: checksum.algorithm };
  return upload.checksum;
}

type PartsRefusal = Extract<
  CompleteUploadOutcome,
  {
    readonly kind:
      | 'no-parts'
      | 'invalid-part-order'
      | 'invalid-part'
      | 'part-checksum-missing'
      | 'part-checksum-foreign'
      | 'too-small';
  }
>;

interface ChosenParts {
  readonly kind: 'chosen';
  readonly parts: readonly PartRecord[];
  readonly sizeBytes: number;
}

/** Validates the client's list against the uploaded parts. An empty list selects all of them. */
function chooseParts(
  listed: readonly CompletedPart[],
  uploaded: readonly PartRecord[],
  plan?: ChecksumPlan,
): ChosenParts | PartsRefusal {
  if (listed.some((part, index) => index > 0 && part.number <= (listed[index - 1]?.number ?? 0)))
    return { kind: 'invalid-part-order' };
  const parts = listed.length === 0 ? uploaded : matchParts(listed, uploaded, plan);
  if ('kind' in parts) return parts;
  if (parts.length === 0) return { kind: 'no-parts' };
  const small = parts.slice(0, -1).find((part) => part.size < PART_BYTES_MIN);
  if (small !== undefined)
    return { kind: 'too-small', number: small.number, sizeBytes: small.size, etag: small.etag };
  return { kind: 'chosen', parts, sizeBytes: parts.reduce((sum, part) => sum + part.size, 0) };
}

function matchParts(
  listed: readonly CompletedPart[],
  uploaded: readonly PartRecord[],
  plan: ChecksumPlan | undefined,
): readonly PartRecord[] | PartsRefusal {
  const byNumber = new Map(uploaded.map((part) => [part.number, part]));
  const parts: PartRecord[] = [];
  for (const claim of listed) {
    const refusal = plan && judgeChecksum(claim, plan);
    if (refusal !== undefined) return refusal;
    const part = byNumber.get(claim.number);
    if (part === undefined || !matches(claim, part)) return { kind: 'invalid-part', number: claim.number };
    parts.push(part);
  }
  return parts;
}

/** For a composite checksum, the request must list the checksum of each part. */
function judgeChecksum({ number, checksum }: CompletedPart, plan: ChecksumPlan): PartsRefusal | undefined {
  if (checksum === undefined)
    return plan.type === 'COMPOSITE'
      ? { kind: 'part-checksum-missing', number, algorithm: plan.algorithm }
      : undefined;
  if (checksum.algorithm === plan.algorithm) return undefined;
  return { kind: 'part-checksum-foreign', number, algorithm: checksum.algorithm };
}

function matches({ etag, checksum }: CompletedPart, part: PartRecord): boolean {
  if (etag.toLowerCase() !== part.etag) return false;
  return checksum === undefined || part.checksums?.[checksum.algorithm] === checksum.digest;
}

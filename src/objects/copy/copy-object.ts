// Implements CopyObject. Unless encryption or a stronger storage class requires `copyThrough`, the copy is by
// reference: the new record names the blobs of the source, and no data moves. If its class has another
// layout, the re-encoder then gives it blobs of its own. A copy that destroys other bytes first reads its
// source (commit/replacement-check.ts).
//
// The commit has the condition that the source is unchanged, so its blobs cannot have been reclaimed or
// moved. A copy onto itself commits only over the object that it read (commit/rewrite-source.ts), whether or
// not it moves data. If another request has changed the object, the copy starts again.

import { assert } from '../../base/core/assert.ts';
import { createDigest } from '../../base/platform/digests.ts';
import { journalMissing, missingShardsOf } from '../write/after-write.ts';
import {
  tryCommit,
  checkPreconditions,
  checkPreconditionsOn,
  type CommitDecision,
} from '../commit/commit-object.ts';
import { addressOf, type FoundRecord } from '../read/find-record.ts';
import { versioningOf } from '../commit/next-version.ts';
import { ReplacementCheck } from '../commit/replacement-check.ts';
import { retryWhileRaced } from '../commit/retry-commit.ts';
import { isOntoItself, requiredFingerprint } from '../commit/rewrite-source.ts';
import { findSource, openSource, waitForLeases } from '../read/read-source.ts';
import { versionName } from '../../metadata/subjects.ts';
import { originOf } from '../../contracts/blob-origin.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import { isSnapshotBucket } from '../../contracts/snapshot-buckets.ts';
import { releaseBody, type DigestAlgorithm } from '../../base/core/body.ts';
import type { CopyOutcome, CopyRequest, CopySource, SourceRefusal } from '../multipart-store.ts';
import type { ObjectContext } from '../object-context.ts';
import { putObject } from '../write/put-object.ts';
import { rewriteObject } from './rewrite-object.ts';
import type { PutRequest } from '../object-store.ts';
import { CrcCombination, isCrcAlgorithm } from '../../base/core/crc-combine.ts';
import { wantedLayout } from '../../storage/placement/wanted-layout.ts';

/** Each try reads and stores the whole object. */
const REWRITE_TRIES_MAX = 3;

/** The checksums of the copy, and the source they belong to. */
interface ComputedChecksums {
  readonly source: ObjectRecord;
  readonly checksums: Checksums;
}

type Attempt = CopyOutcome | { readonly kind: 'raced' };

export async function copyObject(
  context: ObjectContext,
  request: CopyRequest,
  signal: AbortSignal,
): Promise<CopyOutcome> {
  if (isPointless(context, request)) return { kind: 'pointless' };
  let computed: ComputedChecksums | undefined;
  const check = new ReplacementCheck(context, request, { ...request.source, signal });
  const copyBytes = (): Promise<CopyOutcome> => copyThrough(context, request, signal, { keepsEtag: true });
  return retryWhileRaced<CopyOutcome>(context, request.conditions, async () => {
    const source = await findSource(context, request.source);
    if ('kind' in source) return source;
    // A copy by reference would keep the KMS key of the source.
    if (source.record.kms !== undefined) return copyThrough(context, request, signal);
    if (needsMoreParity(context, request, source.record)) return copyBytes();
    const { checksum } = request;
    if (lacks(source.record, checksum) && !belongsTo(computed, source.record)) {
      const result = await computeChecksum(context, request.source, checksum, signal);
      if ('kind' in result) return result;
      computed = result;
      check.noteRead(result.source.blobs);
      return { kind: 'raced' };
    }
    // A source that changes during every read, or during every wait, could never be copied by reference.
    if (check.isDue(source.record)) {
      if (check.hasRead) return copyBytes();
      const decision = await checkTarget(context, request, source);
      if (decision.kind === 'refused') return { kind: decision.verdict };
      const hasPassed = await check.passes(source, () => isUnchanged(context, request, source));
      if (!hasPassed) return { kind: 'raced' };
    }
    if (await changesWhileLeasesEnd(context, request, source)) return copyBytes();
    return tryToCopy(context, request, source, { computed, check });
  });
}

/**
 * A new object must not be acknowledged with the protection of a weaker class. An object that changes its own
 * class keeps its protection until it has moved, as after a transition.
 */
function needsMoreParity({ rules }: ObjectContext, request: CopyRequest, source: ObjectRecord): boolean {
  if (isOntoItself(request, request.source)) return false;
  const { name, m } = wantedLayout(rules, request.properties?.storageClass);
  return name !== wantedLayout(rules, source.storageClass).name && source.blobs.some((blob) => blob.m < m);
}

/** Waits until no node can serve an older source under a read lease. */
async function changesWhileLeasesEnd(
  context: ObjectContext,
  request: CopyRequest,
  source: FoundRecord,
): Promise<boolean> {
  const waiting = isOntoItself(request, request.source) ? undefined : waitForLeases(context, request.source);
  if (waiting === undefined) return false;
  await waiting;
  return !isUnchanged(context, request, source);
}

async function tryToCopy(
  context: ObjectContext,
  request: CopyRequest,
  source: FoundRecord,
  { computed, check }: { readonly computed: ComputedChecksums | undefined; readonly check: ReplacementCheck },
): Promise<Attempt> {
  const decision = await checkTarget(context, request, source);
  if (decision.kind === 'refused') return { kind: decision.verdict };
  const record = copyOf(context, request, source.record, computed);
  const condition = (): boolean => isUnchanged(context, request, source) && !check.isDue(source.record);
  const target = { ...request, note: { kind: 'copied' }, condition, shardsNeeded: 'readable' } as const;
  const ending = await tryCommit(context, target, record, decision);
  if (ending.kind !== 'committed') return ending;
  journalMissing(context, request, record.blobs);
  const missingShards = missingShardsOf(record.blobs);
  return { kind: 'copied', record: ending.record, source: source.record, missingShards };
}

function isUnchanged({ metadata }: ObjectContext, request: CopyRequest, source: FoundRecord): boolean {
  const { bucket, key } = request.source;
  if (isSnapshotBucket(bucket))
    return metadata.snapshots.isUnchanged(
      { snapshot: bucket.snapshot, bucketId: bucket.id, key },
      source.revision,
    );
  const archivedAs = source.isCurrent ? undefined : versionName(source.record);
  return metadata.objects.isUnchanged(addressOf(request.source), source.revision, archivedAs);
}

async function checkTarget(
  context: ObjectContext,
  request: CopyRequest,
  source: FoundRecord,
): Promise<CommitDecision> {
  const isCurrent = isOntoItself(request, request.source) && source.isCurrent;
  return isCurrent ? checkPreconditionsOn(request.conditions, source) : checkPreconditions(context, request);
}

/** Copying an older version onto its own key restores that version, so it is not pointless. */
function isPointless(context: ObjectContext, request: CopyRequest): boolean {
  const { replace, checksum, tags, properties, source, bucket } = request;
  const changes = [replace, checksum, tags, properties?.customerKey, properties?.websiteRedirect];
  const restores = source.versionId !== undefined && versioningOf(context, bucket) !== undefined;
  const namesStorage = request.namesStorage === true;
  return (
    isOntoItself(request, request.source) &&
    !restores &&
    !namesStorage &&
    changes.every((change) => change === undefined)
  );
}

function copyOf(
  context: ObjectContext,
  request: CopyRequest,
  source: ObjectRecord,
  computed: ComputedChecksums | undefined,
): ObjectRecord {
  // Omits the upload id, so that a repeated completion does not match the copy, and all source-specific
  // fields.
  const { v, size, etag, headers, meta, blobs } = source;
  const checksums = lacks(source, request.checksum) ? computed?.checksums : inheritedChecksums(source);
  const parts = partsOfCopy(source, algorithmOf(checksums));
  const tags = request.tags ?? source.tags;
  return {
    v,
    size,
    etag,
    headers,
    meta,
    ...(checksums && { checksums }),
    ...request.replace,
    ...request.properties,
    ...(tags && { tags }),
    blobs,
    ...(parts && { parts }),
    modified: new Date(context.clock.nowMs()).toISOString(),
    request: request.requestId,
  };
}

/** Whether the source must be read to compute the requested checksum. */
function lacks(record: ObjectRecord, asked: DigestAlgorithm | undefined): asked is DigestAlgorithm {
  return asked !== undefined && !hasFullChecksum(inheritedChecksums(record), asked);
}

function belongsTo(computed: ComputedChecksums | undefined, record: ObjectRecord): boolean {
  return computed?.source.etag === record.etag && writesOf(computed.source) === writesOf(record);
}

/** Identifies a body. It differs between two writes, and does not change when the body is re-encoded. */
export function writesOf(record: ObjectRecord): string {
  return record.blobs.map(originOf).join();
}

/** This may take long, so the caller reads the record again afterwards. */
async function computeChecksum(
  context: ObjectContext,
  source: CopySource,
  algorithm: DigestAlgorithm,
  signal: AbortSignal,
): Promise<ComputedChecksums | SourceRefusal> {
  const digest = await createDigest(algorithm);
  const opened = await openSource<never>(context, source, () => undefined);
  if (opened.kind !== 'open') return opened;
  for await (const chunk of opened.body.bytes) {
    signal.throwIfAborted();
    digest.update(chunk);
  }
  return { source: opened.record, checksums: { [algorithm]: digest.finish().toString('base64') } };
}

/**
 * Copies the data: it is read, decrypted, encrypted as requested and stored. This is needed when a customer
 * key is involved or the source uses a KMS key, because a copy by reference would keep the key of the source.
 */
export async function copyThrough(
  context: ObjectContext,
  request: CopyRequest,
  signal: AbortSignal,
  { keepsEtag = false } = {},
): Promise<CopyOutcome> {
  for (let tries = 0; tries < REWRITE_TRIES_MAX; tries += 1) {
    signal.throwIfAborted();
    const outcome = await tryToCopyThrough(context, request, signal, keepsEtag);
    if (outcome.kind !== 'source-changed') return outcome;
  }
  return { kind: 'source-changed' };
}

async function tryToCopyThrough(
  context: ObjectContext,
  request: CopyRequest,
  signal: AbortSignal,
  keepsEtag: boolean,
): Promise<CopyOutcome> {
  const opened = await openSource<never>(context, request.source, () => undefined);
  if (opened.kind !== 'open') return opened;
  const body = { ...opened.body, announced: [], claims: () => [] };
  // Only with versioning enabled does the source remain, as a noncurrent version.
  const releasesSource =
    isOntoItself(request, request.source) && versioningOf(context, request.bucket) !== 'Enabled';
  const released = releasesSource ? opened.record.blobs : undefined;
  const fingerprint = requiredFingerprint(context, request, request.source, opened);
  // The source may have changed. The ETag of an object with its own key is no MD5.
  const inherits = keepsEtag && opened.record.kms === undefined;
  const inherited = inherits && { inherited: inheritedFrom(request, opened.record) };
  const write = { ...putOf(request, opened.record), ...inherited };
  const writing =
    released === undefined && fingerprint === undefined
      ? putObject(context, write, body, signal)
      : rewriteObject(context, write, { body, signal, released, fingerprint });
  const outcome = await writing.finally(() => releaseBody(opened.body));
  assert(outcome.kind !== 'versioned', 'a copy is no append');
  if (outcome.kind === 'conflict' && fingerprint !== undefined) return { kind: 'source-changed' };
  if (outcome.kind !== 'stored') return outcome;
  const { record, missingShards } = outcome;
  return { kind: 'copied', record, source: opened.record, missingShards };
}

/**
 * Gives a copy that has its own bytes the ETag, checksums and parts that a copy by reference has. A checksum
 * that the source lacks is computed with the copy.
 */
function inheritedFrom(
  { checksum }: CopyRequest,
  source: ObjectRecord,
): NonNullable<PutRequest['inherited']> {
  const isComputed = lacks(source, checksum);
  const checksums = isComputed ? undefined : inheritedChecksums(source);
  const parts = partsOfCopy(source, isComputed ? checksum : algorithmOf(checksums));
  return { etag: source.etag, ...(checksums && { checksums }), ...(parts && { parts }) };
}

function putOf(request: CopyRequest, source: ObjectRecord): PutRequest {
  const { bucket, key, conditions, requestId, caller, customerKey } = request;
  const { headers, meta } = request.replace ?? source;
  const tags = request.tags ?? source.tags;
  const checksum = request.checksum ?? algorithmOf(source.checksums);
  return {
    bucket,
    key,
    conditions,
    headers,
    meta,
    properties: { ...request.properties, ...(tags && { tags }) },
    ...(customerKey && { customerKey }),
    ...(checksum && { checksum }),
    note: { kind: 'copied' },
    caller,
    requestId,
  };
}

type Checksums = ObjectRecord['checksums'];

/**
 * The checksums of a copy that shares the blobs of its source.
 *
 * AWS gives every copy a full-object checksum. For a CRC it follows from the CRCs of the parts. Any other
 * algorithm needs all bytes, so the copy keeps a composite checksum unless the request names an algorithm.
 */
function inheritedChecksums({ checksums, parts }: ObjectRecord): Checksums {
  const algorithm = algorithmOf(checksums);
  if (algorithm === undefined || parts === undefined) return checksums;
  if (!isCrcAlgorithm(algorithm) || hasFullChecksum(checksums, algorithm)) return checksums;
  const whole = new CrcCombination(algorithm);
  for (const { checksum, size } of parts) {
    if (checksum === undefined) return checksums;
    whole.append(Buffer.from(checksum, 'base64'), size);
  }
  return { [algorithm]: whole.finish().toString('base64') };
}

/** A composite checksum ends in a hyphen and the number of parts. */
function hasFullChecksum(checksums: Checksums, algorithm: DigestAlgorithm): boolean {
  return checksums?.[algorithm]?.includes('-') === false;
}

/** The parts of a copy whose checksum is of `algorithm`. A part's checksum must be of the same one. */
function partsOfCopy(source: ObjectRecord, algorithm: DigestAlgorithm | undefined): ObjectRecord['parts'] {
  if (algorithm === algorithmOf(source.checksums)) return source.parts;
  return source.parts?.map(({ number, size }) => ({ number, size }));
}

function algorithmOf(checksums: Checksums): DigestAlgorithm | undefined {
  return (Object.keys(checksums ?? {}) as DigestAlgorithm[])[0];
}

// CopyObject by reference: the new record names the blobs of the source, no byte is moved.
//
// The commit has the condition that the source is unchanged, so its blobs cannot have been reclaimed or
// moved. An object copied onto itself is committed by compare-and-set on what was read, so that a PUT in
// between is not undone.

import { createDigest } from '../../platform/digests.ts';
import { hasFullChecksum, inheritedChecksums, partsOfCopy } from './copy-checksums.ts';
import { copyThrough } from './copy-through.ts';
import { journalMissing, missingShardsOf } from '../write/after-write.ts';
import { commitOnce, decideCommit, evaluateCommit, type CommitDecision } from '../commit/commit-object.ts';
import { addressOf, type FoundRecord } from '../read/find-record.ts';
import { versioningOf } from '../commit/next-version.ts';
import { retryCommit } from '../commit/retry-commit.ts';
import { findSource, openSource } from '../read/read-source.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import type { DigestAlgorithm } from '../../core/body.ts';
import type { CopyOutcome, CopyRequest, CopySource, SourceRefusal } from '../multipart/multipart-store.ts';
import type { ObjectContext } from '../object-context.ts';

/** The checksums of the copy, and the source they belong to. */
interface Checksums {
  readonly etag: string;
  readonly blobs: string;
  readonly checksums: ObjectRecord['checksums'];
}

type Attempt = CopyOutcome | { readonly kind: 'raced' };

export async function copyObject(
  context: ObjectContext,
  request: CopyRequest,
  signal: AbortSignal,
): Promise<CopyOutcome> {
  if (isPointless(context, request)) return { kind: 'pointless' };
  let computed: Checksums | undefined;
  return retryCommit<CopyOutcome>(context, request.conditions, async () => {
    const source = await findSource(context, request.source);
    if ('kind' in source) return source;
    // A reference would be to bytes under a key that the copy is not to have.
    if (source.record.kms !== undefined) return copyThrough(context, request, signal);
    const { checksum } = request;
    if (lacks(source.record, checksum) && !belongsTo(computed, source.record)) {
      const result = await computeChecksum(context, request.source, checksum, signal);
      if ('kind' in result) return result;
      computed = result;
      return { kind: 'raced' };
    }
    return tryToCopy(context, request, source, computed);
  });
}

async function tryToCopy(
  context: ObjectContext,
  request: CopyRequest,
  source: FoundRecord,
  computed: Checksums | undefined,
): Promise<Attempt> {
  const decision = await decide(context, request, source);
  if (decision.kind === 'refused') return { kind: decision.verdict };
  const record = copyOf(context, request, source.record, computed);
  const archivedAs = source.isCurrent ? undefined : versionName(source.record);
  const condition = (): boolean =>
    context.metadata.objects.isUnchanged(addressOf(request.source), source.revision, archivedAs);
  const target = { ...request, note: { kind: 'copied' }, condition } as const;
  const ending = await commitOnce(context, target, record, decision);
  if (ending.kind !== 'committed') return ending;
  journalMissing(context, request, record.blobs);
  const missingShards = missingShardsOf(record.blobs);
  return { kind: 'copied', record: ending.record, source: source.record, missingShards };
}

async function decide(
  context: ObjectContext,
  request: CopyRequest,
  source: FoundRecord,
): Promise<CommitDecision> {
  const isCurrent = isOntoItself(request) && source.isCurrent;
  return isCurrent ? evaluateCommit(request.conditions, source) : decideCommit(context, request);
}

/** An older version that is copied onto its key is restored by that. */
function isPointless(context: ObjectContext, request: CopyRequest): boolean {
  const { replace, checksum, tags, properties, source, bucket } = request;
  const { storageClass, websiteRedirect } = properties ?? {};
  const changes = [replace, checksum, tags, properties?.customerKey, storageClass, websiteRedirect];
  const restores = source.versionId !== undefined && versioningOf(context, bucket) !== undefined;
  const enciphers = request.namesEncryption === true;
  return isOntoItself(request) && !restores && !enciphers && changes.every((change) => change === undefined);
}

function isOntoItself({ bucket, key, source }: CopyRequest): boolean {
  return source.bucket.id === bucket.id && source.key === key;
}

function copyOf(
  context: ObjectContext,
  request: CopyRequest,
  source: ObjectRecord,
  computed: Checksums | undefined,
): ObjectRecord {
  // Not the upload (repeating its completion must not find the copy), and nothing that is of the source
  // alone.
  const { v, size, etag, headers, meta, blobs } = source;
  const checksums = lacks(source, request.checksum) ? computed?.checksums : inheritedChecksums(source);
  const parts = partsOfCopy(source, checksums);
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

/** Whether the source has to be read for the checksum that is asked for. */
function lacks(record: ObjectRecord, asked: DigestAlgorithm | undefined): asked is DigestAlgorithm {
  return asked !== undefined && !hasFullChecksum(inheritedChecksums(record), asked);
}

function belongsTo(computed: Checksums | undefined, record: ObjectRecord): boolean {
  return computed?.etag === record.etag && computed.blobs === writesOf(record);
}

/** Tells bodies apart: those of two writes never have the same. */
export function writesOf(record: ObjectRecord): string {
  return record.blobs.map((blob) => blob.write).join();
}

/** Reads the whole source. This may take long, so the caller reads the record again afterwards. */
async function computeChecksum(
  context: ObjectContext,
  source: CopySource,
  algorithm: DigestAlgorithm,
  signal: AbortSignal,
): Promise<Checksums | SourceRefusal> {
  const opened = await openSource<never>(context, source, () => undefined);
  if (opened.kind !== 'open') return opened;
  const digest = await createDigest(algorithm);
  for await (const chunk of opened.body.bytes) {
    signal.throwIfAborted();
    digest.update(chunk);
  }
  const { record } = opened;
  const checksums = { [algorithm]: digest.finish().toString('base64') };
  return { etag: record.etag, blobs: writesOf(record), checksums };
}

// Looks up the source of a copy, evaluates its preconditions and opens it.

import { evaluateReadConditions } from '../conditions.ts';
import { isKeyRefusal, unlockObject } from '../customer-key.ts';
import { findRecord, readAddressOf, type FoundRecord } from './find-record.ts';
import { FollowedBlobs } from './followed-blobs.ts';
import { openRange } from './open-range.ts';
import { ReadAttempts } from './read-attempts.ts';
import { copyBytes } from '../transfer-memory.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import type { ByteRange, OutgoingBody } from '../../base/core/body.ts';
import type { CopySource, SourceRefusal } from '../multipart-store.ts';
import type { ObjectContext } from '../object-context.ts';

/** Finds the record to copy. For a copy, "not modified" is a failed precondition. */
export async function findSource(
  context: ObjectContext,
  source: CopySource,
): Promise<FoundRecord | SourceRefusal> {
  const found = await findRecord(context, source);
  if ('kind' in found) return { kind: 'source', refusal: found };
  const unlocked = await unlockObject(context.kmsSecrets, found.record, source);
  if (isKeyRefusal(unlocked)) return { kind: 'source', refusal: unlocked };
  if (evaluateReadConditions(source.conditions, found.record) !== 'proceed')
    return { kind: 'source', refusal: { kind: 'precondition-failed' } };
  return found;
}

/**
 * Called after `findSource`. A copy shows a recent change of its source to everybody who reads the
 * destination, so it waits until no node can serve the old source under a read lease. Returns undefined if
 * none can.
 */
export function waitForLeases(
  { delays }: ObjectContext,
  { bucket, key }: CopySource,
): Promise<void> | undefined {
  return delays?.wait({ bucket: bucket.name, keys: [key] });
}

export interface OpenSource {
  readonly kind: 'open';
  readonly record: ObjectRecord;
  /** False for an archived version. */
  readonly isCurrent: boolean;
  readonly body: OutgoingBody;
}

/**
 * Opens the range that the source names, or all of it. `accept` may refuse a length before a shard is
 * touched.
 */
export async function openSource<R extends { readonly kind: string }>(
  context: ObjectContext,
  source: CopySource,
  accept: (lengthBytes: number) => R | undefined,
): Promise<OpenSource | SourceRefusal | R> {
  const attempts = new ReadAttempts(context.shards);
  for (;;) {
    const found = await findSource(context, source);
    if ('kind' in found) return found;
    await waitForLeases(context, source);
    const { record } = found;
    const range: ByteRange = source.range ?? { start: 0, end: record.size };
    if (range.end > record.size)
      return { kind: 'source', refusal: { kind: 'invalid-range', sizeBytes: record.size } };
    const lengthBytes = range.end - range.start;
    const refusal = accept(lengthBytes);
    if (refusal !== undefined) return refusal;
    const cipher = await unlockObject(context.kmsSecrets, record, source);
    if (isKeyRefusal(cipher)) return { kind: 'source', refusal: cipher };
    await source.admission?.reserveUpload(copyBytes(lengthBytes), lengthBytes);
    const followed = new FollowedBlobs(context, readAddressOf(source), found);
    const opened = await openRange(context, record.blobs, range, followed).catch((error: unknown) =>
      attempts.afterFailure(error, record),
    );
    if (opened === undefined) continue;
    if (opened.kind === 'gone') {
      await attempts.afterGone(found, 'the source');
      continue;
    }
    const body = opened.read(cipher);
    return { kind: 'open', record, isCurrent: found.isCurrent, body: source.pace?.(body) ?? body };
  }
}

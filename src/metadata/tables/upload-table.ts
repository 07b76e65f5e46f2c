// Reads, lists and commits multipart uploads and their parts.
//
// Invariants:
//   U1. Uploads and parts are committed to the metadata stream, whose sequence orders a part against the
//       completion or abort of its upload. A part that comes after the end of its upload is never listed, and
//       its blob is reclaimed.
//   U2. Every view removes the parts of an upload in the same transaction as the upload. Their blobs enter
//       the reclaim queue, unless the completed object or another record references them.
//   U3. A listing waits for a read barrier, and has the same order as in AWS S3.
//
// A malformed upload id is treated as an unknown upload, and never becomes part of a subject.

import type { PartRecord, UploadRecord } from '../../contracts/records.ts';
import { assert } from '../../base/core/assert.ts';
import { PredastoreError, undefinedOn } from '../../base/core/errors.ts';
import { LIST_PARTS_MAX, METADATA_RETRY_TIMEOUT_MS } from '../../base/core/limits.ts';
import { nextTurn } from '../../base/platform/clock.ts';
import type { CommitOutcome, Expectation, Versioned, ViewCondition } from '../records/commits.ts';
import { decoded, decodePart, decodeUpload, encodeRecord } from '../records/record-codec.ts';
import { isUploadId, partSubject, uploadSubject } from '../subjects.ts';
import {
  scanParts,
  scanUploads,
  type PartPage,
  type UploadAddress,
  type UploadPage,
  type UploadQuery,
} from '../view/upload-listing.ts';
import { ROW_KEY_BYTES_MAX, uploadRowKey } from '../rows/view-rows.ts';
import type { TableParts } from './table-parts.ts';

export type UploadTable = ReturnType<typeof uploadTable>;

export function uploadTable(parts: TableParts) {
  const { log, view, readCurrent, catchUp } = parts;
  /** Absence is proven, as for objects. */
  const get = async (address: UploadAddress): Promise<Versioned<UploadRecord> | undefined> =>
    isUploadId(address.uploadId) ? decoded(await readCurrent(subjectOf(address)), decodeUpload) : undefined;
  return {
    get,

    create: (bucketId: string, record: UploadRecord): Promise<CommitOutcome> => {
      const { id, key } = record;
      if (uploadRowKey(bucketId, Buffer.from(key), id).length > ROW_KEY_BYTES_MAX)
        throw new PredastoreError('internal', 'a key with that many zero bytes cannot be uploaded in parts');
      const subject = uploadSubject(bucketId, id, key);
      return log.commit({ subject, record: encodeRecord(record), expected: 'absent' });
    },

    /** Ends an upload (completed or aborted). `conflict` when it is already gone. */
    remove: async (address: UploadAddress, expected: Expectation): Promise<CommitOutcome> => {
      assert(expected !== 'absent', 'what is absent cannot be removed');
      // An upload is written once, so any other revision means that it is gone.
      const revision = expected === 'any' ? (await get(address))?.revision : expected.revision;
      if (revision === undefined || !isUploadId(address.uploadId)) return { kind: 'conflict' };
      return log.commit({ subject: subjectOf(address), record: undefined, expected: { revision } });
    },

    list: async (query: UploadQuery): Promise<UploadPage> => {
      await catchUp();
      return view.read((tables) => scanUploads(tables, query));
    },

    /** Like `list`, from the local view without a barrier. */
    viewed: (query: UploadQuery): UploadPage => view.read((tables) => scanUploads(tables, query)),

    /** The last writer of a part number wins. */
    putPart: (
      { bucketId, uploadId }: UploadAddress,
      record: PartRecord,
      condition?: ViewCondition,
    ): Promise<CommitOutcome> => {
      const subject = partSubject(bucketId, uploadId, record.number);
      return log.commit({ subject, record: encodeRecord(record), expected: 'any', condition });
    },

    /** A part as the local view has it, without a barrier. */
    viewedPart: (address: UploadAddress, number: number): PartRecord | undefined =>
      viewedPart(parts, address, number),

    /** Whether the upload is still open in the local view, and none of these parts was replaced. */
    isUnchanged: (address: UploadAddress, uploaded: readonly Versioned<PartRecord>[]): boolean =>
      isUnchanged(parts, address, uploaded),

    /**
     * Whether the upload was still open at the stream position of a part's commit. It waits for the view, or
     * else asks the leader.
     */
    wasOpenAt: (address: UploadAddress, revision: number): Promise<boolean> =>
      isUploadId(address.uploadId) ? wasOpenAt(parts, address, revision) : Promise.resolve(false),

    /** Parts with a number above `after`, at most `limit`, after a barrier. */
    parts: async (address: UploadAddress, after: number, limit: number): Promise<PartPage> => {
      if (!isUploadId(address.uploadId)) return { parts: [], truncated: false };
      await catchUpUpload(parts, address.uploadId);
      return readParts(parts, address, after, limit);
    },
  };
}

/** Passes a barrier, and waits until the rows of this upload are written. Others may still be in memory. */
async function catchUpUpload({ log, uploadFeed: feed }: TableParts, uploadId: string): Promise<void> {
  await feed.reachWritten(await log.readCurrent(() => Math.min(feed.lastChange(uploadId), feed.position)));
}

function viewedPart(
  { peek }: TableParts,
  { bucketId, uploadId }: UploadAddress,
  number: number,
): PartRecord | undefined {
  // A corrupt part must remain replaceable.
  return undefinedOn(
    'metadata-corrupt',
    () => decoded(peek(partSubject(bucketId, uploadId, number)), decodePart)?.record,
  );
}

/** The position that the view had reached when it gave a part. */
const readAt = new WeakMap<Versioned<PartRecord>, number>();

/** Other work gets a turn after each page. */
async function readParts(
  { view }: TableParts,
  address: UploadAddress,
  after: number,
  limit: number,
): Promise<PartPage> {
  const parts: Versioned<PartRecord>[] = [];
  for (;;) {
    const { safe } = view.position;
    const from = parts.at(-1)?.record.number ?? after;
    const count = Math.min(limit - parts.length, LIST_PARTS_MAX);
    const page = view.read((tables) => scanParts(tables, address, from, count));
    for (const part of page.parts) readAt.set(part, safe);
    parts.push(...page.parts);
    if (!page.truncated || parts.length >= limit) return { parts, truncated: page.truncated };
    await nextTurn();
  }
}

/**
 * Looking up 10,000 parts takes hundreds of milliseconds, so it is done only if a part came after they were
 * read.
 */
function isUnchanged(
  { peek, uploadFeed }: TableParts,
  address: UploadAddress,
  uploaded: readonly Versioned<PartRecord>[],
): boolean {
  const { bucketId, uploadId } = address;
  if (peek(subjectOf(address)) === undefined) return false;
  const changedAt = uploadFeed.lastChange(uploadId);
  return uploaded.every(
    (part) =>
      changedAt <= (readAt.get(part) ?? -1) ||
      peek(partSubject(bucketId, uploadId, part.record.number))?.revision === part.revision,
  );
}

async function wasOpenAt(
  { log, view, delivered, catchUp }: TableParts,
  address: UploadAddress,
  revision: number,
): Promise<boolean> {
  const subject = subjectOf(address);
  const isInView = (): boolean => view.recordAt(subject) !== undefined;
  const isDelivered = await delivered.reached(revision, METADATA_RETRY_TIMEOUT_MS);
  const end = view.decoded.uploadEnd(address.uploadId);
  if (end !== undefined) return end > revision;
  if (isDelivered && isInView()) return true;
  // The view is behind, or has forgotten the end: the last message is the upload's own, or its tombstone.
  const last = await log.last(subject);
  if (last === undefined) {
    // The upload never existed or was truncated from the stream, so the view decides.
    await catchUp();
    return isInView();
  }
  return last.payload.length > 0 ? last.sequence <= revision : last.sequence > revision;
}

function subjectOf({ bucketId, uploadId, key }: UploadAddress): string {
  return uploadSubject(bucketId, uploadId, key);
}

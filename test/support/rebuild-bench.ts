// Shard records, a backup and an empty view for the tests of the metadata rebuild.

import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach } from '@jest/globals';
import type { BlobRecord, BucketRecord, ObjectRecord } from '../../src/contracts/records.ts';
import { composeWriteId, nodeId, type WriteId } from '../../src/base/core/ids.ts';
import { verifyBackup, type VerifiedBackup } from '../../src/objects/recovery/backup-loader.ts';
import { rebuildMetadata, type RebuildReport } from '../../src/objects/recovery/metadata-rebuild.ts';
import { BackupDirectory } from '../../src/objects/recovery/backup-directory.ts';
import { EmbeddedRecordTable } from '../../src/objects/recovery/embedded-record-table.ts';
import { encodeObject, encodeRecord } from '../../src/metadata/records/record-codec.ts';
import {
  encodeEmbeddedRecord,
  embeddedBucketOf,
  type EmbeddedRecord,
} from '../../src/objects/write/embedded-record.ts';
import { bucketSubject, nodeSubject, objectSubject } from '../../src/metadata/subjects.ts';
import { View } from '../../src/metadata/view/view.ts';
import { systemClock } from '../../src/base/platform/clock.ts';
import { systemFiles } from '../../src/base/platform/files.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { memoryDirectory } from './memory-directory.ts';

export const NODES = [1, 2, 3].map(nodeId);
export const BUCKET: BucketRecord = {
  v: 1,
  id: 'b1',
  name: 'kept',
  account: '000000000001',
  region: 'r',
  created: '2026-01-01T00:00:00.000Z',
  state: 'active',
  public: false,
  declared: false,
};
let directory: string;
export let seals: EmbeddedRecordTable;
export let view: View;

/** Gives every test of the file an empty table and an empty view. */
export function useRebuildBench(): void {
  beforeEach(async () => {
    directory = await mkdtemp(join(memoryDirectory(), 'rebuild-'));
    seals = await EmbeddedRecordTable.open(join(directory, 'seals'));
    view = await View.open({ directory: join(directory, 'view'), clock: systemClock, logger: silentLogger });
  });
  afterEach(async () => {
    await seals.close();
    await view.close();
    await rm(directory, { recursive: true });
  });
}

export function blobAt(timeMs: number, salt = 0, size = 100_000): BlobRecord {
  const write = composeWriteId(timeMs, NODES[0]!, Buffer.alloc(8, salt));
  return { write, size, k: 2, m: 1, cell: 65_536, epoch: 1, nodes: NODES };
}

export function objectOf(blob: BlobRecord, more: Partial<ObjectRecord> = {}): ObjectRecord {
  const modified = new Date(Number.parseInt(blob.write.slice(0, 12), 16)).toISOString();
  const { size } = blob;
  return {
    v: 1,
    size,
    etag: blob.write,
    modified,
    headers: {},
    meta: {},
    blobs: [blob],
    request: 'q',
    ...more,
  };
}

export function found(
  write: WriteId,
  sealed: EmbeddedRecord,
  indices: readonly number[] = [0, 1, 2],
  nodes = NODES,
): void {
  const seal = encodeEmbeddedRecord(sealed);
  for (const index of indices) seals.add({ node: nodes[index]!, write, index, seal });
}

export function put(key: string, record: ObjectRecord, indices?: readonly number[], bucket = BUCKET): void {
  found(record.blobs[0]!.write, { bucket: bucket.id, key, in: embeddedBucketOf(bucket), record }, indices);
}

export function rebuild(completesUploads = false, asked = NODES): Promise<RebuildReport> {
  return rebuildMetadata({ seals, view, nodes: new Set(asked), completesUploads, nowMs: Date.now() });
}

export const recordOf = (subject) => {
  const found = view.recordAt(subject);
  return found && JSON.parse(found.record);
};

export function etagOf(key: string, bucketId = 'b1'): string | undefined {
  return recordOf(objectSubject(bucketId, key))?.etag;
}

export const COPIED_MS = 100_000_000;

/** What a copy has: made of a view of its own. */
export async function copyOf(
  records: readonly (readonly [string, Buffer])[],
  { stream = 'the lost stream', takenMs = COPIED_MS, supersedes = [] } = {},
): Promise<VerifiedBackup> {
  const source = await View.open({
    directory: join(directory, 'source'),
    clock: systemClock,
    logger: silentLogger,
  });
  await source.adopt(stream);
  const known: readonly (readonly [string, Buffer])[] = [
    [bucketSubject(BUCKET.name), encodeRecord({ ...BUCKET, settings: { tags: [{ Key: 'a', Value: 'b' }] } })],
    ...NODES.map(
      (id) =>
        [
          nodeSubject(id),
          encodeRecord({ v: 1, id, host: 'h', port: 1, peerId: 'p', startedAt: 's' }),
        ] as const,
    ),
    ...records,
  ];
  const messages = known.map(([subject, payload], at) => ({ subject, payload, sequence: at + 1 }));
  const batch = { messages, applied: 5_000, safe: 5_000 };
  source.decoded.anticipate(batch);
  await source.apply(batch);
  const snapshot = source.snapshot();
  const pace = (): Promise<void> => Promise.resolve();
  const shelf = new BackupDirectory(join(directory, 'copies'), systemFiles);
  const { path } = await shelf.add({ snapshot, node: NODES[0]!, takenMs, supersedes, pace });
  snapshot.close();
  await source.close();
  return verifyBackup(path);
}

export function copied(
  key: string,
  record: ObjectRecord,
  indices: readonly number[] = [0, 1, 2],
): readonly [string, Buffer] {
  put(key, record, indices);
  return [objectSubject('b1', key), encodeObject(record)];
}

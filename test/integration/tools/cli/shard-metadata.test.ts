// Metadata out of the shards of two stopped nodes on different machines: what one exports, the other rebuilds from.

import { createWriteStream } from 'node:fs';
import { mkdir, readFile, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { writeRecordFile } from '../../../../src/cluster/node-recovery/record-file.ts';
import {
  lacksDisk,
  rebuildView,
  shardsOf,
  type StoppedNode,
} from '../../../../src/cluster/node-recovery/shard-metadata.ts';
import type { BlobRecord, ObjectRecord } from '../../../../src/contracts/records.ts';
import { composeWriteId, nodeId } from '../../../../src/base/core/ids.ts';
import { dataDirectoryOf } from '../../../../src/storage/data-directory/data-directory.ts';
import { newEntry, writeDiskList } from '../../../../src/storage/disks/disk-records.ts';
import { encodeEmbeddedRecord, embeddedBucketOf } from '../../../../src/objects/write/embedded-record.ts';
import { parseSubject } from '../../../../src/metadata/subjects.ts';
import { View } from '../../../../src/metadata/view/view.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { someBucket } from '../../../support/sample-records.ts';
import { MASTER_KEY, hashOf, openStore, temporaryDirectory } from '../../../support/segment-stores.ts';

const NODES = [1, 2, 3].map(nodeId);
const BUCKET = someBucket('carried');
let base: string;
let recordFiles: string[];
let first: StoppedNode;
let second: StoppedNode;

beforeEach(async () => {
  base = await temporaryDirectory();
  recordFiles = [];
  [first, second] = [1, 2].map((id) => ({
    id: nodeId(id),
    directory: dataDirectoryOf(base, nodeId(id)),
  })) as [StoppedNode, StoppedNode];
  for (const { directory } of [first, second]) await mkdir(directory.path, { recursive: true });
});
afterEach(() => rm(base, { recursive: true }));

function objectOf(salt: number): ObjectRecord {
  const write = composeWriteId(1_700_000_000_000 + salt, NODES[0]!, Buffer.alloc(8, salt));
  const blob: BlobRecord = { write, size: 20_000, k: 2, m: 1, cell: 65_536, epoch: 1, nodes: NODES };
  const modified = new Date(1_700_000_000_000 + salt).toISOString();
  return {
    v: 1,
    size: 20_000,
    etag: `${salt}`,
    modified,
    headers: {},
    meta: {},
    blobs: [blob],
    request: 'q',
  };
}

/** Stores shard `index` of every object; what is in `deleted` is taken away again. */
async function fill(
  node: StoppedNode,
  index: number,
  keys: readonly string[],
  deleted: string,
): Promise<void> {
  const store = await openStore(node.directory.segments);
  for (const [salt, name] of keys.entries()) {
    const record = objectOf(salt);
    const key = { writeId: record.blobs[0]!.write, index };
    const writer = await store.append({ key, objectHash: hashOf(key), lengthBytes: 100 });
    await writer.write(Buffer.alloc(100));
    const sealed = { bucket: BUCKET.id, key: name, in: embeddedBucketOf(BUCKET), record };
    await writer.commit(encodeEmbeddedRecord(sealed));
    if (name === deleted) await store.delete([key]);
  }
  await store.close();
}

async function exported(node: StoppedNode): Promise<string> {
  const file = join(base, `node-${node.id}.records.gz`);
  if (!recordFiles.includes(file)) recordFiles.push(file);
  await writeRecordFile(
    node.id,
    shardsOf(node, KEYS, () => undefined),
    createWriteStream(file),
    await lacksDisk(node),
  );
  return file;
}

/** In the middle of a change of keys: the directories are still wrapped with the one before. */
const KEYS = { masterKey: Buffer.alloc(32, 0x5e), previousMasterKey: MASTER_KEY };

const plan = (applies: boolean) => ({
  nodes: [first],
  target: first,
  keys: KEYS,
  applies,
  completesUploads: false,
  copy: undefined,
  recordFiles,
});

test('metadata that node 2 exports is restored on node 1, except for objects that were deleted everywhere', async () => {
  await fill(first, 0, ['a', 'b', 'gone'], 'gone');
  await fill(second, 1, ['a', 'b', 'gone'], 'gone');
  await exported(second);
  const dry = await rebuildView(plan(false));
  expect(dry).toMatchObject({ nodes: [1, 2], shards: 4, buckets: 1, objects: 2, unreadable: 0 });
  expect(await readdir(first.directory.path)).not.toContain('view');
  await rebuildView(plan(true));
  const view = await View.open({ directory: first.directory.view, clock: systemClock, logger: silentLogger });
  const kinds = [...view.records()].map(({ subject }) => parseSubject(subject).kind);
  expect(view.stream).toMatch(/^sealed records, /);
  await view.close();
  expect(kinds).toEqual(['bucket', 'object', 'object']);
  expect(await readdir(first.directory.path)).toContain('restore-metadata');
});

test('a file that was cut off, or given twice, is refused: its shards would be taken for deleted', async () => {
  await fill(first, 0, ['a'], '');
  await fill(second, 1, ['a'], '');
  const file = await exported(second);
  const whole = await readFile(file);
  await writeFile(file, whole.subarray(0, whole.length - 12));
  await expect(rebuildView(plan(false))).rejects.toMatchObject({ code: 'invalid-config' });
  await writeFile(file, whole);
  recordFiles.push(file);
  await expect(rebuildView(plan(false))).rejects.toThrow('which was read already');
});

test('shards on a disk that is not mounted do not count as deleted', async () => {
  await fill(first, 0, ['a', 'b'], '');
  await fill(second, 1, ['a'], '');
  const third = { id: nodeId(3), directory: dataDirectoryOf(base, nodeId(3)) };
  await mkdir(third.directory.path);
  await fill(third, 2, [], '');
  await exported(third);
  const both = { ...plan(false), nodes: [first, second] };
  expect(await rebuildView(both)).toMatchObject({ partialNodes: [], objects: 1, unreadable: 1 });
  const disks = [newEntry(1, undefined), newEntry(2, join(base, 'unmounted'))];
  await writeDiskList(second.directory, { node: 2, nextId: 3, disks });
  expect(await rebuildView(both)).toMatchObject({ partialNodes: [2], objects: 2, unreadable: 0 });
  await exported(second);
  expect(await rebuildView(plan(false))).toMatchObject({ partialNodes: [2], objects: 2 });
});

// Copies of the metadata: one moment of the view, whole or refused, bounded in number, never at the cost of the last room on the disk.

import { copyFile, mkdir, mkdtemp, open, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { composeWriteId, nodeId } from '../../../../src/base/core/ids.ts';
import { StreamLineage } from '../../../../src/metadata/recovery/stream-lineage.ts';
import { holdGate, openGate } from '../../../support/open-gate.ts';
import { MetadataBackups, type BackupLimits } from '../../../../src/objects/maintenance/metadata-backups.ts';
import { FileErasure } from '../../../../src/features/kms/erasure/file-erasure.ts';
import { BackupDirectory } from '../../../../src/objects/recovery/backup-directory.ts';
import { rewriteBackupFile } from '../../../../src/objects/recovery/backup-rewrite.ts';
import {
  readBackup,
  type BackupItem,
  type BackupSummary,
} from '../../../../src/objects/recovery/backup-format.ts';
import { encodeObject, encodeRecord } from '../../../../src/metadata/records/record-codec.ts';
import { KeyErasureSteps, withoutSecrets } from '../../../../src/metadata/space/key-erasure.ts';
import { bucketSubject, kmsKeySubject, objectSubject } from '../../../../src/metadata/subjects.ts';
import { View } from '../../../../src/metadata/view/view.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { systemFiles, type Files } from '../../../../src/base/platform/files.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { spaceAccountsOf } from '../../../../src/base/platform/space-account.ts';
import { someBlob, someBucket, someObject } from '../../../support/sample-records.ts';
import { memoryDirectory } from '../../../support/memory-directory.ts';

const SELF = nodeId(2);
const BUCKET = someBucket('copied');
const LIMITS: BackupLimits = {
  intervalMs: 3_600_000,
  keep: 2,
  bytesPerSecondMax: 1e9,
  share: 0.5,
};
let directory: string;
let copies: string;
let view: View;
let sequence: number;

beforeEach(async () => {
  directory = await mkdtemp(join(memoryDirectory(), 'copies-'));
  copies = join(directory, 'copies');
  view = await View.open({ directory: join(directory, 'view'), clock: systemClock, logger: silentLogger });
  sequence = 0;
  await view.adopt('2026-01-01T00:00:00Z');
  await apply([bucketSubject(BUCKET.name), encodeRecord(BUCKET)]);
});
afterEach(async () => {
  await view.close();
  await rm(directory, { recursive: true });
});

async function apply(...records: readonly (readonly [string, Buffer])[]): Promise<void> {
  const messages = records.map(([subject, payload]) => ({ subject, payload, sequence: ++sequence }));
  const batch = { messages, applied: sequence, safe: sequence };
  view.decoded.anticipate(batch);
  await view.apply(batch);
}

function objects(from: number, count: number): (readonly [string, Buffer])[] {
  return Array.from({ length: count }, (_, at) => {
    const write = composeWriteId(1_700_000_000_000 + from + at, SELF, Buffer.alloc(8, at % 256));
    return [
      objectSubject(BUCKET.id, `key/${from + at}`),
      encodeObject(someObject({ blobs: [someBlob({ write })] })),
    ] as const;
  });
}

async function itemsIn(path: string): Promise<{ items: BackupItem[]; summary: BackupSummary }> {
  const items: BackupItem[] = [];
  const reading = readBackup(path);
  for (;;) {
    const next = await reading.next();
    if (next.done === true) return { items, summary: next.value };
    items.push(next.value);
  }
}

function duty(
  more: Partial<BackupLimits> = {},
  files: Files = systemFiles,
  { aheadMs = 0, gate = openGate() } = {},
): Promise<MetadataBackups> {
  const metadata = {
    snapshot: () => Promise.resolve(view.snapshot()),
    lineage: new StreamLineage({ view }),
  };
  const clock = { ...systemClock, monotonicMs: () => performance.now(), nowMs: () => Date.now() + aheadMs };
  const sources = {
    self: SELF,
    metadata,
    directory: copies,
    files,
    logger: silentLogger,
    metrics: noMetrics,
  };
  return MetadataBackups.open({ ...sources, clock, gate }, { ...LIMITS, ...more });
}

const going = new AbortController().signal;

test('a copy is a consistent snapshot of the view despite concurrent changes, and replaced records are reported', async () => {
  await apply(...objects(0, 600));
  await apply([objectSubject(BUCKET.id, 'key/7'), Buffer.alloc(0)]);
  const snapshot = view.snapshot();
  let meanwhile = 0;
  const pace = async (): Promise<void> => {
    meanwhile += 1;
    await apply(...objects(1_000 * meanwhile, 50), [
      objectSubject(BUCKET.id, `key/${meanwhile}`),
      Buffer.alloc(0),
    ]);
  };
  const made = await new BackupDirectory(copies, systemFiles).add({ snapshot, node: SELF, takenMs: 5, pace });
  snapshot.close();
  expect(meanwhile).toBeGreaterThan(0);
  const { items, summary } = await itemsIn(made.path);
  expect(summary).toEqual({
    v: 1,
    node: SELF,
    stream: '2026-01-01T00:00:00Z',
    applied: 602,
    takenMs: 5,
    records: 600,
    replaced: 1,
  });
  expect(made).toMatchObject({ applied: 602, records: 600, takenMs: 5 });
  const subjects = items.flatMap((item) => (item.kind === 'record' ? [item.subject] : []));
  const expected = Array.from({ length: 600 }, (_, at) => objectSubject(BUCKET.id, `key/${at}`));
  expected.splice(7, 1);
  expect(subjects).toEqual([bucketSubject(BUCKET.name), ...expected.sort()]);
});

test('a truncated copy, or one with a flipped bit anywhere, is refused', async () => {
  await apply(...objects(0, 40));
  await (await duty()).pass(going);
  const [path] = (await readdir(copies)).map((name) => join(copies, name)) as [string];
  const whole = await readFile(path);
  for (let at = 0; at < whole.length; at += 97) {
    await writeFile(path, whole.subarray(0, at));
    await expect(itemsIn(path)).rejects.toMatchObject({ code: 'metadata-corrupt' });
    // Byte 4 to 9 of a gzip header carry no meaning, nor do the bits that fill up the byte before the last eight.
    if (at < 10 || at === whole.length - 9) continue;
    const bent = Buffer.from(whole);
    bent[at]! ^= 0x10;
    await writeFile(path, bent);
    await expect(itemsIn(path)).rejects.toMatchObject({ code: 'metadata-corrupt' });
  }
  await writeFile(path, whole);
  await expect(itemsIn(path)).resolves.toMatchObject({ summary: { records: 41 } });
});

test('a limited number of copies is kept, also the last large one after the metadata was emptied; unfinished ones are deleted', async () => {
  await apply(...objects(0, 30));
  const shelf = new BackupDirectory(copies, systemFiles);
  await systemFiles.mkdir(copies);
  await (await open(join(copies, 'metadata-1.making'), 'w')).close();
  const add = async (takenMs: number): Promise<void> => {
    const snapshot = view.snapshot();
    await shelf.add({ snapshot, node: SELF, takenMs, pace: () => Promise.resolve() });
    snapshot.close();
    await shelf.prune(2);
  };
  for (const takenMs of [10, 20, 30]) await add(takenMs);
  expect((await shelf.copies()).map(({ takenMs }) => takenMs)).toEqual([30, 20]);
  await apply(...objects(0, 30).map(([subject]) => [subject, Buffer.alloc(0)] as const));
  for (const takenMs of [40, 50, 60, 70]) await add(takenMs);
  expect((await shelf.copies()).map(({ takenMs, records }) => [takenMs, records])).toEqual([
    [70, 1],
    [60, 1],
    [30, 31],
  ]);
  expect(await readdir(copies)).toHaveLength(3);
});

const YEAR = 365 * 86_400_000;
const positions = async () =>
  (await new BackupDirectory(copies, systemFiles).copies()).map(({ applied }) => applied);

/** Makes one change, and a backup. */
async function backUp(options = {}) {
  await apply([objectSubject(BUCKET.id, 'absent'), Buffer.alloc(0)]);
  const backups = await duty({}, systemFiles, options);
  await backups.pass(going);
  expect(backups.report).toMatchObject({ held: '', applied: sequence });
}

/** Continues at change 1 of this stream. */
async function goBack(stream) {
  await view.resetForNewStream();
  await view.adopt(stream);
  sequence = 0;
  await apply([bucketSubject(BUCKET.name), encodeRecord(BUCKET)]);
}

test.each([YEAR, -YEAR])('backups that are %d ms off are ordered and pruned by position', async (aheadMs) => {
  for (const one of [0, aheadMs, aheadMs]) await backUp({ aheadMs: one });
  expect(await positions()).toEqual([4, 3]);
  expect((await duty()).firstAfterMs).toBeLessThan(700_000);
  await backUp();
  expect(await positions()).toEqual([5, 4]);
});

test.each([
  ['a stream that is dated earlier', '2025-01-01T00:00:00Z', { aheadMs: -YEAR }],
  ['the same stream', '2026-01-01T00:00:00Z', {}],
])('a backup is the newest after the metadata went back in %s', async (_, stream, options) => {
  sequence = 100;
  await backUp({ aheadMs: YEAR });
  await goBack(stream);
  await backUp(options);
  expect(await positions()).toEqual([2, 101]);
  const [{ supersedes }] = await new BackupDirectory(copies, systemFiles).copies();
  expect(supersedes).toBeDefined();
});

test('a closed gate keeps the backups from before a recovery, and new ones replace each other', async () => {
  sequence = 100;
  for (let n = 0; n < 2; n += 1) await backUp();
  await goBack('2026-02-01T00:00:00Z');
  const gate = openGate();
  const open = holdGate(gate);
  for (let n = 0; n < 5; n += 1) await backUp({ gate });
  expect(await positions()).toEqual([6, 5, 102, 101]);
  open();
  await backUp({ gate });
  expect(await positions()).toEqual([7, 6]);
});

test('the last backup before an accident stays, although an earlier one is larger', async () => {
  await apply(...objects(0, 30));
  for (const count of [0, 20, 30, 30, 30]) {
    await apply(...objects(0, count).map(([subject]) => [subject, Buffer.alloc(0)]));
    await backUp();
  }
  const kept = await new BackupDirectory(copies, systemFiles).copies();
  expect(kept.map(({ records }) => records)).toEqual([1, 1, 11, 31]);
});

test('a nearly full or failing disk skips a copy and reports it, and keeps the older copies', async () => {
  await apply(...objects(0, 20));
  await (await duty()).pass(going);
  let left = 0.001;
  const files: Files = {
    ...filesOf(systemFiles),
    statfs: () => Promise.resolve({ totalBytes: 1e12, availableBytes: 1e12 * left }),
    open: async (path, mode) => {
      const file = await systemFiles.open(path, mode);
      return {
        pwrite: () => Promise.reject(Object.assign(new Error('i/o error'), { code: 'EIO' })),
        pread: file.pread.bind(file),
        preadSync: file.preadSync.bind(file),
        datasync: file.datasync.bind(file),
        sizeBytes: file.sizeBytes.bind(file),
        close: file.close.bind(file),
      };
    },
  };
  const copying = await duty({}, files);
  expect(copying.report).toMatchObject({ kept: 1, held: '' });
  expect(copying.firstAfterMs).toBeGreaterThan(3_000_000);
  await copying.pass(going);
  expect(copying.report).toMatchObject({
    kept: 1,
    failures: 1,
    held: expect.stringContaining('the disk has no room'),
  });
  left = 0.5;
  await copying.pass(going);
  expect(copying.report).toMatchObject({ kept: 1, failures: 2, held: 'i/o error', running: false });
  expect(copying.restMs()).toBe(600_000);
  expect(await readdir(copies)).toHaveLength(1);
});

test('a disk at its full watermark still gets a backup, which leaves the room of the metadata', async () => {
  await apply(...objects(0, 600));
  const disk = { totalBytes: 1e9, availableBytes: 4e7 };
  const copying = await duty({}, { ...systemFiles, statfs: () => Promise.resolve(disk) });
  await copying.pass(going);
  expect(copying.report).toMatchObject({ kept: 1, held: '' });
  disk.availableBytes = 2.5e7 + 100;
  await copying.pass(going);
  expect(copying.report).toMatchObject({ kept: 1, failures: 1 });
  expect(await readdir(copies)).toHaveLength(1);
});

/** Methods of a class instance, as properties. */
function filesOf(files: Files): Files {
  return {
    open: files.open.bind(files),
    rename: files.rename.bind(files),
    unlink: files.unlink.bind(files),
    readdir: files.readdir.bind(files),
    mkdir: files.mkdir.bind(files),
    syncDirectory: files.syncDirectory.bind(files),
    statfs: files.statfs.bind(files),
    identityOf: files.identityOf.bind(files),
  };
}

const kmsKey = (id, change = {}) => {
  const about = { account: '111122223333', alias: '', description: '', created: '2026-01-01' };
  return { v: 1, id, ...about, state: 'enabled', secrets: [`secret of ${id}`], ...change };
};
const keyMessage = (key) => [kmsKeySubject(key.id), encodeRecord(key)];
const DELETED = kmsKey('old', { state: 'deleted', secrets: [] });
const { signal } = new AbortController();

test('a rewritten backup differs only in the deleted key; a damaged one is left as it is', async () => {
  await apply(...objects(0, 500), keyMessage(kmsKey('old')), keyMessage(kmsKey('live')));
  const snapshot = view.snapshot();
  const work = { snapshot, node: SELF, takenMs: 1, pace: () => Promise.resolve() };
  const { path } = await new BackupDirectory(copies, systemFiles).add(work).finally(() => snapshot.close());
  const rewrite = (key) =>
    rewriteBackupFile(
      path,
      (subject, payload) => (subject === kmsKeySubject('old') ? withoutSecrets(payload, key) : payload),
      signal,
      spaceAccountsOf({ clock: systemClock, logger: silentLogger }),
    );
  const [bytes, { items, summary }] = [await readFile(path), await itemsIn(path)];

  await rewrite({ ...DELETED, created: 'another key with the same id' });
  expect((await readFile(path)).equals(bytes)).toBe(true);
  await writeFile(path, bytes.subarray(0, -20));
  await expect(rewrite(DELETED)).rejects.toMatchObject({ code: 'metadata-corrupt' });
  expect((await readFile(path)).equals(bytes.subarray(0, -20))).toBe(true);

  await writeFile(path, bytes);
  await writeFile(join(copies, 'metadata.rewriting'), 'left by a crash');
  await rewrite(DELETED);
  const expected = items.map((item) =>
    item.subject === kmsKeySubject('old') ? { ...item, payload: encodeRecord(DELETED) } : item,
  );
  expect(await itemsIn(path)).toEqual({ items: expected, summary });
  expect(await readdir(copies)).toHaveLength(1);
});

test('a view that is compacted while it is written loses earlier records and nothing else', async () => {
  await apply(...objects(0, 2_000), keyMessage(kmsKey('old')), keyMessage(kmsKey('live')));
  const snapshot = view.snapshot();
  await apply(keyMessage(DELETED));
  expect((await readFile(view.path)).includes('secret of old')).toBe(true);
  const state = { isDone: false, count: 2_000 };
  const compacting = view.compact('keys', signal).finally(() => (state.isDone = true));
  for (; !state.isDone; state.count += 20) {
    const removed = objects(state.count - 2_000, 10).map(([subject]) => [subject, Buffer.alloc(0)]);
    await apply(...objects(state.count, 20), ...removed);
  }
  await compacting;
  expect([...snapshot.records()]).toHaveLength(2_003);
  snapshot.close();
  await apply(...objects(1_000_000, 1));
  const { digest, objectCount } = view;
  expect(objectCount).toBe(2_001 + (state.count - 2_000) / 2);

  await view.close();
  view = await View.open({ directory: join(directory, 'view'), clock: systemClock, logger: silentLogger });
  await view.check(signal);
  expect([view.damage, view.digest, view.position.applied, view.erasedKeys]).toEqual([
    undefined,
    digest,
    sequence,
    'keys',
  ]);
  expect(view.decoded.kmsKeys.get('live').record).toEqual(kmsKey('live'));
  expect((await readFile(view.path)).includes('secret of old')).toBe(false);
});

test('a view that was set aside still opens with its live keys after a deleted one is erased from it', async () => {
  await apply(...objects(0, 100), keyMessage(kmsKey('old')), keyMessage(kmsKey('live')));
  const aside = join(directory, 'aside');
  const path = join(aside, 'view-10.lmdb');
  await mkdir(aside);
  const erase = () =>
    new KeyErasureSteps({ view }).compactKeptView(path, { records: [DELETED], fingerprint: 'keys' }, signal);
  const damaged = Buffer.from((await readFile(view.path, 'latin1')).replaceAll('blue', 'blur'), 'latin1');
  await writeFile(path, damaged);
  await expect(erase()).rejects.toMatchObject({ code: 'metadata-corrupt' });
  expect((await readFile(path)).equals(damaged)).toBe(true);

  await copyFile(view.path, path);
  await erase();
  expect((await readFile(path)).includes('secret of old')).toBe(false);
  const kept = await View.open({ directory: aside, clock: systemClock, logger: silentLogger });
  await kept.check(signal);
  const found = [kept.damage, kept.objectCount, kept.decoded.kmsKeys.list().map(({ record }) => record)];
  await kept.close();
  expect(found).toEqual([undefined, 100, [kmsKey('live'), DELETED]]);
});

test('files from before a restore keep a key whose deletion was cancelled in them', async () => {
  await apply(keyMessage(kmsKey('old', { cancellations: 1 })));
  const snapshot = view.snapshot();
  const work = { snapshot, node: SELF, takenMs: 1, pace: () => Promise.resolve() };
  const backup = await new BackupDirectory(copies, systemFiles).add(work).finally(() => snapshot.close());
  const aside = join(directory, 'view', 'replaced.lmdb');
  await copyFile(view.path, aside);
  const steps = new KeyErasureSteps({ view });
  const directories = { path: directory, natsStore: join(directory, 'store'), metadataCopies: copies };
  const erase = (key) =>
    new FileErasure({ clock: systemClock, logger: silentLogger, steps, directories, signal }).erase({
      records: [key],
      fingerprint: 'keys',
      revision: 9,
    });
  const holders = async () => [
    (await itemsIn(backup.path)).items.some(({ payload }) => payload.includes('secret of old')),
    (await readFile(aside)).includes('secret of old'),
  ];

  const remainder = { text: expect.stringContaining('the deletion was cancelled') };
  expect(await erase(DELETED)).toEqual([remainder, remainder]);
  expect(await holders()).toEqual([true, true]);
  expect(await erase({ ...DELETED, cancellations: 1 })).toEqual([]);
  expect(await holders()).toEqual([false, false]);
});

test('the erasure names every file that was moved aside or left behind, and none that is in use', async () => {
  const id = '0a1b2c3d-0000-4000-8000-000000000000';
  const left = [
    'node-1.1700000000.aside/',
    'node-1/view.from-mirror/unfinished',
    'node-1/nats/store.aside-1/1.blk',
    'node-1/any-later-name',
    'node-1/segments/metadata-mirror.aside-7',
    'node-1/segments.old/metadata-mirror',
    'disk2/metadata-mirror.aside-7',
  ];
  const used = [
    ...['node-1.peers/2', 'node-10.aside/view', 'node-1/rebuild-report.json', 'node-1/nats/store/1.blk'],
    ...['node-1/rebuild/kms-keys/0a.copy', 'node-1/segments/metadata-mirror', 'disk2/metadata-mirror'],
  ];
  const base = join(directory, 'base');
  for (const name of [...left, ...used]) {
    await mkdir(dirname(join(base, `${name}x`)), { recursive: true });
    if (!name.endsWith('/'))
      await writeFile(join(base, name), name.includes('/metadata-m') ? 'encrypted' : id);
  }
  const path = join(base, 'node-1');
  const disk = { path: join(base, 'disk2'), store: {}, files: systemFiles, guard: (work) => work };
  const remainders = await new FileErasure({
    ...{ clock: systemClock, logger: silentLogger, signal, disks: () => [disk] },
    steps: { viewPath: join(path, 'view', 'view-10.lmdb') },
    directories: {
      path,
      natsStore: join(path, 'nats', 'store'),
      segments: join(path, 'segments'),
      metadataCopies: join(path, 'metadata-copies'),
    },
  }).erase({ records: [{ ...DELETED, id }], fingerprint: 'keys', revision: 9 });
  expect(remainders.map(({ text }) => text.split(' ')[0]).sort()).toEqual(
    left.map((name) => resolve(base, name)).sort(),
  );
});

const compactView = () =>
  new KeyErasureSteps({ view, feed: { reachWritten: async () => {} } }).compactView(
    { fingerprint: 'keys', revision: 1 },
    signal,
  );

test('a directory sync that fails after a compaction is repeated', async () => {
  await apply(keyMessage(DELETED));
  const sync = jest.spyOn(systemFiles, 'syncDirectory').mockRejectedValueOnce(new Error('EIO'));
  await expect(compactView().finally(() => sync.mockRestore())).rejects.toThrow('EIO');
  expect(view.isDurable).toBe(false);
  await compactView();
  expect(view.isDurable).toBe(true);
});

test('corruption that a compaction finds is reported as damage of the view', async () => {
  await apply(...objects(0, 100));
  const { path } = view;
  await view.close();
  await writeFile(path, (await readFile(path, 'latin1')).replaceAll('blue', 'blur'), 'latin1');
  view = await View.open({ directory: join(directory, 'view'), clock: systemClock, logger: silentLogger });
  expect(view.damage).toBeUndefined();
  await expect(compactView()).rejects.toMatchObject({ code: 'metadata-corrupt' });
  expect(view.damage).toBeDefined();
});

test('a truncated or deleted backup does not count as kept, also after a restart', async () => {
  for (let n = 0; n < 2; n += 1) await backUp();
  const [newest, oldest] = await new BackupDirectory(copies, systemFiles).copies();
  const backups = await duty();
  expect([await backups.scrub(going), backups.report.kept]).toEqual([0, 2]);
  await writeFile(newest.path, (await readFile(newest.path)).subarray(0, -20));
  expect(await backups.scrub(going)).toBe(1);
  expect(backups.report).toMatchObject({ kept: 1, applied: oldest.applied });
  await rm(oldest.path);
  await backups.scrub(going);
  expect(backups.report).toMatchObject({ kept: 0, newestMs: 0 });
  const restarted = await duty();
  await restarted.pass(going);
  expect([restarted.report.kept, (await readdir(copies)).length]).toEqual([1, 2]);
});

// Stores that earlier versions wrote, and answers that another implementation computed. Neither is ever changed; new ones are added.

import { createHash } from 'node:crypto';
import { chmod, cp, readFile, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from '@jest/globals';
import type { WriteId } from '../../../../src/base/core/ids.ts';
import { systemFiles } from '../../../../src/base/platform/files.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { createKeySlot, unwrapWith } from '../../../../src/storage/segments/format/data-key.ts';
import { decodeFileHeader, encodeFileHeader } from '../../../../src/storage/segments/format/file-header.ts';
import { FragmentRuns } from '../../../../src/storage/segments/format/fragment-runs.ts';
import { openLmdbTables } from '../../../../src/storage/segments/index/lmdb-tables.ts';
import { rebuildIndex } from '../../../../src/storage/segments/index/rebuild-index.ts';
import { decodeRow, encodeEntry, entryBytes } from '../../../../src/storage/segments/format/sidecar-row.ts';
import { decodeState, encodeState } from '../../../../src/storage/segments/format/state-file.ts';
import {
  FAST_DISK,
  hashOf,
  inTemporaryDirectory,
  keyOf,
  load,
  openStore,
  store,
} from '../../../support/segment-stores.ts';
import { FaultyFiles } from '../../../support/faulty-files.ts';

const GOLDEN = join(import.meta.dirname, '../../../golden/segments');

interface Manifest {
  readonly masterKey: string;
  readonly shards: readonly {
    readonly writeId: WriteId;
    readonly index: number;
    readonly lengthBytes: number;
    readonly sha256: string;
    readonly record: string;
  }[];
}

/** Works on a copy: opening a store changes it. */
async function withGolden(
  name: string,
  work: (directory: string, manifest: Manifest, masterKey: Buffer) => Promise<void>,
): Promise<void> {
  const manifest = JSON.parse(await readFile(join(GOLDEN, name, 'manifest.json'), 'utf8')) as Manifest;
  await inTemporaryDirectory(async (parent) => {
    const directory = join(parent, 'store');
    await cp(join(GOLDEN, name), directory, { recursive: true });
    await chmod(join(directory, 'state'), 0o600);
    await work(directory, manifest, Buffer.from(manifest.masterKey, 'hex'));
  }, FAST_DISK);
}

async function expectShards(directory: string, { shards }: Manifest, masterKey: Buffer): Promise<void> {
  const opened = await openStore(directory, { masterKey });
  const listed = await opened.list(undefined, 1000);
  expect(listed.map(({ key }) => key)).toEqual(shards.map(({ writeId, index }) => ({ writeId, index })));
  for (const { writeId, index, lengthBytes, sha256, record } of shards) {
    const key = { writeId, index };
    expect(await opened.stat(key)).toEqual({ key, lengthBytes, objectHash: hashOf(key) });
    const bytes = (await load(opened, key)) ?? Buffer.alloc(0);
    expect(createHash('sha256').update(bytes).digest('hex')).toBe(sha256);
    expect(Buffer.from((await opened.record(key)) ?? []).toString()).toBe(record);
  }
  expect((await opened.status()).shards).toBe(shards.length);
  await opened.close();
}

const names = (await readdir(GOLDEN, { withFileTypes: true }))
  .filter((entry) => entry.isDirectory())
  .map(({ name }) => name);

test('there is a golden store', () => {
  expect(names).toEqual(expect.arrayContaining(['v1-2026-11', 'v1-marks-2026-12', 'v2-2026-12']));
});

describe.each(names)('the golden store %s', (name) => {
  test('is read: every shard, to the byte, with its record', async () => {
    await withGolden(name, expectShards);
  });

  test('has an index that equals what its segments and sidecars say', async () => {
    await withGolden(name, async (directory, manifest, masterKey) => {
      const report = await rebuildIndex({
        directory,
        masterKey,
        files: systemFiles,
        logger: silentLogger,
        openIndexTables: openLmdbTables,
        compare: true,
      });
      expect(report.comparison).toEqual({ same: manifest.shards.length, moved: 0, added: 0, missing: 0 });
    });
  });

  test('takes new shards in a new segment, and leaves its segments as they are', async () => {
    await withGolden(name, async (directory, _manifest, masterKey) => {
      const opened = await openStore(directory, { masterKey });
      await store(opened, keyOf(900), 100);
      await store(opened, keyOf(901), 70_000);
      await opened.close();
      for (const file of await readdir(join(GOLDEN, name, 'segments'))) {
        const now = await readFile(join(directory, 'segments', file));
        expect(now.equals(await readFile(join(GOLDEN, name, 'segments', file)))).toBe(true);
      }
      expect((await readFile(join(directory, 'state'))).readUInt32BE(8)).toBe(2);
    });
  });

  test.each([true, false])(
    'frees the space of whichever shard is deleted; with holes: %s',
    async (hasHoles) => {
      let [moved, freedBytes] = [0, 0];
      for (let gone = 0, count = 1; gone < count; gone += 1) {
        await withGolden(name, async (directory, manifest, masterKey) => {
          count = manifest.shards.length;
          const files = new FaultyFiles();
          files.hasHoles = hasHoles;
          // A full disk copies from the end of a segment.
          if (!hasHoles) files.space = { availableBytes: 2 ** 25, totalBytes: 2 ** 30 };
          const opened = await openStore(directory, {
            masterKey,
            files,
            watermarks: { nearFull: 0.15, full: 0.05 },
          });
          const { writeId, index } = manifest.shards[gone]!;
          expect(await opened.delete([{ writeId, index }])).toBe(1);
          const { deadBytes } = await opened.status();
          const report = await opened.compact();
          expect(report.failedSegments).toBe(0);
          moved += report.shards;
          freedBytes += deadBytes - (await opened.status()).deadBytes;
          await opened.close();
          await expectShards(
            directory,
            { ...manifest, shards: manifest.shards.toSpliced(gone, 1) },
            masterKey,
          );
        });
      }
      expect(hasHoles ? freedBytes : moved).toBeGreaterThan(0);
    },
  );
});

// test/golden/segments/sealed_format.py computed them, from docs/formats.md and with another cryptographic library.
describe('known answers of another implementation', () => {
  const answersIn = async (file: string) => JSON.parse(await readFile(join(GOLDEN, file), 'utf8'));
  const storeId = Buffer.from('000102030405060708090a0b0c0d0e0f', 'hex');
  const masterKey = Buffer.alloc(32, 7);
  const random = {
    bytes: (count: number) => Buffer.alloc(count, count === 32 ? 0x42 : 0x24),
    fraction: () => 0,
  };
  const keySlot = createKeySlot(masterKey, storeId, 1, random);
  const { keys } = unwrapWith([masterKey], storeId, [keySlot]);
  const header = { storeId, segment: 9, createdMs: 1_795_000_000_000, keySlot };
  const objectHash = createHash('sha256').update('bucket/key').digest();
  const identity = { key: { writeId: '101112131415161718191a1b1c1d1e1f' as WriteId, index: 2 }, objectHash };
  const place = { segment: 9, offset: 4096, shardNumber: 77, lengthBytes: 8200, keyEpoch: 1 };
  const record = Buffer.from('{"an":"object record"}');
  const state = { storeId, sequence: 5, shardHighWater: 2 ** 20 + 1, nextSegment: 10, keySlots: [keySlot] };

  test('format 1 is read', async () => {
    const answers = await answersIn('known-answers.json');
    const page = (hex: string) => Buffer.from(hex.padEnd(8192, '0'), 'hex');
    expect(`00000001${keySlot.wrapped.toString('hex')}`).toBe(answers.keySlot);
    expect(decodeFileHeader(page(answers.segmentHeader))).toEqual({ kind: 'segment', ...header });
    expect(decodeFileHeader(page(answers.sidecarHeader))).toEqual({ kind: 'sidecar', ...header });
    expect(decodeState(Buffer.from(answers.state, 'hex'))).toEqual(state);
    const extent = { ...place, format: 1, isInline: false, firstFragment: 2 ** 32 + 2 };
    expect(decodeRow(Buffer.from(answers.row, 'hex'), keys, place)).toEqual({ identity, extent, record });
  });

  test('format 2 is written', async () => {
    const key = keys.newSegmentKey(random);
    const { salt } = key;
    const extent = { ...place, format: 2, isInline: false, salt } as const;
    const fragments = Buffer.alloc(8200 + 2 * 48);
    for (let at = 0; at < 8200; at += 1) fragments[32 + at + (at < 8192 ? 0 : 48)] = (at * 7 + 3) % 256;
    new FragmentRuns(key, identity, extent).run(
      { kind: 'seal', nonce: Buffer.alloc(12, 0x31) },
      0,
      2,
      fragments,
    );
    const entryOf = (isInline: boolean): Buffer => {
      const row = { identity, extent: { ...extent, isInline }, record };
      const entry = Buffer.alloc(entryBytes(row), 0xee);
      encodeEntry(
        entry,
        row,
        { key, nonce: Buffer.alloc(12, 0x51), offset: 8192 },
        isInline ? fragments : undefined,
      );
      return entry;
    };
    expect({
      segmentHeader: withoutPadding(encodeFileHeader({ kind: 'segment', ...header, salt })),
      state: encodeState(state).toString('hex'),
      lastFragment: fragments.toString('hex', 8240),
      entry: entryOf(false).toString('hex'),
      inlineEntrySha256: createHash('sha256').update(entryOf(true)).digest('hex'),
    }).toEqual(await answersIn('known-answers-2.json'));
  });
});

function withoutPadding(page: Buffer): string {
  return page.toString('hex').replace(/(00)+$/, '');
}

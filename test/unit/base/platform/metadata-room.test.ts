// The writers of a node share one account for each file system, and leave the metadata its room.

import { expect, test } from '@jest/globals';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { DEFAULT_WATERMARKS, SpaceAccounts } from '../../../../src/base/platform/space-account.ts';
import { TestClock } from '../../../support/test-clock.ts';

const MIB = 1024 * 1024;

/** Two directories of one empty file system. */
function accountsOn(totalBytes: number, full: number | undefined, logger = silentLogger) {
  const parts = { clock: new TestClock(), logger, keepsMetadataRoom: true };
  const watermarks = { ...DEFAULT_WATERMARKS, ...(full !== undefined && { full, isFullLimited: false }) };
  const accounts = new SpaceAccounts({ ...parts, watermarks });
  const files = {
    identityOf: async (path) => `1:${path}`,
    statfs: async () => ({ totalBytes, availableBytes: totalBytes }),
  };
  return Promise.all(['segments', 'backups'].map((path) => accounts.of(files, path)));
}

test.each([
  [1000, 0.05, 50, 25],
  [1000, 0, 50, 25],
  [2e7, 0.05, 1e6, 4096],
  [2e7, 0, 512, 256],
])(
  'of %i MiB with a watermark of %d, shards leave %i MiB and copies %i',
  async (total, full, shards, copies) => {
    const [space] = await accountsOn(total * MIB, full);
    expect(['shards', 'copies'].map((use) => total - space.roomFor(use) / MIB)).toEqual([shards, copies]);
  },
);

test('a copy cannot write into room that a shard has reserved, and returns its claim when it fails', async () => {
  const [segments, backups] = await accountsOn(1000, 0.05);
  await segments.reserve(950, 'shards');
  const written = [];
  const copying = backups.withClaim(15, 'copies', async (claim) => {
    const writer = claim.writerOf({ pwrite: async (bytes) => void written.push(bytes.length) });
    for (const bytes of [10, 16]) await writer.pwrite(Buffer.alloc(bytes), 0);
  });
  await expect(copying).rejects.toMatchObject({ code: 'store-full' });
  expect([written, segments.reservedBytes, segments.roomFor('copies')]).toEqual([[10], 950, 15]);
});

test.each([
  [1000, 0.01, 1],
  [1001, 0.05, 0],
  [2e7, 0.01, 0],
])('a disk of %i MiB with a watermark of %d causes %i warnings', async (total, full, count) => {
  const warnings = [];
  await accountsOn(total * MIB, full, { ...silentLogger, warn: (message) => warnings.push(message) });
  expect(warnings).toEqual(Array(count).fill(expect.stringContaining('full_fraction')));
});

test.each([
  [100, undefined, 15, 5],
  [1000, undefined, 150, 16],
  [4000, undefined, 256, 40],
  [20_000, undefined, 384, 128],
  [20_000, 0.05, 3000, 1000],
  [20_000, 0.001, 256, 20],
])(
  '%i GiB with a watermark of %s are nearly full at %i GiB and full at %i',
  async (total, full, ...marks) => {
    const [{ space }] = await accountsOn(total * 1024 * MIB, full);
    expect([space.nearFullBytes, space.fullBytes].map((bytes) => Math.round(bytes / 1024 / MIB))).toEqual(
      marks,
    );
  },
);

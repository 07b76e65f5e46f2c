// What is refused when, while a store of metadata fills up and empties again.

import { expect, test } from '@jest/globals';
import {
  MetadataCapacity,
  readingOf,
  reserveOf,
  type CapacityReading,
  type CapacityUse,
} from '../../../src/metadata/log/metadata-capacity.ts';
import { noMetrics } from '../../../src/base/platform/metrics.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { tasksOf } from '../../../src/base/platform/task.ts';
import { withCapacityCheck } from '../../../src/s3/service/access/guards.ts';
import { TestClock } from '../../support/test-clock.ts';

const GIB = 1024 ** 3;

function bench() {
  const clock = new TestClock();
  const told: string[] = [];
  const tell = (level: string) => (message: string) => told.push(`${level}: ${message}`);
  const logger = { debug: tell('debug'), info: tell('info'), warn: tell('warn'), error: tell('error') };
  let readings: CapacityReading[] = [];
  let looks = 0;
  const read = () => {
    looks += 1;
    return Promise.resolve(readings);
  };
  const room = new MetadataCapacity({ read, clock, logger: logger as never, metrics: noMetrics });
  const at = async (usedBytes: number, more = {}): Promise<void> => {
    readings = [{ of: 'server', usedBytes, limitBytes: 100 * GIB, reserveBytes: 5 * GIB, ...more }];
    await room.look();
  };
  const refused = (): CapacityUse[] =>
    (['object', 'change', 'deletion'] as const).filter((use) => room.refuses(use));
  return { clock, room, told, at, refused, looks: () => looks };
}

test('new objects are refused first, then changes, and deletions only just before the hard limit', async () => {
  const { room, told, at, refused } = bench();
  await at(84 * GIB);
  expect([room.isLow, refused()]).toEqual([false, []]);
  await at(86 * GIB);
  expect([room.isLow, refused()]).toEqual([true, []]);
  await at(100 * GIB);
  expect(refused()).toEqual(['object']);
  expect(() => room.require('object')).toThrow(expect.objectContaining({ code: 'metadata-full' }));
  await at(103.1 * GIB);
  expect(refused()).toEqual(['object', 'change']);
  await at(104.6 * GIB);
  expect(refused()).toEqual(['object', 'change', 'deletion']);
  // Worth another try in a moment: what the last deletions left is being cleared up.
  expect(() => room.require('deletion')).toThrow(expect.objectContaining({ retryable: true }));
  await at(99.5 * GIB);
  expect(refused()).toEqual(['object']);
  await at(98 * GIB);
  expect(refused()).toEqual([]);
  await at(50 * GIB);
  expect(told).toEqual([
    'warn: little room is left for metadata',
    'error: no room for more metadata: new objects are refused',
    'warn: there is room for new objects again',
    'info: there is plenty of room for metadata again',
  ]);
});

test('a twentieth is reserved of a limit that would block all writes at once', () => {
  expect(readingOf('account', 0, 100 * GIB)).toMatchObject({ limitBytes: 95 * GIB, reserveBytes: 5 * GIB });
  expect(reserveOf(64 * 1024 ** 2)).toBe(16 * 1024 ** 2);
});

test('a refusal by the stream counts for a while when no limit is visible', async () => {
  const { clock, room, refused } = bench();
  await room.look();
  expect(refused()).toEqual([]);
  room.refused('insufficient resources (10023)');
  expect(refused()).toEqual(['object', 'change']);
  expect(room.report).toEqual({ usedFraction: 0, of: 'unknown', isLow: true, isFull: true });
  await clock.advance(60_000);
  expect(refused()).toEqual([]);
});

test('incoming records bring the next capacity check forward, the more so the less space is left', async () => {
  const { room, at, looks } = bench();
  await at(84.999 * GIB);
  const before = looks();
  room.grown(10_000);
  expect(looks()).toBe(before);
  room.grown(1024 ** 2);
  expect(looks()).toBe(before + 1);
});

test('the task reports a reading that failed as its last error', async () => {
  const [clock, stopping] = [new TestClock(), new AbortController()];
  const read = () => Promise.reject(new Error('no answer'));
  const room = new MetadataCapacity({ read, clock, logger: silentLogger, metrics: noMetrics });
  const running = room.run(stopping.signal);
  await room.look();
  expect(tasksOf(clock)).toMatchObject([{ lastError: { reason: 'no answer' } }]);
  stopping.abort();
  await running;
});

test.each([
  ['PutObjectTagging', {}, 'metadata-full'],
  ['PutObjectAcl', {}, 'done'],
  ['PutBucketCors', {}, 'metadata-full'],
  ['ForkBucket', {}, 'metadata-full'],
  ['PutObjectLegalHold', { LegalHold: { Status: 'ON' } }, 'done'],
  ['PutObjectRetention', {}, 'done'],
  ['DeleteObjectTagging', {}, 'done'],
  ['PutObjectLegalHold', { LegalHold: { Status: 'OFF' } }, 'done'],
  ['PutObjectRetention', { BypassGovernanceRetention: true }, 'done'],
  ['DeleteObject', {}, 'done'],
  ['DeleteSnapshot', {}, 'done'],
  ['PutBucketPolicy', {}, 'done'],
  ['PutBucketLifecycleConfiguration', {}, 'done'],
  ['AdminCreateKey', {}, 'done'],
])("within the metadata's room on the disks, %s %j ends as %s", async (name, parameters, outcome) => {
  const { room, at, refused } = bench();
  const table = withCapacityCheck({ [name]: async () => 'done' }, room);
  const ask = () => table[name]({ parameters }).catch(({ code }) => code);
  const disk = { of: 'disk', reserveBytes: Infinity };
  await at(100 * GIB, disk);
  expect(await ask()).toBe(outcome);
  // The log commits a delete marker as a change.
  expect(refused()).toEqual(['object']);
  await at(98 * GIB, disk);
  expect(await ask()).toBe('done');
  await at(100 * GIB);
  expect(await ask()).toBe('done');
});

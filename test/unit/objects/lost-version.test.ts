// A version that is sent a second time replaces only lost bytes, and a bucket remembers its discards.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { withBytesOf } from '../../../src/objects/commit/lost-version.ts';
import {
  DISCARDS,
  mayBeDiscarded,
  NOTED_VERSIONS_MAX,
  noteDiscards,
} from '../../../src/objects/maintenance/lost/discard-notes.ts';
import { systemRandom as random } from '../../../src/base/platform/random.ts';
import { timeOf } from '../../support/open-gate.ts';
import { TestClock } from '../../support/test-clock.ts';

const STORED = {
  versionId: 'id',
  etag: 'tag',
  size: 5,
  tags: { a: 'kept' },
  blobs: ['old'],
  kms: { key: 'old' },
};
const SENT = { versionId: 'id', etag: 'tag', size: 5, blobs: ['new'] };
const HELD = { legalHold: 'ON' };

const resend = (fault, stored = {}, sent = {}) =>
  withBytesOf(
    { recordProbe: { faultOf: async () => fault }, time: timeOf(new TestClock()) },
    { ...STORED, ...stored },
    { ...SENT, ...sent },
  );

test.each([
  ['lost', {}],
  ['lost', HELD],
  ['partly-lost', {}],
])('a %s version with %j takes the bytes, and keeps its properties', async (fault, lock) => {
  expect(await resend(fault, lock)).toEqual({ ...SENT, tags: STORED.tags, ...lock });
});

test('a readable version stays as it is', async () => {
  expect(await resend(undefined)).toBeUndefined();
});

test.each([
  ['unavailable', {}, {}],
  ['partly-lost', HELD, {}],
  ['lost', {}, { etag: 'other' }],
  ['lost', {}, { size: 6 }],
])('a version that is %s with %j is neither confirmed nor replaced by %j', async (fault, lock, sent) => {
  await expect(resend(fault, lock, sent)).rejects.toMatchObject({ code: 'shards-unavailable' });
});

function metadataAt(clusterVersion, notes = new Map()) {
  const table = {
    get: (name) => notes.get(name),
    change: async (name, edit) => notes.set(name, edit(notes.get(name))),
  };
  return { members: { clusterVersion }, records: () => table };
}

test('a discard concerns one bucket, and after too many every version of it', async () => {
  const metadata = metadataAt(6);
  const discarded = () =>
    [
      ['a', 'one'],
      ['a', 'two'],
      ['b', 'one'],
    ].map((it) => mayBeDiscarded(metadata, ...it));
  await noteDiscards({ metadata, random }, 'a', ['one']);
  expect(discarded()).toEqual([true, false, false]);
  await noteDiscards(
    { metadata, random },
    'a',
    Array.from({ length: NOTED_VERSIONS_MAX }, (_, n) => `v${n}`),
  );
  await noteDiscards({ metadata, random }, 'a', ['three']);
  expect(discarded()).toEqual([true, true, false]);
});

test('no note is written before cluster version 6', async () => {
  const notes = new Map();
  await noteDiscards({ metadata: metadataAt(5, notes), random }, 'a', ['one']);
  expect(notes.size).toBe(0);
});

test('the stored note keeps opening', () => {
  const note = DISCARDS.decode(readFileSync('test/golden/replicas/discards-v1.json'));
  expect(mayBeDiscarded(metadataAt(6, new Map([['a', note]])), 'a', 'foo')).toBe(true);
});

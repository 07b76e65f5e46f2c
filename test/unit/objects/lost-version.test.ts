// A version that is sent a second time replaces only lost bytes, and a bucket remembers its discards.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { composeVersionId } from '../../../src/base/core/ids.ts';
import { withBytesOf } from '../../../src/objects/commit/lost-version.ts';
import {
  DISCARDS,
  discardOf,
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
const SENT = { versionId: 'id', etag: 'tag', size: 5, blobs: ['new'], kms: { key: 'new' } };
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
  ['lost', {}, { kms: undefined }],
  ['lost', { kms: undefined, customerKey: {} }, {}],
])('a version that is %s with %j is neither confirmed nor replaced by %j', async (fault, lock, sent) => {
  await expect(resend(fault, lock, sent)).rejects.toMatchObject({ code: 'shards-unavailable' });
});

function metadataWith(notes = new Map()) {
  const table = {
    get: (name) => notes.get(name),
    change: async (name, edit) => notes.set(name, edit(notes.get(name))),
  };
  return { records: () => table };
}

const idAt = (timeMs) => composeVersionId(timeMs, Buffer.alloc(16), undefined);

test('a discard concerns one bucket, and after too many only the earlier versions are uncertain', async () => {
  const metadata = metadataWith();
  const [first, deleted, last, later] = [1, 2, 10_000, 10_001].map(idAt);
  const answers = (bucket) => [first, deleted, last, later].map((id) => discardOf(metadata, bucket, id));
  await noteDiscards({ metadata, random }, 'a', [first]);
  expect(answers('a')).toEqual(['discarded', 'none', 'none', 'none']);
  await noteDiscards(
    { metadata, random },
    'a',
    Array.from({ length: NOTED_VERSIONS_MAX }, (_, n) => idAt(10 + n)),
  );
  await noteDiscards({ metadata, random }, 'a', [last]);
  expect(answers('a')).toEqual(['possibly-discarded', 'possibly-discarded', 'discarded', 'none']);
  expect(answers('b')).toEqual(Array(4).fill('none'));
});

test('the stored note keeps opening', () => {
  const note = DISCARDS.decode(readFileSync('test/golden/replicas/discards-v1.json'));
  const answerFor = (id) => discardOf(metadataWith(new Map([['a', note]])), 'a', id);
  expect(['foo', idAt(1), idAt(Date.UTC(2040, 0))].map(answerFor)).toEqual([
    'discarded',
    'possibly-discarded',
    'none',
  ]);
});

// A page that another thread scans from an excerpt is the page that the view gives.

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { encodeObject } from '../../../src/metadata/records/record-codec.ts';
import { objectSubject } from '../../../src/metadata/subjects.ts';
import { excerptOrPage, scanExcerpt } from '../../../src/metadata/view/listing-excerpt.ts';
import { scanObjects } from '../../../src/metadata/view/listing.ts';
import { scanCurrent } from '../../../src/metadata/view/unwritten-rows.ts';
import { View } from '../../../src/metadata/view/view.ts';
import fc from '../../support/fast-check.ts';
import { someObject } from '../../support/sample-records.ts';

const KEYS = 300;
/** A group has only a few of these, so a short page spans several groups. */
const OBJECT = encodeObject(someObject({ blobs: [], meta: { padding: 'x'.repeat(700) } }));
const PAYLOADS = [OBJECT, encodeObject(someObject({ blobs: [], deleteMarker: true })), new Uint8Array(0)];
const ALL = { bucketId: 'b2', prefix: '', delimiter: '', after: '', limit: 1_000 };
const NOTHING_UNWRITTEN = { unwrittenAfter: () => [] };
const keyOf = (number: number): string => `ü/${String(number).padStart(3, '0')}`;

let directory: string;
let view: View;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'predastore-test-excerpt-'));
  view = await View.open({ directory, clock: systemClock, logger: silentLogger });
  const subjects = ['b1', 'b2', 'b3'].flatMap((bucketId) =>
    Array.from({ length: KEYS / 2 }, (_, at) => objectSubject(bucketId, keyOf(2 * at))),
  );
  const messages = subjects.map((subject, at) => ({ subject, payload: OBJECT, sequence: at + 1 }));
  await view.apply({ messages, applied: messages.length, safe: messages.length });
});
afterAll(async () => {
  await view.close();
  await rm(directory, { recursive: true, force: true });
});

const key = fc.nat(KEYS).map(keyOf);
const beginning = fc.tuple(key, fc.nat(5)).map(([text, length]) => text.slice(0, length));
/** Runs of neighbouring keys that are written, hidden by a marker, or deleted. */
const runs = fc.array(fc.tuple(fc.constantFrom('b1', 'b2'), fc.nat(KEYS), fc.nat(40), fc.nat(2)), {
  maxLength: 4,
});

test('an excerpt gives the page and the position of the view, with its unwritten changes', () => {
  const queries = fc.record({
    prefix: beginning,
    after: fc.oneof(key, beginning),
    limit: fc.integer({ min: 1, max: 20 }),
  });
  fc.assert(
    fc.property(queries, runs, (asked, changes) => {
      const query = { ...ALL, ...asked };
      const messages = changes
        .flatMap(([bucketId, first, length, kind]) =>
          Array.from({ length }, (_, at) => [objectSubject(bucketId, keyOf(first + at)), PAYLOADS[kind]]),
        )
        .map(([subject, payload], at) => ({ subject, payload, sequence: view.position.applied + at + 1 }));
      const writer = { unwrittenAfter: () => messages };
      const { index, bytes, position } = excerptOrPage(view.tables, writer, query);
      expect({ ...scanExcerpt(JSON.parse(JSON.stringify(index)), bytes), position }).toEqual(
        scanCurrent(view.tables, writer, query, (tables) => scanObjects(tables, query)),
      );
    }),
    { numRuns: 200 },
  );
});

test('an excerpt of a short page is short', () => {
  const { bytes } = excerptOrPage(view.tables, NOTHING_UNWRITTEN, { ...ALL, limit: 1 });
  expect(bytes.length).toBeLessThan(4 * 4_096);
});

test('the view scans a page with a delimiter, and one whose excerpt would be large, itself', () => {
  const grouped = excerptOrPage(view.tables, NOTHING_UNWRITTEN, { ...ALL, delimiter: '/' });
  expect(grouped.entries).toEqual([{ kind: 'prefix', prefix: 'ü/' }]);
  const sequence = view.position.applied + 1;
  const messages = Array(2_000).fill({ subject: objectSubject('b2', 'other'), payload: OBJECT, sequence });
  const query = { ...ALL, prefix: 'ü/' };
  expect(excerptOrPage(view.tables, { unwrittenAfter: () => messages }, query).entries).toHaveLength(
    KEYS / 2,
  );
});

test('an excerpt that is corrupt or lacks a group gives no page', () => {
  const { index, bytes } = excerptOrPage(view.tables, NOTHING_UNWRITTEN, ALL);
  expect(() => scanExcerpt({ ...index, groups: index.groups.slice(0, -2) }, bytes)).toThrow();
  bytes[bytes.length >> 1] ^= 1;
  expect(() => scanExcerpt(index, bytes)).toThrow();
});

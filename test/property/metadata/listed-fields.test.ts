// Listings that read fields straight from packed rows give the same replies as those from decoded records.

import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { operations } from '../../../src/contracts/operations.ts';
import { composeVersionId } from '../../../src/base/core/ids.ts';
import { writeMembers } from '../../../src/s3/gateway/document-codec.ts';
import * as gateway from '../../../src/s3/gateway/operations/listings.ts';
import { XmlWriter } from '../../../src/s3/gateway/xml-writer.ts';
import { element, leaf } from '../../../src/s3/gateway/xml.ts';
import { decodeSummary, encodeObject } from '../../../src/metadata/records/record-codec.ts';
import { objectSubject, versionName, versionSubject } from '../../../src/metadata/subjects.ts';
import { listedFieldsOf } from '../../../src/metadata/view/listed-fields.ts';
import { scanObjects } from '../../../src/metadata/view/listing.ts';
import { scanVersions, scanVersionsAs } from '../../../src/metadata/view/version-listing.ts';
import { stored } from '../../../src/metadata/rows/view-rows.ts';
import { View } from '../../../src/metadata/view/view.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { someObject } from '../../support/sample-records.ts';
import { OTHER_ACCOUNT, ServiceBench } from '../../support/service-bench.ts';
import fc from '../../support/fast-check.ts';
import { memoryDirectory } from '../../support/memory-directory.ts';

const SEED = 34;
const LISTED = 'size etag modified checksums storageClass acl versionId nullVersion deleteMarker'.split(' ');
const MD5 = '9e107d9d372bb6826bd81d3542a419d6';
const TIME = '2026-03-04T05:06:07.089Z';
const [BLOB] = someObject().blobs;

/** Pieces that look like the syntax of JSON, XML or the packed format. */
const pieces = fc.constantFrom(
  ...[
    'a',
    '/',
    ' ',
    '+',
    '%',
    "'",
    '"',
    '\\',
    '\0',
    '\r',
    '\n',
    '&',
    '<',
    '>',
    'é',
    'ÿ',
    '\uffff',
    '😀',
    '{',
    ']',
  ],
  ...[',', '}', MD5, MD5.toUpperCase(), TIME, 'application/octet-stream', ',"storageClass":"X"'],
);
const odd = fc.array(pieces, { maxLength: 4 }).map((parts) => parts.join(''));
const texts = fc.dictionary(fc.oneof(odd, fc.constantFrom(...LISTED, 'content-type', 'k')), odd, {
  maxKeys: 3,
});
const rarely = (value) => fc.oneof({ arbitrary: fc.constant(undefined), weight: 3 }, value);
const digests = fc.dictionary(
  fc.constantFrom('crc32', 'crc64nvme', 'sha256', 'crc32c'),
  fc.constantFrom('AAAAAA==', 'y/Q5Jg==-3', 'abcdef12'),
  { minKeys: 1, maxKeys: 2 },
);
const optional = fc.record({
  headers: texts,
  meta: texts,
  tags: rarely(texts),
  checksums: fc.option(digests, { nil: undefined }),
  storageClass: rarely(fc.constantFrom('STANDARD_IA', 'REDUCED_REDUNDANCY')),
  acl: rarely(fc.constant({ owner: OTHER_ACCOUNT, grants: [] })),
  websiteRedirect: rarely(odd),
  deleteMarker: rarely(fc.constant(true)),
  nullVersion: rarely(fc.constant(true)),
  versionId: fc.option(
    fc.nat().map((ms) => composeVersionId(ms, Buffer.alloc(16, 0x7e), undefined)),
    { nil: undefined },
  ),
  blobs: fc.constantFrom(0, 1, 1, 3, 201).map((count) => Array(count).fill(BLOB)),
  parts: rarely(fc.constant([1, 2].map((number) => ({ number, size: 5, etag: MD5, checksum: 'AAAAAA==' })))),
  request: fc.constantFrom('0123456789ABCDEF', 'request-1'),
});
const records = fc
  .record({
    v: fc.constant(1),
    size: fc.oneof(fc.nat(), fc.maxSafeNat()),
    etag: fc.constantFrom(MD5, `${MD5}-3`, '', 'a "replica"'),
    modified: fc.nat().map((number) => new Date(number * 1001).toISOString()),
  })
  .chain((head) =>
    optional
      .chain((rest) => fc.shuffledSubarray(Object.entries(rest), { minLength: Object.keys(rest).length }))
      .map((entries) => ({ ...head, ...Object.fromEntries(entries) })),
  );

const rowOf = (payload) => stored(1, payload).toString('latin1');
const listed = (record) => JSON.stringify(LISTED.map((name) => record[name]));

test('the listed fields are those of the decoded record, and most records are not decoded', () => {
  let undecoded = 0;
  const property = fc.property(records, (record) => {
    const payload = encodeObject(record);
    const fields = listedFieldsOf(rowOf(payload));
    expect(listed(fields)).toBe(listed(decodeSummary(payload)));
    const isUsual = record.acl === undefined && !record.etag.includes('"');
    if (isUsual) expect(fields.request).toBeUndefined();
    undecoded += Number(isUsual);
  });
  fc.assert(property, { seed: SEED, numRuns: 600 });
  expect(undecoded).toBeGreaterThan(200);
});

test('a record that is cut short, incomplete or of an unknown version is an error', () => {
  const record = someObject({ checksums: { crc32: 'AAAAAA==' } });
  const row = rowOf(encodeObject(record));
  const changes = [
    { v: 3 },
    { etag: undefined },
    { size: -1 },
    { size: 1.5 },
    { versionId: 'x' },
    { nullVersion: 1 },
  ];
  const rows = changes.map((change) => rowOf(Buffer.from(JSON.stringify({ ...record, ...change }))));
  for (let end = 0; end < row.length; end += 1) rows.push(row.slice(0, end));
  for (const wrong of rows)
    expect(() => listedFieldsOf(wrong)).toThrow(expect.objectContaining({ code: 'metadata-corrupt' }));
});

let directory;
let view;
const current = new Map();

beforeAll(async () => {
  directory = await mkdtemp(join(memoryDirectory(), 'predastore-test-listed-'));
  view = await View.open({ directory, clock: systemClock, logger: silentLogger });
  const messages = [];
  const add = (subject, record) =>
    messages.push({ subject, payload: encodeObject(record), sequence: messages.length + 1 });
  for (const [name, record] of fc.sample(fc.tuple(odd, records), { seed: SEED, numRuns: 300 })) {
    const key = name || 'empty';
    if (current.has(key)) add(versionSubject('b', versionName(record), key), record);
    else {
      add(objectSubject('b', key), record);
      current.set(key, decodeSummary(encodeObject(record)));
    }
  }
  await view.apply({ messages, applied: messages.length, safe: messages.length });
});
afterAll(async () => {
  await view.close();
  await rm(directory, { recursive: true });
});

async function serviceOver(scanOfObjects, scanOfVersions) {
  const page = (scan) => async (query) => ({
    kind: 'page',
    page: scan(view.tables, { ...query, bucketId: 'b' }),
  });
  const bench = new ServiceBench();
  await bench.ask('CreateBucket', { Bucket: 'photos', ObjectOwnership: 'ObjectWriter' });
  Object.assign(bench.objects, { list: page(scanOfObjects), listVersionsBriefly: page(scanOfVersions) });
  return bench;
}

function scanDecoded(tables, query) {
  const { entries, truncated } = scanObjects(tables, query);
  for (const { object } of entries) if (object !== undefined) object.record = current.get(object.key);
  return { entries, truncated };
}

/** What a client gets over NATS and over HTTP. */
async function repliesOf(bench, name, query) {
  let result;
  const call = async (_, fields) => ({ result } = await bench.ask(name, fields));
  const request = { bucket: 'photos', headers: {}, query: new Map(Object.entries(query)), call };
  const { xml } = await gateway[`l${name.slice(1)}`](request);
  return { json: JSON.stringify(result), xml: xml.toString('latin1') };
}

/** The plainest way to render a reply. */
function rendered(message, members) {
  const one = (name, { parts }, value) =>
    parts.members ? element(name, rendered(value, parts.members)) : leaf(name, value);
  return Object.entries(members)
    .filter(([name, { place }]) => message[name] !== undefined && (place.header ?? place.query) === undefined)
    .flatMap(([name, shape]) =>
      [message[name]]
        .flat()
        .map((item) => one(shape.place.element ?? name, shape.parts.items ?? shape, item)),
    )
    .join('');
}

test.each([
  ['ListObjects', {}],
  ['ListObjectsV2', { 'list-type': '2', 'fetch-owner': 'true' }],
  ['ListObjectVersions', {}],
])('%s answers with the same bytes', async (name, own) => {
  const direct = await serviceOver(scanObjects, (...scan) => scanVersionsAs(listedFieldsOf, ...scan));
  const decoded = await serviceOver(scanDecoded, scanVersions);
  const { members } = operations[name].reply.parts;
  const queries = [
    {},
    { 'encoding-type': 'url' },
    { delimiter: 'é', 'max-keys': '90' },
    { prefix: '"', delimiter: '/' },
  ];
  for (const query of queries) {
    const replies = await repliesOf(direct, name, { ...own, ...query });
    expect(replies).toEqual(await repliesOf(decoded, name, { ...own, ...query }));
    expect(replies.json).toContain('"ETag"');
    const out = new XmlWriter();
    writeMembers(out, JSON.parse(replies.json), members);
    expect(out.written.equals(Buffer.from(rendered(JSON.parse(replies.json), members)))).toBe(true);
  }
});

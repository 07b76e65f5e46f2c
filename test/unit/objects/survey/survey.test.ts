// One scan and the changes of a real view tell every reader what is stored, and never too little.

import { rm } from 'node:fs/promises';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { composeWriteId } from '../../../../src/base/core/ids.ts';
import { nextTurn, systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { BlobRecords } from '../../../../src/metadata/blobs/blob-records.ts';
import { BlobLedger } from '../../../../src/metadata/ledger/blob-ledger.ts';
import { encodeJson, encodeObject } from '../../../../src/metadata/records/record-codec.ts';
import { objectSubject, partSubject, uploadSubject } from '../../../../src/metadata/subjects.ts';
import { View } from '../../../../src/metadata/view/view.ts';
import { someBlob, someObject, somePart, someUpload } from '../../../support/sample-records.ts';
import { ringWith, rulesWith } from '../../../support/placement.ts';
import { unlimitedScheduler } from '../../../support/scheduler.ts';
import { temporaryDirectory } from '../../../support/segment-stores.ts';
import { surveyOf } from '../../../support/survey.ts';

const QUEUE_MAX = 20;
const OLD = { k: 2, m: 1, nodes: [1, 2, 3] };
const NEW = { k: 2, m: 2, nodes: [1, 2, 3, 4] };
const COLD = { name: 'GLACIER_IR', diskKind: 'hdd', code: { k: 2, m: 2 } };
const codeSet = (code) => ({ ...rulesWith(code), isCodeSet: true });
const clock = { monotonicMs: () => 0, sleep: nextTurn, after: systemClock.after };
let [directory, view, survey, scans] = [];
let writes = 0;

beforeEach(async () => {
  directory = await temporaryDirectory();
  view = await View.open({ directory, clock: systemClock, logger: silentLogger });
  const blobs = new BlobLedger({ view, logger: silentLogger, catchUp: async () => undefined });
  scans = jest.spyOn(blobs, 'pages').mock.calls;
  const parts = { ring: ringWith([1, 2, 3, 4]), scheduler: unlimitedScheduler(clock), clock };
  survey = surveyOf({ metadata: { blobs }, backlogRecordsMax: QUEUE_MAX, ...parts });
});
afterEach(async () => {
  jest.restoreAllMocks();
  await survey.stop();
  await view.close();
  await rm(directory, { recursive: true });
});

function blobWith(layout) {
  writes += 1;
  return someBlob({
    write: composeWriteId(1_700_000_000_000 + writes, 1, Buffer.alloc(8)),
    size: 1e6,
    ...layout,
  });
}

function apply(records) {
  const { applied } = view.position;
  const messages = records.map(([subject, payload], at) => ({
    subject,
    payload,
    sequence: applied + at + 1,
  }));
  return view.apply({ messages, applied: applied + records.length, safe: applied + records.length });
}

const object = (key, blobs, more = {}) => [
  objectSubject('b', key),
  encodeObject(someObject({ blobs, ...more })),
];
const putMany = (count, layout) =>
  apply(Array.from({ length: count }, (_, at) => object(`key-${at}`, [blobWith(layout)])));
const isDone = ({ isComplete, work }) => isComplete && work.length === 0;
const parityOf = () => Math.min(...survey.protection.groups.map(({ lowestParity }) => lowestParity));

async function finish(pages): Promise<void> {
  while (!(await pages.next()).done);
}

test.each([100, 1_000])('%i misplaced records are decoded once, and fill only one queue', async (count) => {
  await putMany(count, OLD);
  const reads = jest.spyOn(BlobRecords.prototype, 'read');
  const rereads = jest.spyOn(BlobLedger.prototype, 'recordAt');
  const backlog = survey.backlogFor(codeSet(NEW));
  await survey.updateBacklog(true);
  expect([reads.mock.calls.length, rereads.mock.calls.length]).toEqual([count, QUEUE_MAX]);
  expect([backlog.take(() => true, true).length, survey.census.layouts.length]).toEqual([QUEUE_MAX, 1]);
  expect(backlog.work).toMatchObject([{ remaining: { objects: count, bytes: count * 1e6 }, needs: 'walk' }]);
});

test('the scan of a sweep serves the verdict, the codes, the backlog and any later rules', async () => {
  await putMany(100, OLD);
  const backlog = survey.backlogFor(codeSet(OLD));
  const sweep = survey.scan();
  await sweep.next();
  await survey.updateBacklog(false);
  expect(isDone(backlog)).toBe(false);
  await finish(sweep);
  expect([isDone(backlog), parityOf()]).toEqual([true, 1]);
  expect((await survey.recent('report')).codes).toEqual([{ k: 2, m: 1, objects: 100, bytes: 1e8 }]);
  expect(isDone(survey.backlogFor({ ...codeSet(OLD), storageClasses: [COLD] }))).toBe(true);
  expect(survey.backlogFor(codeSet(NEW)).work).toMatchObject([
    { remaining: { objects: 100 }, nodeFailures: 1 },
  ]);
  await survey.updateBacklog(true);
  expect(scans).toHaveLength(1);
});

test('more work than a queue holds is done only after another scan, which also raises the parity', async () => {
  await putMany(100, OLD);
  const backlog = survey.backlogFor(codeSet(NEW));
  await survey.updateBacklog(true);
  await putMany(60, NEW);
  await survey.updateBacklog(true);
  expect([backlog.work[0].remaining.objects, scans.length]).toEqual([40, 1]);
  await putMany(100, NEW);
  await survey.checkBacklog();
  expect([isDone(backlog), parityOf()]).toEqual([false, 1]);
  await survey.updateBacklog(true);
  await survey.updateBacklog(true);
  expect([isDone(backlog), parityOf(), scans.length]).toEqual([true, 2, 2]);
});

test('changes before and behind a running scan count once', async () => {
  await putMany(200, OLD);
  const sweep = survey.scan();
  // On a slow machine the first page ends before its first blob. A change of it would race with the scan.
  while ((await sweep.next()).value.length === 0);
  await putMany(150, NEW);
  await finish(sweep);
  expect(survey.census.codes).toMatchObject([
    { m: 1, objects: 50 },
    { m: 2, objects: 150 },
  ]);
  expect(survey.census.movesTo(codeSet(NEW), undefined)).toMatchObject({ objects: 50, bytes: 5e7 });
});

test.each([
  [
    'a late write',
    () => [object('late', [blobWith({ k: 1, m: 0, nodes: [1] })], { storageClass: COLD.name })],
  ],
  ['a copy in another class', (blob) => [object('copy', [blob], { storageClass: COLD.name })]],
  [
    'a part that arrives with its upload',
    () => {
      const upload = someUpload({ storageClass: COLD.name });
      return [
        [uploadSubject('b', upload.id, 'key'), encodeJson(upload)],
        [partSubject('b', upload.id, 1), encodeObject(somePart({ blobs: [blobWith(OLD)] }))],
      ];
    },
  ],
])('%s is work at once, for the present rules and for later ones', async (_name, recordsOf) => {
  const blob = blobWith(OLD);
  await apply([object('key', [blob])]);
  const rules = { ...codeSet(OLD), storageClasses: [COLD] };
  const backlog = survey.backlogFor(rules);
  await survey.updateBacklog(true);
  expect(isDone(backlog)).toBe(true);
  await apply(recordsOf(blob));
  for (const { work } of [backlog, survey.backlogFor({ ...rules, isCodeSet: false })])
    expect(work).toMatchObject([{ destination: { name: COLD.name } }]);
});

test('a scan during which the view was replaced proves nothing, even if a later scan has overtaken it', async () => {
  await putMany(100, OLD);
  const backlog = survey.backlogFor(codeSet(OLD));
  const sweep = survey.scan();
  await sweep.next();
  await survey.recount();
  view.changes.announceReplacement();
  await finish(sweep);
  expect([isDone(backlog), survey.census]).toEqual([false, undefined]);
  await survey.updateBacklog(false);
  expect(isDone(backlog)).toBe(true);
});

test('a scan that began earlier does not replace the census of a later one', async () => {
  await putMany(100, OLD);
  const sweep = survey.scan();
  await sweep.next();
  const later = await survey.recount();
  await finish(sweep);
  expect(survey.census).toBe(later);
});

test('a shard counts on both nodes while the records of its blob disagree', async () => {
  const blob = blobWith(OLD);
  await apply([object('key', [blob]), object('copy', [{ ...blob, nodes: [4, 2, 2] }])]);
  const { shards } = await survey.recount();
  expect(Object.fromEntries(shards)).toEqual({ 1: 1, 2: 2, 3: 1, 4: 1 });
  expect(survey.protection.groups).toMatchObject([{ nodeFailures: 0 }]);
});

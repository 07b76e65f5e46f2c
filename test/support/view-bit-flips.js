// Flips one bit in a view for each seed from FIRST to LAST, and prints what a reader then gets. LMDB may crash on a
// corrupt page, so this runs in a process of its own and announces each seed before it tries it.
//
//   node view-bit-flips.js FOLDER FIRST LAST

import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync, writeSync } from 'node:fs';
import { Buffer } from 'node:buffer';
import { join } from 'node:path';
import { QUOTAS } from '../../dist/src/metadata/records/kinds.js';
import { encodeObject, encodeRecord } from '../../dist/src/metadata/records/record-codec.js';
import * as subjects from '../../dist/src/metadata/subjects.js';
import { scanObjects } from '../../dist/src/metadata/view/listing.js';
import { scanVersions } from '../../dist/src/metadata/view/version-listing.js';
import { VIEW_FILE } from '../../dist/src/metadata/view/view-file.js';
import { View } from '../../dist/src/metadata/view/view.js';
import { systemClock } from '../../dist/src/base/platform/clock.js';
import { silentLogger } from '../../dist/src/base/platform/log.js';

const [folder, first, last] = process.argv.slice(2);
const PAGE_BYTES = 4096;
const KEYS = 140;
const TRANSACTIONS = 12;
const MOMENT = '2026-01-02T03:04:05.678Z';
const open = (directory) => View.open({ directory, clock: systemClock, logger: silentLogger });
const digest = (text) => createHash('sha256').update(text).digest();
const writeOf = (key, round) => digest(`${key} ${round}`).toString('hex', 0, 16);
const subjectOf = (key) => subjects.objectSubject('b1', `dir${key % 7}/key${key}`);
const versionOf = (key) => subjects.versionSubject('b1', 'null', `dir${key % 7}/key${key}`);

function objectOf(key, round) {
  const blob = { write: writeOf(key, round), size: 5, k: 2, m: 1, cell: 65536, epoch: 1, nodes: [1, 2, 3] };
  const etag = writeOf(round, key);
  return encodeObject({
    v: 1,
    size: 5,
    etag,
    modified: MOMENT,
    headers: {},
    meta: {},
    blobs: [blob],
    request: 'r',
  });
}

function* changesOf(round) {
  const bucket = {
    v: 1,
    id: `b${round}`,
    name: `bucket${round}`,
    account: '1',
    region: 'r',
    created: MOMENT,
  };
  yield [
    subjects.bucketSubject(bucket.name),
    encodeRecord({ ...bucket, state: 'active', public: false, declared: false }),
  ];
  yield [QUOTAS.subject('1'), encodeRecord({ v: 1, quota: { objects: round + 1 } })];
  for (let key = 0; key < KEYS; key += 1) {
    const [chance] = digest(`chance ${key} ${round}`);
    if (chance < 60) yield [subjectOf(key), objectOf(key, round)];
    else if (chance < 70) yield [subjectOf(key), Buffer.alloc(0)];
    else if (chance < 80) yield [versionOf(key), objectOf(key, round)];
  }
}

/** What a node asks its view. */
const page = { bucketId: 'b1', prefix: '', limit: 1000 };
const QUESTIONS = [
  (view) => view.read((tables) => scanObjects(tables, { ...page, delimiter: '', after: '' })),
  (view) => view.read((tables) => scanObjects(tables, { ...page, delimiter: '/', after: '' })),
  (view) =>
    view.read((tables) => scanVersions(tables, { ...page, delimiter: '', keyMarker: '', versionMarker: '' })),
  (view) => view.read(() => [view.decoded.buckets.list(), [...view.decoded.of(QUOTAS).records()]]),
  (view) => view.usage('b1'),
  (view) =>
    view.read(() =>
      view.reclaim
        .dueEntries(Date.now(), 10_000)
        .map(({ blob }) => blob.write)
        .sort(),
    ),
  ...Array.from({ length: KEYS }, (_, key) => {
    const [current, archived, write] = [
      subjectOf(key),
      versionOf(key),
      writeOf(key, TRANSACTIONS - 1 - (key % 3)),
    ];
    return [
      (view) => view.recordAt(current)?.record.toString(),
      (view) => view.recordAt(archived)?.revision,
      (view) => view.blobs.stateOf(write),
    ];
  }).flat(),
];

const answersOf = (view) =>
  QUESTIONS.map((question) => {
    try {
      return JSON.stringify([question(view)]);
    } catch {
      return 'error';
    }
  });

/** Many transactions leave outdated pages in the file. The right answers are kept for every position. */
async function makeSample() {
  const view = await open(join(folder, 'sample'));
  const expected = {};
  for (let round = 0; round < TRANSACTIONS; round += 1) {
    const before = view.position.applied;
    const messages = Array.from(changesOf(round), ([subject, payload], at) => ({
      subject,
      payload,
      sequence: before + at + 1,
    }));
    const batch = { messages, applied: before + messages.length, safe: before + messages.length };
    view.decoded.anticipate(batch);
    await view.apply(batch);
    expected[view.position.applied] = answersOf(view);
  }
  await view.close();
  writeFileSync(join(folder, 'expected.json'), JSON.stringify(expected));
}

/** Half of the flips hit the two ends of a page, where LMDB keeps its own structures. */
function flipped(sample, seed) {
  const random = digest(`flip ${seed}`);
  const inPage = [
    random.readUInt16BE(4) % PAGE_BYTES,
    random[4] % 64,
    random.readUInt16BE(4) % PAGE_BYTES,
    PAGE_BYTES - 1 - (random[4] % 128),
  ];
  const bytes = Buffer.from(sample);
  bytes[(random.readUInt32BE() % (sample.length / PAGE_BYTES)) * PAGE_BYTES + inPage[seed % 4]] ^=
    1 << (random[6] % 8);
  return bytes;
}

function outcomeOf(view, expected) {
  const answers = answersOf(view);
  const right = expected[view.position.applied];
  if (answers.some((answer, at) => answer !== 'error' && answer !== right?.[at])) return 'wrong';
  return answers.includes('error') ? 'error' : 'correct';
}

/** The outcome before the view is verified, as in a running node, and after it, as at a start. */
async function trial(directory, expected) {
  const view = await open(directory).catch(() => undefined);
  if (view === undefined) return 'refused refused';
  try {
    if (view.position.applied === 0) return 'set-aside set-aside';
    const unverified = outcomeOf(view, expected);
    await view.check(new globalThis.AbortController().signal);
    return `${unverified} ${unverified === 'wrong' ? outcomeOf(view, expected) : unverified}`;
  } finally {
    await view.close();
  }
}

if (!existsSync(join(folder, 'expected.json'))) await makeSample();
const expected = JSON.parse(readFileSync(join(folder, 'expected.json')));
if (Object.values(expected).flat().includes('error')) throw new Error('the intact sample cannot be read');
const sample = readFileSync(join(folder, 'sample', VIEW_FILE));
for (let seed = Number(first); seed <= Number(last); seed += 1) {
  const directory = join(folder, `trial-${seed}`);
  mkdirSync(directory);
  writeFileSync(join(directory, VIEW_FILE), flipped(sample, seed));
  writeSync(1, `${seed} `);
  writeSync(1, `${await trial(directory, expected)}\n`);
  rmSync(directory, { recursive: true });
}

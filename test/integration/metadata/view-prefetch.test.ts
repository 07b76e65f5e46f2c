// A view that is on the disk and not in memory: its pages are read ahead, and it is written as any other.

import { execFileSync } from 'node:child_process';
import { expect, test } from '@jest/globals';
import { encodeObject } from '../../../src/metadata/records/record-codec.ts';
import { objectSubject } from '../../../src/metadata/subjects.ts';
import { prefetchFor } from '../../../src/metadata/view/view-apply.ts';
import { View } from '../../../src/metadata/view/view.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { majorPageFaults } from '../../../src/base/platform/process-usage.ts';
import { someBlob, someObject } from '../../support/sample-records.ts';
import { inTemporaryDirectory } from '../../support/segment-stores.ts';

const OBJECTS = 12_000;
const open = (directory) => View.open({ directory, clock: systemClock, logger: silentLogger });
/** Some are as long as keys can be. */
const subjectOf = (at) =>
  objectSubject(
    'b',
    String(at)
      .padStart(6, '0')
      .padEnd(at % 7 === 0 ? 1024 : 0, 'x'),
  );

function batchOf(view, numbers) {
  const first = view.position.applied + 1;
  const messages = numbers.map((number, at) => {
    const write = (first + at).toString(16).padStart(32, '0');
    const payload = encodeObject({ ...someObject(), blobs: [{ ...someBlob(), write }] });
    return { subject: subjectOf(number), payload, sequence: first + at };
  });
  return { messages, applied: first + numbers.length - 1, safe: first + numbers.length - 1 };
}

const spread = (from) => Array.from({ length: OBJECTS / 40 }, (_, at) => 40 * at + from);

async function coldView(directory) {
  const view = await open(directory);
  await view.apply(
    batchOf(
      view,
      Array.from({ length: OBJECTS }, (_, at) => at),
    ),
  );
  await view.close();
  execFileSync('dd', [`if=${view.path}`, 'iflag=nocache', 'count=0', 'status=none']);
  return open(directory);
}

test('after reading ahead, overwrites all over the bucket hardly wait for the disk', () =>
  inTemporaryDirectory(async (directory) => {
    const view = await coldView(directory);
    const batch = batchOf(view, spread(0));
    const before = majorPageFaults();
    await prefetchFor(view.tables, batch.messages);
    const ahead = majorPageFaults() - before;
    await view.apply(batch);
    // A file system in memory has no waits at all, and the process has a few of its own.
    expect(majorPageFaults() - before - ahead).toBeLessThan(30 + ahead / 10);
    await view.close();
  }));

test('a cold view takes overwrites, deletions and unreadable records', () =>
  inTemporaryDirectory(async (directory) => {
    const view = await coldView(directory);
    const broken = batchOf(view, spread(1));
    broken.messages[0].payload = Buffer.from('no record');
    await view.apply(broken);
    const next = batchOf(view, [...spread(1), ...spread(22)]);
    next.messages.at(-1).payload = Buffer.alloc(0);
    await view.apply(next);
    expect(view.objectCount).toBe(OBJECTS - 1);
    expect(view.reclaim.length).toBe((3 * OBJECTS) / 40 - 1);
    expect(view.recordAt(subjectOf(1)).record).toEqual(next.messages[0].payload);
    await view.close();
  }));

// The end of the other history of a held disk, whatever the clock says when the disk is checked.

import { expect, test } from '@jest/globals';
import { composeWriteId, nodeId } from '../../../../src/base/core/ids.ts';
import { historyEndMs } from '../../../../src/cluster/disks/history/history-check.ts';
import { encodeEmbeddedRecord } from '../../../../src/objects/write/embedded-record.ts';
import { someObject } from '../../../support/sample-records.ts';

const HOUR_MS = 3_600_000;
const stream = '2026-01-01T00:00:00Z';
const writtenMs = Date.parse('2026-02-01T00:00:00Z');
/** The node was idle between its last description and its last write. */
const beganMs = writtenMs + 2 * HOUR_MS;

function recordAt(position?: number) {
  const at = position && [Date.parse(stream), position];
  return encodeEmbeddedRecord({ bucket: 'b', key: 'k', record: someObject(), at });
}

function endAt(nowMs: number, record: Buffer) {
  const shard = { writeId: composeWriteId(beganMs, nodeId(1), new Uint8Array(8)), index: 0 };
  const store = { keys: (after) => (after.writeId < shard.writeId ? [shard] : []), record: () => record };
  return historyEndMs(
    { use: async (work) => work(store) },
    { stream, position: 10, writtenMs },
    {
      metadata: { blobs: { catchUp: async () => {}, stateOf: () => 'unknown' } },
      clock: { nowMs: () => nowMs },
      signal: new AbortController().signal,
    },
  );
}

test.each([
  ['is right', beganMs + 1_000, recordAt()],
  ['is a minute before that write', beganMs - 60_000, recordAt(10)],
  ['is an hour before that write', beganMs - HOUR_MS, recordAt(10)],
  ['is before the description', writtenMs - HOUR_MS, recordAt()],
])('the history includes its last write if the clock %s', async (_clock, nowMs, record) => {
  expect(await endAt(nowMs, record)).toBe(beganMs + 1);
});

test.each([
  ['a write in progress', beganMs, recordAt(9)],
  ['an earlier write with a future date', beganMs - HOUR_MS, recordAt(9)],
  ['a damaged record with a future date', beganMs - HOUR_MS, Buffer.from('damaged')],
])('%s does not extend the history', async (_write, nowMs, record) => {
  expect(await endAt(nowMs, record)).toBe(writtenMs + 5_000);
});

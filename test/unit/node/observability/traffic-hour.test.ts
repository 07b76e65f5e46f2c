// What a node remembers of the last hour.

import { expect, test } from '@jest/globals';
import { nodeId } from '../../../../src/base/core/ids.ts';
import { SAMPLE_MS, TrafficHour } from '../../../../src/features/traffic/traffic-hour.ts';

const [ONE, TWO] = [nodeId(1), nodeId(2)];
/** Sample 1000 has just begun. */
const NOW_MS = 1000 * SAMPLE_MS;
const did = (slot, requests) => ({
  slot,
  requests,
  errors: 0,
  receivedBytes: 0,
  sentBytes: 0,
  busyMs: 0,
  repairedBytes: 0,
  failedRepairs: 0,
});
const requestsIn = (hour, nowMs) => hour.samples(nowMs).map(({ slot, requests }) => [slot, requests]);

test('samples of all nodes are summed, and a repeated sample counts once', () => {
  const hour = new TrafficHour(NOW_MS);
  const laterMs = NOW_MS + 3 * SAMPLE_MS;
  hour.add(ONE, [did(1000, 1)], laterMs);
  hour.add(TWO, [did(1000, 10), did(1002, 30)], laterMs);
  hour.add(ONE, [did(1000, 1), did(1001, 2)], laterMs);
  expect(requestsIn(hour, laterMs)).toEqual([
    [1000, 11],
    [1001, 2],
    [1002, 30],
  ]);
});

test('traffic from before the start of a node comes from another node, and nothing is counted twice', () => {
  const hour = new TrafficHour(NOW_MS);
  hour.add(TWO, [did(998, 5), did(999, 5), did(1000, 5)], NOW_MS + SAMPLE_MS);
  hour.inherit([did(998, 7), did(999, 8), did(1000, 9)], NOW_MS + SAMPLE_MS);
  expect(requestsIn(hour, NOW_MS + SAMPLE_MS)).toEqual([
    [998, 7],
    [999, 8],
    [1000, 5],
  ]);
});

test('only the last hour is kept', () => {
  const hour = new TrafficHour(NOW_MS);
  for (let slot = 1000; slot < 1500; slot += 1) hour.add(ONE, [did(slot, slot)], (slot + 1) * SAMPLE_MS);
  const samples = requestsIn(hour, 1500 * SAMPLE_MS);
  expect([samples.length, samples[0], samples.at(-1)]).toEqual([240, [1260, 1260], [1499, 1499]]);
});

test('a clock that was a year ahead and is corrected does not hide the samples of its node', () => {
  const year = (365 * 86_400_000) / SAMPLE_MS;
  const hour = new TrafficHour(NOW_MS + year * SAMPLE_MS);
  hour.add(ONE, [did(1000 + year, 1)], NOW_MS + (year + 1) * SAMPLE_MS);
  for (const slot of [1000, 1001, 1002])
    hour.add(ONE, [did(1000 + year, 1), did(slot, 2)], (slot + 1) * SAMPLE_MS);
  expect(requestsIn(hour, NOW_MS + 3 * SAMPLE_MS)).toEqual([
    [1001, 2],
    [1002, 2],
  ]);
});

test('a value that is not a number counts as zero', () => {
  const hour = new TrafficHour(NOW_MS);
  hour.add(ONE, [{ slot: 1000, requests: '5', errors: -1, sentBytes: 1 } as never], NOW_MS + SAMPLE_MS);
  expect(hour.samples(NOW_MS + SAMPLE_MS)).toEqual([{ ...did(1000, 0), sentBytes: 1 }]);
});

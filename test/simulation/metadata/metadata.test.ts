// Many histories of the metadata plane in simulated time, each from its seed. A seed that fails is run again by SIMULATION_SEED=<n>.

import { expect, test } from '@jest/globals';
import { World } from './simulate.ts';

const given = process.env['SIMULATION_SEED'];
const count = given === undefined ? Number(process.env['SIMULATION_HISTORIES'] ?? 12) : 1;
const first = Number(given ?? process.env['SIMULATION_FIRST'] ?? 1);

test(`${count} histories: nothing is lost, stale or endless`, async () => {
  let operations = 0;
  const watched = { listings: 0, changes: 0, streamReads: 0 };
  for (let seed = first; seed < first + count; seed += 1) {
    const report = await new World({ seed, watches: true }).run();
    for (const name in watched) watched[name] += report.watched[name];
    operations += report.operations;
    expect({ seed, violations: report.violations }).toEqual({ seed, violations: [] });
  }
  expect(operations).toBeGreaterThan(count * 20);
  // The stream keeps only 12 messages, and still the mirror gets far more from the feed than from new listings.
  expect(watched.changes).toBeGreaterThan(10 * watched.listings);
  if (count > 1) expect(watched.streamReads).toBeGreaterThan(0);
}, 3_600_000);

test('the same seed produces the same history, step by step', async () => {
  const [one, two] = [await new World({ seed: 3 }).run(), await new World({ seed: 3 }).run()];
  expect(two).toEqual(one);
}, 600_000);

const leasedCount = Math.ceil(count / 4);

test(`${leasedCount} histories of keys with leases: reads under a lease are linearizable`, async () => {
  let leasedReads = 0;
  for (let seed = first; seed < first + leasedCount; seed += 1) {
    const report = await new World({
      seed,
      leaseMs: seed % 2 === 0 ? 200 : 1_000,
      leasesCluster: seed % 3 !== 2,
      operations: 300,
      paceMs: 600,
    }).run();
    leasedReads += report.leasedReads;
    expect({ seed, violations: report.violations }).toEqual({ seed, violations: [] });
  }
  expect(leasedReads).toBeGreaterThan(leasedCount * 5);
}, 3_600_000);

// The bytes of snapshots stay readable through reclaim, repair, rebalancing and orphan collection. SIMULATION_SEED=<n> repeats one history.

import { expect, test } from '@jest/globals';
import { World } from './world.ts';

const given = process.env['SIMULATION_SEED'];
const count = given === undefined ? Number(process.env['SIMULATION_HISTORIES'] ?? 5) : 1;
const first = Number(given ?? process.env['SIMULATION_FIRST'] ?? 1);

test(`${count} histories: every snapshot has the bytes of its position`, async () => {
  let retained = 0;
  for (let seed = first; seed < first + count; seed += 1) {
    const world = new World({ seed, snapshots: true });
    const { violations } = await world.run();
    expect({ seed, violations }).toEqual({ seed, violations: [] });
    retained += [...world.metadata.truth.keys()].filter((name) => name.startsWith('retained ')).length;
  }
  expect(retained).toBeGreaterThanOrEqual(count);
}, 3_600_000);

test('canary: views that do not count retained records as references are caught', async () => {
  const everySecond = ({ metadata: { views } }) => {
    for (const { records } of views.values())
      for (const name of records.keys()) if (name.startsWith('retained ')) records.delete(name);
  };
  const plant = {
    everySecond,
    maintenance: (plan) => ({ ...plan, orphans: { enabled: true, graceMs: 0, intervalMs: 500 } }),
  };
  const { violations } = await new World({ seed: 1, snapshots: true, faults: [], plant }).run();
  expect(violations[0]).toMatch(/^I2: shard/);
}, 600_000);

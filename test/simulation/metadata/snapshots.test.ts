// Snapshots on real views through kills, elections, truncation and replaced disks. SIMULATION_SEED=<n> repeats one history.

import { expect, jest, test } from '@jest/globals';
import { World } from './simulate.ts';

const { CopyOnWrite } = await import('../../../src/metadata/view/copy-on-write.ts');

const given = process.env['SIMULATION_SEED'];
const count = given === undefined ? Number(process.env['SIMULATION_HISTORIES'] ?? 3) : 1;
const first = Number(given ?? process.env['SIMULATION_FIRST'] ?? 1);

test(`${count} histories: every snapshot equals the stream at its position, and its space returns`, async () => {
  const totals = { reads: 0, retained: 0 };
  for (let seed = first; seed < first + count; seed += 1) {
    const world = new World({ seed, snapshots: true });
    const { violations } = await world.run();
    expect({ seed, violations }).toEqual({ seed, violations: [] });
    totals.reads += world.snapshots.counts.reads;
    totals.retained += world.snapshots.counts.retained;
  }
  expect(Math.min(totals.reads, totals.retained)).toBeGreaterThan(count * 5);
}, 3_600_000);

test('canary: a view that retains nothing on deletions is caught', async () => {
  const honest = CopyOnWrite.prototype.changeFor;
  const planted = jest
    .spyOn(CopyOnWrite.prototype, 'changeFor')
    .mockImplementation(function (name, object, message) {
      return message.payload.length === 0 ? undefined : honest.call(this, name, object, message);
    });
  const world = new World({ seed: 1, snapshots: true, faults: [], endsEarly: true });
  const { violations } = await world.run().finally(() => planted.mockRestore());
  expect(violations[0]).toMatch(/^snapshot \d+ (lists|has)/);
}, 600_000);

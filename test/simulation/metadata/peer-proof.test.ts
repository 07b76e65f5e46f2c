// Reads that ask the other nodes instead of the leader are linearizable, and the checks notice a missing rule.

import { afterEach, expect, jest, test } from '@jest/globals';
import { World } from './simulate.ts';

const { Disclosures } = await import('../../../src/metadata/log/disclosures.ts');

const COUNT = Number(process.env['SIMULATION_HISTORIES'] ?? 2);
const FIRST = Number(process.env['SIMULATION_FIRST'] ?? 1);
/** Reads are so frequent that the last leader proof is usually recent. */
const BUSY = { asksPeers: true, operations: 600, clients: 6, paceMs: 400, keys: 2, keep: 10_000 };
jest.setTimeout(600_000);
afterEach(() => void jest.restoreAllMocks());

test(`${COUNT} histories with partitions, pauses, restarts, removals and joins`, async () => {
  let answers = 0;
  for (let seed = FIRST; seed < FIRST + COUNT; seed += 1) {
    const world = new World({ ...BUSY, seed });
    const { violations } = await world.run();
    answers += world.peers.answers;
    expect({ seed, violations }).toEqual({ seed, violations: [] });
  }
  expect(answers).toBeGreaterThan(100 * COUNT);
});

async function firstViolation(first, faults) {
  for (let seed = first; seed < first + 30; seed += 1) {
    const { violations } = await new World({ ...BUSY, seed, faults, endsEarly: true }).run();
    if (violations.length > 0) return violations[0];
  }
  return 'never caught';
}

test('planted: a node answers with its view and forgets its acknowledged commits', async () => {
  jest.spyOn(Disclosures.prototype, 'ofMessages').mockReturnValue(undefined);
  expect(await firstViolation(1, ['lagging'])).toMatch(/no order explains it/);
});

test('planted: a removed node replies before a member has its changes', async () => {
  jest.spyOn(Disclosures.prototype, 'ofView').mockReturnValue(undefined);
  expect(await firstViolation(3, ['removal'])).toMatch(/no order explains it/);
});

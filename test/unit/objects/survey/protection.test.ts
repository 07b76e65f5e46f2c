// The census reports the protection of what is stored, whatever the configuration says.

import { expect, test } from '@jest/globals';
import { mayExchange } from '../../../../src/objects/commit/blob-exchange.ts';
import { protectionOf } from '../../../../src/objects/survey/blob-protection.ts';
import { Census } from '../../../../src/objects/survey/census.ts';
import { ringWith } from '../../../support/placement.ts';

const blob = (k, m, nodes, size = 1_000_000) => ({ k, m, nodes, size, cell: 65_536 });
const ringOf = (...domains) => ringWith(domains.map((domain, at) => ({ id: at + 1, domain })));
const PLAIN = ringOf(undefined, undefined, undefined);

function census(blobs, ring = PLAIN, moves = []) {
  const counted = new Census();
  for (const one of blobs) counted.addProtection(one, protectionOf(one, ring, moves));
  const { protection } = counted;
  const [lowestParity] = protection.groups.map((group) => group.lowestParity).sort();
  return { lowestParity, ...protection };
}

test('the weakest blob gives the lowest parity, and empty ones do not count', () => {
  expect(census([]).lowestParity).toBeUndefined();
  expect(census([blob(2, 1, [1, 2, 3]), blob(1, 0, [1], 0)]).lowestParity).toBe(1);
  expect(census([blob(1, 0, [1]), blob(2, 1, [1, 2, 3])]).lowestParity).toBe(0);
});

test('a shard of a removed node costs parity unless another node takes it', () => {
  const blobs = [blob(2, 2, [1, 2, 3, 9])];
  expect(census(blobs)).toMatchObject({ lowestParity: 1, unplaced: 1 });
  expect(census(blobs, PLAIN, [{ index: 3, from: 9, to: 4 }])).toMatchObject({
    lowestParity: 2,
    unplaced: 0,
  });
});

test('a failure domain is critical if it holds more non-empty shards of a blob than the parity', () => {
  const ring = ringOf('a', 'a', 'b');
  expect(census([blob(2, 1, [1, 2, 3])], ring).criticalDomains).toEqual(['a']);
  expect(census([blob(2, 1, [1, 2, 3], 100)], ring).criticalDomains).toEqual([]);
});

test('a planned move that puts two shards on one node lowers the node failures tolerated', () => {
  const blobs = [blob(2, 1, [1, 2, 3])];
  expect(census(blobs).groups[0].nodeFailures).toBe(1);
  expect(census(blobs, PLAIN, [{ index: 2, from: 3, to: 1 }]).groups[0].nodeFailures).toBe(0);
  expect(census([blob(2, 1, [1, 2, 1])], PLAIN, [{ index: 2, from: 1, to: 3 }]).groups[0].nodeFailures).toBe(
    0,
  );
});

test('shards that share the only disk of a node do not survive its failure', () => {
  const ring = ringWith([{ id: 1, disks: 2 }, 2]);
  const failures = (one) => census([one], ring).groups[0].diskFailures;
  expect([blob(2, 1, [1, 2, 1]), blob(2, 1, [1, 2, 2]), blob(2, 1, [1, 2, 2], 100)].map(failures)).toEqual([
    1, 0, 1,
  ]);
});

test.each([
  ['puts both copies into one domain', blob(2, 1, [1, 3, 2], 100), false],
  ['keeps them apart', blob(2, 1, [3, 1, 2], 100), true],
  ['lacks one of them', { ...blob(2, 1, [1, 2, 3], 100), missing: [2] }, false],
  ['merges it into a blob that no placement could keep apart', blob(2, 1, [1, 3, 2]), true],
  ['merges it into a small blob in one domain', blob(2, 1, [1, 3, 2], 200), false],
])('a rewrite of a small blob that %s', (_name, rewritten, isAllowed) => {
  const required = { layout: { k: 2, m: 1 }, ring: ringOf('a', 'a', 'b') };
  expect(mayExchange([blob(2, 1, [1, 2, 3], 100)], rewritten, required)).toBe(isAllowed);
});

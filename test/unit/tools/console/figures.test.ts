// The numbers and choices that the console derives from replies.

import { expect, test } from '@jest/globals';
import { accountChoiceOf } from '../../../../src/tools/console/identities/account-field.ts';
import { axisTop } from '../../../../src/tools/console/cluster/chart-axis.ts';
import {
  metadataRoleOf,
  reencodingText,
  spaceOf,
} from '../../../../src/tools/console/cluster/cluster-overview.ts';
import { LISTING_ORDER, nextOrder, sortedEntries } from '../../../../src/tools/console/objects/sorting.ts';

test('a bar fills with used space, also for a node that reports only its free fraction', () => {
  const report = { capacity_bytes: 1000, used_bytes: 500, free_bytes: 250 };
  expect(spaceOf(report)).toEqual({ capacityBytes: 1000, filled: 0.75, shards: 0.5 });
  expect(spaceOf({ free_fraction: 0.25 })).toMatchObject({ filled: 0.75 });
  expect([spaceOf({}), spaceOf({ capacity_bytes: 0, free_bytes: 0 })]).toEqual([undefined, undefined]);
});

test('the metadata role comes from the observed members, and is not guessed', () => {
  const nodes = [{ id: 1, status: { is_leader: true } }, { id: 2 }, { id: 4, status: {} }];
  const rolesWith = (health) => nodes.map((node) => metadataRoleOf(node, health));
  expect(rolesWith({ metadata_nodes: [1, 2, 3] })).toEqual(['leader', 'member', 'none']);
  expect(rolesWith(undefined)).toEqual([undefined, undefined, undefined]);
});

test('re-encoding is shown until every node is done, and a waiting node gives its reason', () => {
  const textOf = (...reports) =>
    reencodingText(
      reports.map((reencoding, at) => ({
        id: at + 1,
        status: { data_shards: 4, parity_shards: 2, reencoding },
      })),
    );
  const running = { state: 'running', remaining_objects: 3, remaining_bytes: 2048, eta_seconds: 600 };
  expect(textOf(undefined, { state: 'done' })).toEqual([]);
  expect(textOf({ state: 'done' }, running)).toEqual([
    'Re-encoding to RS 4+2 is running. Remaining: 3 objects, 2.0 KiB, about 10 min.',
  ]);
  expect(textOf(running, { ...running, state: 'waiting', problem: 'A disk is full.' })).toEqual([
    'Re-encoding to RS 4+2 is waiting. Remaining: 3 objects, 2.0 KiB.',
    'Node 2: A disk is full.',
  ]);
});

test.each([
  [0, 2, 1000, 2],
  [3.3, 1, 1000, 4],
  [601, 1, 1000, 1000],
  [1001, 1, 1000, 2000],
  [354 * 1024, 2048, 1024, 400 * 1024],
  [1010 * 1024, 2048, 1024, 1024 ** 2],
])('the axis for %d (at least %d, base %d) ends at %d', (highest, least, base, top) => {
  expect(axisTop(highest, least, base)).toBe(top);
});

test('sizes and times sort the largest first, and a second click reverses that', () => {
  const entries = [
    { key: 'a', bytes: 9, modified: '2026-03-01T00:00:00Z' },
    { key: 'b', bytes: 10, modified: '2026-01-01T00:00:00Z' },
    { key: 'c', bytes: 9, modified: '2026-02-01T00:00:00Z' },
  ];
  const keysAfter = (...clicks) =>
    sortedEntries(entries, clicks.reduce(nextOrder, LISTING_ORDER))
      .map(({ key }) => key)
      .join('');
  const orders = [[], ['Name'], ['Size'], ['Size', 'Size'], ['Size', 'Changed']];
  expect(orders.map((clicks) => keysAfter(...clicks))).toEqual(['abc', 'cba', 'bac', 'acb', 'acb']);
});

test('a new key defaults to the own account, even if one tenant owns all buckets', () => {
  const [own, first, second] = ['0', '1', '2'].map((digit) => digit.repeat(12));
  expect(accountChoiceOf(own, [first, first], [{ account: second, name: 'acme' }])).toMatchObject({
    preselected: own,
    options: [{ account: own }, { label: `${first} (2 buckets)` }, { label: `acme, ${second} (0 buckets)` }],
  });
  expect(accountChoiceOf(own, [first, second], []).preselected).toBe(own);
  expect(accountChoiceOf('', [], [])).toEqual({ options: [], preselected: 'another' });
});

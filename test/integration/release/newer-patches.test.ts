import { expect, test } from '@jest/globals';
import { newerPatches } from '../../../scripts/release/newer-patches.ts';

const noticesOf = (list) => newerPatches([{ name: 'server', version: '2.15.3', series: '2.15.', list }]);

test('the newest patch of the pinned series is named, but no candidate and no other series', () => {
  expect(noticesOf(() => 'v2.15.3 v2.15.10 v2.15.4 v2.15.11-RC.1 v2.16.0')).toEqual([
    'server 2.15.3 is pinned, and 2.15.10 is out.',
  ]);
  expect(noticesOf(() => '["2.15.2", "2.15.3", "2.16.0"]')).toEqual([]);
});

test('a list that cannot be had is not taken for the absence of a patch', () => {
  const fail = () => {
    throw new Error('no network');
  };
  for (const list of [fail, () => '']) expect(noticesOf(list)).toEqual([expect.stringContaining('may have')]);
});

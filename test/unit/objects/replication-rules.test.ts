// Which rule of PutBucketReplication has an object copied, as AWS documents it.

import { expect, test } from '@jest/globals';
import { replicationRules } from '../../../src/objects/replication-rules.ts';

const Enabled = { Status: 'Enabled' };
const red = { Key: 'colour', Value: 'red' };
const large = { Key: 'size', Value: 'large' };

function rule(ID, Priority, more = {}, to = 'there') {
  return { ID, Priority, ...Enabled, Filter: {}, Destination: { Bucket: `arn:aws:s3:::${to}` }, ...more };
}

/** The ids of the rules that have it copied. */
function chosen(Rules, key, version = {}) {
  const bucket = { settings: { replication: { Role: '', Rules } } };
  return replicationRules(bucket, key, { size: 1, ...version }).map(({ ID }) => ID);
}

test('of overlapping rules the highest priority wins for each destination, in any order', () => {
  const rules = [
    rule('low', 1),
    rule('high', 7, { Filter: { Prefix: 'film/' } }),
    rule('middle', 3, { Filter: { Prefix: 'film/2026/' } }),
    rule('elsewhere', 2, {}, 'archive'),
  ];
  for (const order of [rules, rules.toReversed()]) {
    expect(chosen(order, 'film/2026/a').sort()).toEqual(['elsewhere', 'high']);
    expect(chosen(order, 'text').sort()).toEqual(['elsewhere', 'low']);
  }
});

test('a disabled rule is ignored, however high its priority', () => {
  const disabled = { Status: 'Disabled' };
  expect(chosen([rule('off', 9, disabled), rule('on', 1)], 'a')).toEqual(['on']);
  expect(chosen([rule('off', 9, disabled)], 'a')).toEqual([]);
});

test('a tag must match in key and value, including case', () => {
  const rules = [rule('red', 1, { Filter: { Tag: red } })];
  expect(chosen(rules, 'a', { tags: { colour: 'red', other: 'x' } })).toEqual(['red']);
  for (const tags of [undefined, {}, { colour: 'Red' }, { Colour: 'red' }, { colour: 'red ' }])
    expect(chosen(rules, 'a', { tags })).toEqual([]);
});

test('And requires the prefix and every tag', () => {
  const rules = [rule('both', 1, { Filter: { And: { Prefix: 'film/', Tags: [red, large] } } })];
  const tags = { colour: 'red', size: 'large' };
  expect(chosen(rules, 'film/a', { tags })).toEqual(['both']);
  expect(chosen(rules, 'text/a', { tags })).toEqual([]);
  expect(chosen(rules, 'film/a', { tags: { colour: 'red' } })).toEqual([]);
  const tagsOnly = [rule('tags', 1, { Filter: { And: { Tags: [red, large] } } })];
  expect(chosen(tagsOnly, 'text/a', { tags })).toEqual(['tags']);
});

test('delete markers follow a rule only where it says so, and rules of the older form always', () => {
  const marker = { size: 0, deleteMarker: true };
  const off = rule('off', 2, { DeleteMarkerReplication: { Status: 'Disabled' } });
  const on = rule('on', 1, { DeleteMarkerReplication: Enabled });
  expect(chosen([off, on], 'a')).toEqual(['off']);
  expect(chosen([off, on], 'a', marker)).toEqual(['on']);
  const { Filter: _none, ...older } = rule('older', 1, { Prefix: 'a' });
  expect(chosen([older], 'a', marker)).toEqual(['older']);
  expect(chosen([older], 'b')).toEqual([]);
});

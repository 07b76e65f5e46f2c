// What the feed remembers of objects that were read.

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { RECENT_OBJECT_RECORDS_BYTES_MAX } from '../../../src/base/core/limits.ts';
import { objectSubject } from '../../../src/metadata/subjects.ts';
import { ModelFeed } from '../../support/model-feed.ts';
import { clockWithoutTimeouts } from '../../support/test-clock.ts';

let model;
beforeEach(() => {
  model = new ModelFeed(clockWithoutTimeouts());
});
afterEach(() => model.feed.close());

const read = (key) => model.feed.recordAt(objectSubject('b', key));

function write(key, payload) {
  const sequence = model.feed.position + 1;
  model.follow([{ subject: objectSubject('b', key), payload: Buffer.from(payload), sequence }], sequence);
}

test('all readers share one cached object until it is replaced or deleted', () => {
  write('key', 'first');
  expect(read('key')).toBe(read('key'));
  write('key', 'second');
  expect(read('key')).toEqual({ record: Buffer.from('second'), revision: 2 });
  write('key', '');
  expect(read('key')).toBeUndefined();
});

test('an absent object is looked up once, until it is written or the view is replaced', async () => {
  const lookUp = jest.spyOn(model.view, 'recordAt');
  expect(['key', 'key', 'other', 'other'].map(read)).toEqual(Array(4).fill(undefined));
  expect(lookUp).toHaveBeenCalledTimes(2);
  write('key', 'first');
  expect(read('key')).toEqual({ record: Buffer.from('first'), revision: 1 });

  const fetched = { record: Buffer.from('fetched'), revision: 2 };
  await model.feed.replace(async () => void model.rows.set(objectSubject('b', 'other'), fetched));
  expect(read('other')).toEqual(fetched);
});

test('absent objects count towards the size limit', () => {
  write('key', 'first');
  const first = read('key');
  for (let at = 0; at <= RECENT_OBJECT_RECORDS_BYTES_MAX / 1024; at += 1) read(`absent-${at}`);
  expect(read('key')).not.toBe(first);
});

test('the cache has a size limit', () => {
  const keys = ['a', 'b', 'c', 'd'];
  for (const key of keys) write(key, key.repeat(RECENT_OBJECT_RECORDS_BYTES_MAX / 2));
  const [first, , , last] = keys.map(read);
  expect([read('a') === first, read('d') === last]).toEqual([false, true]);
});

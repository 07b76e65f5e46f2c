import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { TransientMap, TransientSet } from '../../../../src/base/core/transient.ts';
import fc from '../../../support/fast-check.ts';

test('a transient map has the entries of a Map, in the same order', () => {
  const steps = fc.array(fc.tuple(fc.boolean(), fc.nat(7), fc.nat()), { minLength: 300, maxLength: 600 });
  fc.assert(
    fc.property(steps, (changes) => {
      const [map, model] = [new TransientMap(), new Map()];
      const differences = changes.filter(([isSet, key, value]) => {
        if (isSet) for (const each of [map, model]) each.set(key, value);
        else if (map.delete(key) !== model.delete(key)) return true;
        return map.size !== model.size || map.get(key) !== model.get(key);
      });
      expect(differences).toEqual([]);
      expect([...map]).toEqual([...model]);
    }),
    { numRuns: 20 },
  );
});

test('an iteration skips what has been deleted since it began, also after many deletions', () => {
  const set = new TransientSet();
  for (let item = 0; item < 200; item += 1) set.add(item);
  const visited = [];
  for (const item of set) {
    visited.push(item);
    if (item === 0) for (let other = 0; other < 199; other += 1) set.delete(other);
  }
  expect(visited).toEqual([0, 199]);
});

test('deleted entries do not reach the old generation', () => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc');
  const oldBytes = () => getHeapSpaceStatistics().find((s) => s.space_name === 'old_space').space_used_size;
  const set = new TransientSet();
  // The second collection moves the set's table to the old generation.
  collect({ type: 'minor' });
  collect({ type: 'minor' });
  const before = oldBytes();
  const running = [];
  // These are 32 MiB or more, of which a Set keeps nearly all.
  for (let count = 0; count < 8_000; count += 1) {
    const request = Array.from({ length: 512 }, () => 0.5);
    running.push(request);
    set.add(request);
    if (running.length > 16) set.delete(running.shift());
  }
  collect({ type: 'minor' });
  collect({ type: 'minor' });
  expect(oldBytes() - before).toBeLessThan(8 * 1024 * 1024);
});

// One declaration gives a setting its field name, default, unit, range and typo suggestion.

import { expect, test } from '@jest/globals';
import { flag, integer, refuseUnknownKeys, Section, table } from '../../../../src/contracts/config/schema.ts';

const CACHE = table('A cache.', {
  warm_start: flag('Fill it at startup.', { default: false }),
  ttl_seconds: integer('Lifetime.', { min: 1, max: 60, default: 5, unit: 1000, as: 'ttlMs' }),
  entries: integer('Capacity.', { min: 1, max: 9 }),
  shards: integer('Unused.', { min: 1, max: 9, ignored: 'there is one' }),
});
const section = (values: Record<string, unknown>): Section =>
  new Section({ file: 'x.toml', directory: '/', overrides: {}, readSecret: () => '' }, values);

test('defaults are converted like given values, and a setting without one has no field', () => {
  expect(CACHE.read(section({}))).toStrictEqual({ warmStart: false, ttlMs: 5000 });
  expect(CACHE.read(section({ ttl_seconds: 2, entries: 3 }))).toMatchObject({ ttlMs: 2000, entries: 3 });
});

test('an ignored setting is validated and reported, but has no field', () => {
  const given = section({ shards: 2 });
  expect(CACHE.read(given)).not.toHaveProperty('shards');
  expect(given.notices).toEqual(['shards has no effect: there is one']);
  expect(() => CACHE.read(section({ shards: 10 }))).toThrow('shards: must be a whole number from 1 to 9');
});

test('the declared keys are the known keys', () => {
  expect(() => refuseUnknownKeys(section({ entrys: 1 }), CACHE.settings)).toThrow('Did you mean entries?');
});

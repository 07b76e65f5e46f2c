// The golden sample of a replica whose sender chose its time without the right to replicate.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { decodeObject } from '../../../src/metadata/records/record-codec.ts';
import { ageStartMs } from '../../../src/objects/expiry.ts';

test('the age of a stored replica counts from its arrival', () => {
  const record = decodeObject(readFileSync('test/golden/replicas/arrived-v1.json'));
  expect(new Date(ageStartMs(record)).toISOString()).toBe('2026-01-02T03:04:05.678Z');
});

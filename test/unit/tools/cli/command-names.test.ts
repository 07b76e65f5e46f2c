// No command escapes test/cluster/host/unknown-names.test.ts.

import { expect, test } from '@jest/globals';
import { ALL_SLOTS, EXEMPT, SLOTS, VALID } from '../../../support/command-names.ts';

test('every command that takes a name has a valid line, or a reason why no name can be unknown', () => {
  expect([...new Set(SLOTS.map(({ path }) => path))].sort()).toEqual(Object.keys(VALID).sort());
});

test.each(EXEMPT)('the exemption %s is still needed', (pattern) => {
  expect(ALL_SLOTS.map(({ path, slot }) => `${path} ${slot}`)).toContainEqual(expect.stringMatching(pattern));
});

import { expect, test } from '@jest/globals';
import { faultsOfTests } from '../../../scripts/test/selection/faults.ts';
import { FIXED_FILES } from '../../../scripts/test/selection/share.ts';

const HELPER = ['test/support/server.ts', ['node:child_process']];

const faultsOf = (file, imported = [], durations = {}) =>
  faultsOfTests([...FIXED_FILES, file], new Map([HELPER, [file, imported]]), durations);

test.each([
  ['test/new-folder/a.test.ts', [], 'No command runs'],
  ['test/unit/a.test.js', [], 'No command runs'],
  ['src/base/a.test.ts', [], 'No command runs'],
  ['test/unit/a.test.ts', ['node:net'], 'Move it to test/integration'],
  ['test/fuzz/a.test.ts', [HELPER[0]], 'test/support/server.ts > node:child_process'],
  ['test/property/a.test.ts', ['fast-check'], 'without a seed'],
])('%s with the imports %j is refused', (file, imported, message) => {
  expect(faultsOf(file, imported)).toEqual([expect.stringContaining(message)]);
});

test('an integration test may start a server', () => {
  expect(faultsOf('test/integration/a.test.ts', [HELPER[0]])).toEqual([]);
});

test('the duration of a file that does not exist is refused', () => {
  const faults = faultsOf('test/unit/a.test.ts', [], { 'test/cluster/gone.test.ts': 5 });
  expect(faults).toEqual([expect.stringContaining('gone.test.ts does not exist')]);
});

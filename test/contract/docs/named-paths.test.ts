// `make check` finds the paths that a page names and the project lacks, in each form that the pages use.

import { expect, test } from '@jest/globals';
import { missingPaths } from '../../../scripts/check/named-paths.ts';

const FILES = ['src/cluster/time/peer-clocks.ts', 'test/faults/bus/flood.test.ts', 'scripts/bench/load.ts'];

test.each([
  ['`src/features/kms/peer-clocks.ts`', 'src/features/kms/peer-clocks.ts'],
  ['`clocks.ts`', 'clocks.ts'],
  ['`cluster/tim`', 'cluster/tim'],
  ['`faults/{bus,gateway}`', 'faults/gateway'],
  ['`faults/bus/*flips`', 'faults/bus/*flips'],
  ['```sh\n./scripts/gone.sh --help\n```', 'scripts/gone.sh'],
  ['`node\ndist/scripts/bench/gone.js`', 'scripts/bench/gone.ts'],
])('%j names a missing path', (page, path) => {
  expect(missingPaths(page, FILES)).toEqual([path]);
});

test('shortened paths, placeholders and the paths of other things pass', () => {
  const page = [
    '`peer-clocks.ts`, `cluster/time/`, `npm test -- test/faults/bus/flood`, `faults/*/flood`',
    '`node dist/scripts/bench/load.js`, `src/features/<feature>/start.ts`, `scripts/bench/SCRIPT`',
    '`/etc/scripts/a.sh`, `s3://test/key`, `photos/cat.jpg`, `.ts`',
    '```sh\nvault read cluster/role\n```',
  ].join('\n');
  expect(missingPaths(page, FILES)).toEqual([]);
});

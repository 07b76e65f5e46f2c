// The command line and the console warn whenever a schedule may delete the snapshot of a restore or a fork.

import { expect, test } from '@jest/globals';
import { holdWarner } from '../../../src/tools/cli/commands/hold-warning.ts';
import { holdWarning } from '../../../src/tools/console/snapshots/hold-warning.ts';

test.each([
  ['held', /^$/],
  ['not-needed', /^$/],
  ['ends-early', /cannot be extended.*owner can .*lock/],
  ['not-finalized', /is not held.*owner can .*lock.*finish the upgrade/],
  [undefined, /is not held.*earlier release.*owner can .*lock.*finish the upgrade/],
])('the state %s gets at most one warning, with its remedy', (Hold, expected) => {
  const lines = [];
  const warn = holdWarner({ log: (line) => lines.push(line) });
  for (let page = 0; page < 2; page += 1) warn({ Snapshot: 7, Hold });
  expect(lines.length).toBeLessThan(2);
  expect(lines.join('')).toMatch(expected);
  expect(holdWarning(Hold)).toMatch(expected);
});

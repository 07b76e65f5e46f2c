// `predastore check` prints a line that Nagios can read.

import { expect, jest, test } from '@jest/globals';
import { printCheckResult } from '../../../../src/tools/cli/check-result.ts';

test('the worst problem becomes one short line without performance data', () => {
  const write = jest.spyOn(process.stdout, 'write').mockReturnValue(true);
  const code = printCheckResult({}, [
    { state: 'unknown', text: 'silent' },
    { state: 'critical', text: `a\nb|c${'d'.repeat(5000)}` },
  ]);
  const printed = write.mock.calls.join('');
  write.mockRestore();
  expect([code, printed]).toEqual([2, expect.stringMatching(/^PREDASTORE CRITICAL - a b c.{1,900}\n$/)]);
});

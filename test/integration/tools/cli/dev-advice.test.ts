// What `predastore dev` says about its directory.

import { expect, test } from '@jest/globals';
import { rebootNote } from '../../../../src/tools/cli/commands/clusters.ts';

test('only a directory in /tmp gets the warning about a reboot', () => {
  expect(rebootNote('/tmp/predastore/3node')).toEqual([expect.stringMatching(/reboot.*PREDA_DIR/)]);
  expect(rebootNote('/home/me/tmp/3node')).toEqual([]);
});

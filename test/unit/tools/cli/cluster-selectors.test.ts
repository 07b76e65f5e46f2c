// No command gets an empty, stray or contradicting selection of its cluster.

import { expect, jest, test } from '@jest/globals';
import { COMMANDS } from '../../../../src/tools/cli/command-table.ts';
import { runCommand } from '../../../../src/tools/cli/run-command.ts';
import { ACCESS, STORE } from '../../../../src/tools/cli/shared-options.ts';
import { processOutput } from '../../../../src/tools/cli/store/output.ts';
import { PATHS, WITHOUT_CONNECTION } from '../../../support/cluster-selection.ts';

// A line that is wrongly accepted must not act on this machine.
for (const command of Object.values(COMMANDS))
  jest.spyOn(command, 'load').mockRejectedValue(new Error('the handler was reached'));

test('every path has the options that select a running cluster, or a reason why not', () => {
  const others = PATHS.filter(({ shared }) => shared !== ACCESS && shared !== STORE).map(({ path }) => path);
  expect(others.sort()).toEqual(Object.values(WITHOUT_CONNECTION).flat().sort());
});

test.each(PATHS)('$path refuses an unclear selection', async ({ words, takesCluster, options }) => {
  const has = (name) => options.includes(name);
  const rows = [
    ...['config-dir', 'nats', 'encryption-key-file', 'cluster-key-file', 'base-path'].map((name) => [
      has(name),
      [`--${name}`, ''],
      `--${name} has an empty value`,
    ]),
    [takesCluster, ['10GB'], /^unexpected argument "10GB"\. .* Usage: predastore /],
    // A folder of the working directory.
    [takesCluster && has('config-dir'), ['docs', '--config-dir', '/a'], 'unexpected argument "docs"'],
    [takesCluster, [''], 'CLUSTER is empty'],
    [takesCluster && has('config-dir'), ['3node', '--config-dir', '/a'], 'both name a cluster'],
  ];
  for (const [, more, message] of rows.filter(([applies]) => applies))
    await expect(runCommand([...words, ...more], { environment: {}, output: processOutput })).rejects.toThrow(
      message,
    );
});

import { expect, test } from '@jest/globals';
import { healthAfterElection, rebuildObstacle } from '../../../../src/tools/cli/routine/retire.ts';

test('retiring a lost node waits for an election that a node of an earlier release reports', async () => {
  const summary = 'Unavailable: the metadata has no leader. More than half of its replicas must be running.';
  const verdicts = [
    { state: 'unavailable', summary },
    { state: 'degraded', summary: 'Degraded.' },
  ];
  const health = await healthAfterElection({ askAny: async () => verdicts.shift() });
  expect(health.state).toBe('degraded');
});

test.each([
  [2, /also waits for node 2.*"predastore node replace 2 --force"/],
  [undefined, /^Waiting for the other nodes to rebuild its shards/],
])('the wait for a rebuild gives its cause if the silent node is %s', async (silent, line) => {
  const calls = {
    askAny: async () => ({ caught_up: false, reasons: [], summary: 'Degraded.' }),
    storageNodes: async () => [1, 2, 4],
    report: async (id) => (id === silent ? undefined : {}),
  };
  expect(await rebuildObstacle(calls)).toMatch(line);
});

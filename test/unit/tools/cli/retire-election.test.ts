import { expect, test } from '@jest/globals';
import { healthAfterElection } from '../../../../src/tools/cli/routine/retire.ts';

test('retiring a lost node waits for an election that a node of an earlier release reports', async () => {
  const summary = 'Unavailable: the metadata has no leader. More than half of its replicas must be running.';
  const verdicts = [
    { state: 'unavailable', summary },
    { state: 'degraded', summary: 'Degraded.' },
  ];
  const health = await healthAfterElection({ askAny: async () => verdicts.shift() });
  expect(health.state).toBe('degraded');
});

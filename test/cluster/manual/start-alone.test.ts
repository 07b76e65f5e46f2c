// The first of two machines starts without the second and keeps every kind of data, also when the procedure is
// repeated or interrupted.

import { afterAll, beforeAll, jest, test } from '@jest/globals';
import { documentedCommands } from '../../support/documented-commands.ts';
import { commandsOn, runProcedure } from '../../support/procedures/runner.ts';
import { Store } from '../../support/procedures/store.ts';
import { Deployment, WAIT_MS } from '../../support/recovery/deployment.ts';

jest.setTimeout(6 * WAIT_MS);
let site: Deployment;
let store: Store;

beforeAll(async () => {
  site = await Deployment.create();
  await site.setUp({ domains: ['', ''], code: '1+1' });
  store = await Store.fill(site);
});

afterAll(() => site.close());

test('A node waits at its start', () => {
  const [first, second] = site.members;
  const [startAlone] = documentedCommands('recovery.md', 'A node waits at its start', 1);
  return runProcedure(store, {
    name: 'A node waits at its start',
    steps: () => [() => site.stop(), ...commandsOn(first, startAlone, 'systemctl start predastore')],
    // An interrupted start may have used up the permission.
    startsOver: true,
    after: async () => {
      await store.expectAsDescribed([first]);
      await second.start();
      await site.health();
    },
  });
});

// The second of two machines is lost. The refusal names the way out of the manual, which needs no new machine
// and keeps every kind of data.

import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { documentedCommands } from '../../support/documented-commands.ts';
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

test('Go on with fewer machines', async () => {
  const [first, second] = site.members;
  const [commands] = documentedCommands('maintenance.md', 'Go on with fewer machines', 1);
  await site.health();
  await second.kill();
  const { stderr } = await first.predastore('node', 'retire', '2', '--force');
  expect(stderr).toContain(`"${commands.split('\n')[0]}"`);
  expect(await first.predastore('rs', 'set', '1+0')).toMatchObject({ code: 2 });
  expect(await site.run(first, commands)).toContain('Node 2 is removed');
  await site.run(first, 'predastore rs --wait');
  await store.expectAsDescribed([first]);
});

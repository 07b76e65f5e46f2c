// The procedures that change the machines of a cluster keep every kind of data, and a join can be interrupted.
// The tests build on each other: one machine grows to four, and ends with three.

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { documentedCommands } from '../../support/documented-commands.ts';
import { commandsOn, runProcedure } from '../../support/procedures/runner.ts';
import { Store } from '../../support/procedures/store.ts';
import { Deployment, WAIT_MS } from '../../support/recovery/deployment.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(4 * WAIT_MS);
let site: Deployment;
let store: Store;

beforeAll(async () => {
  site = await Deployment.create();
  await site.setUp({ domains: [''], code: '1+0' });
  store = await Store.fill(site);
});

afterAll(() => site.close());

test('Add a machine', () => {
  const [addToken, joinLine] = documentedCommands('cluster.md', 'Add a machine', 1)[0].split('\n');
  const printed = join(site.first.directory, 'printed');
  return runProcedure(store, {
    name: 'Add a machine',
    steps: () => {
      const machine = site.newMachine();
      const joinThis = joinLine
        .replace('pdjoin1_...', `$(grep -o 'pdjoin1_[^ ]*' ${printed})`)
        .replace('join -', `join - ${machine.setupFlags.join(' ')}`);
      return [
        ...commandsOn(site.first, addToken.replace('token add', `token add > ${printed}`)),
        ...commandsOn(machine, joinThis),
        () => site.members.push(machine),
      ];
    },
    after: () => site.health(),
  });
});

test('Change, retire and reset a machine', async () => {
  const { first } = site;
  const follow = (page, heading) => site.run(first, documentedCommands(page, heading, 1)[0]);
  const [retire, drainAndCancel] = documentedCommands('maintenance.md', 'Retire a machine', 2);
  const [reset] = documentedCommands('maintenance.md', 'Reset a removed machine', 1);
  await follow('cluster.md', 'Change a weight or failure domain');
  await site.run(first, 'predastore status --wait');
  // The move is refused while a node answers late, as on a loaded machine.
  await until(() => follow('cluster.md', 'Metadata members').then(() => true), WAIT_MS);
  await first.changeMembers('move', '4', '2', '--wait');
  await site.run(first, drainAndCancel);
  expect(await site.run(first, retire)).toContain('Node 4 is removed');
  const retired = site.members.pop();
  await site.run(retired, reset.replace('reset  ', 'reset --yes'));
  expect(readdirSync(retired.dataDir)).toEqual([]);
  await store.expectAsDescribed();
});

// The procedures that change the machines of a cluster keep every kind of data, also when they are repeated
// or interrupted. The tests build on each other: one machine grows to four, and ends with three.

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { documentedCommands } from '../../support/documented-commands.ts';
import type { Machine } from '../../support/machines.ts';
import { commandsOn, runProcedure } from '../../support/procedures/runner.ts';
import { Store } from '../../support/procedures/store.ts';
import { Deployment, WAIT_MS } from '../../support/recovery/deployment.ts';

jest.setTimeout(6 * WAIT_MS);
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

test('Change a weight or failure domain', () => {
  const [change] = documentedCommands('cluster.md', 'Change a weight or failure domain', 1);
  return runProcedure(store, {
    name: 'Change a weight or failure domain',
    steps: (run) =>
      commandsOn(
        site.first,
        change.replace('weight 2', `weight ${run + 1}`).replace('rack-b', `rack-${run}`),
      ),
    after: () => site.health(),
  });
});

test('Metadata members', () => {
  const [move] = documentedCommands('cluster.md', 'Metadata members', 1);
  return runProcedure(store, {
    name: 'Metadata members',
    steps: (run) => commandsOn(site.first, run === 2 ? move.replace('move 2 4', 'move 4 2') : move),
    alreadyDone: /is not a metadata member|already/,
    after: async (_output, run) =>
      expect((await site.health()).metadata_nodes.toSorted()).toEqual(run === 2 ? [1, 2, 3] : [1, 3, 4]),
  });
});

test('Retire and reset a machine', async () => {
  const [retire, drainAndCancel] = documentedCommands('maintenance.md', 'Retire a machine', 2);
  const [reset] = documentedCommands('maintenance.md', 'Reset a removed machine', 1);
  await site.first.changeMembers('move', '4', '2', '--wait');
  await site.run(site.first, drainAndCancel);
  let retired: Machine;
  await runProcedure(store, {
    name: 'Retire a machine',
    steps: async (run) => {
      if (run > 1) {
        await site.addMachine();
        await site.health();
        await store.write();
      }
      retired = site.members.pop();
      return [
        ...commandsOn(site.first, retire.replace('retire 4', `retire ${retired.id}`)),
        // After an interruption, a removed node does not start again.
        () => run === 3 && retired.stop(),
        ...commandsOn(retired, reset.replace('reset  ', 'reset --yes')),
      ];
    },
    after: () => expect([readdirSync(retired.dataDir), readdirSync(retired.configDir)]).toEqual([[], []]),
  });
});

// The procedures that re-encode or move every object keep every kind of data, also when they are repeated or
// interrupted. The tests share one machine with three SSDs and six hard disks.

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { documentedCommands } from '../../support/documented-commands.ts';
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
  await site.first.json('disk', 'set', '1', '--kind', 'ssd');
  for (let number = 2; number <= 9; number += 1) {
    const path = join(site.first.directory, `disk${number}`);
    mkdirSync(path);
    await site.first.json('disk', 'add', path, '--kind', number <= 3 ? 'ssd' : 'hdd');
  }
});

afterAll(() => site.close());

const useCode = (code: string) => site.run(site.first, `predastore rs set ${code} --wait --force`);

test('Change the erasure code', () =>
  runProcedure(store, {
    name: 'Change the erasure code',
    steps: () => [
      () => useCode('1+1'),
      ...commandsOn(site.first, ...documentedCommands('cluster.md', 'Change the erasure code', 1)),
    ],
    after: async (output) => {
      expect(output).toMatch(/4\+2/);
      await site.health();
    },
  }));

test('Define a class', () =>
  runProcedure(store, {
    name: 'Define a class',
    steps: async (run) => {
      if (run === 1) await useCode('1+1');
      else {
        const onHardDisks = 'predastore class set STANDARD --kind hdd --code 1+1 --force';
        await site.run(site.first, `${onHardDisks}; predastore class apply STANDARD --wait`);
      }
      return commandsOn(site.first, ...documentedCommands('storage-classes.md', 'Define a class', 2));
    },
    after: () => site.health(),
  }));

// The procedures that replace one of three machines keep every kind of data, also when they are repeated or
// interrupted. The tests build on each other.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { documentedCommands } from '../../support/documented-commands.ts';
import type { Machine } from '../../support/machines.ts';
import { commandsOn, runProcedure, type Procedure } from '../../support/procedures/runner.ts';
import { Store } from '../../support/procedures/store.ts';
import { Deployment, WAIT_MS } from '../../support/recovery/deployment.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(6 * WAIT_MS);
let site: Deployment;
let store: Store;

beforeAll(async () => {
  site = await Deployment.create();
  await site.setUp({ domains: ['', '', ''], code: '2+1' });
  store = await Store.fill(site);
});

afterAll(() => site.close());

/** Runs the line that `node replace` prints to `printed` on a new machine, again if it is cut off. */
async function joinWhenPrinted(machine: Machine, printed: string): Promise<void> {
  const line = () => (existsSync(printed) ? /^(echo pdjoin.*)\n/.exec(readFileSync(printed, 'utf8')) : null);
  await until(() => line() !== null, WAIT_MS);
  await until(
    () => site.run(machine, `${line()[1]} ${machine.setupFlags.join(' ')}`).then(() => true),
    WAIT_MS,
  );
  site.members.push(machine);
}

async function expectToSurviveOneMachine(): Promise<void> {
  expect((await site.health()).failures_tolerated).toBe(1);
  const { nodes } = await site.first.json('node');
  expect(nodes.map(({ node }) => node)).toEqual(site.members.map(({ id }) => id));
}

/** `prepare` brings the old machine into the state that the page expects. */
function replacement(page: string, name: string, prepare: (old: Machine) => unknown): Procedure {
  const [block] = documentedCommands(page, name, 1);
  let old: Machine, command: string, joined: Promise<void>;
  return {
    name,
    steps: async () => {
      [old] = site.members.splice(1, 1);
      await prepare(old);
      const machine = site.newMachine();
      const printed = join(site.first.directory, `printed-for-${machine.address}`);
      command = block.trim().replace(/replace \d/, `replace ${old.id}`);
      joined = joinWhenPrinted(machine, printed);
      return [...commandsOn(site.first, `${command} > ${printed}`), () => joined];
    },
    resume: () => [() => joined, ...commandsOn(site.first, command.replace('replace', 'retire'))],
    after: async () => {
      await old.kill();
      await expectToSurviveOneMachine();
    },
  };
}

async function lose(machine: Machine): Promise<void> {
  await machine.kill();
  await site.health(({ state }) => state === 'degraded');
}

test('Replace a machine', () =>
  runProcedure(
    store,
    replacement('maintenance.md', 'Replace a machine', () => undefined),
  ));

test('A lost machine', () => runProcedure(store, replacement('recovery.md', 'A lost machine', lose)));

test('Recover without a lost machine', () => {
  const [plan, apply] = documentedCommands('recovery.md', 'Recover a node or a cluster', 4);
  const [removal] = documentedCommands('recovery.md', 'Options', 1);
  return runProcedure(store, {
    name: 'Recover without a lost machine',
    steps: async () => {
      const lost = site.members.pop();
      await site.stop([lost, ...site.members]);
      const recover = [plan, apply].map((step) => `${step.trim()} --without ${lost.id}`);
      return [
        ...site.members.flatMap((machine) => commandsOn(machine, ...recover)),
        () => site.start(),
        () => site.addMachine(),
        ...commandsOn(site.first, removal.replaceAll(' 3 ', ` ${lost.id} `)),
      ];
    },
    alreadyDone: /is not a metadata member|already/,
    after: async () => {
      await site.acceptRecovery();
      await expectToSurviveOneMachine();
    },
  });
});

// The procedures that change the disks of one machine keep every kind of data, also when they are repeated or
// interrupted. The tests build on each other.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { documentedCommands } from '../../support/documented-commands.ts';
import { commandsOn, runProcedure } from '../../support/procedures/runner.ts';
import { Store } from '../../support/procedures/store.ts';
import { Deployment, WAIT_MS } from '../../support/recovery/deployment.ts';
import { until } from '../../support/until.ts';

const [ADD_DISK] = documentedCommands('disks.md', 'Add a disk', 1);

jest.setTimeout(6 * WAIT_MS);
let site: Deployment;
let store: Store;

beforeAll(async () => {
  site = await Deployment.create();
  await site.setUp({ domains: [''], code: '1+0' });
  await site.first.json('config', 'set', 's3.signature_v2', 'none');
  store = await Store.fill(site);
});

afterAll(() => site.close());

const listDisks = () => site.run(site.first, 'predastore disk list');

async function expectToSurviveOneDisk(): Promise<void> {
  expect((await site.health()).reasons.join()).toContain('survive 1 failed disk');
}

test('Add a disk', () =>
  runProcedure(store, {
    name: 'Add a disk',
    steps: (run) => commandsOn(site.first, ADD_DISK.replaceAll('disk2', `disk${run + 1}`)),
    alreadyDone: /already/,
    after: async (_output, run) => expect(await listDisks()).toContain(`disk${run + 1}`),
  }));

test('Remove or replace a disk', () => {
  const [drain, remove] = documentedCommands('disks.md', 'Remove or replace a disk', 2);
  const untilDrained = () => until(async () => (await listDisks()).includes('all of its shards'), WAIT_MS);
  return runProcedure(store, {
    name: 'Remove or replace a disk',
    steps: async (run) => {
      if (run === 3) {
        await site.run(site.first, ADD_DISK.replaceAll('disk2', 'disk5'));
        await store.write();
      }
      const commands = (block) => commandsOn(site.first, block.replace(' 2', ` ${run + 2}`));
      return [...commands(drain), untilDrained, ...commands(remove)];
    },
    alreadyDone: /has no disk/,
    after: async (_output, run) => {
      expect(await listDisks()).not.toContain(`disk${run + 2}`);
      rmSync(join(site.mountPoints, `disk${run + 2}`), { recursive: true });
    },
  });
});

test('Survive the loss of any disk', () =>
  runProcedure(store, {
    name: 'Survive the loss of any disk',
    steps: (run) => [
      () => run > 1 && site.run(site.first, 'predastore rs set 1+0 --wait --force'),
      () => site.run(site.first, 'predastore rs set 1+1'),
      ...commandsOn(site.first, ...documentedCommands('disks.md', 'Survive the loss of any disk', 1)),
    ],
    after: expectToSurviveOneDisk,
  }));

test('Recover from a lost disk that held only shards', () =>
  runProcedure(store, {
    name: 'A disk that held only shards',
    steps: async () => {
      await site.first.kill();
      rmSync(join(site.mountPoints, 'disk2'), { recursive: true });
      await site.first.start();
      const [, number] = /(\d+) +failed/.exec(await listDisks())!;
      const blocks = documentedCommands('recovery.md', 'A disk that held only shards', 2);
      return commandsOn(site.first, blocks.join('').replace('replace 2', `replace ${number}`));
    },
    alreadyDone: /can still be read/,
    after: expectToSurviveOneDisk,
  }));

test('Recover from a lost disk that held the data directory', () => {
  const prepare = documentedCommands('recovery.md', 'The disk with the data directory or the metadata', 1);
  const [plan, apply, ...checks] = documentedCommands('recovery.md', 'Recover a node or a cluster', 4);
  const recover = [plan, apply].map((step) => `${step.trim()} --disk /mnt/disk2/predastore`);
  return runProcedure(store, {
    name: 'The disk with the data directory',
    steps: async () => {
      // After a kill, the mirror may lack the last seconds.
      await site.first.stop();
      site.reinstall(site.first);
      return commandsOn(site.first, ...prepare, ...recover, 'systemctl start predastore', ...checks);
    },
    after: async () => {
      await site.acceptRecovery();
      await expectToSurviveOneDisk();
      expect(await site.first.json('config', 'get', 's3.signature_v2')).toMatchObject({
        settings: [{ stored: 'none', values: [{ value: 'none', source: 'cluster' }] }],
      });
    },
  });
});

test('Put the metadata on a faster disk', () => {
  const [move] = documentedCommands('disks.md', 'Put the metadata on a faster disk', 1);
  return runProcedure(store, {
    name: 'Put the metadata on a faster disk',
    steps: (run) => {
      const from = run === 1 ? '/var/lib/predastore' : `/mnt/fast${run - 1}/predastore`;
      const block = move.replaceAll('/mnt/fast', `/mnt/fast${run}`).replaceAll('/var/lib/predastore', from);
      // A later move takes the label along.
      const label = run === 1 ? '' : `${from}/node-1/metadata-label.json `;
      return commandsOn(site.first, block.replace('mv ', `mv ${label}`));
    },
    alreadyDone: /mv: cannot stat/,
    // The cleanup must still find both s3d and its NATS server.
    after: async () => expect(await site.first.signal('SIGCONT')).toBe(2),
  });
});

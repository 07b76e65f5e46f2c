// The procedures that go back to a backup, and the rotation of the administrator's secret, keep every kind of
// data on one machine, also when they are repeated or interrupted.

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { admissionOf, answerTo, Clients, REFUSED } from '../../support/procedures/observations.ts';
import { FILES } from '../../support/procedures/writes.ts';
import { documentedCommands } from '../../support/documented-commands.ts';
import { commandsOn, runProcedure } from '../../support/procedures/runner.ts';
import { Store } from '../../support/procedures/store.ts';
import { Deployment, WAIT_MS } from '../../support/recovery/deployment.ts';
import { until } from '../../support/until.ts';

const [STOP, START] = ['systemctl stop predastore', 'systemctl start predastore'];

jest.setTimeout(3 * WAIT_MS);
let site: Deployment;
let store: Store;

beforeAll(async () => {
  site = await Deployment.create();
  await site.setUp({ domains: [''], code: '1+0' });
  store = await Store.fill(site);
});

afterAll(() => site.close());

/** Resolves with the path of a new metadata backup. */
async function writeBackup(): Promise<string> {
  const count = async () => (await site.first.log()).split('metadata backup finished').length;
  const before = await count();
  await site.first.json('tasks', 'start', 'backups');
  await until(async () => (await count()) > before, WAIT_MS);
  const directory = join(site.first.nodeDir, 'metadata-copies');
  const names = readdirSync(directory).filter((name) => name.endsWith('.copy'));
  return join(directory, names.toSorted().at(-1)!);
}

test("Rotate the administrator's secret", () => {
  const blocks = documentedCommands('users.md', "Rotate the administrator's secret", 2).join('');
  let oldKey;
  return runProcedure(store, {
    name: "Rotate the administrator's secret",
    steps: () => {
      const { accessKeyId, secretAccessKey } = site.first.access;
      oldKey = { accessKeyId, secretAccessKey };
      return commandsOn(site.first, blocks.replaceAll('new.secret', join(site.first.directory, 'new.secret')));
    },
    alreadyDone: /rm: cannot remove/,
    after: async () =>
      expect(await answerTo(admissionOf(oldKey, FILES), new Clients(site.first))).toBe(REFUSED),
  });
});

test('Restore the data directories', () => {
  const [restore] = documentedCommands('recovery.md', 'Restore the data directories', 1);
  return runProcedure(store, {
    name: 'Restore the data directories',
    steps: async () => {
      await site.stop();
      await site.backUp(site.first);
      await site.start();
      const goBack = store.remember();
      await store.write();
      goBack();
      return commandsOn(site.first, STOP, restore, 'predastore recover --apply', START);
    },
    after: () => site.acceptRecovery(),
  });
});

test('Go back to a backup', () => {
  const [rebuild] = documentedCommands('recovery.md', 'Go back to a backup', 1);
  return runProcedure(store, {
    name: 'Go back to a backup',
    steps: async () => {
      const backup = await writeBackup();
      await new Clients(site.first).s3.deleteBucketPolicy({ Bucket: FILES });
      return commandsOn(site.first, STOP, rebuild.replaceAll('/backup/metadata/FILE.copy', backup), START);
    },
    after: () => site.acceptRecovery(),
  });
});

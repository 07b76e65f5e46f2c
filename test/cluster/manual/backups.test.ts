// The procedures that go back to a backup, and the rotation of the administrator's secret, keep every kind of
// data on one machine, also when they are repeated or interrupted.

import { cpSync, readdirSync } from 'node:fs';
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

jest.setTimeout(6 * WAIT_MS);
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
      return commandsOn(
        site.first,
        blocks.replaceAll('new.secret', join(site.first.directory, 'new.secret')),
      );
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

test('A backup from before a change of the cluster key', async () => {
  const heading = 'A backup from before a change of the cluster key';
  const [nameOldKey] = documentedCommands('recovery.md', heading, 1);
  const [rebuild] = documentedCommands('recovery.md', 'Go back to a backup', 1);
  const [keygen, rotate] = documentedCommands('key-rotation.md', 'Rotate the key', 2);
  const [create, replace, rewrap, finish] = documentedCommands(
    'key-rotation.md',
    'If the old key is compromised',
    5,
  );
  await site.run(site.first, keygen + rotate);
  const backup = join(site.first.directory, 'old.copy');
  cpSync(await writeBackup(), backup);
  const kmsKeys = await site.first.json('kms', 'list');
  const rewrapAll = kmsKeys.map(({ key_id: id }) => `KEY_ID=${id}\n${rewrap}`).join('');
  const output = await site.run(site.first, [create, STOP, replace, START, rewrapAll, finish].join('\n'));
  const [oldKey] = /cluster-[0-9a-f]+\.key/.exec(output);
  // The backup must not bring back the access keys that the change has ended.
  store.declare(/^access of/, REFUSED);

  const goBack = [nameOldKey.replace('cluster-ID.key', oldKey), STOP, rebuild, START, rewrapAll];
  await site.run(site.first, goBack.join('\n').replaceAll('/backup/metadata/FILE.copy', backup));
  await site.run(site.first, finish);
  await site.acceptRecovery();
  await store.write();
  await store.expectAsDescribed();
});

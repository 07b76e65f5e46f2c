// One machine with two disks survives the loss of either, if its operator has kept only the administrator's
// secret. The tests build on each other.

import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { documentedCommands } from '../../support/documented-commands.ts';
import { Deployment, WAIT_MS } from '../../support/recovery/deployment.ts';

const DISK = '/mnt/disk2/predastore';
const [GET_KEYS] = documentedCommands('recovery.md', 'Get the keys back from a disk', 1);

jest.setTimeout(3 * WAIT_MS);
let site: Deployment;

const run = (...blocks: string[]) => site.run(site.first, blocks.join('\n'));
const reasons = async () => (await site.health()).reasons.join(' ');
const secretFile = () => join(site.first.configDir, 'admin.secret');
const sealedFile = () => join(site.mountPoints, 'disk2/predastore/sealed-config');

/** Runs the guide's commands as the user of the test, who types the secret. */
function getKeys(secret: string): Promise<string> {
  const commands = GET_KEYS.replace('predastore: ', `${process.getuid()} `);
  return run(`{\n${commands}} <<END\n${secret}\nEND`);
}

function configuration(): Record<string, string> {
  const { configDir } = site.first;
  return Object.fromEntries(
    readdirSync(configDir).map((name) => [name, readFileSync(join(configDir, name), 'hex')]),
  );
}

beforeAll(async () => {
  site = await Deployment.create();
  await site.setUp({ domains: [''], code: '1+0' });
  await run(...documentedCommands('disks.md', 'Add a disk', 1), 'predastore rs set 1+1 --wait');
  await site.ledger.write(site.first.s3(5));
  expect(await reasons()).toContain('objects survive 1 failed disk');
});

afterAll(() => site.close());

test('the second disk is lost, and its replacement gets the keys', async () => {
  await site.first.kill();
  rmSync(join(site.mountPoints, 'disk2'), { recursive: true });
  await site.first.start();
  await run(...documentedCommands('recovery.md', 'A disk that held only shards', 2));
  await site.expectIntact();
  expect(await reasons()).toContain('objects survive 1 failed disk');
  expect(existsSync(sealedFile())).toBe(true);
});

test('the system disk is lost after a change of the secret, and of the key of the stopped node', async () => {
  const oldSecret = readFileSync(secretFile(), 'utf8').trim();
  const newSecret = documentedCommands('users.md', "Rotate the administrator's secret", 2);
  await run(
    ...newSecret.map((block) => block.replaceAll('new.secret', join(site.first.directory, 'new.secret'))),
  );
  const secret = readFileSync(secretFile(), 'utf8').trim();
  await site.health();
  await site.first.stop();
  await run(
    'predastore keygen /etc/predastore/new.key',
    's3d rotate-key --new-key /etc/predastore/new.key',
    'rm /etc/predastore/new.key',
    's3d rotate-key',
  );
  const before = configuration();
  for (const path of [site.first.configDir, site.first.dataDir]) rmSync(path, { recursive: true });

  await expect(getKeys(oldSecret)).rejects.toThrow('sealed under another secret');
  expect(existsSync(site.first.configDir)).toBe(false);
  await getKeys(secret);
  await getKeys(secret);
  expect(configuration()).toEqual(before);
  const [prepare] = documentedCommands('recovery.md', 'The disk with the data directory or the metadata', 1);
  const [plan, apply, ...checks] = documentedCommands('recovery.md', 'Recover a node or a cluster', 4);
  const recover = [plan, apply].map((step) => `${step.trim()} --disk ${DISK}`);
  await run(prepare, ...recover, 'systemctl start predastore', ...checks);
  await site.acceptRecovery();
  await site.expectIntact();
  expect(await reasons()).toContain('objects survive 1 failed disk');
});

test('no file is overwritten, and a weak secret ends the copies and the promise', async () => {
  const secret = readFileSync(secretFile(), 'utf8').trim();
  await site.first.stop();
  writeFileSync(secretFile(), 'correct-horse-battery-staple-and-more\n');
  await expect(getKeys(secret)).rejects.toThrow('admin.secret exists, and differs');
  await site.first.start();
  const said = await reasons();
  expect(said).toContain("the administrator's secret is not a random one");
  expect(said).not.toContain('objects survive');
  expect(existsSync(sealedFile())).toBe(false);
});

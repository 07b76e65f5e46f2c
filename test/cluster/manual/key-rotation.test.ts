// Both procedures of key-rotation.md can be repeated and interrupted. They lose no key and no object.

import { appendFileSync, cpSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from '@jest/globals';
import { documentedCommands } from '../../support/documented-commands.ts';
import { Clients, filesHolding, REFUSED } from '../../support/procedures/observations.ts';
import { commandsOn, runProcedure, type Step } from '../../support/procedures/runner.ts';
import { Store } from '../../support/procedures/store.ts';
import { FILES } from '../../support/procedures/writes.ts';
import { Deployment, WAIT_MS } from '../../support/recovery/deployment.ts';
import { hasVault, TestVault } from '../../support/vault.ts';

const [keygen, rotate] = documentedCommands('key-rotation.md', 'Rotate the key', 2) as [string, string];
const [create, replace, rewrap, finish, review] = documentedCommands(
  'key-rotation.md',
  'If the old key is compromised',
  5,
) as [string, string, string, string, string];
const ONE_MACHINE = { domains: [''], code: '1+1', hasSecondDisk: true };
/** The key file was written, or was removed at the end of the step. */
const alreadyDone = /the file already exists|rm: cannot remove/;
let site: Deployment;
let vault: TestVault | undefined;

afterEach(async () => {
  await site.close();
  await vault?.close();
  vault = undefined;
}, WAIT_MS);

const onEach = (block: string): Step[] => site.members.flatMap((machine) => commandsOn(machine, block));
const keyOf = (name: string, machine = site.first): Buffer => readFileSync(join(machine.configDir, name));

const distribute = (name: string) => (): void => {
  for (const { configDir } of site.members.slice(1))
    cpSync(join(site.first.configDir, name), join(configDir, name));
};

/** The file has a key that it never had before, and every machine still has all the earlier ones. */
function expectReplaced(name: string, earlier: Buffer[]): void {
  expect(earlier).not.toContainEqual(keyOf(name));
  for (const machine of site.members) {
    expect(keyOf(name, machine)).toEqual(keyOf(name));
    for (const key of earlier) expect(filesHolding(key, [machine])).not.toEqual([]);
  }
  earlier.push(keyOf(name));
}

async function rotateTheKey(store: Store): Promise<void> {
  const earlier = [keyOf('encryption.key')];
  await runProcedure(store, {
    name: 'Rotate the key',
    alreadyDone,
    steps: () => [...commandsOn(site.first, keygen), distribute('new.key'), ...onEach(rotate)],
    after: (output) => {
      expect(output).toContain('it opens older backups');
      expectReplaced('encryption.key', earlier);
      expect(keyOf('cluster.key')).toEqual(earlier[0]);
    },
  });
}

async function changeTheClusterKey(store: Store): Promise<void> {
  const earlier = [keyOf('cluster.key')];
  let secret = '';
  await runProcedure(store, {
    name: 'If the old key is compromised',
    alreadyDone,
    steps: async () => {
      secret = site.first.access.secretAccessKey;
      const kmsKeys = await site.first.json<{ key_id: string }[]>('kms', 'list');
      return [
        ...commandsOn(site.first, create),
        distribute('new-cluster.key'),
        () => site.stop(),
        ...onEach(replace),
        () => site.start(),
        () => site.health(),
        () => expect(site.run(site.first, finish)).rejects.toThrow('predastore kms rotate'),
        ...kmsKeys.flatMap(({ key_id: id }) => commandsOn(site.first, `KEY_ID=${id}`, rewrap)),
        () => site.run(site.first, 'predastore tasks start backups'),
        ...onEach(finish),
        () => site.run(site.first, review),
      ];
    },
    after: (output) => {
      expect(output).toContain('review its roles');
      expect(output).toContain('and then discard it');
      expectReplaced('cluster.key', earlier);
      expect(site.first.access.secretAccessKey).not.toBe(secret);
      for (const machine of site.members)
        expect(String(keyOf('environment', machine))).not.toContain('PREVIOUS');
      store.declare(/^access of/, REFUSED);
    },
  });
}

/** Resolves with a check of the object that it writes under a key that Vault wraps. */
async function writeUnderVault(): Promise<() => Promise<void>> {
  vault = await TestVault.start();
  await vault.ask('sys/mounts/transit', { type: 'transit' });
  await vault.ask('transit/keys/predastore');
  const token = await vault.file('token', 'root');
  const section = `[vault]\naddress = "${vault.address}"\nca_file = "${vault.caFile}"\ntoken_file = "${token}"\n`;
  appendFileSync(join(site.first.configDir, 'cluster.toml'), section);
  await site.run(site.first, 'systemctl restart predastore');
  await site.first.json('kms', 'add', '--alias', 'papers', '--vault-key', 'predastore');
  const at = { Bucket: FILES, Key: 'under Vault' };
  const encryption = { ServerSideEncryption: 'aws:kms', SSEKMSKeyId: 'alias/papers' } as const;
  await new Clients(site.first).s3.putObject({ ...at, ...encryption, Body: at.Key });
  return async () => {
    const { Body } = await new Clients(site.first).s3.getObject(at);
    expect(await Body!.transformToString()).toBe(at.Key);
  };
}

test(
  `both procedures, on one machine ${hasVault ? 'with' : 'without'} Vault`,
  async () => {
    site = await Deployment.create();
    await site.setUp(ONE_MACHINE);
    const store = await Store.fill(site);
    const expectVaultObject = hasVault ? await writeUnderVault() : undefined;
    await rotateTheKey(store);
    await changeTheClusterKey(store);
    await expectVaultObject?.();
  },
  5 * WAIT_MS,
);

test(
  'both procedures, on three machines',
  async () => {
    site = await Deployment.create();
    await site.setUp({ domains: ['', '', ''], code: '2+1' });
    const store = await Store.fill(site);
    await rotateTheKey(store);
    await changeTheClusterKey(store);
  },
  8 * WAIT_MS,
);

test(
  'a disk that misses a rotation keeps its key, and blocks the next rotation until it is back',
  async () => {
    site = await Deployment.create();
    await site.setUp(ONE_MACHINE);
    const [disk] = site.disks as [string];
    const moveDisk = async (from: string, to: string): Promise<void> => {
      await site.stop();
      renameSync(from, to);
      await site.start();
    };
    await moveDisk(disk, `${disk}.away`);
    const withoutWaiting = rotate.replace('predastore status --wait', '');
    await expect(site.run(site.first, keygen + withoutWaiting)).rejects.toThrow('Disk 2 is missing');
    const next = (keygen + rotate).replaceAll('new.key', 'next.key');
    await expect(site.run(site.first, next)).rejects.toThrow('an earlier change of a key is not finished');
    await moveDisk(`${disk}.away`, disk);
    await site.run(site.first, rotate.replaceAll('new.key', 'next.key'));
    // An option for a key file makes the command leave the environment file alone.
    const withOption = `${keygen.replace('new.key', 'third.key')}
      s3d rotate-key --new-key /etc/predastore/third.key --encryption-key-file /etc/predastore/encryption.key`;
    expect(await site.run(site.first, withOption)).toContain('the running node uses the new key');
    await site.expectIntact();
  },
  2 * WAIT_MS,
);

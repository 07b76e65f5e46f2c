// The manual's change of a compromised cluster key keeps every object readable, and ends the old access keys.

import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterEach, expect, test } from '@jest/globals';
import { documentedCommands } from '../../support/documented-commands.ts';
import { Deployment, WAIT_MS } from '../../support/recovery/deployment.ts';
import { followRemedy } from '../../support/remedies.ts';

const Bucket = 'papers';
let site: Deployment;

afterEach(() => site.close(), WAIT_MS);

async function onEveryMachine(commands: string): Promise<void> {
  for (const machine of site.members) await site.run(machine, commands);
}

async function createKey(commands: string, name: string): Promise<void> {
  await site.run(site.first, commands);
  for (const { configDir } of site.members.slice(1))
    cpSync(join(site.first.configDir, name), join(configDir, name));
}

async function whileStopped(commands: string): Promise<void> {
  await site.stop();
  await onEveryMachine(commands);
  await site.start();
  await site.health();
}

const put = (Key: string) =>
  site.first.s3(8).send(new PutObjectCommand({ Bucket, Key, Body: Key, ServerSideEncryption: 'aws:kms' }));

async function expectReadable(...keys: string[]): Promise<void> {
  await site.expectIntact();
  for (const machine of site.members)
    for (const Key of keys) {
      const { Body } = await machine.s3(5).send(new GetObjectCommand({ Bucket, Key }));
      expect(await Body!.transformToString()).toBe(Key);
    }
}

test.each([
  ['one machine with two disks', { domains: [''], code: '1+1', hasSecondDisk: true }],
  ['three machines', { domains: ['', '', ''], code: '2+1' }],
])(
  'If the old key is compromised, on %s',
  async (_name, shape) => {
    site = await Deployment.create();
    await site.setUp(shape);
    await site.first.s3(5).send(new CreateBucketCommand({ Bucket }));
    const { SSEKMSKeyId } = await put('before');
    const key = await site.first.json('key', 'add', '--bucket', Bucket);
    const credentials = { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key };
    const useOldKey = () =>
      site.first.s3(3, credentials).send(new PutObjectCommand({ Bucket, Key: 'plain', Body: '' }));
    await useOldKey();

    const [separate, keygen, rotate] = documentedCommands('key-rotation.md', 'Rotate the key', 3);
    await onEveryMachine(separate!);
    await createKey(keygen!, 'new.key');
    await onEveryMachine(rotate!);

    const [create, replace, rewrap] = documentedCommands(
      'key-rotation.md',
      'If the old key is compromised',
      3,
    );
    await createKey(create!, 'new-cluster.key');
    await whileStopped(replace!);
    await expectReadable('before');
    await expect(useOldKey()).rejects.toMatchObject({ $metadata: { httpStatusCode: 403 } });

    await site.run(site.first, `KEY_ID=${SSEKMSKeyId!.split('/')[1]}\n${rewrap}`);
    await put('after');
    await whileStopped('sed -i /PREVIOUS_ENCRYPTION_KEY_FILE/d /etc/predastore/environment');
    await expectReadable('before', 'after');
  },
  2 * WAIT_MS,
);

test(
  'a node that lacks the old cluster key is not healthy until its KMS keys are rotated',
  async () => {
    site = await Deployment.create();
    await site.setUp({ domains: [''], code: '1+1', hasSecondDisk: true });
    await site.first.s3(5).send(new CreateBucketCommand({ Bucket }));
    const id = (await put('before')).SSEKMSKeyId!.split('/')[1]!;
    const [separate] = documentedCommands('key-rotation.md', 'Rotate the key', 3);
    const [create, replace] = documentedCommands('key-rotation.md', 'If the old key is compromised', 3);
    const [naming] = /^.*PREVIOUS_ENCRYPTION_KEY_FILE.*$/m.exec(replace!)!;
    await onEveryMachine(separate!);
    await createKey(create!, 'new-cluster.key');
    await site.stop();
    await onEveryMachine(replace!.replace(naming, ''));
    await site.start();
    await followRemedy(site.first, 'status', 'Restart the node with the old cluster key', async ({ run }) => {
      expect((await site.first.predastore('status')).stdout).toMatch(
        new RegExp(`^Degraded[^]*node 1: ${id}`),
      );
      await whileStopped(naming);
      await run('predastore kms rotate', { values: { KEY_ID: id } });
      await whileStopped('sed -i /PREVIOUS_ENCRYPTION_KEY_FILE/d /etc/predastore/environment');
    });
    await expectReadable('before');
  },
  2 * WAIT_MS,
);

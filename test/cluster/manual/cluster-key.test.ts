// The steps that release 0.7.0 printed for its keys keep working, and a node refuses a wrong cluster key.

import { cpSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterEach, expect, test } from '@jest/globals';
import { Deployment, WAIT_MS } from '../../support/recovery/deployment.ts';
import { followRemedy } from '../../support/remedies.ts';

const Bucket = 'papers';
const separate = `cp -p /etc/predastore/encryption.key /etc/predastore/cluster.key
echo PREDASTORE_CLUSTER_KEY_FILE=/etc/predastore/cluster.key >> /etc/predastore/environment
systemctl restart predastore
predastore status --wait`;
const keygen = 'predastore keygen /etc/predastore/new.key';
const rotate = `cp -p /etc/predastore/encryption.key /etc/predastore/previous.key
install -o predastore -m 600 /etc/predastore/new.key /etc/predastore/encryption.key
s3d rotate-key`;
const create = 'predastore keygen /etc/predastore/new-cluster.key';
const naming =
  'echo PREDASTORE_PREVIOUS_ENCRYPTION_KEY_FILE=/etc/predastore/old-cluster.key >> /etc/predastore/environment';
const replace = `cp -p /etc/predastore/cluster.key /etc/predastore/old-cluster.key
install -o predastore -m 600 /etc/predastore/new-cluster.key /etc/predastore/cluster.key
${naming}
predastore ca > /etc/predastore/ca.pem`;
const rewrap = 'predastore kms rotate "$KEY_ID"';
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
  'the steps of 0.7.0 for a compromised key, on %s',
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

    await onEveryMachine(separate);
    await createKey(keygen, 'new.key');
    await onEveryMachine(rotate);

    await createKey(create, 'new-cluster.key');
    await whileStopped(replace);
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
    await onEveryMachine(separate);
    await createKey(create, 'new-cluster.key');
    await site.stop();
    await onEveryMachine(replace.replace(naming, ''));
    await site.start();
    await followRemedy(site.first, 'status', 'Restart the node with the old cluster key', async ({ run }) => {
      expect((await site.first.predastore('status')).stdout).toMatch(
        new RegExp(`^Degraded[^]*node 1: ${id}`),
      );
      await expect(site.run(site.first, `KEY_ID=${id}\n${rewrap}`)).rejects.toThrow('cannot decrypt 1 of');
      await whileStopped(naming);
      await run('predastore kms rotate', { values: { KEY_ID: id } });
      await whileStopped('sed -i /PREVIOUS_ENCRYPTION_KEY_FILE/d /etc/predastore/environment');
    });
    await expectReadable('before');
  },
  2 * WAIT_MS,
);

test(
  'a second run of the steps of 0.7.0 loses no key, and the refused node names the way back',
  async () => {
    site = await Deployment.create();
    await site.setUp({ domains: [''], code: '1+1', hasSecondDisk: true });
    await site.first.s3(5).send(new CreateBucketCommand({ Bucket }));
    await put('before');
    await onEveryMachine([separate, keygen, rotate, 'rm /etc/predastore/new.key'].join('\n'));
    const label = () => readFileSync(join(site.disks[0]!, 'label.json'), 'utf8');
    const before = label();
    await expect(onEveryMachine(separate)).rejects.toThrow('not the cluster key that this node last used');
    expect(label()).toBe(before);
    // The operator ignores the refusal, and overwrites the last copy that the steps have made.
    const refusal = await onEveryMachine(`${keygen}\n${rotate}`).catch(String);
    expect(refusal).toContain('still needs');
    const [, remedy] = /`(s3d rotate-key [^`]+)`/.exec(String(await site.start().catch(String)))!;
    await whileStopped(remedy!);
    await expectReadable('before');
  },
  2 * WAIT_MS,
);

test(
  'a single machine gets another node.key as the security reference says',
  async () => {
    site = await Deployment.create();
    await site.setUp({ domains: [''], code: '1+1', hasSecondDisk: true });
    const file = join(site.first.nodeDir, 'node.key');
    const stolen = readFileSync(file, 'utf8');
    rmSync(file);
    await expect(onEveryMachine('systemctl restart predastore')).rejects.toThrow('recover --apply');
    await whileStopped('predastore recover --apply');
    expect(readFileSync(file, 'utf8')).not.toBe(stolen);
    await site.expectIntact();
  },
  2 * WAIT_MS,
);

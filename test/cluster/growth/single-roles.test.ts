// A cluster of real processes that begins without an S3 port, and gains a gateway without storage.

import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { acceptsConnections } from '../../../src/cluster/nats-server/port-probes.ts';
import { Machines, type Machine } from '../../support/machines.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(300_000);

const Bucket = 'photos';
let machines: Machines;
let first: Machine;
let gateway: Machine;
let key: { access_key_id: string; secret_access_key: string };

/** Reads through the gateway, with a key that only the metadata has. */
async function textOf(Key: string) {
  const credentials = { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key };
  const { Body } = await gateway.s3(5, credentials).send(new GetObjectCommand({ Bucket, Key }));
  return Body!.transformToString();
}

/** Waits until `status` shows these nodes. `both` stands for a node without `role`. */
function untilStatus(machine: Machine, expected: readonly string[]) {
  return until(async () => {
    const { stdout } = await machine.predastore('status', '--json');
    const { nodes } = JSON.parse(stdout) as { nodes: { ready: boolean; role?: string }[] };
    expect(nodes.map(({ ready, role = 'both' }) => (ready ? role : `${role} down`))).toEqual(expected);
    return true;
  }, 120_000);
}

beforeAll(async () => {
  machines = await Machines.create();
  [first, gateway] = [machines.add(), machines.add()];
});
afterAll(() => machines.close());

test('init --no-s3 opens no S3 port, and stores objects over NATS', async () => {
  expect(await first.init('--no-s3')).not.toHaveProperty('endpoint');
  expect(await acceptsConnections(first.address, 8443)).toBe(false);
  const file = join(first.directory, 'note.txt');
  await writeFile(file, 'over NATS');
  expect(await first.predastore('bucket', 'add', Bucket)).toMatchObject({ code: 0 });
  expect(await first.predastore('put', file, `${Bucket}/old`)).toMatchObject({ code: 0 });
  key = await first.json('key', 'add', '--admin');
  await untilStatus(first, ['storage-only']);
});

test('a token needs an S3 port, and the remedy works', async () => {
  expect((await first.predastore('token', 'add')).stderr).toContain('Set s3 = true');
  const file = join(first.configDir, 'cluster.toml');
  await first.stop();
  const text = await readFile(file, 'utf8');
  await writeFile(file, text.replace('s3 = false', 's3 = true\nadmin_port = 8660'));
  await first.start();
  expect(await gateway.join(first, '--no-storage')).toMatchObject({ node: 2 });
  expect(await (await fetch(`http://${first.address}:8660/metrics`)).text()).toContain('# TYPE ');
});

test('the gateway serves, and is outside the ring', async () => {
  expect(await textOf('old')).toBe('over NATS');
  expect(await first.json('node')).toMatchObject({
    nodes: [{ node: 1 }],
    gateways: [{ node: 2, host: gateway.address, connected: true }],
  });
  expect((await first.predastore('node', 'drain', '2')).stderr).toContain('gateway without storage');
});

test('the gateway follows the step to three metadata members without S3 ports', async () => {
  const stores = [machines.add(), machines.add()];
  for (const machine of stores) await machine.join(first, '--no-s3');
  await until(async () => {
    const { members, change } = await first.json<{ members: unknown[]; change?: object }>('metadata', 'list');
    return members.length === 3 && change === undefined;
  }, 120_000);
  await untilStatus(gateway, ['both', 'gateway-only', 'storage-only', 'storage-only']);
  // The new stream lacks the record of the key, and the restart empties the gateway's cache.
  await gateway.stop();
  await gateway.start();
  await gateway.s3(5).send(new PutObjectCommand({ Bucket, Key: 'new', Body: 'over HTTP' }));
  expect([await textOf('old'), await textOf('new')]).toEqual(['over NATS', 'over HTTP']);
});

test('status shows a gateway that is down until it is removed, and the gateway learns of that', async () => {
  await gateway.kill();
  await untilStatus(first, ['both', 'gateway-only down', 'storage-only', 'storage-only']);
  expect(await first.json('node', 'remove', '2')).toMatchObject({ removed: [2] });
  await untilStatus(first, ['both', 'storage-only', 'storage-only']);
  await gateway.launch();
  await until(async () => (await gateway.log()).includes('was removed from the cluster'), 120_000);
});

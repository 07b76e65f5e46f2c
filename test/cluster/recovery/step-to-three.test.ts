// The step from one metadata member to three, when it goes wrong and under a NATS client that does not pause.

import { readFile, rm, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import {
  CreateBucketCommand,
  GetObjectCommand,
  paginateListObjectsV2,
  PutBucketNotificationConfigurationCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { StreamAdmin } from '../../../src/net/bus/jetstream/stream-admin.ts';
import { connectStore } from '../../../src/net/client/store.ts';
import { readLayoutCopy } from '../../../src/cluster/layout/layout-copy.ts';
import { overlay } from '../../../src/cluster/layout/machines.ts';
import { natsUrls } from '../../../src/contracts/config/config.ts';
import { loadConfig } from '../../../src/contracts/config/load-config.ts';
import { ensureNatsServer } from '../../../src/cluster/nats-server/nats-binary.ts';
import { busOptionsOf, startBus } from '../../../src/cluster/nats-server/start-bus.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { Machines, type Machine } from '../../support/machines.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(400_000);

const Bucket = 'notified';
const runtime = { clock: systemClock, random: systemRandom, logger: silentLogger };
let machines: Machines;
let first: Machine, second: Machine, third: Machine;

/** While this file exists, the NATS servers of the new members do not start. */
const hold = () => join(machines.directory, 'hold');

async function loginOf(role: 'node' | 'client') {
  const file = loadConfig(join(first.configDir, 'cluster.toml'));
  const config = overlay(file, readLayoutCopy({ path: first.nodeDir }, file)!);
  expect(natsUrls(config)).toContainEqual(expect.stringContaining(first.address));
  return { config, masterKey: await readFile(join(first.configDir, 'encryption.key')), role, name: 'test' };
}

async function countEvents() {
  const bus = await startBus(await loginOf('node'), runtime);
  try {
    return (await (await StreamAdmin.open(bus.control)).state('S3_EVENTS'))!.messages;
  } finally {
    await bus.close();
  }
}

beforeAll(async () => {
  machines = await Machines.create();
  const server = await ensureNatsServer({ cacheDirectory: resolve('.cache'), logger: silentLogger });
  const NATS_SERVER_BIN = join(machines.directory, 'nats-server');
  const wait = `case "$*" in -c*nats.conf*) while [ -e ${hold()} ]; do sleep 0.1; done;; esac`;
  await writeFile(NATS_SERVER_BIN, `#!/bin/sh\n${wait}\nexec ${server} "$@"\n`, { mode: 0o700 });
  first = machines.add();
  [second, third] = [1, 2].map(() => machines.add({ environment: { NATS_SERVER_BIN } }));
  await first.init();
  const topic = { TopicArn: 'arn:predastore:nats:::events', Events: ['s3:ObjectCreated:*' as const] };
  await first.s3(3).send(new CreateBucketCommand({ Bucket }));
  await first.s3(3).send(
    new PutBucketNotificationConfigurationCommand({
      Bucket,
      NotificationConfiguration: { TopicConfigurations: [topic] },
    }),
  );
  await first.s3(3).send(new PutObjectCommand({ Bucket, Key: 'before', Body: 'before' }));
});

afterAll(async () => {
  await rm(hold(), { force: true });
  await machines.close();
});

test('the first node goes back to one member when both new members die in the step', async () => {
  await writeFile(hold(), '');
  await second.join(first);
  await third.join(first, '--no-start');
  await third.launch();
  await until(async () => (await first.log()).includes('single NATS server was moved aside'), 180_000);
  // A server that has no process record yet would survive the kill.
  for (const machine of [second, third]) await until(async () => (await machine.pids()).length === 2, 60_000);
  await Promise.all([second.kill(), third.kill()]);
  expect((await first.predastore('node', 'start-alone')).stderr).toContain('stop the node and repeat');
  await first.kill();
  await rm(hold());
  expect(await first.json('node', 'start-alone')).toMatchObject({ cancelled_members: [2, 3] });
  await first.start();
  expect(await countEvents()).toBe(1);

  await first.stop();
  const earlier = await Promise.all(machines.all.map(async (machine) => (await machine.log()).length));
  await Promise.all(machines.all.map((machine) => machine.start()));
  const { Body } = await third.s3(5).send(new GetObjectCommand({ Bucket, Key: 'before' }));
  expect(await Body!.transformToString()).toBe('before');
  expect(await third.json('metadata', 'list')).toMatchObject({ members: [{ node: 1 }] });
  // A node that restarted after "ready" would withdraw its shards, and the object may have no other.
  for (const [index, machine] of machines.all.entries())
    expect((await machine.log()).slice(earlier[index])).not.toContain('while this node restarts');
});

test('a NATS client gets only retryable errors in the step, and each of its writes has an event', async () => {
  const options = await busOptionsOf(await loginOf('client'), runtime);
  const store = await connectStore({ ...options, accountId: '000000000000', attempts: 1 });
  const codes = new Set<string>();
  let isGrown = false;
  const write = async (writer: number) => {
    for (let number = 0; !isGrown; number += 1)
      await store.putObject({ Bucket, Key: `${writer}-${number}`, Body: '' }).catch(async (error) => {
        codes.add(error.code);
        await systemClock.sleep(100);
      });
  };
  const writing = Promise.all([1, 2].map(write));
  try {
    await first.changeMembers('add', '2,3', '--wait');
  } finally {
    isGrown = true;
    await writing;
    await store.close();
  }
  expect([...codes]).toEqual(['ServiceUnavailable']);
  let objects = 0;
  for await (const { KeyCount } of paginateListObjectsV2({ client: first.s3(5) }, { Bucket }))
    objects += KeyCount!;
  await until(async () => (await countEvents()) >= objects);
  expect(await countEvents()).toBe(objects);
});

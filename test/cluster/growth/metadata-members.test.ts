// The metadata members follow a growing cluster and move by command, while a client writes and verifies with
// the AWS SDK's default retries.

import { existsSync } from 'node:fs';
import { cp, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  PutBucketNotificationConfigurationCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { AckPolicy } from '@nats-io/jetstream';
import { StreamAdmin } from '../../../src/net/bus/jetstream/stream-admin.ts';
import { readLayoutCopy } from '../../../src/cluster/layout/layout-copy.ts';
import { overlay } from '../../../src/cluster/layout/machines.ts';
import { loadConfig } from '../../../src/contracts/config/load-config.ts';
import type { ReplyOf } from '../../../src/contracts/operations.ts';
import { startBus } from '../../../src/cluster/nats-server/start-bus.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { VerifyingClient } from '../../support/growth/client.ts';
import { Machines, type Machine } from '../../support/machines.ts';
import { SeededChance } from '../../support/seeded-chance.ts';
import { until, untilValue } from '../../support/until.ts';
import { WebhookReceiver } from '../../support/webhook-receiver.ts';

jest.setTimeout(400_000);

const client = new VerifyingClient(new SeededChance('metadata members'));
const receiver = new WebhookReceiver();
let machines: Machines;
let first: Machine, second: Machine, third: Machine, fourth: Machine, fifth: Machine;

const list = (via: Machine) => via.json<ReplyOf<'AdminMetadata'>>('metadata', 'list');
const storeOf = (machine: Machine) => join(machine.nodeDir, 'nats', 'store');
const backup = () => join(first.directory, 'backup');

async function untilMembers(via: Machine, ids: readonly number[]) {
  await until(async () => {
    const { members, change } = await list(via);
    const holders = members.filter(
      ({ replica, running }) => running && ['leader', 'current'].includes(replica),
    );
    return (
      change === undefined &&
      members.length === ids.length &&
      holders.map(({ node }) => node).join() === ids.join()
    );
  }, 240_000);
  expect({ wrong: client.wrong, failed: client.failed }).toEqual({ wrong: [], failed: [] });
}

async function joinAndServe(machine: Machine) {
  await machine.join(first);
  client.addGateway(machine.s3(3));
}

async function withStreams<T>(use: (admin: StreamAdmin) => Promise<T>): Promise<T> {
  const file = loadConfig(join(first.configDir, 'cluster.toml'));
  const config = overlay(file, readLayoutCopy({ path: first.nodeDir }, file)!);
  const masterKey = await readFile(join(first.configDir, 'encryption.key'));
  const runtime = { clock: systemClock, random: systemRandom, logger: silentLogger };
  const bus = await startBus({ config, masterKey, role: 'node', name: 'test' }, runtime);
  try {
    return await use(await StreamAdmin.open(bus.control));
  } finally {
    await bus.close();
  }
}

/** Events that the consumer `audit` has not taken yet. */
const pendingEvents = () =>
  withStreams(async ({ manager }) => (await manager.consumers.info('S3_EVENTS', 'audit')).num_pending);

beforeAll(async () => {
  machines = await Machines.create();
  [first, second, third, fourth, fifth] = Array.from({ length: 5 }, () => machines.add());
  await first.init();
  await first.stop();
  await cp(first.nodeDir, backup(), { recursive: true });
  await first.start();
  client.addGateway(first.s3(3));
  await client.fill(1);
});

afterAll(async () => {
  await receiver.stop();
  await client.stop();
  await machines.close();
});

test('two machines keep one member, and the third makes three without a failed request or a lost event', async () => {
  const [s3, Bucket] = [first.s3(3), 'notified'];
  const topic = { TopicArn: 'arn:predastore:nats:::events', Events: ['s3:ObjectCreated:*' as const] };
  const queue = { QueueArn: 'arn:predastore:webhook:::hook', Events: ['s3:ObjectRemoved:*' as const] };
  receiver.answer = () => 503;
  await first.json('webhook', 'add', 'hook', '--url', (await receiver.start()).url, '--account', '*');
  await s3.send(new CreateBucketCommand({ Bucket }));
  await s3.send(
    new PutBucketNotificationConfigurationCommand({
      Bucket,
      NotificationConfiguration: { TopicConfigurations: [topic], QueueConfigurations: [queue] },
    }),
  );
  await s3.send(new PutObjectCommand({ Bucket, Key: 'before', Body: 'one member' }));
  await s3.send(new DeleteObjectCommand({ Bucket, Key: 'before' }));
  client.start();
  await joinAndServe(second);
  await untilMembers(second, [1]);
  const audit = { durable_name: 'audit', ack_policy: AckPolicy.Explicit };
  await until(() =>
    withStreams(async ({ manager }) => (await manager.consumers.add('S3_EVENTS', audit)).num_pending > 0),
  );
  const before = await pendingEvents();

  await joinAndServe(third);
  await untilMembers(third, [1, 2, 3]);
  // The consumer's leader counts the events in its own replica, which may still be receiving them.
  await until(async () => (await pendingEvents()) === before);
  await s3.send(new PutObjectCommand({ Bucket, Key: 'after', Body: 'three members' }));
  await until(async () => (await pendingEvents()) === before + 1);
  receiver.answer = () => 200;
  await until(() => Promise.resolve(receiver.accepted.some(({ key }) => key === 'before')));
  expect(await first.json('webhook', 'list')).toMatchObject({ lost_events: [] });
  expect(await second.log()).not.toContain('orphan collection is suspended');
});

test('a change that would leave two members is refused in one line', async () => {
  const { code, stderr } = await untilValue(
    () => second.predastore('metadata', 'remove', '1'),
    (outcome) => !outcome.stderr.includes('is not running'),
  );
  expect([code, stderr]).toEqual([2, expect.stringMatching(/^predastore: .*Add a machine first\.\n$/)]);
});

test('five machines make five members, and removing one leaves three', async () => {
  await joinAndServe(fourth);
  await joinAndServe(fifth);
  await untilMembers(fifth, [1, 2, 3, 4, 5]);
  await first.changeMembers('remove', '2');
  await untilMembers(first, [1, 3, 4]);
  await until(() => Promise.resolve(!existsSync(storeOf(second))));
});

test('a membership moves to a former member, which runs a new server', async () => {
  await third.changeMembers('move', '3', '2', '--wait');
  await untilMembers(third, [1, 2, 4]);
  expect((await list(third)).members[1]).toMatchObject({ node: 2, server: 'predastore-2-2' });
  await client.stop();
  expect(client.acknowledged).toBeGreaterThan(0);
});

test('the first node does not serve single-node metadata that was restored from a backup', async () => {
  await first.kill();
  for (const name of ['nats', 'view', 'cluster.json']) {
    await rm(join(first.nodeDir, name), { recursive: true });
    await cp(join(backup(), name), join(first.nodeDir, name), { recursive: true });
  }
  await first.start();
  const { Body } = await first.s3(3).send(new GetObjectCommand({ Bucket: 'notified', Key: 'after' }));
  expect(await Body!.transformToString()).toBe('three members');
  await untilMembers(first, [1, 2, 4]);
  await client.verifyAll();
  expect(client.wrong).toEqual([]);
});

// Webhooks of a whole cluster: registered with the command line, selected with the AWS SDK, delivered over
// HTTPS, and not lost when the delivering machine loses power.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  PutBucketNotificationConfigurationCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { StreamAdmin } from '../../../src/net/bus/jetstream/stream-admin.ts';
import { ensureCertificates } from '../../../src/net/pki/certificates.ts';
import { openS3Authority } from '../../../src/net/pki/s3-authority.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { expectFinding } from '../../support/findings.ts';
import { httpText } from '../../support/tenants/callers.ts';
import { until } from '../../support/until.ts';
import { isSignedWith, WebhookReceiver } from '../../support/webhook-receiver.ts';

const Bucket = 'photos';
const ARN = 'arn:predastore:webhook:::';
const Events = ['s3:ObjectCreated:*', 's3:ObjectRemoved:*'];
let cluster, bus, receiver, caFile, secret;

const webhook = (...args) => cluster.predastore('webhook', ...args);
const configure = (NotificationConfiguration) =>
  cluster.s3(1).send(new PutBucketNotificationConfigurationCommand({ Bucket, NotificationConfiguration }));
const queue = (QueueArn) => ({ QueueConfigurations: [{ QueueArn, Events }] });

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, dataShards: 2, parityShards: 1 });
  bus = await cluster.nodeBus();
  const files = await ensureCertificates({
    directory: join(cluster.directory, 'receiver'),
    hosts: [],
    authority: await openS3Authority(systemRandom.bytes(32)),
    clock: systemClock,
    random: systemRandom,
  });
  caFile = files.caFile;
  receiver = await new WebhookReceiver({
    key: readFileSync(files.keyFile),
    cert: readFileSync(files.certFile),
  }).start();
  await cluster.s3(1, 5).send(new CreateBucketCommand({ Bucket }));
}, 180_000);
afterAll(async () => {
  await receiver?.stop();
  await bus?.close();
  await cluster.close();
}, 60_000);

test('an operator registers an endpoint, which is trusted only with its CA', async () => {
  const added = await webhook('add', 'hook', '--url', receiver.url, '--account', '*');
  [secret] = /whsec_\S+/.exec(added.text);
  expect(await webhook('test', 'hook')).toMatchObject({
    code: 1,
    text: expect.stringContaining('certificate'),
  });
  expect((await webhook('set', 'hook', '--webhook-ca', caFile)).text).not.toContain('whsec_');
  expect((await webhook('test', 'hook')).code).toBe(0);
  expect(receiver.accepted.map((one) => [JSON.parse(one.body).Event, isSignedWith(one, secret)])).toEqual([
    ['s3:TestEvent', true],
  ]);
  expect((await webhook('test', 'absent')).code).toBe(3);
}, 120_000);

test('a tenant can name only the webhooks of its account', async () => {
  await cluster.ask(2, 'AdminAddWebhook', { name: 'private', url: receiver.url, accounts: ['999999999999'] });
  for (const arn of [
    `${ARN}private`,
    `${ARN}absent`,
    `${ARN}${receiver.url}`,
    'arn:predastore:webhook:r:1:hook',
  ]) {
    const refusal = { name: 'InvalidArgument', message: expect.stringContaining(`It may use ${ARN}hook.`) };
    await expect(configure(queue(arn))).rejects.toMatchObject(refusal);
  }
  const asFunction = { LambdaFunctionConfigurations: [{ LambdaFunctionArn: `${ARN}hook`, Events }] };
  await expect(configure(asFunction)).rejects.toMatchObject({ name: 'InvalidArgument' });
  await expect(configure(queue('arn:minio:sqs::private:webhook'))).rejects.toThrow('would receive no events');
  const listing = await httpText(cluster, TEST_CREDENTIALS, { path: `/${Bucket}`, query: 'webhooks=' });
  expect(listing.match(/<Arn>[^<]*/g)).toEqual([`<Arn>${ARN}hook`]);
}, 120_000);

test('every acknowledged write is delivered in order although the delivering machine loses power', async () => {
  await configure({ TopicConfigurations: [{ TopicArn: `${ARN}hook`, Events }] });
  const { manager } = await StreamAdmin.open(bus.control);
  let dying;
  await until(async () => {
    const lease = await manager.streams.getMessage('KV_s3_events', {
      last_by_subj: '$KV.s3_events.webhooks',
    });
    dying = Number.parseInt(lease.json().holder, 10);
    return true;
  });
  const survivor = (dying % 3) + 1;
  const s3 = cluster.s3(survivor, 20);
  const keys = ['a', 'b', 'c', 'd'];
  const overwrite = async (Key) => {
    for (let round = 0; round < 5; round += 1)
      await s3.send(new PutObjectCommand({ Bucket, Key, Body: 'x' }));
  };
  // Three events get through, one request hangs, and the others fail.
  receiver.accepted.length = 0;
  receiver.answer = ({ key }) => (key === 'a' ? undefined : receiver.accepted.length < 3 ? 200 : 500);
  await Promise.all(keys.map(overwrite));
  await until(async () => {
    const [{ backlog, failure }] = (await cluster.ask(survivor, 'AdminListWebhooks')).webhooks;
    return backlog === 17 && failure !== undefined;
  });
  await expectFinding(cluster, survivor, 'webhook-failing', 'advice');
  expect((await cluster.shell(survivor, 'predastore status')).text).toMatch(
    /Webhook hook fails \(.*\), with 17 events waiting/,
  );

  await cluster.powerOff(dying);
  receiver.answer = () => 200;
  for (const Key of keys) await s3.send(new DeleteObjectCommand({ Bucket, Key }));
  const removals = () => receiver.accepted.filter(({ name }) => name === 'ObjectRemoved:Delete');
  await until(async () => new Set(keysOf(removals())).size === keys.length, 120_000);
  for (const key of keys) {
    const events = receiver.accepted.filter((one) => one.key === key);
    const firstTimes = [...new Set(events.map(({ sequencer }) => sequencer))];
    expect(firstTimes).toEqual([...firstTimes].sort());
    expect([firstTimes.length, new Set(events.map(({ id }) => id)).size]).toEqual([6, 6]);
  }
  expect(receiver.accepted.every((one) => isSignedWith(one, secret))).toBe(true);
  await until(async () => (await cluster.ask(survivor, 'AdminListWebhooks')).webhooks[0].backlog === 0);
  expect((await webhook('list')).text).toContain('backlog   0 events');
}, 240_000);

const keysOf = (requests) => requests.map(({ key }) => key);

// Bucket events of a whole cluster: asked for over S3, told over NATS, and not lost with the node that was to publish them; and what
// lifecycle rules end.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import {
  CompleteMultipartUploadCommand,
  CopyObjectCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  DeleteObjectsCommand,
  ListObjectsV2Command,
  PutBucketLifecycleConfigurationCommand,
  PutBucketNotificationConfigurationCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
  UploadPartCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import type { Bus } from '../../../src/net/bus/connection.ts';
import { StreamAdmin } from '../../../src/net/bus/jetstream/stream-admin.ts';
import { EVENT_STREAM } from '../../../src/features/events/event-log.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { TEST_CREDENTIALS, TEST_REGION, TestCluster } from '../../support/cluster.ts';
import { until, untilValue } from '../../support/until.ts';
import { validateMessage } from '../../support/validate-message.ts';
import { WebhookReceiver } from '../../support/webhook-receiver.ts';

interface Told {
  readonly subject: string;
  readonly name: string;
  readonly key: string;
  readonly sequencer: string;
  readonly caller: readonly string[];
}

let cluster: TestCluster;
let bus: Bus;
/** A node that no test switches off permanently. */
let alive = 1;

beforeAll(async () => {
  const config = '[lifecycle]\ndebug_day_seconds = 1\n[access_log]\nfile = "-"\n';
  cluster = await TestCluster.start({ nodes: 3, dataShards: 2, parityShards: 1, config });
  bus = await cluster.nodeBus();
}, 120_000);
afterAll(async () => {
  await bus.close();
  await cluster.close();
}, 60_000);

const callerIn = ({ userIdentity, requestParameters, responseElements }) => [
  userIdentity.principalId,
  requestParameters.sourceIPAddress,
  responseElements['x-amz-request-id'],
];

/** Reads the stream until `isAll`. */
async function told(isAll: (events: readonly Told[]) => boolean): Promise<readonly Told[]> {
  const { manager } = await StreamAdmin.open(bus.control);
  const found: Told[] = [];
  while (!isAll(found)) {
    let message = null;
    try {
      message = await manager.streams.getMessage(EVENT_STREAM, { seq: found.length + 1 });
    } catch {
      // The stream is made with the first event, and its leader may just be gone.
    }
    if (message === null) {
      await systemClock.sleep(100);
      continue;
    }
    const [record] = message.json<{
      Records: readonly { eventName: string; s3: { object: { key: string; sequencer: string } } }[];
    }>().Records;
    if (record === undefined) throw new Error('an event has a record');
    const { key, sequencer } = record.s3.object;
    found.push({
      subject: message.subject,
      name: record.eventName,
      key,
      sequencer,
      caller: callerIn(record),
    });
  }
  return found;
}

async function holder(): Promise<number> {
  const { manager } = await StreamAdmin.open(bus.control);
  const message = await manager.streams.getMessage('KV_s3_events', {
    last_by_subj: '$KV.s3_events.publisher',
  });
  return Number.parseInt(message?.json<{ holder: string }>().holder ?? '', 10);
}

async function put(s3: S3Client, key: string): Promise<boolean> {
  try {
    await s3.send(new PutObjectCommand({ Bucket: 'told', Key: key, Body: key }));
    return true;
  } catch {
    return false; // not acknowledged: it may be there or not
  }
}

/** Makes one event of every kind. Returns their names and request ids in order. */
async function changeInEveryWay(s3, Bucket) {
  const changes = [];
  const change = async (name, command) => {
    const reply = await s3.send(command);
    changes.push([name, reply.$metadata.requestId]);
    return reply;
  };
  const at = { Bucket, Key: 'k' };
  const batch = () => new DeleteObjectsCommand({ Bucket, Delete: { Objects: [{ Key: 'k' }] } });
  await change('ObjectCreated:Put', new PutObjectCommand({ ...at, Body: 'x' }));
  await change('ObjectRemoved:Delete', batch());
  await s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }));
  const { UploadId } = await s3.send(new CreateMultipartUploadCommand(at));
  const { ETag } = await s3.send(new UploadPartCommand({ ...at, UploadId, PartNumber: 1, Body: 'x' }));
  const completion = { ...at, UploadId, MultipartUpload: { Parts: [{ PartNumber: 1, ETag }] } };
  const older = await change(
    'ObjectCreated:CompleteMultipartUpload',
    new CompleteMultipartUploadCommand(completion),
  );
  const copy = { ...at, CopySource: `${Bucket}/k`, MetadataDirective: 'REPLACE' };
  await change('ObjectCreated:Copy', new CopyObjectCommand(copy));
  const { Deleted } = await change('ObjectRemoved:DeleteMarkerCreated', batch());
  for (const VersionId of [older.VersionId, Deleted[0].DeleteMarkerVersionId])
    await change('ObjectRemoved:Delete', new DeleteObjectCommand({ ...at, VersionId }));
  return changes;
}

test('a webhook that an SQS ARN selects learns who made each change, from where and in which request', async () => {
  const { accountId, accessKeyId } = TEST_CREDENTIALS;
  const [Bucket, s3] = ['audited', cluster.s3(1)];
  const receiver = await new WebhookReceiver().start();
  try {
    await cluster.s3(1, 5).send(new CreateBucketCommand({ Bucket }));
    await cluster.ask(1, 'AdminAddWebhook', { name: 'audit', url: receiver.url, accounts: [accountId] });
    const QueueArn = `arn:aws:sqs:${TEST_REGION}:${accountId}:audit`;
    const QueueConfigurations = [{ QueueArn, Events: ['s3:ObjectCreated:*', 's3:ObjectRemoved:*'] }];
    const configuration = { Bucket, NotificationConfiguration: { QueueConfigurations } };
    await cluster.s3(2, 5).send(new PutBucketNotificationConfigurationCommand(configuration));
    const changes = await changeInEveryWay(s3, Bucket);
    const documents = () => [
      ...new Map(receiver.accepted.map(({ id, body }) => [id, JSON.parse(body)])).values(),
    ];
    await until(async () => documents().length === changes.length, 60_000);
    expect(documents().map(({ Records: [one] }) => [one.eventName, ...callerIn(one)])).toEqual(
      changes.map(([name, id]) => [name, `AWS:${accessKeyId}`, expect.stringMatching(/^127\./), id]),
    );
    for (const document of documents()) expect(validateMessage('object-event.v1', document)).toBeUndefined();
  } finally {
    await receiver.stop();
  }
}, 120_000);

test('no acknowledged write loses its event when the publishing machine loses power under load', async () => {
  const first = cluster.s3(1, 5);
  await first.send(new CreateBucketCommand({ Bucket: 'told' }));
  await first.send(
    new PutBucketNotificationConfigurationCommand({
      Bucket: 'told',
      NotificationConfiguration: {
        TopicConfigurations: [
          {
            TopicArn: 'arn:predastore:nats:::events',
            Events: ['s3:ObjectCreated:*', 's3:ObjectRemoved:*'],
            Filter: { Key: { FilterRules: [{ Name: 'prefix', Value: 'in/' }] } },
          },
        ],
      },
    }),
  );
  await put(first, 'out/side');
  await put(first, 'in/first');
  await told((events) => events.length === 1);

  // The bucket does not answer while its leader moves to that of the metadata.
  const dying = await untilValue(holder);
  const survivor = (dying % 3) + 1;
  alive = survivor;
  const s3 = cluster.s3(survivor, 5);
  const acknowledged: string[] = [];
  let isOff = false;
  const writer = async (name: number): Promise<void> => {
    for (let at = 0; !isOff || at < 10; at += 1) {
      const key = `in/${name}-${at}`;
      if (await put(s3, key)) acknowledged.push(key);
    }
  };
  const writers = [1, 2, 3, 4].map(writer);
  await until(() => acknowledged.length >= 8);
  await cluster.powerOff(dying);
  isOff = true;
  await Promise.all(writers);
  expect(await put(s3, 'in/last')).toBe(true);
  await s3.send(new DeleteObjectCommand({ Bucket: 'told', Key: 'in/last' }));

  const events = await told((seen) => seen.some(({ name }) => name === 'ObjectRemoved:Delete'));
  const keys = new Set(events.map(({ key }) => key));
  expect(acknowledged.filter((key) => !keys.has(key))).toEqual([]);
  expect(keys.has('out/side')).toBe(false);
  const last = events.filter(({ key }) => key === 'in/last');
  expect(last.map(({ subject }) => subject)).toEqual(['s3.events.told.created', 's3.events.told.removed']);
  expect(last[0]?.sequencer.localeCompare(last[1]?.sequencer ?? '')).toBe(-1);
  expect(await untilValue(holder)).not.toBe(dying);
}, 120_000);

test('objects that a lifecycle rule expires while a node is down are deleted and reported as expired', async () => {
  const Bucket = 'brief';
  const s3 = cluster.s3(alive, 5);
  await s3.send(new CreateBucketCommand({ Bucket }));
  await s3.send(
    new PutBucketNotificationConfigurationCommand({
      Bucket,
      NotificationConfiguration: {
        TopicConfigurations: [
          { TopicArn: 'arn:predastore:nats:::events', Events: ['s3:LifecycleExpiration:*'] },
        ],
      },
    }),
  );
  const rule = {
    ID: 'logs',
    Status: 'Enabled',
    Filter: { Prefix: 'logs/' },
    Expiration: { Days: 1 },
  } as const;
  await s3.send(
    new PutBucketLifecycleConfigurationCommand({ Bucket, LifecycleConfiguration: { Rules: [rule] } }),
  );
  const logged = await s3.send(new PutObjectCommand({ Bucket, Key: 'logs/a', Body: 'a' }));
  expect(logged.Expiration).toMatch(/^expiry-date=".*", rule-id="logs"$/);
  await s3.send(new PutObjectCommand({ Bucket, Key: 'kept', Body: 'a' }));
  const events = await told((seen) => seen.some(({ name }) => name.startsWith('LifecycleExpiration')));
  const expired = events.filter(({ name }) => name === 'LifecycleExpiration:Delete');
  expect(expired.map(({ key, subject }) => [key, subject])).toEqual([['logs/a', 's3.events.brief.removed']]);
  expect(expired[0].caller).toEqual([
    's3.amazonaws.com',
    's3.amazonaws.com',
    expect.stringMatching(/^lifecycle-/),
  ]);
  const { Contents } = await s3.send(new ListObjectsV2Command({ Bucket }));
  expect(Contents?.map(({ Key }) => Key)).toEqual(['kept']);
  await until(async () => {
    const logs = await Promise.all([1, 2, 3].map((node) => cluster.log(node)));
    return logs.join('').includes('"operation":"ExpireObject","bucket":"brief","key":"logs/a"');
  });
}, 120_000);

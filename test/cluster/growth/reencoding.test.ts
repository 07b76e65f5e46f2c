// `predastore rs` on real nodes: refusals, a change of the code across a killed node, the health verdict, and
// the absence of any effect on events, replication and expiry.

import { join } from 'node:path';
import {
  CreateBucketCommand,
  GetObjectCommand,
  HeadObjectCommand,
  PutBucketLifecycleConfigurationCommand,
  PutBucketNotificationConfigurationCommand,
  PutBucketReplicationCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { StreamAdmin } from '../../../src/net/bus/jetstream/stream-admin.ts';
import { EVENT_STREAM } from '../../../src/features/events/event-log.ts';
import { NO_READ_CACHE, TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/until.ts';
import { verifiableBytes } from '../../support/verifiable-bytes.ts';

const Bucket = 'codes';
const OBJECTS = 60;
const LIMIT_MS = 120_000;
const SSE_C = { SSECustomerAlgorithm: 'AES256', SSECustomerKey: 'k'.repeat(32) };
const objects = Array.from({ length: OBJECTS }, (_, n) => ({
  request: n % 4 === 0 ? { Bucket, Key: `secret-${n}`, ...SSE_C } : { Bucket, Key: `key-${n}` },
  Body: verifiableBytes(1 + n * 20_000),
}));
let cluster: TestCluster;
let centre: TestCluster;

/** Gives the bucket versions, events, lifecycle rules and a replica. */
async function createBuckets(): Promise<void> {
  for (const client of [cluster.s3(1, 6), centre.s3(1, 6)]) {
    await client.send(new CreateBucketCommand({ Bucket }));
    await client.send(
      new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }),
    );
  }
  const client = cluster.s3(1, 6);
  const rule = { ID: 'all', Status: 'Enabled', Filter: {} };
  const TopicConfigurations = [
    { TopicArn: 'arn:predastore:nats:::events', Events: ['s3:ObjectCreated:*', 's3:ObjectRemoved:*'] },
  ];
  await client.send(
    new PutBucketNotificationConfigurationCommand({
      Bucket,
      NotificationConfiguration: { TopicConfigurations },
    }),
  );
  const LifecycleConfiguration = { Rules: [{ ...rule, Expiration: { Days: 30 } }] };
  await client.send(new PutBucketLifecycleConfigurationCommand({ Bucket, LifecycleConfiguration }));
  const Destination = { Bucket: `arn:aws:s3:centre::${Bucket}` };
  const Rules = [
    {
      ...rule,
      Priority: 1,
      Filter: { Prefix: 'key-1' },
      DeleteMarkerReplication: { Status: 'Enabled' },
      Destination,
    },
  ];
  const ReplicationConfiguration = { Role: 'arn:aws:iam::111111111111:role/any', Rules };
  await client.send(new PutBucketReplicationCommand({ Bucket, ReplicationConfiguration }));
}

beforeAll(async () => {
  centre = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
  const config = `
[reclaim]
grace_seconds = 10
[watermark]
near_full_fraction = 0.01
full_fraction = 0.01
[[site]]
name = "centre"
endpoint = "${centre.endpoint(1)}"
access_key_id = "${TEST_CREDENTIALS.accessKeyId}"
secret_access_key = "${TEST_CREDENTIALS.secretAccessKey}"
ca_file = "${join(centre.directory, 'certs', 'ca.pem')}"
`;
  cluster = await TestCluster.start({ nodes: 3, dataShards: 1, parityShards: 0, config, s3: NO_READ_CACHE });
  await createBuckets();
  const client = cluster.s3(1, 6);
  for (const { request, Body } of objects) await client.send(new PutObjectCommand({ ...request, Body }));
}, 180_000);
afterAll(() => Promise.all([cluster?.close(), centre?.close()]), 60_000);

/** Writes an object, and returns how many events the cluster has published up to the event of that object. */
async function eventsThrough(Key: string): Promise<number> {
  await cluster.s3(1, 6).send(new PutObjectCommand({ Bucket, Key, Body: Key }));
  const bus = await cluster.nodeBus();
  const { streams } = (await StreamAdmin.open(bus.control)).manager;
  let seq = 0;
  await until(async () => {
    seq = (await streams.info(EVENT_STREAM)).state.last_seq;
    return (await streams.getMessage(EVENT_STREAM, { seq })).json().Records[0].s3.object.key === Key;
  }).finally(() => bus.close());
  return seq;
}

const health = () => cluster.ask(1, 'AdminHealth');
const erasure = () => cluster.ask(1, 'AdminErasure');

function headsOf(node: number) {
  const client = cluster.s3(node, 6);
  return Promise.all(
    objects.map(async ({ request }) => {
      const { $metadata: _request, ...head } = await client.send(new HeadObjectCommand(request));
      return head;
    }),
  );
}

test(
  'bad input gets one line, and changes nothing',
  async () => {
    for (const [args, pattern] of [
      [['set', '4+2'], /needs 6 machines or disks, but the cluster has 3 active\. Add/],
      [['set', '2+1', '--write-floor', '1'], /must be from 2 to 3/],
      [['set', 'six'], /is not an erasure code/],
      [['pause'], /No re-encoding has been started/],
    ]) {
      const { code, text } = await cluster.predastore('rs', ...args);
      expect({ code, lines: text.trim().split('\n') }).toEqual({
        code: 2,
        lines: [expect.stringMatching(pattern)],
      });
    }
    const reply = await erasure();
    expect(reply).toMatchObject({ data_shards: 1, parity_shards: 0, codes: [{ objects: OBJECTS }] });
    expect(reply.reencoding).toBeUndefined();
  },
  LIMIT_MS,
);

test(
  'the verdict improves only after the last object is re-encoded, and is then correct',
  async () => {
    await until(async () =>
      (await headsOf(1)).every(({ ReplicationStatus }) => ReplicationStatus !== 'PENDING'),
    );
    const heads = await headsOf(1);
    expect(heads[1]).toMatchObject({
      ReplicationStatus: 'COMPLETED',
      Expiration: expect.any(String),
      VersionId: expect.any(String),
    });
    // A version that was queued for replication again would now stay pending.
    await centre.stop(1);
    const events = await eventsThrough('before');
    await until(async () => (await health()).failures_tolerated === 0);
    expect(await cluster.predastore('rs', 'set', '2+1', '--limit', '1')).toMatchObject({ code: 0 });
    await until(async () => (await erasure()).reencoding.remaining_objects < OBJECTS);
    await cluster.ask(1, 'AdminErasure', { action: 'pause' });
    expect(await cluster.predastore('rs', '--wait')).toMatchObject({
      code: 1,
      text: expect.stringMatching(/Re-encoding is paused: \d+ % done.*RS 1\+0 .*RS 2\+1 /s),
    });
    expect((await health()).failures_tolerated ?? 0).toBe(0);

    await cluster.ask(1, 'AdminErasure', { action: 'resume' });
    await cluster.killProcess(3);
    await until(async () => (await erasure()).reencoding.state === 'waiting');
    await cluster.restart(3);
    await cluster.ask(1, 'AdminErasure', { action: 'limit', limit_mib_per_second: 100 });
    expect(await cluster.json('rs', '--wait')).toMatchObject({
      reencoding: { state: 'done' },
      codes: [{ data_shards: 2, parity_shards: 1, objects: OBJECTS + 1 }],
    });
    await until(async () => (await health()).failures_tolerated === 1);
    expect((await cluster.predastore('rs', 'set', '1+0')).text).toMatch(
      /lowers the parity from 1 to 0.*--force/,
    );

    expect(await eventsThrough('after')).toBe(events + 1);

    await cluster.killProcess(1);
    expect(await headsOf(2)).toEqual(heads);
    for (const { request, Body } of objects) {
      const reply = await cluster.s3(2, 6).send(new GetObjectCommand(request));
      expect(Body.equals(await reply.Body.transformToByteArray())).toBe(true);
    }
  },
  3 * LIMIT_MS,
);

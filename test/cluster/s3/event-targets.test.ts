// Event targets that receive nothing are refused, or reported if they stop later.

import { CreateBucketCommand, PutBucketNotificationConfigurationCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { TEST_CREDENTIALS, TEST_REGION, TestCluster } from '../../support/cluster.ts';
import { followRemedy, terminalOf } from '../../support/remedies.ts';

let cluster: TestCluster;

beforeAll(async () => {
  const s3 = 'validate_notifications = "never"';
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0, s3 });
}, 120_000);
afterAll(() => cluster?.close());

test('an SQS ARN that names no webhook is refused, whatever the setting of earlier releases says', async () => {
  const [Bucket, { accountId }] = ['queued', TEST_CREDENTIALS];
  const addQueue = (name: string) => {
    const QueueArn = `arn:aws:sqs:${TEST_REGION}:${accountId}:${name}`;
    const NotificationConfiguration = { QueueConfigurations: [{ QueueArn, Events: ['s3:ObjectCreated:*'] }] };
    return cluster
      .s3(1, 5)
      .send(new PutBucketNotificationConfigurationCommand({ Bucket, NotificationConfiguration }));
  };
  await cluster.s3(1, 5).send(new CreateBucketCommand({ Bucket }));
  await cluster.ask(1, 'AdminAddWebhook', {
    name: 'hook',
    url: `${cluster.endpoint(1)}/hook`,
    accounts: [accountId],
  });
  await expect(addQueue('jobs')).rejects.toMatchObject({ name: 'InvalidArgument' });
}, 240_000);

test('a bucket whose account may no longer use its webhook is a finding until it may again', async () => {
  const queue = { QueueArn: 'arn:predastore:webhook:::hook', Events: ['s3:ObjectCreated:*' as const] };
  const input = { Bucket: 'queued', NotificationConfiguration: { QueueConfigurations: [queue] } };
  await cluster.s3(1, 5).send(new PutBucketNotificationConfigurationCommand(input));
  await cluster.ask(1, 'AdminSetWebhook', { name: 'hook', accounts: [] });
  await followRemedy(terminalOf(cluster), 'status', 'Have its owner remove the target', ({ run }) =>
    run('predastore webhook set', { values: { NAME: 'hook', ACCOUNT: TEST_CREDENTIALS.accountId } }),
  );
}, 120_000);

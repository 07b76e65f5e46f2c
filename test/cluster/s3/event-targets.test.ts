// A cluster that `predastore init` has not set up accepts event targets that receive nothing, as 4a6b62f did,
// until its operator follows the advice of `doctor`.

import { CreateBucketCommand, PutBucketNotificationConfigurationCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { TEST_CREDENTIALS, TEST_REGION, TestCluster } from '../../support/cluster.ts';
import { followRemedy, terminalOf } from '../../support/remedies.ts';

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
}, 120_000);
afterAll(() => cluster?.close());

test('an SQS ARN that names no webhook is refused only after the operator has chosen that', async () => {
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
  await addQueue('jobs');
  await followRemedy(terminalOf(cluster), 'doctor', 'To refuse new ones', async ({ run }) => {
    await run('predastore config set');
    await run('predastore restart');
  });
  await expect(addQueue('more-jobs')).rejects.toMatchObject({ name: 'InvalidArgument' });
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

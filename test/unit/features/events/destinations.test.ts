// Which webhook an ARN selects, and which destinations are refused.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { deliveriesOf } from '../../../../src/features/events/event-targets.ts';
import { decodeBucket } from '../../../../src/metadata/records/record-codec.ts';
import { ACCOUNT, benchWithBucket, OTHER_ACCOUNT, REGION } from '../../../support/service-bench.ts';
import { outcomeOf } from '../../../support/service-bench.ts';

const Bucket = 'photos';
const Events = ['s3:ObjectCreated:*'];
const THUMBS = `arn:aws:sqs:${REGION}:${ACCOUNT}:thumbs`;
const queue = (QueueArn, Id = 'one') => ({ QueueConfigurations: [{ Id, QueueArn, Events }] });

/** A test may change `state` between requests. */
async function start(options = {}) {
  const state = { names: ['thumbs'] };
  const bench = await benchWithBucket({
    webhooks: { arnsFor: () => state.names.map((name) => `arn:predastore:webhook:::${name}`) },
    ...options,
  });
  const ask = (NotificationConfiguration, more) =>
    bench.ask('PutBucketNotificationConfiguration', { Bucket, NotificationConfiguration, ...more });
  return {
    state,
    ask,
    put: (configuration, more) => outcomeOf(ask(configuration, more)),
    get: async () => (await bench.ask('GetBucketNotificationConfiguration', { Bucket })).result,
    receivers: async () =>
      deliveriesOf((await bench.buckets.head(Bucket)).settings, 'ObjectCreated:Put', 'k').map(
        (one) => one.webhook,
      ),
  };
}

test.each([
  queue(THUMBS),
  queue('arn:aws:sqs:::thumbs'),
  queue('arn:minio:sqs::thumbs:webhook'),
  { TopicConfigurations: [{ Id: 'one', TopicArn: THUMBS.replace('sqs', 'sns'), Events }] },
])('%j selects the webhook, and is returned as it was sent', async (configuration) => {
  const { put, get, receivers } = await start();
  expect(await put(configuration)).toBe('ok');
  expect(await get()).toEqual(configuration);
  expect(await put(await get())).toBe('ok');
  expect(await receivers()).toEqual(['thumbs']);
});

test.each([
  queue(`${THUMBS}-typo`),
  queue(THUMBS.replace(ACCOUNT, OTHER_ACCOUNT)),
  queue(THUMBS.replace(REGION, 'eu-west-1')),
  queue('arn:minio:sqs::thumbs:kafka'),
  { LambdaFunctionConfigurations: [{ Id: 'one', LambdaFunctionArn: THUMBS, Events }] },
  { EventBridgeConfiguration: {} },
])('%j is refused, unless validation is skipped or the bucket has it already', async (configuration) => {
  const { ask, put, get, receivers } = await start();
  const refusal = { code: 'InvalidArgument', message: expect.stringContaining(`It may use ${THUMBS}.`) };
  await expect(ask(configuration)).rejects.toMatchObject(refusal);
  expect(await get()).toEqual({});
  expect(await put(configuration, { SkipDestinationValidation: true })).toBe('ok');
  expect(await put(configuration)).toBe('ok');
  expect(await receivers()).toEqual([]);
});

test.each([THUMBS, 'arn:minio:sqs::thumbs:webhook'])(
  '%s is refused also if no webhook exists',
  async (arn) => {
    const { state, put } = await start();
    state.names = [];
    expect(await put(queue(arn))).toBe('InvalidArgument');
  },
);

test('the default events of mc are accepted, but not its reads alone', async () => {
  const { put } = await start();
  const wanting = (...names) => ({ QueueConfigurations: [{ QueueArn: THUMBS, Events: names }] });
  expect(await put(wanting('s3:ObjectCreated:*', 's3:ObjectRemoved:*', 's3:ObjectAccessed:*'))).toBe('ok');
  expect(await put(wanting('s3:ObjectAccessed:*'))).toBe('InvalidArgument');
});

test('a destination that was stored without effect sends nothing until it gets a new id', async () => {
  const { state, put, get, receivers } = await start();
  state.names = [];
  await put(queue(THUMBS), { SkipDestinationValidation: true });
  state.names = ['thumbs'];
  expect(await put(await get())).toBe('ok');
  expect(await receivers()).toEqual([]);
  await put(queue(THUMBS, 'two'));
  expect(await receivers()).toEqual(['thumbs']);
});

test('a stored selection still decodes, and an ARN of an earlier release selects nothing', () => {
  const { settings } = decodeBucket(readFileSync('test/golden/events/bucket-v1.json'));
  expect(deliveriesOf(settings, 'ObjectCreated:Put', 'k')).toMatchObject([{ id: 'new', webhook: 'thumbs' }]);
  expect(deliveriesOf(settings, 'ObjectRemoved:Delete', 'k')).toEqual([]);
});

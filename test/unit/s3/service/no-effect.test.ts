// Requests that succeed although a part of them has no effect: the reply and the log name that part.

import { beforeEach, expect, test } from '@jest/globals';
import { ConfiguredCredentials } from '../../../../src/auth/credentials.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { withNoEffectWarnings } from '../../../../src/s3/service/no-effect/warnings.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { memorySites } from '../../../support/memory-sites.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { benchOn } from '../../../support/service-bench.ts';

const NATS = 'arn:predastore:nats:::events';
let bench, clock, lines;

const DEFINITIONS = [{ name: 'GLACIER_IR' }, { name: 'ONEZONE_IA', pending: true }];

async function start(runsLifecycle, servesWebsites = false, ignoresCannedAcls = false) {
  bench = await benchOn(new ObjectBench(), { sites: memorySites([{ name: 'far' }]), ignoresCannedAcls });
  clock = new TestClock();
  lines = [];
  const logger = { ...silentLogger, warn: (_message, fields) => lines.push(fields) };
  const accounts = new ConfiguredCredentials([]);
  const revise = bench.buckets.revise.bind(bench.buckets);
  let revised;
  bench.buckets.revise = async (...change) => (revised = await revise(...change));
  const viewedBucket = () => revised;
  bench.table = withNoEffectWarnings(bench.table, {
    accounts,
    viewedBucket,
    storageClasses: () => DEFINITIONS,
    runsLifecycle,
    servesWebsites,
    ignoresCannedAcls,
    clock,
    logger,
  });
}
beforeEach(() => start(true));

async function codesOf(operation, parameters, asked = {}) {
  const { headers } = await bench.ask(operation, { Bucket: 'photos', ...parameters }, asked);
  return headers?.['X-Predastore-No-Effect'];
}

const put = (parameters) => codesOf('PutObject', { Key: 'k', ...parameters }, { body: 'meow' });
const lifecycle = (rule) => [
  'PutBucketLifecycleConfiguration',
  { LifecycleConfiguration: { Rules: [{ Status: 'Enabled', Filter: {}, ...rule }] } },
];
const notification = (NotificationConfiguration) => [
  'PutBucketNotificationConfiguration',
  { NotificationConfiguration, SkipDestinationValidation: true },
];
const queue = (QueueArn, event) => notification({ QueueConfigurations: [{ QueueArn, Events: [event] }] });
const policy = (Condition, more = {}) => {
  const Resource = 'arn:aws:s3:::photos/*';
  const Statement = [{ Effect: 'Deny', Principal: '*', Action: 's3:GetObject', Resource, Condition }];
  return ['PutBucketPolicy', { Policy: JSON.stringify({ Version: '2012-10-17', Statement }), ...more }];
};
const logging = (PartitionDateSource) => {
  const TargetObjectKeyFormat = { PartitionedPrefix: { PartitionDateSource } };
  const LoggingEnabled = { TargetBucket: 'photos', TargetPrefix: 'log/', TargetObjectKeyFormat };
  return ['PutBucketLogging', { BucketLoggingStatus: { LoggingEnabled } }];
};
const encryption = (BucketKeyEnabled) => {
  const Rules = [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'AES256' }, BucketKeyEnabled }];
  return ['PutBucketEncryption', { ServerSideEncryptionConfiguration: { Rules } }];
};
const payer = (Payer) => ['PutBucketRequestPayment', { RequestPaymentConfiguration: { Payer } }];
const INSECURE = { Bool: { 'aws:SecureTransport': 'false' } };
const Transitions = [{ Days: 30, StorageClass: 'GLACIER' }];
const transitionTo = (StorageClass) => lifecycle({ Transitions: [{ Days: 30, StorageClass }] });
const created = queue(NATS, 's3:ObjectCreated:*');

test.each([
  ['lifecycle-transition', transitionTo('ONEZONE_IA'), transitionTo('GLACIER_IR')],
  ['lifecycle-transition', lifecycle({ Transitions }), lifecycle({ Transitions, Status: 'Disabled' })],
  ['notification-target', queue('arn:aws:sqs:us-east-1:123456789012:q', 's3:ObjectCreated:*'), created],
  ['notification-target', notification({ EventBridgeConfiguration: {} }), notification({})],
  ['notification-event', queue(NATS, 's3:ObjectTagging:*'), queue(NATS, 's3:ObjectCreated:Post')],
  ['policy-condition', policy({ StringNotEquals: { 'aws:PrincipalOrgID': 'vpc-1' } }), policy(INSECURE)],
  ['remove-self-access', policy(INSECURE, { ConfirmRemoveSelfBucketAccess: true }), policy(INSECURE)],
  ['document-checksum', policy(INSECURE, { ContentMD5: 'x' }), policy(INSECURE)],
  ['log-event-time', logging('EventTime'), logging('DeliveryTime')],
  ['bucket-key', encryption(true), encryption(false)],
  ['requester-billing', payer('Requester'), payer('BucketOwner')],
  [
    'aws-exec-read',
    ['CreateBucket', { Bucket: 'one', ACL: 'aws-exec-read' }],
    ['CreateBucket', { Bucket: 'two' }],
  ],
])('%s is named only where it is asked for', async (code, asking, plain) => {
  expect(await codesOf(...plain)).toBeUndefined();
  expect(await codesOf(...asking)).toBe(code);
  expect(lines).toEqual([expect.objectContaining({ code, operation: asking[0] })]);
});

test('lifecycle rules have no effect where lifecycle is turned off', async () => {
  const expiring = lifecycle({ Expiration: { Days: 1 } });
  expect(await codesOf(...expiring)).toBeUndefined();
  await start(false);
  expect(await codesOf(...expiring)).toBe('lifecycle-disabled');
});

test('a reply names every part', async () => {
  await codesOf('PutBucketVersioning', { VersioningConfiguration: { Status: 'Enabled' } });
  const Metrics = { Status: 'Enabled', EventThreshold: { Minutes: 15 } };
  const Rules = [{ Status: 'Enabled', Prefix: '', Destination: { Bucket: 'arn:aws:s3:::far', Metrics } }];
  const ReplicationConfiguration = { Role: 'arn:aws:iam::123456789012:role/r', Rules };
  expect(await codesOf('PutBucketReplication', { ReplicationConfiguration })).toBe(
    'replication-role, replication-threshold',
  );
});

test.each([
  [{}, 'upload-checksum'],
  [{ ChecksumAlgorithm: 'CRC32', ChecksumType: 'FULL_OBJECT' }, undefined],
])('the checksum that completes an upload created with %j: %s', async (parameters, code) => {
  const { result } = await bench.ask('CreateMultipartUpload', { Bucket: 'photos', Key: 'k', ...parameters });
  const at = { Key: 'k', UploadId: result.UploadId };
  await codesOf('UploadPart', { ...at, PartNumber: 1 }, { body: 'meow' });
  expect(await codesOf('CompleteMultipartUpload', { ...at, ChecksumCRC32: 'ihBq/g==' })).toBe(code);
});

test('every reply has the header, and the log has a line every ten minutes', async () => {
  expect(await put({ StorageClass: 'STANDARD' })).toBeUndefined();
  expect(await put({ StorageClass: 'ONEZONE_IA' })).toBeUndefined();
  await expect(put({ StorageClass: 'GLACIER' })).rejects.toMatchObject({ code: 'InvalidStorageClass' });
  expect(lines).toEqual([]);
  for (let count = 0; count < 3; count += 1)
    expect(await put({ StorageClass: 'STANDARD_IA' })).toBe('storage-class');
  await clock.advance(600_000);
  await put({ StorageClass: 'STANDARD_IA' });
  expect(lines.map(({ bucket, suppressed }) => [bucket, suppressed])).toEqual([
    ['photos', 0],
    ['photos', 2],
  ]);
});

test('an ignored canned ACL is reported, unless the object gets it anyway', async () => {
  await start(true, false, true);
  expect(await put({ ACL: 'public-read' })).toBe('canned-acl');
  expect(await put({ ACL: 'private' })).toBeUndefined();
});

test('a website configuration has no effect without [website], and the log says what to set', async () => {
  const website = { WebsiteConfiguration: { IndexDocument: { Suffix: 'index.html' } } };
  expect(await codesOf('PutBucketWebsite', website)).toBe('website');
  expect(lines[0].reason).toContain('[website] port');
  await start(true, true);
  expect(await codesOf('PutBucketWebsite', website)).toBeUndefined();
});

// A real node removes a Spinifex account for the system key over HTTPS, and `status` names what a lock keeps.

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as sdk from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { connect } from '@nats-io/transport-node';
import { outcomeOf } from '../../support/access-bench.ts';
import { TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { startNats } from '../../support/nats-server.ts';
import { SYSTEM_ACCOUNT, SYSTEM_KEY } from '../../support/spinifex-files.ts';
import { SpinifexIam } from '../../support/spinifex-iam.ts';
import { until } from '../../support/until.ts';

const { accountId: TENANT } = TEST_CREDENTIALS;
const RESTRICTED_KEY = { accessKeyId: 'AKIARESTRICTED000000', secretAccessKey: 'restricted-secret' };

let nats, connection, iam, directory, cluster;

const everyAccountKey = ({ accessKeyId, secretAccessKey }) => `[[auth]]
access_key_id = "${accessKeyId}"
secret_access_key = "${secretAccessKey}"
account_id = "${SYSTEM_ACCOUNT}"
every_account = true`;

beforeAll(async () => {
  nats = await startNats();
  connection = await connect({ servers: nats.urls });
  iam = await SpinifexIam.create(connection);
  await iam.account(TENANT);
  directory = await mkdtemp(join(tmpdir(), 'account-removal-'));
  await writeFile(join(directory, 'master.key'), iam.masterKey, { mode: 0o600 });
  const config = `${everyAccountKey(SYSTEM_KEY)}
${everyAccountKey(RESTRICTED_KEY)}
policy = [{ bucket = "*", actions = ["s3:ListBucket"] }]
[iam]
nats_url = "${nats.urls[0]}"
master_key_path = "${join(directory, 'master.key')}"`;
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0, config });
}, 90_000);

afterAll(async () => {
  await cluster?.close();
  await connection.close();
  await nats.stop();
  await rm(directory, { recursive: true, force: true });
}, 60_000);

test('a legal hold is all that remains of a terminating account, until the system key lifts it', async () => {
  const [tenant, system, restricted] = [TEST_CREDENTIALS, SYSTEM_KEY, RESTRICTED_KEY].map((keys) => {
    const s3 = cluster.s3(1, 3, keys);
    return (name, request) => outcomeOf(s3.send(new sdk[`${name}Command`](request)));
  });
  const Bucket = 'records';
  const hold = (Status) => ({ Bucket, Key: 'held', LegalHold: { Status } });
  const Statement = [{ Effect: 'Deny', Principal: '*', Action: 's3:*', Resource: `arn:aws:s3:::${Bucket}` }];
  for (const [name, request] of [
    ['CreateBucket', { Bucket, ObjectLockEnabledForBucket: true }],
    ['PutObject', { Bucket, Key: 'free', Body: 'text' }],
    ['PutObject', { Bucket, Key: 'held', Body: 'text' }],
    ['PutObjectLegalHold', hold('ON')],
    ['PutBucketPolicy', { Bucket, Policy: JSON.stringify({ Statement }) }],
  ])
    expect(await tenant(name, request)).toBe('ok');
  expect(await system('DeleteBucket', { Bucket })).toBe('403 AccessDenied');

  await iam.account(TENANT, 'TERMINATING');
  expect(await restricted('DeleteBucket', { Bucket })).toBe('403 AccessDenied');
  expect(await system('DeleteBucket', { Bucket })).toBe('409 BucketNotEmpty');
  const kept = 'Bucket records keeps 1 version under legal hold. The first key is "held".';
  await until(async () => (await cluster.predastore('status')).text.includes(kept), 60_000);
  expect(await system('PutObjectLegalHold', hold('OFF'))).toBe('ok');
  expect(await system('DeleteBucket', { Bucket })).toBe('ok');

  // The answers that Spinifex needs for the bucket that stands for an account's snapshots.
  const placeholder = { Bucket: `snapshots-of-${TENANT}-snap-1-xall-s3alias`, ExpectedBucketOwner: TENANT };
  for (const name of ['ListMultipartUploads', 'GetBucketVersioning', 'ListObjectsV2', 'DeleteBucket'])
    expect(await system(name, placeholder)).toBe('ok');
}, 120_000);

// `predastore role` and `predastore session` against a real node, and what a restore from a backup does to
// roles and sessions.

import { readFileSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { join } from 'node:path';
import { CreateBucketCommand, ListObjectsV2Command, PutObjectCommand } from '@aws-sdk/client-s3';
import { AssumeRoleCommand, STSClient } from '@aws-sdk/client-sts';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { TEST_CREDENTIALS, TEST_REGION, TestCluster } from '../../support/cluster.ts';
import { caFileOf } from '../../support/tenants/callers.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(180_000);
const Bucket = 'backups';
let cluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
  await cluster.s3().send(new CreateBucketCommand({ Bucket }));
});
afterAll(() => cluster?.close());

async function run(commands) {
  const { code, text } = await cluster.shell(1, commands);
  expect({ commands, code, text }).toMatchObject({ code: 0 });
  return text;
}

async function createRole(name, flags) {
  const text = await run(`predastore role add ${name} --bucket ${Bucket} ${flags}`);
  return text.split(' ')[0];
}

async function assume(RoleArn, credentials = TEST_CREDENTIALS) {
  const requestHandler = { httpsAgent: new Agent({ ca: readFileSync(caFileOf(cluster)) }) };
  const sts = new STSClient({
    endpoint: cluster.endpoint(1),
    region: TEST_REGION,
    credentials,
    requestHandler,
  });
  const { Credentials } = await sts.send(new AssumeRoleCommand({ RoleArn, RoleSessionName: 'job' }));
  const {
    AccessKeyId: accessKeyId,
    SecretAccessKey: secretAccessKey,
    SessionToken: sessionToken,
  } = Credentials;
  return { accessKeyId, secretAccessKey, sessionToken };
}

const outcomeOf = (reply) =>
  reply.then(
    () => 'ok',
    ({ name }) => name,
  );
const reads = (session) => outcomeOf(cluster.s3(1, 3, session).send(new ListObjectsV2Command({ Bucket })));
const writes = (session) =>
  outcomeOf(cluster.s3(1, 3, session).send(new PutObjectCommand({ Bucket, Key: 'k', Body: 'x' })));

test('the commands change, revoke and delete a role, with effect on its sessions', async () => {
  const arn = await createRole('job', `--read-only --trust-key ${TEST_CREDENTIALS.accessKeyId}`);
  const [first, second] = [await assume(arn), await assume(arn)];
  expect([await reads(first), await writes(first)]).toEqual(['ok', 'AccessDenied']);
  expect(await run('predastore role set job --read-write --max-session 90m')).toContain(
    `${arn}  read-write in backups, sessions of up to 1 hour 30 minutes\n`,
  );
  expect(await writes(first)).toBe('ok');

  await run(`predastore session revoke ${first.accessKeyId}`);
  expect([await reads(first), await reads(second)]).toEqual(['AccessDenied', 'ok']);
  await run(`predastore role revoke-sessions ${arn}`);
  const third = await assume(arn);
  expect([await reads(second), await reads(third)]).toEqual(['AccessDenied', 'ok']);

  const chained = await createRole('chained', '--trust-role job');
  expect(await outcomeOf(assume(chained, third))).toBe('AccessDenied');
  const Statement = { Effect: 'Allow', Action: ['s3:*', 'sts:AssumeRole'], Resource: '*' };
  const policy = JSON.stringify({ Version: '2012-10-17', Statement });
  const allowChaining = () =>
    cluster.ask(1, 'AdminSetRole', { account: arn.split(':')[4], name: 'job', policy });
  await allowChaining();
  expect(await reads(await assume(chained, third))).toBe('ok');
  await run('predastore role remove job');
  await createRole('job', `--trust-key ${TEST_CREDENTIALS.accessKeyId}`);
  await allowChaining();
  expect(await reads(third)).toBe('AccessDenied');
  expect(await outcomeOf(assume(chained, await assume(arn)))).toBe('AccessDenied');
  expect(await run('predastore role list')).toContain(`warning: The trusted principal ${arn} was replaced`);
});

test('a key that is imported under the id of a trusted one is not trusted', async () => {
  const credentials = { accessKeyId: 'IMPORTED', secretAccessKey: 'imported-secret' };
  const [{ account }] = (await cluster.ask(1, 'AdminListRoles')).roles;
  const key = { account, access_key_id: 'IMPORTED', secret_access_key: credentials.secretAccessKey };
  await cluster.ask(1, 'AdminCreateKey', key);
  const arn = await createRole('imported', '--trust-key IMPORTED');
  expect(await outcomeOf(assume(arn, credentials))).toBe('ok');
  await cluster.ask(1, 'AdminRevokeKey', { access_key_id: 'IMPORTED' });
  await cluster.ask(1, 'AdminCreateKey', key);
  expect(await outcomeOf(assume(arn, credentials))).toBe('AccessDenied');
});

test('the commands warn of an open trust policy, and explain mistakes', async () => {
  const file = join(cluster.directory, 'trust.json');
  const Statement = { Effect: 'Allow', Principal: { AWS: '*' }, Action: 'sts:AssumeRole' };
  writeFileSync(file, JSON.stringify({ Statement }));
  expect(await run(`predastore role add open --read-only --trust-policy ${file}`)).toContain(
    'warning: The principal "*" admits every account',
  );
  expect(await run('predastore role show open')).toContain('"AWS": "*"');
  for (const [command, code, message] of [
    ['role add x --trust-role job', 2, 'say what the role may do'],
    [`role set job --policy ${file} --read-only`, 2, 'cannot be combined'],
    ['role set job --max-session 13h', 2, 'from 1 hour to 12 hours'],
    ['role remove absent', 3, 'no role absent'],
    ['session revoke IMPORTED', 2, 'use predastore key remove'],
  ]) {
    const text = expect.stringContaining(message);
    expect(await cluster.shell(1, `predastore ${command}`)).toEqual({ code, text });
  }
});

test('a restore from a backup keeps a role, and revives no session that was revoked after it', async () => {
  const arn = await createRole('kept', `--trust-key ${TEST_CREDENTIALS.accessKeyId}`);
  const session = await assume(arn);
  expect(await writes(session)).toBe('ok');
  const startedMs = Date.now();
  await cluster.ask(1, 'AdminMaintenance', { start: 'copies' });
  await until(async () => Date.parse((await cluster.ask(1, 'AdminMaintenance')).copies.newest) >= startedMs);
  await run(`predastore session revoke ${session.accessKeyId}`);

  await cluster.stop(1);
  await run('rm -r nats view; predastore recover --apply');
  await cluster.restart(1);
  expect([await reads(session), await reads(await assume(arn))]).toEqual(['AccessDenied', 'ok']);
  expect(await run(`predastore session revoke ${session.accessKeyId}`)).toContain('is revoked');
});

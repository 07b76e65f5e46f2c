// `predastore snapshot` against a real node: as an operator, and as a tenant over HTTPS and over NATS.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { PREDASTORE, TEST_CREDENTIALS, TEST_KEYS, TestCluster } from '../../support/cluster.ts';
import { caFileOf, httpText, outcomeOf, overHttp } from '../../support/tenants/callers.ts';
import { clientEnvironment } from '../../support/tenants/two-sites.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(120_000);
let cluster;
let s3;
let callers;
let natsVariables;
let httpsVariables;

const tenant =
  (variables, command = 'snapshot') =>
  (...args) =>
    new Promise((resolve) => {
      const env = { PATH: process.env.PATH, PREDA_DIR: join(cluster.directory, 'none'), ...variables };
      execFile(process.execPath, [PREDASTORE, command, ...args], { env }, (error, stdout, stderr) =>
        resolve({ code: error?.code ?? 0, text: stdout + stderr }),
      );
    });

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
  s3 = overHttp(cluster, TEST_CREDENTIALS);
  httpsVariables = { ...TEST_KEYS, AWS_ENDPOINT_URL: cluster.endpoint(1), AWS_CA_BUNDLE: caFileOf(cluster) };
  natsVariables = await clientEnvironment(cluster);
  callers = {
    operator: (...args) => cluster.predastore('snapshot', ...args),
    https: tenant(httpsVariables),
    nats: tenant(natsVariables),
  };
});
afterAll(() => cluster?.close());

test.each(['operator', 'https', 'nats'])('%s creates, compares, locks and deletes', async (Bucket) => {
  const snapshot = callers[Bucket];
  await s3('CreateBucket', { Bucket });
  await s3('PutObject', { Bucket, Key: 'gone', Body: 'x' });
  const created = await snapshot('add', '--bucket', Bucket, '--name', Bucket);
  expect(created).toEqual({ code: 0, text: expect.stringMatching(`s3://${Bucket}-snap-\\d+-s3alias`) });
  await s3('DeleteObject', { Bucket, Key: 'gone' });
  await s3('PutObject', { Bucket, Key: 'new 100%+\u0001', Body: 'x' });
  expect(await snapshot('diff', Bucket, Bucket)).toEqual({ code: 0, text: '- gone\n+ "new 100%+\\u0001"\n' });
  const [, alias] = /s3:\/\/(\S+)/.exec(created.text);
  expect(String((await s3('GetObject', { Bucket: alias, Key: 'gone' })).Body)).toBe('x');
  expect((await snapshot('lock', Bucket, '1h')).code).toBe(0);
  expect(await snapshot('remove', Bucket)).toEqual({
    code: 4,
    text: expect.stringContaining('is locked until'),
  });
});

test('a schedule runs, survives a restart, and keeps its snapshot when it is deleted', async () => {
  const snapshot = callers.https;
  for (const Bucket of ['one', 'two']) await s3('CreateBucket', { Bucket });
  const scope = ['--bucket', 'one', '--bucket', 'two'];
  expect((await snapshot('schedule', 'yearly', ...scope, '--every', '365d', '--keep', '2')).code).toBe(0);
  await until(async () => (await s3('ListSnapshotSchedules', {})).Schedules[0].LastSnapshot !== undefined);
  const [{ LastSnapshot }] = (await s3('ListSnapshotSchedules', {})).Schedules;
  await snapshot('restore', String(LastSnapshot), 'two', '--dry-run');
  await cluster.stop(1);
  await cluster.restart(1);
  const text = expect.stringMatching(/one two every 365 days, keep 2\n {2}last run .*: snapshot \d+/);
  expect(await callers.operator('schedules')).toEqual({ code: 0, text });
  const replace = ['schedule', 'yearly', '--bucket', 'two', '--every', '365d', '--keep', '2'];
  expect((await snapshot(...replace)).text).toMatch(
    /yearly: --bucket one --bucket two\n.*no more snapshots of one\./,
  );
  expect((await snapshot(...replace)).text).not.toContain('Replaced');
  expect((await snapshot('unschedule', 'yearly')).code).toBe(0);
  const { Snapshots } = JSON.parse((await snapshot('list', '--bucket', 'two', '--json')).text);
  expect(Snapshots).toMatchObject([{ Schedule: 'yearly' }]);
  const number = String(Snapshots[0].Number);
  expect((await snapshot('list', '--bucket', 'two')).text).toContain('held for a restore or fork until');
  expect([(await snapshot('remove', number)).code, (await snapshot('remove', number)).code]).toEqual([0, 3]);
});

test('du --own shares the connection of tenants', async () => {
  await s3('CreateBucket', { Bucket: 'counted' });
  const { text } = await tenant(httpsVariables, 'du')('--own', '--bucket', 'counted', '--json');
  expect(JSON.parse(text).buckets).toMatchObject([{ bucket: 'counted', objects: 0 }]);
});

test('a misspelled parameter is refused instead of ignored', async () => {
  const request = { method: 'POST', path: '/', query: 'snapshots=&all=true&locked-untill=2031-01-01' };
  expect(await outcomeOf(httpText(cluster, TEST_CREDENTIALS, request))).toBe('NotImplemented');
});

test.each(['https', 'nats'])('%s restores a prefix and forks', async (transport) => {
  const [snapshot, Bucket] = [callers[transport], `restored-${transport}`];
  await s3('CreateBucket', { Bucket });
  await s3('PutObject', { Bucket, Key: 'a/old', Body: 'x' });
  await s3('CreateSnapshot', { Buckets: [Bucket], Name: Bucket });
  await s3('DeleteObject', { Bucket, Key: 'a/old' });
  for (const Key of ['a/new 100%+\u0001', 'b']) await s3('PutObject', { Bucket, Key, Body: 'x' });
  const preview = await snapshot('restore', Bucket, `${Bucket}/a/`, '--dry-run');
  expect(preview.text).toMatch(/^restore a\/old\nremove "a\/new 100%\+\\u0001"\n/);
  const text = expect.stringMatching(/1 object restored, 1 removed, 0 failed\nIt equals .*To undo/s);
  expect(await snapshot('restore', Bucket, `${Bucket}/a/`, '--yes')).toEqual({ code: 0, text });
  const mistyped = await snapshot('restore', Bucket, `${Bucket}/typo/`, '--yes');
  expect(mistyped).toEqual({
    code: 0,
    text: expect.stringContaining('warning: there is nothing to restore'),
  });
  expect(mistyped.text).not.toContain('It equals');
  const keysOf = async (Bucket) => (await s3('ListObjectsV2', { Bucket })).Contents.map(({ Key }) => Key);
  expect(await keysOf(Bucket)).toEqual(['a/old', 'b']);
  await s3('ForkBucket', { Bucket: `${Bucket}-fork`, SourceBucket: Bucket, Snapshot: Bucket });
  expect(await keysOf(`${Bucket}-fork`)).toEqual(['a/old']);
});

test('a restore that cannot put a key back names it, and fails', async () => {
  const Bucket = 'refusing';
  await s3('CreateBucket', { Bucket });
  for (const Key of ['free', 'key']) await s3('PutObject', { Bucket, Key, Body: 'x' });
  await s3('CreateSnapshot', { Buckets: [Bucket], Name: Bucket });
  for (const Key of ['free', 'key']) await s3('DeleteObject', { Bucket, Key });
  const deny = {
    Effect: 'Deny',
    Principal: '*',
    Action: 's3:PutObject',
    Resource: `arn:aws:s3:::${Bucket}/key`,
  };
  await s3('PutBucketPolicy', {
    Bucket,
    Policy: JSON.stringify({ Version: '2012-10-17', Statement: [deny] }),
  });
  const text = expect.stringMatching(/still differs from snapshot \d+ in 1 key.*key: .*AccessDenied/s);
  expect(await callers.https('restore', Bucket, Bucket, '--yes')).toEqual({ code: 1, text });
});

test.each([
  ['dryrun=true', 'NotImplemented'],
  ['dry-run=yes', 'InvalidArgument'],
  ['dry-run=', 'InvalidArgument'],
])('a restore with %s is refused instead of carried out', async (option, code) => {
  const request = { method: 'POST', path: '/any', query: `restore-snapshot=&snapshot=1&${option}` };
  expect(await outcomeOf(httpText(cluster, TEST_CREDENTIALS, request))).toBe(code);
});

test('bucket remove --force deletes an unfinished fork, although it cannot be listed', async () => {
  const [SourceBucket, Bucket] = ['half-source', 'half-fork'];
  await s3('CreateBucket', { Bucket: SourceBucket });
  for (const Key of 'ab') await s3('PutObject', { Bucket: SourceBucket, Key, Body: 'x' });
  await s3('CreateSnapshot', { Buckets: [SourceBucket], Name: 'half' });
  await s3('ForkBucket', { Bucket, SourceBucket, Snapshot: 'half', MaxKeys: 1 });
  expect(await outcomeOf(s3('ListObjectsV2', { Bucket }))).toBe('ForkIncomplete');
  await promisify(execFile)(process.execPath, [PREDASTORE, 'bucket', 'remove', '--force', Bucket], {
    env: natsVariables,
  });
  expect(await outcomeOf(s3('ListObjectsV2', { Bucket }))).toBe('NoSuchBucket');
});

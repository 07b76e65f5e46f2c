// Which buckets imported users would reach, and which of them count as MinIO's.

import { copyFile, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { reachesOf } from '../../../../src/tools/cli/store/import/identities/existing-buckets.ts';
import { readExport } from '../../../../src/tools/cli/store/import/identities/minio-export.ts';
import { planIdentities } from '../../../../src/tools/cli/store/import/identities/plan-identities.ts';
import { minioBuckets, noteMinioBucket } from '../../../../src/tools/cli/store/import/minio-buckets.ts';
import { allow, deny, exportOf } from '../../../support/minio-export.ts';

const root = await mkdtemp(join(tmpdir(), 'journals-'));
afterAll(() => rm(root, { recursive: true }));

test.each([
  [allow('*', '*'), ['by wildcard']],
  [allow('PutObject', 'vol*/in/*'), ['by wildcard']],
  [allow('GetObject', '*-logs/*'), ['by wildcard']],
  [allow('GetObject', 'volumes?disk'), ['by wildcard']],
  [{ Effect: 'Allow', Action: 's3:GetObject', NotResource: 'arn:aws:s3:::photos/*' }, ['by wildcard']],
  [allow('*', 'volumes/*'), ['by name']],
  [allow('*', 'photos* volume/* volumes2/*'), []],
  [deny('*', '*'), []],
])('%j reaches the bucket volumes: %j', (statement, expected) => {
  const archive = exportOf({ policies: { p: [statement] }, users: { app: { policy: 'p' } } });
  const [{ id, user }] = planIdentities(readExport(archive), undefined);
  const reaches = reachesOf(new Map([[id, user.policy]]), ['volumes']);
  expect(reaches.map(({ isByName }) => (isByName ? 'by name' : 'by wildcard'))).toEqual(expected);
});

test('a bucket counts only for its cluster and account, and not beside a second source', async () => {
  const [first, second] = [join(root, 'first'), join(root, 'second')];
  const here = {
    servers: ['nats://127.0.0.1:4222'],
    account: '111122223333',
    created: '2026-12-31T00:00:00.000Z',
  };
  await noteMinioBucket(first, 'photos', here);
  await noteMinioBucket(second, 'logs', { ...here, account: '444455556666' });
  await noteMinioBucket(second, 'films', { ...here, servers: ['nats://127.0.0.2:4222'] });
  expect([...(await minioBuckets([first, second, root], here))]).toEqual([['photos', here.created]]);
  await copyFile('test/golden/iam/minio-bucket-v1.json', join(second, 'minio-buckets/logs'));
  expect([...(await minioBuckets([first, second], here))]).toEqual([]);
});

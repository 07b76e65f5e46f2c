// A Deny on `aws:SourceIp` applies to a NATS login at its real address, whether its client names it or not.

import { once } from 'node:events';
import { createConnection, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { connect } from '@nats-io/transport-node';
import { connectStore, optionsFrom } from '../../../src/net/client/index.ts';
import { TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/until.ts';

const ALICE = '111122223333';

let cluster;
let owner;
const opened = [];

const urlOf = (node) => `nats://${new URL(cluster.endpoint(node)).hostname}:4222`;
const variablesOf = ({ id, secret }) => ({
  NATS_URL: urlOf(1),
  AWS_ACCESS_KEY_ID: id,
  AWS_SECRET_ACCESS_KEY: secret,
});
const kept = (connection) => (opened.push(connection), connection);
const storeOf = async (key, more = {}) =>
  kept(await connectStore({ ...optionsFrom(variablesOf(key)), attempts: 1, ...more }));
const plain = async ({ id, secret }) =>
  kept(await connect({ servers: urlOf(2), user: id, pass: secret, inboxPrefix: `s3.inbox.${id}` }));
const policyOf = (...Statement) => JSON.stringify({ Version: '2012-10-17', Statement });

async function createKey(account, more = {}) {
  const key = await cluster.ask(1, 'AdminCreateKey', { account, ...more });
  return { id: key.access_key_id, secret: key.secret_access_key };
}

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, dataShards: 2, parityShards: 1 });
  owner = await storeOf(await createKey(ALICE));
  await owner.createBucket({ Bucket: 'alice' });
}, 120_000);

afterAll(async () => {
  await Promise.all(opened.map((connection) => connection.close()));
  await cluster?.close();
});

describe('a login', () => {
  test('is subject to conditions on its address, whether or not it names the address', async () => {
    const object = { Bucket: 'by-address', Key: 'k' };
    await owner.createBucket({ Bucket: object.Bucket });
    await owner.putObject({ ...object, Body: '' });
    const key = await createKey(ALICE, { read_only: true });
    const named = await storeOf(key, { sendsAddress: true });
    const unnamed = await storeOf(key);
    const outcomesWith = async (range) => {
      const Policy = policyOf({
        Effect: 'Deny',
        Principal: '*',
        Action: 's3:GetObject',
        Resource: 'arn:aws:s3:::by-address/*',
        Condition: { IpAddress: { 'aws:SourceIp': range } },
      });
      await owner.putBucketPolicy({ Bucket: object.Bucket, Policy });
      const outcomeOf = (store) =>
        store.headObject(object).then(
          () => 'ok',
          ({ code }) => code,
        );
      return Promise.all([named, unnamed].map(outcomeOf));
    };
    expect(await outcomesWith('127.0.0.0/8')).toEqual(['AccessDenied', 'AccessDenied']);
    expect(await outcomesWith('192.0.2.0/24')).toEqual(['ok', 'ok']);
    const request = (await plain(key)).request(`s3.as.${key.id}=198~51~100~1.headobject`, '{}', {
      timeout: 20_000,
    });
    await expect(request).rejects.toThrow(/Permissions Violation/);
  });

  test('gets nothing from a blocked address by sharing its key with a login from elsewhere', async () => {
    const [Bucket, blocked] = ['shared-key', '127.0.0.99'];
    await owner.createBucket({ Bucket });
    const Policy = policyOf({
      Effect: 'Deny',
      Principal: '*',
      Action: 's3:ListBucket',
      Resource: `arn:aws:s3:::${Bucket}`,
      Condition: { IpAddress: { 'aws:SourceIp': blocked } },
    });
    await owner.putBucketPolicy({ Bucket, Policy });
    const host = new URL(urlOf(2)).hostname;
    const relay = createServer((client) => {
      const server = createConnection({ host, port: 4222, localAddress: blocked });
      pipeline(client, server, client, () => undefined);
    });
    await once(relay.listen(0, '127.0.0.1'), 'listening');
    const key = await createKey(ALICE, { read_only: true });
    const list = (store, name = Bucket) =>
      store.listObjectsV2({ Bucket: name }).then(
        () => 'ok',
        ({ code }) => code,
      );
    const [allowed, named] = [await storeOf(key), await storeOf(key, { sendsAddress: true })];
    const other = await storeOf(await createKey(ALICE, { read_only: true }));
    await until(async () => (await list(allowed)) === 'ok');
    const NATS_URL = `nats://127.0.0.1:${relay.address().port}`;
    const refused = await connectStore({ ...optionsFrom({ ...variablesOf(key), NATS_URL }), attempts: 1 });
    try {
      for (let round = 0; round < 10; round++) expect(await list(refused)).toBe('AccessDenied');
      expect(await Promise.all([list(refused, 'alice'), list(named), list(other)])).toEqual([
        'ok',
        'ok',
        'ok',
      ]);
    } finally {
      await refused.close();
      relay.close();
    }
  });
});

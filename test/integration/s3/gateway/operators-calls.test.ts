// `POST /-/admin/<Operation>`: whom the gateway refuses, and what reaches the store of those it does not.

import { createHmac } from 'node:crypto';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import { ConfiguredCredentials, principalArnOf } from '../../../../src/auth/credentials.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { isOperator } from '../../../../src/s3/service/access/operators.ts';
import { awsSigner } from '../../../support/aws-signer.ts';
import { startGateway, type TestGateway } from '../../../support/test-gateway.ts';
import { REGION } from '../../../support/test-signer.ts';

const OPERATORS = '000000000000';
const TENANT = '123456789012';

const key = (accessKeyId, accountId, policy = undefined) => ({
  accessKeyId,
  secretAccessKey: `secret of ${accessKeyId}`,
  accountId,
  ...(policy && { policy }),
});
const KEYS = [
  key('OPERATOR', OPERATORS),
  key('EVERYACCOUNT', TENANT),
  key('TENANT', TENANT),
  key('OPERATORSADMIN', OPERATORS, [{ bucket: '*', actions: ['predastore:Admin'] }]),
  key('OPERATORSREADER', OPERATORS, [{ bucket: '*', actions: ['s3:*'] }]),
  key('OPERATORSBUCKET', OPERATORS, [{ bucket: 'photos', actions: ['*'] }]),
];
const signers = Object.fromEntries(KEYS.map((keys) => [keys.accessKeyId, awsSigner(keys, REGION)]));

let gateway: TestGateway;
let secured: TestGateway;

beforeAll(async () => {
  const credentials = new ConfiguredCredentials(KEYS);
  const parts = {
    identities: credentials,
    everyAccountPrincipals: new Set([principalArnOf(TENANT, 'EVERYACCOUNT')]),
    region: REGION,
    nowMs: () => systemClock.nowMs(),
  };
  const options = {
    credentials,
    signatureV2: 'all' as const,
    mayOperate: (context, operation) => isOperator(parts, context, operation),
  };
  gateway = await startGateway({ ...options, plainCustomerKeys: true });
  secured = await startGateway(options);
});

afterAll(async () => {
  await gateway.close();
  await secured.close();
});

beforeEach(() => {
  for (const { store } of [gateway, secured]) {
    store.calls.length = 0;
    const nothing = async () => ({ result: { node_id: '2' }, headers: {} });
    for (const name of ['AdminStatus', 'AdminRevokeKey', 'AdminMaintenance'])
      store.overrides.set(name, nothing);
  }
});

const requestTo = ({ port }, path, method = 'POST') => ({
  method,
  protocol: 'http:',
  hostname: '127.0.0.1',
  port,
  path,
  headers: { host: `127.0.0.1:${port}` },
});

/** Asks with a signature in the headers, as the console does. */
async function ask(
  name,
  { as = 'OPERATOR', at = gateway, body = '{}', query = {}, headers = {}, method = 'POST' } = {},
) {
  const path = `/-/admin/${name}`;
  const unsigned = requestTo(at, path, method);
  const signed = await signers[as].sign({
    ...unsigned,
    query,
    body,
    headers: { ...unsigned.headers, ...headers },
  });
  const target = `${at.endpoint}${path}?${new URLSearchParams(query)}`;
  const { host: _, ...sent } = signed.headers;
  const reply = await fetch(target, { method, headers: sent, ...(method === 'POST' && { body }) });
  return { status: reply.status, text: await reply.text() };
}

const asked = () => gateway.store.calls.map(({ operation }) => operation);

describe('operators over HTTP', () => {
  test.each(['OPERATOR', 'EVERYACCOUNT', 'OPERATORSADMIN'])('%s is answered as over NATS', async (as) => {
    const reply = await ask('AdminStatus', { as, query: { node: '2' } });
    expect(reply).toEqual({ status: 200, text: '{"node_id":"2"}' });
    expect(gateway.store.calls).toMatchObject([
      { operation: 'AdminStatus', parameters: {}, options: { node: 2 } },
    ]);
  });

  test('the parameters reach the store', async () => {
    const body = '{"access_key_id":"PDSKOLD"}';
    expect((await ask('AdminRevokeKey', { body })).status).toBe(200);
    expect(gateway.store.calls[0]?.parameters).toEqual({ access_key_id: 'PDSKOLD' });
  });

  test.each(['TENANT', 'OPERATORSREADER', 'OPERATORSBUCKET'])('%s is refused', async (as) => {
    const reply = await ask('AdminStatus', { as });
    expect(reply.status).toBe(403);
    expect(reply.text).toContain('does not operate the cluster');
    expect(asked()).toEqual([]);
  });

  test('unsigned requests, presigned URLs and old signatures are refused', async () => {
    const path = '/-/admin/AdminStatus';
    const target = gateway.endpoint + path;
    const unsigned = requestTo(gateway, path);
    const headers = { ...unsigned.headers, 'X-Amz-Content-Sha256': 'UNSIGNED-PAYLOAD' };
    const link = await signers['OPERATOR'].presign({ ...unsigned, headers }, { expiresIn: 60 });
    const date = new Date().toUTCString();
    const old = createHmac('sha1', 'secret of OPERATOR')
      .update(`POST\n\n\n${date}\n${path}`)
      .digest('base64');
    const replies = await Promise.all([
      fetch(target, { method: 'POST' }),
      fetch(`${target}?${new URLSearchParams(link.query as Record<string, string>)}`, { method: 'POST' }),
      fetch(target, { method: 'POST', headers: { date, authorization: `AWS OPERATOR:${old}` } }),
    ]);
    for (const reply of replies) {
      expect(reply.status).toBe(403);
      expect(await reply.text()).toContain('Operators sign the headers');
    }
    expect(asked()).toEqual([]);
  });

  test('a signature has to cover the body', async () => {
    const headers = { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };
    const reply = await ask('AdminStatus', { headers });
    expect(reply).toMatchObject({ status: 403, text: expect.stringContaining('cover the body') });
  });

  test('secrets are not sent over an unencrypted connection', async () => {
    const reply = await ask('AdminStatus', { at: secured });
    expect(reply).toMatchObject({ status: 403, text: expect.stringContaining('HTTPS only') });
    expect(secured.store.calls).toEqual([]);
  });

  test('only operations that are declared for operators are available', async () => {
    expect((await ask('DeleteBucket', { body: '{"Bucket":"photos"}' })).status).toBe(405);
    expect((await ask('AdminStatus', { method: 'GET', body: '' })).status).toBe(405);
    expect((await ask('AdminNothing')).status).toBe(405);
    expect(asked()).toEqual([]);
  });

  test('an operation that every node would run must name one node', async () => {
    const body = '{"start":"repair"}';
    expect((await ask('AdminMaintenance', { body })).text).toContain('name one with ?node=ID');
    expect((await ask('AdminMaintenance', { body, query: { node: 'all' } })).status).toBe(400);
    expect((await ask('AdminMaintenance', { body, query: { node: '3' } })).status).toBe(200);
  });

  test('no caller is an operator unless operators are configured', async () => {
    const credentials = new ConfiguredCredentials(KEYS);
    const bare = await startGateway({ credentials, plainCustomerKeys: true });
    expect((await ask('AdminStatus', { at: bare })).status).toBe(403);
    await bare.close();
  });
});

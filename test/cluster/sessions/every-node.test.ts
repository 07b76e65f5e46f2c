// A session works and ends on every node at once, through gateway workers, and its secrets reach no log.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CreateBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { AssumeRoleCommand, STSClient } from '@aws-sdk/client-sts';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { signHeaders } from '../../../src/auth/signer.ts';
import { TEST_CREDENTIALS, TEST_REGION, TestCluster } from '../../support/cluster.ts';
import { allow, policyOf } from '../../support/session-fixtures.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(120_000);
const NODES = [1, 2, 3];
const { accountId: account } = TEST_CREDENTIALS;
const OPERATORS = '000000000000';
const directory = mkdtempSync(join(tmpdir(), 'predastore-sessions-'));
const accessLog = join(directory, 'access.log');
const issued = [];
let cluster, requestHandler;

beforeAll(async () => {
  const config = `[access_log]\nfile = "${accessLog}"`;
  const shape = { nodes: 3, dataShards: 2, parityShards: 1 };
  cluster = await TestCluster.start({ ...shape, s3: 'workers = 1', config, logLevel: 'debug' });
  const s3 = cluster.s3(1, 5);
  await s3.send(new CreateBucketCommand({ Bucket: 'photos' }));
  await s3.send(new PutObjectCommand({ Bucket: 'photos', Key: 'cat', Body: 'meow' }));
  ({ requestHandler } = s3.config);
});

afterAll(async () => {
  await cluster.close();
  rmSync(directory, { recursive: true });
});

async function newSession(name, actions = 's3:*', owner = account) {
  const role = { account: owner, name, policy: policyOf(allow(actions)), trust: { accounts: [account] } };
  const { arn } = await cluster.ask(1, 'AdminCreateRole', role);
  const options = { region: TEST_REGION, credentials: { ...TEST_CREDENTIALS }, requestHandler };
  const sts = new STSClient({ ...options, endpoint: cluster.endpoint(2) });
  const { Credentials } = await sts.send(new AssumeRoleCommand({ RoleArn: arn, RoleSessionName: 'ann' }));
  issued.push(Credentials);
  return Credentials;
}

async function send(node, { AccessKeyId, SecretAccessKey, SessionToken }, request) {
  const keys = { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey };
  const wire = cluster.wire(node, { silenceMs: 90_000, ...keys });
  try {
    return (await wire.send({ ...request, headers: { 'x-amz-security-token': SessionToken } })).status;
  } finally {
    wire.close();
  }
}

async function askStatus(
  node,
  { AccessKeyId: accessKeyId, SecretAccessKey: secretAccessKey, SessionToken: sessionToken },
) {
  const { protocol, host, hostname, port } = new URL(cluster.endpoint(node));
  const request = { method: 'POST', path: '/-/admin/AdminStatus', headers: { host }, body: '{}' };
  const identity = { region: TEST_REGION, accessKeyId, secretAccessKey, sessionToken };
  const headers = await signHeaders(request, identity, Date.now());
  const { response } = await requestHandler.handle({ ...request, protocol, hostname, port, headers });
  response.body.resume();
  return response.statusCode;
}

const hasPolls = async (count) =>
  (await cluster.probe(3, '/-/metrics')).includes(`\npredastore_watch_polls ${count}\n`);
const GET = { method: 'GET', path: '/photos/cat' };
const everywhere = (session, request = GET) => Promise.all(NODES.map((node) => send(node, session, request)));

/** The first answers to a GET and a PUT, apart from those that ask the client to retry. */
function statusesAt(node, session) {
  const requests = [GET, { method: 'PUT', path: '/photos/new', body: Buffer.from('x') }];
  const statusOf = async (request) => {
    let status;
    await until(async () => (status = await send(node, session, request)) < 500);
    return status;
  };
  return Promise.all(requests.map(statusOf));
}

test.each([
  ['AdminRevokeSession', (_, session) => ({ access_key_id: session.AccessKeyId })],
  ['AdminRevokeRoleSessions', (name) => ({ account, name })],
  ['AdminDeleteRole', (name) => ({ account, name })],
  ['AdminSetRole', (name) => ({ account, name, policy: policyOf(allow('s3:GetBucketLocation')) })],
])('%s applies at once on every node, and to a waiting watcher', async (operation, requestOf) => {
  const session = await newSession(operation);
  expect(await everywhere(session)).toEqual([200, 200, 200]);
  const watching = send(3, session, {
    method: 'GET',
    path: '/photos',
    query: { watch: '', 'wait-ms': '30000' },
  });
  await until(() => hasPolls(1));
  await cluster.ask(1, operation, requestOf(operation, session));
  expect(await everywhere(session)).toEqual([403, 403, 403]);
  expect(await everywhere(session, { method: 'PUT', path: '/photos/new', body: Buffer.from('x') })).toEqual([
    403, 403, 403,
  ]);
  await until(() => hasPolls(0), 20_000);
  expect(await watching).toBe(403);
});

test('a node that was paused refuses a session that ended meanwhile, and accepts a new one', async () => {
  const revoked = await newSession('revoked-during-pause');
  expect(await everywhere(revoked)).toEqual([200, 200, 200]);
  await cluster.pause(3);
  let requests;
  try {
    // The paused node may have been the leader, so requests can fail until the election is over.
    const request = { access_key_id: revoked.AccessKeyId };
    await until(() => cluster.ask(1, 'AdminRevokeSession', request));
    const fresh = await newSession('issued-during-pause');
    requests = [revoked, fresh].map((session) => statusesAt(3, session));
  } finally {
    await cluster.resume(3);
  }
  const [ofRevoked, ofFresh] = await Promise.all(requests);
  expect(ofRevoked).toEqual([403, 403]);
  expect(ofFresh).toEqual([200, 200]);
});

test("only a role of the operator's account that names predastore:Admin uses the admin API", async () => {
  const operator = await newSession('operator', 'predastore:Admin', OPERATORS);
  expect(await Promise.all(NODES.map((node) => askStatus(node, operator)))).toEqual([200, 200, 200]);
  expect(await askStatus(1, await newSession('everything', '*', OPERATORS))).toBe(403);
  await cluster.ask(1, 'AdminRevokeSession', { access_key_id: operator.AccessKeyId });
  expect(await askStatus(1, operator)).toBe(403);
});

test('no log has a token or a secret', async () => {
  const session = await newSession('logged');
  await send(1, session, { ...GET, query: { 'X-Amz-Security-Token': session.SessionToken } });
  await until(async () => readFileSync(accessLog, 'utf8').includes('assumed-role/logged/'));
  const logs = [
    readFileSync(accessLog, 'utf8'),
    ...(await Promise.all(NODES.map((node) => cluster.log(node)))),
  ];
  const secrets = issued.flatMap(({ SessionToken, SecretAccessKey }) => [SessionToken, SecretAccessKey]);
  expect(secrets.filter((secret) => logs.some((log) => log.includes(secret)))).toEqual([]);
});

// STS and IAM as their users reach them: the AWS CLI, boto3 and the JavaScript SDK against three nodes and a
// real OpenID Connect provider. The last test searches all logs for the secrets that the others have used.

import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { GetObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { awsCli, boto3, environmentAt, javaScriptSdk } from '../../support/aws-clients/aws-clients.ts';
import { BAD_TOKENS } from '../../support/aws-clients/bad-tokens.ts';
import { hasAwsClients } from '../../support/aws-clients/pinned-clients.ts';
import { TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { TestOidcProvider } from '../../support/oidc-provider.ts';
import { follow } from '../../support/outside-client.ts';
import { caFileOf, outcomeOf, overHttp } from '../../support/tenants/callers.ts';

jest.setTimeout(120_000);

const account = TEST_CREDENTIALS.accountId;
const OWNER = {
  AccessKeyId: TEST_CREDENTIALS.accessKeyId,
  SecretAccessKey: TEST_CREDENTIALS.secretAccessKey,
};
const Bucket = 'reports';
const REPORT = { Bucket, Key: 'shared/report' };
const PRIVATE = { Bucket, Key: 'private/report' };
/** The roles do not cover this bucket. */
const ELSEWHERE = { Bucket: 'payroll', Key: 'shared/report' };
const LOG_BUCKET = 'access-logs';
const TEXT = 'quarterly figures';
/** It is narrower than the roles in their bucket, and wider outside it. */
const SESSION_POLICY = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Action: 's3:GetObject', Resource: 'arn:aws:s3:::*/shared/*' }],
});

const CLIENTS = [
  { name: 'the AWS CLI', start: awsCli, isPresent: hasAwsClients, hasKms: true },
  { name: 'boto3', start: boto3, isPresent: hasAwsClients, hasKms: true },
  { name: 'the JavaScript SDK', start: javaScriptSdk, isPresent: true, hasKms: false },
];

const provider = new TestOidcProvider();
/** Every token and secret that a client has sent or received. */
const secrets = new Set([OWNER.SecretAccessKey]);
const sessionIds = [];
let cluster;
let owner;
let workloadRole;
let roles = 0;

const admin = (operation, request) => cluster.ask(1, operation, request);

async function createRole(trust) {
  roles += 1;
  return admin('AdminCreateRole', { account, name: `role-${roles}`, buckets: [Bucket], trust });
}

const variablesOf = ({ AccessKeyId, SecretAccessKey, SessionToken }) => ({
  AWS_ACCESS_KEY_ID: AccessKeyId,
  AWS_SECRET_ACCESS_KEY: SecretAccessKey,
  ...(SessionToken && { AWS_SESSION_TOKEN: SessionToken }),
});

function remember({ AccessKeyId, SecretAccessKey, SessionToken } = {}) {
  if (SecretAccessKey !== undefined) secrets.add(SecretAccessKey);
  if (SessionToken === undefined) return;
  secrets.add(SessionToken);
  sessionIds.push(AccessKeyId);
}

/** The outcome of a read at each node. It uses the SDK in this process, which is quicker than the CLI. */
function readsWith({ AccessKeyId, SecretAccessKey, SessionToken }) {
  const keys = { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey, sessionToken: SessionToken };
  const read = async (node) =>
    (await cluster.s3(node, 1, keys).send(new GetObjectCommand(REPORT))).Body.toArray();
  return Promise.all(
    cluster.nodeIds.map((node) =>
      read(node).then(
        () => 'ok',
        ({ name }) => name,
      ),
    ),
  );
}
const everywhere = (outcome) => [outcome, outcome, outcome];

beforeAll(async () => {
  await provider.start();
  const layout = { nodes: 3, dataShards: 2, parityShards: 1 };
  cluster = await TestCluster.start({ ...layout, logLevel: 'debug', config: '[access_log]\nfile = "-"' });
  owner = overHttp(cluster, TEST_CREDENTIALS);
  for (const name of [Bucket, ELSEWHERE.Bucket, LOG_BUCKET]) await owner('CreateBucket', { Bucket: name });
  const BucketLoggingStatus = { LoggingEnabled: { TargetBucket: LOG_BUCKET, TargetPrefix: '' } };
  await owner('PutBucketLogging', { Bucket, BucketLoggingStatus });
  for (const object of [REPORT, PRIVATE, ELSEWHERE])
    await owner('PutObject', { ...object, Body: Buffer.from(TEXT) });
  const { issuer, ca, clientId } = provider;
  await admin('AdminAddOidcProvider', { account, issuer, ca, audiences: [clientId] });
  workloadRole = await createRole({ provider: issuer, subjects: ['alice'] });
});
afterAll(() => Promise.all([cluster?.close(), provider.stop()]));

describe.each(CLIENTS.filter(({ isPresent }) => isPresent))('with $name', ({ start, hasKms }) => {
  let client;
  beforeAll(() => void (client = start(cluster)));
  afterAll(() => client.close());

  /** Returns `call('service:Operation', request)` for a program that has only these variables. */
  const programAt = (node, variables) => async (action, request) => {
    const [service, operation] = action.split(':');
    const environment = { ...environmentAt(cluster, node), ...variables };
    const reply = await client.call({ service, operation, request: request ?? {}, environment });
    remember(reply.Credentials ?? reply.AccessKey);
    return reply;
  };
  const signedAt = (node, credentials) => programAt(node, variablesOf(credentials));
  const assume = (role, more) =>
    signedAt(1, OWNER)('sts:AssumeRole', { RoleArn: role.arn, RoleSessionName: 'nightly', ...more });

  test('a workload needs only a token file, a role and the endpoint', async () => {
    const token = await provider.idToken('alice');
    secrets.add(token);
    const file = join(cluster.directory, 'web-identity-token');
    await writeFile(file, `${token}\n`);
    const variables = { AWS_WEB_IDENTITY_TOKEN_FILE: file, AWS_ROLE_ARN: workloadRole.arn };
    const object = { Bucket, Key: `results/${roles}` };
    await programAt(1, variables)('s3:PutObject', { ...object, Body: TEXT });
    const [read, refused, identity] = await Promise.all([
      programAt(2, variables)('s3:GetObject', object),
      outcomeOf(programAt(2, variables)('s3:GetObject', ELSEWHERE)),
      programAt(3, variables)('sts:GetCallerIdentity'),
    ]);
    expect([read.Body, refused]).toEqual([TEXT, 'AccessDenied']);
    expect(identity.Arn).toContain(`arn:aws:sts::${account}:assumed-role/${workloadRole.name}/`);
  });

  test('a session has what both policies allow, at other nodes and in presigned URLs', async () => {
    const role = await createRole({ keys: [OWNER.AccessKeyId] });
    const { Credentials, AssumedRoleUser } = await assume(role, { Policy: SESSION_POLICY });
    const call = signedAt(2, Credentials);
    const presigned = async (object) =>
      follow((await signedAt(3, Credentials)('s3:Presign', object)).Url, caFileOf(cluster));
    const [read, identity, link, privateLink, ...refused] = await Promise.all([
      call('s3:GetObject', REPORT),
      call('sts:GetCallerIdentity'),
      presigned(REPORT),
      presigned(PRIVATE),
      outcomeOf(call('s3:PutObject', { ...REPORT, Body: 'overwritten' })),
      outcomeOf(call('s3:GetObject', ELSEWHERE)),
    ]);
    expect([read.Body, link]).toEqual([TEXT, `200 ${TEXT}`]);
    expect(privateLink).toMatch(/^403 .*<Code>AccessDenied</s);
    expect(refused).toEqual(['AccessDenied', 'AccessDenied']);
    const Arn = `arn:aws:sts::${account}:assumed-role/${role.name}/nightly`;
    expect(AssumedRoleUser).toEqual({ Arn, AssumedRoleId: `${role.id}:nightly` });
    expect(identity).toMatchObject({ Account: account, Arn, UserId: AssumedRoleUser.AssumedRoleId });
  });

  test('GetSessionToken gives a session that acts as its key', async () => {
    const beforeMs = Date.now();
    const { Credentials } = await signedAt(1, OWNER)('sts:GetSessionToken', { DurationSeconds: 900 });
    const issuedMs = Date.parse(Credentials.Expiration) - 900_000;
    // The reply may be rounded down to a second.
    expect([issuedMs > beforeMs - 1000, issuedMs <= Date.now()]).toEqual([true, true]);
    expect(await readsWith(Credentials)).toEqual(everywhere('ok'));
    const identities = [OWNER, Credentials].map((keys) => signedAt(2, keys)('sts:GetCallerIdentity'));
    for (const identity of await Promise.all(identities))
      expect(identity).toMatchObject({
        Account: account,
        Arn: `arn:aws:iam::${account}:user/${OWNER.AccessKeyId}`,
      });
  });

  test('a revocation ends one session, or all of a role, on every node at once', async () => {
    const role = await createRole({ keys: [OWNER.AccessKeyId] });
    const [first, second] = (await Promise.all([assume(role), assume(role)])).map(
      (reply) => reply.Credentials,
    );
    const { Url } = await signedAt(3, second)('s3:Presign', REPORT);
    expect(await readsWith(first)).toEqual(everywhere('ok'));

    await admin('AdminRevokeSession', { access_key_id: first.AccessKeyId });
    expect(await readsWith(first)).toEqual(everywhere('AccessDenied'));
    expect(await readsWith(second)).toEqual(everywhere('ok'));
    expect(await follow(Url, caFileOf(cluster))).toBe(`200 ${TEXT}`);

    await admin('AdminRevokeRoleSessions', { account, name: role.name });
    expect(await readsWith(second)).toEqual(everywhere('AccessDenied'));
    expect(await follow(Url, caFileOf(cluster))).toMatch(/^403 /);
    expect(await readsWith((await assume(role)).Credentials)).toEqual(everywhere('ok'));
  });

  test('a tenant rotates its key, and the new key has the same limits', async () => {
    const Statement = [
      { Effect: 'Allow', Action: 's3:GetObject', Resource: `arn:aws:s3:::${Bucket}/*` },
      { Effect: 'Allow', Action: 'iam:*AccessKey*', Resource: '*' },
    ];
    const policy = JSON.stringify({ Version: '2012-10-17', Statement });
    const created = await admin('AdminCreateKey', { account, policy });
    const old = { AccessKeyId: created.access_key_id, SecretAccessKey: created.secret_access_key };
    remember(old);
    const { AccessKey } = await signedAt(1, old)('iam:CreateAccessKey');
    const call = signedAt(2, AccessKey);

    await call('iam:UpdateAccessKey', { AccessKeyId: old.AccessKeyId, Status: 'Inactive' });
    expect(await readsWith(old)).toEqual(everywhere('InvalidAccessKeyId'));
    const statuses = async () =>
      Object.fromEntries(
        (await call('iam:ListAccessKeys')).AccessKeyMetadata.map((key) => [key.AccessKeyId, key.Status]),
      );
    expect(await statuses()).toEqual({ [old.AccessKeyId]: 'Inactive', [AccessKey.AccessKeyId]: 'Active' });

    await call('iam:DeleteAccessKey', { AccessKeyId: old.AccessKeyId });
    expect(await readsWith(AccessKey)).toEqual(everywhere('ok'));
    expect(await Promise.all([statuses(), outcomeOf(call('s3:GetObject', ELSEWHERE))])).toEqual([
      { [AccessKey.AccessKeyId]: 'Active' },
      'AccessDenied',
    ]);
  });

  test('unsupported calls end with an error that the client can parse', async () => {
    const expected = {
      'iam:ListGroups': 'InvalidAction',
      ...(hasKms && { 'kms:ListKeys': 'UnsupportedOperationException' }),
    };
    const outcomes = Object.keys(expected).map((action) => outcomeOf(signedAt(1, OWNER)(action)));
    expect(await Promise.all(outcomes)).toEqual(Object.values(expected));
  });

  test("each kind of bad token gets AWS's error code", async () => {
    const outcomes = BAD_TOKENS.map(async ([kind, , tokenOf]) => {
      const WebIdentityToken = await tokenOf(provider);
      secrets.add(WebIdentityToken);
      const request = { RoleArn: workloadRole.arn, RoleSessionName: 'job', WebIdentityToken };
      return [kind, await outcomeOf(programAt(2, {})('sts:AssumeRoleWithWebIdentity', request))];
    });
    expect(await Promise.all(outcomes)).toEqual(BAD_TOKENS.map(([kind, code]) => [kind, code]));
  });
});

test('a script can exchange a token in the query of a GET', async () => {
  const WebIdentityToken = await provider.idToken('alice');
  secrets.add(WebIdentityToken);
  const query = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    Version: '2011-06-15',
    RoleArn: workloadRole.arn,
    RoleSessionName: 'script',
    WebIdentityToken,
  });
  const answer = await follow(`${cluster.endpoint(1)}/?${query}`, caFileOf(cluster));
  const elements = answer.matchAll(/<(AccessKeyId|SecretAccessKey|SessionToken)>([^<]*)/g);
  const credentials = Object.fromEntries([...elements].map(([, name, value]) => [name, value]));
  remember(credentials);
  expect(await readsWith(credentials)).toEqual(everywhere('ok'));
});

// This test comes last, because it stops a node: a node delivers its bucket access logs when it stops.
test('no token or secret is in a node, NATS or access log', async () => {
  // The presigned URLs went to this node.
  await cluster.stop(3);
  const { Contents } = await owner('ListObjectsV2', { Bucket: LOG_BUCKET });
  const delivered = Contents.map(
    async ({ Key }) => (await owner('GetObject', { Bucket: LOG_BUCKET, Key })).Body,
  );
  const names = await readdir(cluster.directory, { recursive: true });
  const natsLogs = names.filter((name) => name.endsWith('nats.log'));
  const logs = {
    node: (await Promise.all(cluster.nodeIds.map((node) => cluster.log(node)))).join(''),
    nats: (await Promise.all(natsLogs.map((name) => readFile(join(cluster.directory, name))))).join(''),
    bucket: (await Promise.all(delivered)).join(''),
  };
  // These show that the logs have recorded the requests.
  expect(natsLogs).toHaveLength(3);
  expect(logs.node).toContain('AssumeRoleWithWebIdentity');
  expect(logs.node).toContain(sessionIds[0]);
  expect(logs.bucket).toContain('X-Amz-Credential');

  // A search for pieces also finds a secret that was truncated or percent-encoded.
  const pieces = [...secrets].flatMap((secret) => secret.match(/[\w-]{16}/g) ?? [secret]);
  for (const [name, log] of Object.entries(logs))
    expect([name, [...new Set(pieces)].filter((piece) => log.includes(piece))]).toEqual([name, []]);
});

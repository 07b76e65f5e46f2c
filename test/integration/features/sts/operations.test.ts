// Who gets a session from the STS operations, with AWS's SDK and over NATS.

import { createHash } from 'node:crypto';
import { GetBucketTaggingCommand, DeleteBucketCorsCommand, S3Client } from '@aws-sdk/client-s3';
import {
  AssumeRoleCommand,
  AssumeRoleWithWebIdentityCommand,
  GetCallerIdentityCommand,
  GetSessionTokenCommand,
} from '@aws-sdk/client-sts';
import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals';
import { headers } from '@nats-io/transport-node';
import { signHeaders } from '../../../../src/auth/signer.ts';
import { SIGNED_HOST } from '../../../../src/net/bus/rpc/envelope.ts';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { SessionAudit } from '../../../../src/features/sts/session-audit.ts';
import { outcomeOf } from '../../../support/access-bench.ts';
import { ACCOUNT, OTHER_ACCOUNT, REGION } from '../../../support/service-bench.ts';
import {
  allow,
  FOREIGNER,
  GUEST,
  keysOf,
  OWNER,
  policyOf,
  startStsBench,
  WEB_TOKEN,
} from '../../../support/sts-bench.ts';

const OWN_ACCOUNT = { Principal: { AWS: ACCOUNT } };
const PROVIDER_ARN = `arn:aws:iam::${ACCOUNT}:oidc-provider/id.example.org`;
const FEDERATED = { Principal: { Federated: PROVIDER_ARN }, Action: 'sts:AssumeRoleWithWebIdentity' };
const OWNER_ARN = `arn:aws:iam::${ACCOUNT}:user/${OWNER.accessKeyId}`;
const READ_ONLY = { arn: 'arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess' };
const DENIED = '403 AccessDenied';
const INVALID = '400 ValidationError';

let bench;
beforeAll(async () => {
  bench = await startStsBench();
});
afterEach(() => Object.assign(bench.hooks, { onBarrier: () => {} }));
afterAll(() => bench.close());

const assume = (keys, RoleArn, more = {}) =>
  bench.sts(keys).send(new AssumeRoleCommand({ RoleArn, RoleSessionName: RoleArn && 'job', ...more }));
const exchange = (RoleArn, more = {}) =>
  bench.sts().send(new AssumeRoleWithWebIdentityCommand({ RoleArn, WebIdentityToken: WEB_TOKEN, ...more }));
const sessionToken = (keys, input = {}) => bench.sts(keys).send(new GetSessionTokenCommand(input));
const identityOf = (keys) => bench.sts(keys).send(new GetCallerIdentityCommand({}));
const minutesOf = ({ Credentials }) => Math.round((Credentials.Expiration - Date.now()) / 300_000) * 5;

async function rightsOf(reply) {
  const s3 = bench.sdk(S3Client, keysOf(reply));
  const reads = await outcomeOf(s3.send(new GetBucketTaggingCommand({ Bucket: 'photos' })));
  const writes = await outcomeOf(s3.send(new DeleteBucketCorsCommand({ Bucket: 'photos' })));
  return { reads, writes };
}

describe('AssumeRole', () => {
  test('returns a session of one hour that acts as the role', async () => {
    const arn = bench.roles.add(OWN_ACCOUNT);
    const name = arn.split('/')[1];
    const reply = await assume(OWNER, arn);
    const user = { Arn: `arn:aws:sts::${ACCOUNT}:assumed-role/${name}/job`, AssumedRoleId: `ID-${name}:job` };
    expect(reply.AssumedRoleUser).toEqual(user);
    expect(minutesOf(reply)).toBe(60);
    expect(await rightsOf(reply)).toEqual({ reads: 'ok', writes: 'ok' });
    expect(await identityOf(keysOf(reply))).toMatchObject({
      Account: ACCOUNT,
      Arn: user.Arn,
      UserId: user.AssumedRoleId,
    });
  });

  test('inline and managed session policies add up, and never exceed the role', async () => {
    const writing = { Policy: policyOf(allow('s3:PutBucketCORS')) };
    const arn = bench.roles.add(OWN_ACCOUNT);
    const rights = async (role, more) => rightsOf(await assume(OWNER, role, more));
    expect(await rights(arn, writing)).toEqual({ reads: DENIED, writes: 'ok' });
    expect(await rights(arn, { PolicyArns: [READ_ONLY] })).toEqual({ reads: 'ok', writes: DENIED });
    expect(await rights(arn, { ...writing, PolicyArns: [READ_ONLY] })).toEqual({ reads: 'ok', writes: 'ok' });
    const reader = bench.roles.add(OWN_ACCOUNT, { policy: policyOf(allow('s3:Get*')) });
    expect(await rights(reader, { Policy: policyOf(allow('*')) })).toEqual({ reads: 'ok', writes: DENIED });
  });

  test('another account needs the trust policy and its ExternalId', async () => {
    const Condition = { StringEquals: { 'sts:ExternalId': 'agreed' } };
    const arn = bench.roles.add({ Principal: { AWS: OTHER_ACCOUNT }, Condition });
    expect(await outcomeOf(assume(FOREIGNER, arn, { ExternalId: 'agreed' }))).toBe('ok');
    expect(await outcomeOf(assume(FOREIGNER, arn, { ExternalId: 'guessed' }))).toBe(DENIED);
    expect(await outcomeOf(assume(FOREIGNER, arn))).toBe(DENIED);
  });

  test.each([{}, { DurationSeconds: 43_200 }, { Policy: '{' }])(
    'a role that refuses and a role that does not exist get the same answer: %j',
    async (more) => {
      const arn = bench.roles.add(OWN_ACCOUNT);
      const answerFor = (role) =>
        assume(FOREIGNER, role, more).catch(({ name, message }) => `${name} ${message.replace(role, '')}`);
      expect(await answerFor(arn)).toMatch(/^(AccessDenied|MalformedPolicyDocument)/);
      expect(await answerFor(`${arn}-missing`)).toBe(await answerFor(arn));
    },
  );

  test("a session lasts at most as long as its role allows, and an hour if a role's session asks", async () => {
    const arn = bench.roles.add(OWN_ACCOUNT);
    const first = await assume(OWNER, arn, { DurationSeconds: 7200 });
    expect(minutesOf(first)).toBe(120);
    expect(await outcomeOf(assume(OWNER, arn, { DurationSeconds: 7201 }))).toBe(INVALID);
    expect(await outcomeOf(assume(keysOf(first), arn, { DurationSeconds: 3600 }))).toBe('ok');
    expect(await outcomeOf(assume(keysOf(first), arn, { DurationSeconds: 3601 }))).toBe(INVALID);
  });

  test('a restricted session cannot lift its restriction with another session', async () => {
    const arn = bench.roles.add({ Principal: { AWS: '*' } });
    for (const role of [arn, undefined]) {
      const keys = keysOf(await assume(OWNER, role, { PolicyArns: [READ_ONLY] }));
      expect(await outcomeOf(assume(keys, arn))).toBe(DENIED);
      expect(await outcomeOf(assume(keys, undefined))).toBe(DENIED);
      expect(await outcomeOf(sessionToken(keys))).toBe(DENIED);
    }
  });

  test("without a role, as MinIO's SDKs call it, it restricts the caller's key", async () => {
    const reply = await assume(OWNER, undefined, { PolicyArns: [READ_ONLY] });
    expect(await rightsOf(reply)).toEqual({ reads: 'ok', writes: DENIED });
  });

  test('accepts parameters that ask for nothing, as Iceberg catalogs and SDKs send them', async () => {
    const empty = { Tags: [], TransitiveTagKeys: [], PolicyArns: [] };
    expect(await outcomeOf(assume(OWNER, bench.roles.add(OWN_ACCOUNT), empty))).toBe('ok');
    const reply = await assume(OWNER, undefined, { ...empty, RoleSessionName: 'iceberg', ExternalId: 'id' });
    expect(await identityOf(keysOf(reply))).toMatchObject({ Arn: OWNER_ARN });
  });

  test.each([
    [{ DurationSeconds: 899 }, INVALID],
    [{ RoleSessionName: 'a/b' }, INVALID],
    [{ RoleSessionName: 'a' }, INVALID],
    [{ RoleArn: 'arn:xxx:xxx:xxx:xxxx' }, INVALID],
    [{ SerialNumber: 'GAHT12345678', TokenCode: '123456' }, INVALID],
    [{ Policy: ' '.repeat(2049) }, INVALID],
    [{ Policy: policyOf({ ...allow('*'), Effect: 'allow' }) }, '400 MalformedPolicyDocumentException'],
    [{ Policy: policyOf({ ...allow('*'), Principal: '*' }) }, '400 MalformedPolicyDocumentException'],
    [{ PolicyArns: [{ arn: `arn:aws:iam::${ACCOUNT}:policy/own` }] }, '400 MalformedPolicyDocumentException'],
  ])('refuses bad or unsupported input %#', async (more, outcome) => {
    expect(await outcomeOf(assume(OWNER, bench.roles.add(OWN_ACCOUNT), more))).toBe(outcome);
  });

  test('decides after the view has caught up', async () => {
    const arn = bench.roles.add(OWN_ACCOUNT);
    const key = `${ACCOUNT}/${arn.split('/')[1]}`;
    const trustPolicy = policyOf({ Effect: 'Deny', Action: 'sts:AssumeRole', Principal: '*' });
    bench.hooks.onBarrier = () =>
      bench.roles.records.set(key, { ...bench.roles.records.get(key), trustPolicy });
    expect(await outcomeOf(assume(OWNER, arn))).toBe(DENIED);
  });
});

describe('AssumeRoleWithWebIdentity', () => {
  test('needs only the token, also with the newline of its file', async () => {
    const reply = await exchange(bench.roles.add(FEDERATED), { WebIdentityToken: `${WEB_TOKEN}\n` });
    expect(reply).toMatchObject({
      SubjectFromWebIdentityToken: 'system:serviceaccount:ci:build',
      Provider: PROVIDER_ARN,
      Audience: 'store',
      AssumedRoleUser: { Arn: expect.stringMatching(/\/system-serviceaccount-ci-build$/) },
    });
    expect(await rightsOf(reply)).toEqual({ reads: 'ok', writes: 'ok' });
  });

  test('applies the session policy', async () => {
    const reply = await exchange(bench.roles.add(FEDERATED), { PolicyArns: [READ_ONLY] });
    expect(await rightsOf(reply)).toEqual({ reads: 'ok', writes: DENIED });
  });

  test('does not reveal which roles exist, with a valid token or without', async () => {
    const arn = bench.roles.add(OWN_ACCOUNT);
    for (const role of [arn, `${arn}-missing`]) {
      expect(await outcomeOf(exchange(role))).toBe(DENIED);
      expect(await outcomeOf(exchange(role, { WebIdentityToken: 'other' }))).toBe(
        '400 InvalidIdentityTokenException',
      );
    }
  });

  test.each([20_001, 200_000])('refuses a token of %i characters', async (length) => {
    const WebIdentityToken = 'x'.repeat(length);
    expect(await outcomeOf(exchange(bench.roles.add(FEDERATED), { WebIdentityToken }))).toBe(INVALID);
  });
});

test('GetSessionToken returns twelve hours as the same user, but not to a session', async () => {
  const reply = await sessionToken(OWNER);
  expect(minutesOf(reply)).toBe(720);
  expect(await identityOf(keysOf(reply))).toMatchObject({ Arn: OWNER_ARN, UserId: OWNER.accessKeyId });
  expect(await outcomeOf(sessionToken(keysOf(reply)))).toBe(DENIED);
});

test("a user that is not the cluster's own gets its identity, but no session", async () => {
  const Arn = `arn:aws:iam::${ACCOUNT}:user/${GUEST.accessKeyId}`;
  expect(await identityOf(GUEST)).toMatchObject({ Arn });
  expect(await outcomeOf(sessionToken(GUEST))).toBe(DENIED);
  const arn = bench.roles.add({ Principal: { AWS: Arn } }, { trustedIds: { [Arn]: '' } });
  expect(await outcomeOf(assume(GUEST, arn))).toBe(DENIED);
});

describe('over NATS', () => {
  async function ask(subject, parameters, named, keys) {
    const body = JSON.stringify(parameters);
    const digest = createHash('sha256').update(body).digest('hex');
    const unsigned = { ...named, host: SIGNED_HOST, 'x-amz-content-sha256': digest };
    const request = { method: 'POST', path: `/${subject}`, headers: unsigned };
    const sent =
      keys === undefined ? named : await signHeaders(request, { ...keys, region: REGION }, Date.now());
    const message = headers();
    for (const [name, value] of Object.entries(sent)) message.set(name, value);
    return (await bench.nats.request(subject, body, { headers: message, timeout: 10_000 })).json();
  }

  test('trusted headers get no session, and a signature does, without a stored reply', async () => {
    const named = {
      'x-account-id': ACCOUNT,
      'x-principal-arn': OWNER_ARN,
      'spinifex-idempotency-key': 'one',
    };
    const role = { RoleArn: bench.roles.add(OWN_ACCOUNT) };
    for (const [subject, parameters] of [
      ['s3.assumerole', role],
      ['s3.getsessiontoken', {}],
    ]) {
      expect(await ask(subject, parameters, named)).toMatchObject({ Code: 'AccessDenied' });
      expect(await rightsOf(await ask(subject, parameters, named, OWNER))).toEqual({
        reads: 'ok',
        writes: 'ok',
      });
    }
  });

  test('an anonymous caller can exchange a token, and has no identity', async () => {
    const parameters = { RoleArn: bench.roles.add(FEDERATED), WebIdentityToken: WEB_TOKEN };
    expect(await ask('s3.assumerolewithwebidentity', parameters, {})).toHaveProperty('Credentials');
    expect(await ask('s3.getcalleridentity', {}, {})).toMatchObject({ Code: 'AccessDenied' });
  });
});

describe('logs and metrics', () => {
  test('have every issue and refusal, and no token or secret', async () => {
    const arn = bench.roles.add(FEDERATED);
    const { Credentials, $metadata } = await exchange(arn);
    const { requestId } = $metadata;
    await outcomeOf(assume(FOREIGNER, arn));
    await outcomeOf(exchange(`${WEB_TOKEN}-in-the-wrong-parameter`));
    await identityOf(keysOf({ Credentials }));
    expect(bench.lines.filter(({ role }) => role === arn)).toMatchObject([
      { message: 'issued a session', requestId, session: Credentials.AccessKeyId, from: '127.0.0.1' },
      { message: 'refused a session', code: 'AccessDenied', caller: expect.stringContaining(OTHER_ACCOUNT) },
    ]);
    expect(bench.accesses).toContainEqual(
      expect.objectContaining({
        operation: 'AssumeRole',
        account: OTHER_ACCOUNT,
        status: 403,
        error: 'AccessDenied',
      }),
    );
    const written = JSON.stringify([bench.lines, bench.accesses]);
    for (const secret of [WEB_TOKEN, Credentials.SessionToken, Credentials.SecretAccessKey])
      expect(written).not.toContain(secret);
    expect(await bench.metrics.render({ withTenants: false })).toMatch(
      /predastore_session_requests_total\{operation="AssumeRoleWithWebIdentity",outcome="issued"\} [1-9]/,
    );
  });

  test('a flood of refusals is summarized', () => {
    const lines = [];
    let nowMs = 0;
    const logger = { ...silentLogger, info: (_message, fields) => lines.push(fields) };
    const audit = new SessionAudit({ clock: { monotonicMs: () => nowMs }, logger, metrics: noMetrics });
    const refuse = () =>
      audit.refused({ operation: 'AssumeRole', context: {}, parameters: {} }, new S3Error('AccessDenied'));
    for (let count = 0; count < 1000; count += 1) refuse();
    nowMs = 1000;
    refuse();
    expect(lines).toHaveLength(201);
    expect(lines.at(-1).omitted).toBe(800);
  });
});

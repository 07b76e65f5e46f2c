// What a session may do and when it ends. The gateway uses no view and calls the node over a real nats-server.
// Roles change through a second node.

import { createHmac, hash, randomBytes } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  CopyObjectCommand,
  GetObjectCommand,
  ListBucketsCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { afterAll, afterEach, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { connect, headers } from '@nats-io/transport-node';
import { Sessions } from '../../../../src/auth/sessions/sessions.ts';
import { SessionTokens } from '../../../../src/auth/sessions/session-tokens.ts';
import { ConfiguredCredentials } from '../../../../src/auth/credentials.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { requireKmsKey } from '../../../../src/s3/service/access/kms-access.ts';
import { AccessBench, outcomeOf } from '../../../support/access-bench.ts';
import { awsSigner } from '../../../support/aws-signer.ts';
import { MetadataPlanes } from '../../../support/metadata-planes.ts';
import { startNats } from '../../../support/nats-server.ts';
import { ACCOUNT, OTHER_ACCOUNT, REGION, ServiceBench } from '../../../support/service-bench.ts';
import { allow, assume, changeRole, deny, policyOf, putRole } from '../../../support/session-fixtures.ts';
import { SpinifexIam, statement } from '../../../support/spinifex-iam.ts';
import { BOUNDARY, formBody, signedFields } from '../../../support/upload-form.ts';

const OPERATORS = '000000000000';
const OWNER = { accessKeyId: 'OWNER', secretAccessKey: 'owner', accountId: ACCOUNT };
const OPERATOR = { accessKeyId: 'OPERATOR', secretAccessKey: 'operator', accountId: OPERATORS };
const READER = { ...OWNER, accessKeyId: 'READER', policy: [{ bucket: 'photos', actions: ['s3:GetObject'] }] };
const DENIED = '403 AccessDenied';
const ALL = policyOf(allow('s3:*'));
const READ = policyOf(allow('s3:GetObject'));
const CAT = { Bucket: 'photos', Key: 'cat' };
const planes = new MetadataPlanes();
let nats, connection, iam, directory, here, there, bench;

beforeAll(async () => {
  nats = await startNats();
  connection = await connect({ servers: nats.urls });
  iam = await SpinifexIam.create(connection);
  directory = await mkdtemp(join(tmpdir(), 'predastore-sessions-'));
  const masterKeyFile = join(directory, 'master.key');
  await writeFile(masterKeyFile, iam.masterKey, { mode: 0o640 });
  here = (await planes.open(nats.urls, 1)).plane;
  there = (await planes.open(nats.urls, 2)).plane;
  const credentials = [OWNER, OPERATOR, READER];
  bench = await AccessBench.start({
    urls: nats.urls,
    credentials,
    iam: { masterKeyFile },
    sessionTables: here,
  });
  await bench.bench.ask('PutObject', CAT, { body: 'meow' });
}, 60_000);

afterEach(async () => {
  jest.restoreAllMocks();
  await bench.bench.ask('DeleteBucketPolicy', { Bucket: 'photos' });
});

afterAll(async () => {
  await bench.close();
  await planes.closeAll();
  await connection.close();
  await nats.stop();
  await rm(directory, { recursive: true, force: true });
});

const sessionOf = async (policy, more = {}, account = ACCOUNT) =>
  assume(bench.sessions, await putRole(there, account, policy), more);
const keySession = async ({ accountId: account, accessKeyId }, policy, sessions = bench.sessions) =>
  (await sessions.issueSession({ account, accessKeyId, policy, durationSeconds: 900 })).credential;
const read = (keys) => bench.s3({ ...keys }).send(new GetObjectCommand(CAT));
const get = (keys) => outcomeOf(read(keys).then(({ Body }) => Body.transformToString()));
const put = (keys, Key = 'new') =>
  outcomeOf(bench.s3({ ...keys }).send(new PutObjectCommand({ Bucket: 'photos', Key, Body: 'x' })));
const setBucketPolicy = (...statements) =>
  bench.bench.ask('PutBucketPolicy', { Bucket: 'photos', Policy: policyOf(...statements) });
const onObjects = (effect, AWS, more = {}) =>
  effect('s3:*', 'arn:aws:s3:::photos/*', { Principal: { AWS }, ...more });
const roleArnOf = ({ principalArn }) => principalArn.replace(/sts(.*)assumed-(role\/[^/]+).*/, 'iam$1$2');

/** The status and the body of the reply. */
async function fetched(target, options) {
  const reply = await fetch(bench.gateway.endpoint + target, options);
  return `${reply.status} ${await reply.text()}`;
}

async function presignedV4(keys) {
  const { host, hostname, port } = new URL(bench.gateway.endpoint);
  const sent = { host, 'X-Amz-Content-Sha256': 'UNSIGNED-PAYLOAD' };
  const request = { method: 'GET', protocol: 'http:', hostname, port, path: '/photos/cat', headers: sent };
  const { query } = await awsSigner(keys, REGION).presign(request, { expiresIn: 86_400 });
  return fetched(`/photos/cat?${new URLSearchParams(query).toString()}`);
}

function presignedV2({ accessKeyId, secretAccessKey, sessionToken }) {
  const Expires = String(Math.floor(Date.now() / 1000) + 86_400);
  const text = `GET\n\n\n${Expires}\nx-amz-security-token:${sessionToken}\n/photos/cat`;
  const Signature = createHmac('sha1', secretAccessKey).update(text).digest('base64');
  const query = { AWSAccessKeyId: accessKeyId, Expires, Signature, 'x-amz-security-token': sessionToken };
  return fetched(`/photos/cat?${new URLSearchParams(query).toString()}`);
}

function posted({ accessKeyId: accessKey, secretAccessKey: secret, sessionToken }) {
  const fields = signedFields({
    accessKey,
    secret,
    region: REGION,
    fields: { 'x-amz-security-token': sessionToken },
  });
  const type = { 'content-type': `multipart/form-data; boundary=${BOUNDARY}` };
  return fetched('/photos', {
    method: 'POST',
    headers: type,
    body: formBody(fields, { bytes: Buffer.from('x') }),
  });
}

/** An upload of one signed chunk. */
async function streamed(keys) {
  const [signer, signingDate] = [awsSigner(keys, REGION), new Date()];
  const sent = {
    host: new URL(bench.gateway.endpoint).host,
    'content-encoding': 'aws-chunked',
    'x-amz-content-sha256': 'STREAMING-AWS4-HMAC-SHA256-PAYLOAD',
    'x-amz-decoded-content-length': '1',
  };
  const request = { method: 'PUT', protocol: 'http:', hostname: '', path: '/photos/chunked', headers: sent };
  const { headers: signed } = await signer.sign(request, { signingDate });
  const time = signed['x-amz-date'];
  let [body, signature] = ['', signed.authorization.slice(-64)];
  for (const chunk of ['x', '']) {
    const scope = `${time.slice(0, 8)}/${REGION}/s3/aws4_request`;
    const lines = [
      'AWS4-HMAC-SHA256-PAYLOAD',
      time,
      scope,
      signature,
      hash('sha256', ''),
      hash('sha256', chunk),
    ];
    signature = await signer.sign(lines.join('\n'), { signingDate });
    body += `${chunk.length};chunk-signature=${signature}\r\n${chunk}\r\n`;
  }
  return fetched('/photos/chunked', { method: 'PUT', headers: signed, body });
}

async function overNats(sent) {
  const all = headers();
  for (const [name, value] of Object.entries(sent)) if (name !== 'host') all.set(name, value);
  const reply = await bench.plain.request('s3.getobject', JSON.stringify(CAT), {
    headers: all,
    timeout: 10_000,
  });
  return reply.json().Code ?? 'ok';
}

async function signedOverNats(keys) {
  const request = {
    method: 'POST',
    protocol: '',
    hostname: '',
    path: '/s3.getobject',
    body: JSON.stringify(CAT),
  };
  return overNats(
    (await awsSigner(keys, REGION).sign({ ...request, headers: { host: 'predastore' } })).headers,
  );
}

describe('every kind of request', () => {
  const outcomes = async (keys) => [
    await get(keys),
    ...(await Promise.all([presignedV4, presignedV2, posted, streamed].map((send) => send(keys)))).map(
      (reply) => /<Code>(\w+)/.exec(reply)?.[1] ?? 'ok',
    ),
    await signedOverNats(keys),
  ];

  test('works with the longest session policy, until the session expires or is revoked', async () => {
    const policy = policyOf(allow('s3:*', '*', { Sid: randomBytes(1_440).toString('base64') }));
    const keys = await sessionOf(ALL, { policy });
    expect(keys.sessionToken.length).toBeGreaterThan(2_048);
    expect(await outcomes(keys)).toEqual(Array(6).fill('ok'));
    await there.revokedSessions.add(keys.accessKeyId);
    await here.roles.catchUp();
    expect(await outcomes(keys)).toEqual([DENIED, ...Array(5).fill('AccessDenied')]);
    const role = await putRole(there, ACCOUNT, ALL);
    jest.spyOn(systemClock, 'nowMs').mockReturnValue(Date.now() - 901_000);
    const issuing = assume(bench.sessions, role);
    jest.restoreAllMocks();
    expect(await outcomes(await issuing)).toEqual(['400 ExpiredToken', ...Array(5).fill('ExpiredToken')]);
  });

  test('needs the token of its own session', async () => {
    const [keys, other] = [await sessionOf(ALL), await sessionOf(ALL)];
    const mixed = { ...keys, sessionToken: other.sessionToken };
    expect(await outcomes(mixed)).toEqual(['400 InvalidToken', ...Array(5).fill('InvalidToken')]);
    expect(await get({ ...keys, sessionToken: undefined })).toBe('403 InvalidAccessKeyId');
    expect(await get({ ...OWNER, sessionToken: keys.sessionToken })).toBe('400 InvalidToken');
  });

  test('is refused for a wrong signature without repeating the token', async () => {
    const keys = { ...(await sessionOf(ALL)), secretAccessKey: 'wrong' };
    const replies = await Promise.all([presignedV4, presignedV2, posted].map((send) => send(keys)));
    replies.push(await read(keys).catch((error) => JSON.stringify({ ...error })));
    for (const reply of replies) {
      const decoded = [...reply.matchAll(/[\w+/]{100,}/g)].map(([text]) => Buffer.from(text, 'base64'));
      expect(reply).toContain('SignatureDoesNotMatch');
      expect(reply + decoded.join()).not.toContain(keys.sessionToken);
      expect(reply.replaceAll(' ', '')).not.toContain(Buffer.from(keys.sessionToken).toString('hex'));
    }
  });

  test('gets nothing of the role on NATS from its ARN or its token alone', async () => {
    const { principalArn, sessionToken } = await sessionOf(ALL);
    const named = { 'X-Account-ID': ACCOUNT, 'X-Principal-ARN': principalArn };
    expect(await overNats(named)).toBe('AccessDenied');
    expect(await overNats({ ...named, 'X-Amz-Security-Token': sessionToken })).toBe('AccessDenied');
  });
});

describe('the permissions of a session', () => {
  test.each([
    ['its role', READ, ALL],
    ['its session policy', ALL, READ],
    ['a Deny of its role', policyOf(allow('s3:*'), deny('s3:PutObject')), ALL],
    ['a Deny of its session policy', ALL, policyOf(allow('s3:*'), deny('s3:PutObject'))],
  ])('are limited by %s, whomever the bucket policy allows', async (_, rolePolicy, policy) => {
    const keys = await sessionOf(rolePolicy, { policy });
    expect([await get(keys), await put(keys)]).toEqual(['ok', DENIED]);
    for (const principal of [roleArnOf(keys), keys.principalArn, ACCOUNT, '*']) {
      await setBucketPolicy(onObjects(allow, principal));
      expect([await get(keys), await put(keys)]).toEqual(['ok', DENIED]);
    }
  });

  test('cover the source of a copy and the list of buckets, and a refusal names the policy', async () => {
    const s3 = bench.s3(await sessionOf(ALL, { policy: policyOf(allow('s3:PutObject')) }));
    const copy = new CopyObjectCommand({ Bucket: 'photos', Key: 'copy', CopySource: 'photos/cat' });
    await expect(s3.send(copy)).rejects.toThrow('no session policy allows the s3:GetObject action');
    expect(await outcomeOf(s3.send(new ListBucketsCommand({})))).toBe(DENIED);
  });

  test('cover KMS keys, except that only a Deny excludes the default key', async () => {
    const key = `arn:aws:kms:${REGION}:${ACCOUNT}:key/1`;
    const mayDecrypt = async (alias, rolePolicy, policy) => {
      const keyService = { describe: () => ({ alias }) };
      const parts = { ...new ServiceBench({ keyService }).parts, sessions: bench.sessions };
      const call = { context: await sessionOf(rolePolicy, { policy }), parameters: {} };
      const asked = { action: 'kms:Decrypt', use: { key }, object: { bucketName: 'photos', key: 'cat' } };
      return (await outcomeOf(requireKmsKey(parts, call, asked))) === 'ok';
    };
    const kms = policyOf(allow('kms:*'));
    expect(await mayDecrypt('alias/own', kms, kms)).toBe(true);
    expect([await mayDecrypt('alias/own', ALL, kms), await mayDecrypt('alias/own', kms, ALL)]).toEqual([
      false,
      false,
    ]);
    expect(await mayDecrypt('alias/aws/s3', ALL, ALL)).toBe(true);
    expect(await mayDecrypt('alias/aws/s3', ALL, policyOf(deny('kms:*')))).toBe(false);
  });

  test('in another account need a bucket policy, which can name the role or the session', async () => {
    const keys = await sessionOf(ALL, {}, OTHER_ACCOUNT);
    expect(await get(keys)).toBe(DENIED);
    for (const principal of [roleArnOf(keys), keys.principalArn]) {
      await setBucketPolicy(onObjects(allow, principal));
      expect(await get(keys)).toBe('ok');
      await setBucketPolicy(onObjects(allow, OTHER_ACCOUNT), onObjects(deny, principal));
      expect(await get(keys)).toBe(DENIED);
    }
  });

  test('can depend on the role, the session and its web identity', async () => {
    const provider = {
      v: 1,
      id: 'p1',
      account: ACCOUNT,
      issuer: 'https://id.example:8443/Realm',
      audiences: [],
      created: '',
    };
    const name = 'id.example:8443/Realm';
    await there.providers.change(ACCOUNT, name, () => provider);
    const home = allow('s3:PutObject', `arn:aws:s3:::photos/\${${name}:sub}/*`);
    const role = await putRole(there, ACCOUNT, policyOf(home, allow('s3:GetObject')));
    const webIdentity = { provider: name, providerId: 'p1', subject: 'ann', audience: 'app' };
    const keys = await assume(bench.sessions, role, { webIdentity });
    expect([await put(keys, 'ann/x'), await put(keys, 'bob/x')]).toEqual(['ok', DENIED]);
    for (const Condition of [
      { ArnEquals: { 'aws:PrincipalArn': roleArnOf(keys) } },
      { StringEquals: { 'aws:userid': `${role.id}:ann` } },
      { StringEquals: { [`${name}:aud`]: 'app' } },
      { DateLessThan: { 'aws:TokenIssueTime': new Date(Date.now() + 1000).toISOString() } },
    ]) {
      await setBucketPolicy(onObjects(deny, '*', { Condition }));
      expect([await get(keys), await get(OWNER)]).toEqual([DENIED, 'ok']);
    }
    await here.providers.change(ACCOUNT, name, () => undefined);
    await expect(read(keys)).rejects.toThrow('The session is not valid: its OIDC provider was removed');
  });

  test('of a key are those of the key, and a session policy adds none', async () => {
    const sessions = [await keySession(OWNER), await keySession(OWNER, READ), await keySession(READER, ALL)];
    expect(await Promise.all(sessions.map(get))).toEqual(['ok', 'ok', 'ok']);
    expect(await Promise.all(sessions.map((keys) => put(keys)))).toEqual(['ok', DENIED, DENIED]);
  });

  test("include the admin API only if a role of the operator's account names it", async () => {
    const admin = policyOf(allow('predastore:Admin'));
    const operates = async ({ accountId: account, principalArn, sessionToken }) => {
      const asked = { account, principalArn, sessionToken, origin: {} };
      return (await outcomeOf(bench.bench.ask('AdminStatus', {}, asked))) === 'ok';
    };
    expect(await operates(await sessionOf(admin, {}, OPERATORS))).toBe(true);
    const others = [
      await sessionOf(admin),
      await sessionOf(admin, { policy: ALL }, OPERATORS),
      await sessionOf(policyOf(allow('*')), { policy: admin }, OPERATORS),
      await keySession(OPERATOR),
    ];
    expect(await Promise.all(others.map(operates))).toEqual([false, false, false, false]);
  });
});

describe('a session ends', () => {
  test.each([
    ['the policy of its role changes', (role) => changeRole(here, role, { policy: policyOf(deny('*')) })],
    ['all sessions of its role are revoked', (role) => changeRole(here, role, { generation: 1 })],
    ['its role is deleted', (role) => changeRole(here, role, undefined)],
    ['its role is created again', (role) => putRole(here, ACCOUNT, ALL, role.name)],
    ['the metadata is restored', () => jest.spyOn(here.revokedSessions, 'epoch').mockReturnValue('new')],
  ])('when %s', async (_, change) => {
    const role = await putRole(there, ACCOUNT, ALL);
    const keys = await assume(bench.sessions, role);
    expect(await get(keys)).toBe('ok');
    await change(role);
    expect(await get(keys)).toBe(DENIED);
  });

  test('when its key is removed or gets another secret', async () => {
    const tokens = new SessionTokens(Buffer.alloc(32), systemClock);
    const runtime = { tokens, tables: here, clock: systemClock, random: systemRandom, logger: silentLogger };
    const nodeWith = (...keys) => new Sessions({ ...runtime, keys: new ConfiguredCredentials(keys) });
    const { sessionToken } = await keySession(OWNER, undefined, nodeWith(OWNER));
    const resolve = async (sessions) => sessions.identityOf(sessionToken);
    expect((await resolve(nodeWith(OWNER))).caller.accountId).toBe(ACCOUNT);
    for (const sessions of [nodeWith(), nodeWith({ ...OWNER, secretAccessKey: 'new' })])
      await expect(resolve(sessions)).rejects.toThrow('its access key is no longer valid');
  });

  test('but not merely because a node has yet to see its role', async () => {
    const keys = await sessionOf(ALL);
    jest.spyOn(here.roles, 'get').mockReturnValueOnce(undefined);
    expect(await get(keys)).toBe('ok');
  });
});

describe('with Spinifex', () => {
  test('a role cannot pass for a role of Spinifex', async () => {
    await iam.role(ACCOUNT, 'theirs');
    const keys = await assume(bench.sessions, await putRole(there, ACCOUNT, ALL, 'theirs'));
    await expect(read(keys)).rejects.toThrow('Spinifex has a role of that name');
  });

  test('a Deny on aws:TokenIssueTime still applies to its principals, whose issue time is unknown', async () => {
    const keys = { accessKeyId: 'AKIASPINIFEX0001', secretAccessKey: 's' };
    await iam.user(ACCOUNT, 'sam', { inline: { all: statement('Allow', '*') } });
    await iam.accessKey(ACCOUNT, 'sam', keys);
    expect(await get(keys)).toBe('ok');
    const Condition = { DateLessThan: { 'aws:TokenIssueTime': '2020-01-01T00:00:00Z' } };
    await setBucketPolicy(onObjects(deny, '*', { Condition }));
    expect([await get(keys), await get(await sessionOf(ALL))]).toEqual([DENIED, 'ok']);
  });
});

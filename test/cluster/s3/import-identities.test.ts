// `predastore import --iam` into one node. With a real MinIO, both stores decide the same requests.

import { execFile, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { awsSigner } from '../../support/aws-signer.ts';
import { PREDASTORE, TEST_CREDENTIALS, TEST_REGION, TestCluster } from '../../support/cluster.ts';
import { hasMc, mcEnvironment } from '../../support/minio-clients.ts';
import { allow, deny, exportOf, secretOf } from '../../support/minio-export.ts';
import { clientEnvironment } from '../../support/tenants/two-sites.ts';
import { hasMinio, startMinio } from '../../support/other-stores.ts';
import { iamCallers } from '../../support/tenants/iam-callers.ts';
import { policyOf } from '../../support/tenants/policies.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(180_000);
let cluster;
let here;
const { operatorsKey } = iamCallers(() => cluster);

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
  here = { endpoint: cluster.endpoint(1), region: TEST_REGION, client: cluster.s3(1) };
});
afterAll(() => cluster.close());

async function importOf(archive, ...flags) {
  const env = {
    ...process.env,
    PREDA_DIR: cluster.directory,
    PREDASTORE_CONFIG: join(cluster.directory, 'later.toml'),
  };
  const child = spawn(process.execPath, [PREDASTORE, 'import', '--iam', '-', ...flags], { env });
  child.stdin.end(archive);
  const [out, errors, [code]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'close'),
  ]);
  expect(out + errors).not.toContain('secret-of-');
  return { code, out, errors, ...(flags.includes('--json') && out !== '' && JSON.parse(out)) };
}

const flagsIn = ({ errors }) => errors.match(/--accept \S+/g).flatMap((flag) => flag.split(' '));
const keyOf = (id, secret = secretOf(id)) => ({ accessKeyId: id, secretAccessKey: secret });
const outcomesOf = ({ identities }) =>
  Object.fromEntries(identities.map((one) => [one.access_key_id, one.outcome]));

/** `line` is a method and a target, such as `GET /photos?versions`. */
async function send({ endpoint, region, client }, key, [line, more = {}, body = '']) {
  const [method, target] = line.split(' ');
  const { protocol, hostname, port, host, pathname: path, searchParams } = new URL(target, endpoint);
  const headers = {
    host,
    'content-length': String(body.length),
    ...(body !== '' && { 'content-md5': createHash('md5').update(body).digest('base64') }),
    // MinIO ends the connection after some refusals without announcing it.
    ...(endpoint !== here.endpoint && { connection: 'close' }),
    ...more,
  };
  const query = Object.fromEntries(searchParams);
  const request = { method, protocol, hostname, port: Number(port), path, query, headers, body };
  const { response } = await client.config.requestHandler.handle(await awsSigner(key, region).sign(request));
  return { status: response.statusCode, body: await text(response.body) };
}

const statusOf = async (key, line) => (await send(here, key, [line])).status;

describe('an import', () => {
  const policies = { reader: [allow('GetObject', '*')], writer: [allow('GetObject PutObject', '*')] };

  /** A new account with the object `BUCKET/a`. */
  async function tenant(Bucket) {
    const owner = await operatorsKey();
    await owner.s3.createBucket({ Bucket });
    await owner.s3.putObject({ Bucket, Key: 'a', Body: 'a' });
    const run = (identities, ...flags) =>
      importOf(
        exportOf({ policies, ...identities }),
        '--account',
        owner.account,
        '--json',
        `--accept=${Bucket}:users`,
        ...flags,
      );
    const access = async (key) => [
      await statusOf(key, `GET /${Bucket}/a`),
      await statusOf(key, `PUT /${Bucket}/b`),
    ];
    return { ...owner, run, access };
  }

  test('changes nothing in a dry run or a second run, and brings every later change', async () => {
    const { run, access, account } = await tenant('changes');
    const ids = ['same', 'Same', 'narrowed', 'disabled', 'rotated', 'removed', 'leaked'];
    const users = Object.fromEntries(ids.map((id) => [id, { policy: 'writer' }]));
    const serviceAccounts = { expiring: { parent: 'same' }, 'of-disabled': { parent: 'disabled' } };
    const first = { users, serviceAccounts };
    const distinct = async (report) => [...new Set(Object.values(outcomesOf(await report)))];
    expect(await distinct(run(first, '--dry-run'))).toEqual(['created']);
    expect((await cluster.ask(1, 'AdminUsers', { account })).users).toEqual([]);
    expect(await distinct(run(first))).toEqual(['created']);
    expect(await distinct(run(first))).toEqual(['unchanged']);
    for (const id of [...ids, ...Object.keys(serviceAccounts)])
      expect(await access(keyOf(id))).toEqual([200, 200]);

    await cluster.ask(1, 'AdminRevokeKey', { access_key_id: 'leaked' });
    const { removed: _, ...kept } = users;
    const changed = {
      narrowed: { policy: 'reader' },
      disabled: { policy: 'writer', status: 'disabled' },
      rotated: { policy: 'reader', secretKey: 'secret-of-a-later-day' },
    };
    const expiring = { parent: 'same', expiration: '2020-01-01T00:00:00Z' };
    const second = { users: { ...kept, ...changed }, serviceAccounts: { ...serviceAccounts, expiring } };
    const report = await run(second);
    expect(outcomesOf(report)).toMatchObject({
      same: 'unchanged',
      removed: 'deactivated',
      leaked: 'revoked',
    });
    expect(report.code).toBe(0);
    for (const id of ['disabled', 'of-disabled', 'rotated', 'removed', 'leaked', 'expiring'])
      await until(async () => (await access(keyOf(id))).join() === '403,403');
    expect(await access(keyOf('narrowed'))).toEqual([200, 403]);
    expect(await access(keyOf('rotated', 'secret-of-a-later-day'))).toEqual([200, 403]);
    expect(await access(keyOf('Same'))).toEqual([200, 200]);
    expect(outcomesOf(await run(second, '--delete')).removed).toBe('removed');
    expect((await cluster.ask(1, 'AdminUsers', { account, name: 'removed' })).users).toEqual([]);
    await run({ ...second, users: { ...users, ...changed } }, '--accept', 'leaked:restore');
    for (const id of ['removed', 'leaked']) expect(await access(keyOf(id))).toEqual([200, 200]);
  });

  test('changes nothing until the buckets that its users would reach are accepted', async () => {
    const { account, access } = await tenant('volumes');
    const run = (users, ...flags) => importOf(exportOf({ policies, users }), '--account', account, ...flags);
    const refused = await run({ wide: { policy: 'reader' } });
    expect([refused.code, await access(keyOf('wide'))]).toEqual([1, [403, 403]]);
    expect((await run({ wide: { policy: 'reader' } }, ...flagsIn(refused))).code).toBe(0);
    expect(flagsIn(await run({ wide: { policy: 'writer' } }))).toEqual(['--accept', 'volumes:users']);
    expect(await access(keyOf('wide'))).toEqual([200, 403]);
    const disabled = await run({ wide: { policy: 'reader', status: 'disabled' } });
    expect(disabled).toMatchObject({ code: 0, out: expect.stringContaining('from MinIO: volumes.') });
  });

  test('keeps a policy that the account has added, which may be larger than for other users', async () => {
    const { run, access, iam } = await tenant('added');
    const identities = { users: { extended: { policy: 'reader' } } };
    await run(identities);
    const PolicyDocument = policyOf({ Sid: 'x'.repeat(2048), ...allow('PutObject', 'added/*') });
    await iam.putUserPolicy({ UserName: 'extended', PolicyName: 'more', PolicyDocument });
    await run({ users: { extended: {} } });
    expect(await access(keyOf('extended'))).toEqual([403, 200]);
  });

  test('takes over no key and no user, and then changes nothing', async () => {
    const [{ run, account, iam }, other] = [await tenant('taken'), await tenant('taken-too')];
    await other.run({ users: { 'of-other': { policy: 'reader' } } });
    await iam.createUser({ UserName: 'Carol' });
    const taken = [TEST_CREDENTIALS.accessKeyId, 'of-other', other.id, 'carol', `PDSU${'A'.repeat(32)}`];
    const users = Object.fromEntries(['innocent', ...taken].map((id) => [id, { policy: 'writer' }]));
    const { code, out, errors } = await run({ users });
    expect([code, out]).toEqual([1, '']);
    expect(errors).toMatch(
      /^[^\n]+ cannot be imported\. [^\n]+ refuses 4 more[^\n]+ Nothing was changed\.\n$/,
    );
    expect((await cluster.ask(1, 'AdminUsers', { account })).users.map(({ name }) => name)).toEqual([
      'Carol',
    ]);
    expect(await other.access(keyOf('of-other'))).toEqual([200, 403]);
  });

  test("needs the root user's name for its service accounts, also in a later run", async () => {
    const { run, access } = await tenant('rooted');
    const identities = { serviceAccounts: { 'of-root': { parent: 'boss' } } };
    const first = await run(identities);
    expect([first.code, outcomesOf(first)]).toEqual([1, { 'of-root': 'not-imported' }]);
    expect((await run(identities, '--root-user', 'boss')).code).toBe(0);
    expect((await run(identities)).errors).toContain('--root-user');
    expect(await access(keyOf('of-root'))).toEqual([200, 200]);
  });

  test('makes no administrator, and grants nothing that MinIO lacks', async () => {
    const account = '000000000000';
    const admin = await cluster.ask(1, 'AdminCreateKey', { account });
    const owner = keyOf(admin.access_key_id, admin.secret_access_key);
    for (const line of ['PUT /lacking', 'PUT /lacking/a']) expect(await statusOf(owner, line)).toBe(200);
    const everything = [{ Effect: 'Allow', Action: ['*'], Resource: ['*'] }];
    const archive = exportOf({ policies: { everything }, users: { almighty: { policy: 'everything' } } });
    expect((await importOf(archive, '--account', account, '--accept', 'lacking:users')).out).toContain(
      'no imported user is an administrator',
    );
    const status = ['POST /-/admin/AdminStatus', { 'content-type': 'application/json' }, '{}'];
    const replica = ['DELETE /lacking?replication'];
    for (const request of [
      status,
      replica,
      ['DELETE /lacking?website'],
      ['POST /?snapshots&buckets=lacking'],
      ['DELETE /lacking?publicAccessBlock'],
    ]) {
      expect((await send(here, keyOf('almighty'), request)).status).toBe(403);
      expect((await send(here, owner, request)).status).toBeLessThan(300);
    }
    const snapshot = await send(here, owner, ['POST /?snapshots&buckets=lacking']);
    const [name] = /lacking-snap-[^<]+/.exec(snapshot.body);
    const reads = [owner, keyOf('almighty')].map((key) => statusOf(key, `GET /${name}/a`));
    expect(await Promise.all(reads)).toEqual([200, 403]);
    const publicRead = ['PUT /lacking/a?acl', { 'x-amz-acl': 'public-read' }];
    expect((await send(here, keyOf('almighty'), publicRead)).status).toBe(403);
  });

  test('refuses a damaged archive with one message', async () => {
    const { code, out, errors } = await importOf(exportOf({ users: { app: {} } }).subarray(0, 400));
    expect([code, out]).toEqual([1, '']);
    expect(errors).toMatch(/^[^\n]+ is not a usable export [^\n]+ Nothing was changed\.\n$/);
  });
});

// The tested release of MinIO cannot export a policy with NotAction, so only a unit test has one.
const HOME = 'photos/home/${aws:username}/*';
const POLICIES = {
  objects: [allow('*', 'photos/*')],
  suffix: [allow('*', '*otos *s/public/*')],
  home: [
    allow('GetObject PutObject DeleteObject', HOME),
    allow('ListBucket', 'photos', { StringLike: { 's3:prefix': ['', 'home/${aws:username}/*'] } }),
  ],
  guarded: [deny('DeleteObjectVersion PutObjectTagging', '*'), deny('*', 'photos/public/*')],
  inverse: [
    { Effect: 'Allow', Action: ['s3:*Object*', 's3:List*'], NotResource: ['arn:aws:s3:::photos/home/*'] },
    deny('GetObjectVersion', 'logs/*'),
  ],
  versions: [
    allow('GetObjectVersion DeleteObjectVersion ListBucketVersions GetBucketPolicy', 'photos photos/*'),
  ],
  conditional: [
    allow('GetObject', '*', { StringEquals: { 'aws:username': ['ann@example.com'] } }),
    allow('PutObject', '*', {
      StringLike: { 'aws:Referer': ['*'] },
      IpAddress: { 'aws:SourceIp': ['127.0.0.0/8'] },
    }),
    allow('DeleteObject', '*', { DateLessThan: { 'aws:CurrentTime': ['2020-01-01T00:00:00Z'] } }),
    allow('ListBucket', '*', { NumericNotEquals: { 's3:max-keys': [7] } }),
  ],
  tagged: [allow('GetObject', '*', { StringEquals: { 's3:ExistingObjectTag/open': ['yes'] } })],
};
const IDENTITIES = {
  policies: POLICIES,
  users: {
    console: { policy: 'consoleAdmin' },
    viewer: { policy: 'readonly' },
    uploader: { policy: 'writeonly' },
    nobody: {},
    off: { policy: 'readwrite', status: 'disabled' },
    suspended: { policy: 'readwrite' },
    member: { policy: 'guarded' },
    app: { policy: 'home' },
    'ann@example.com': { policy: 'conditional' },
    ...Object.fromEntries(
      ['objects', 'suffix', 'inverse', 'versions', 'tagged'].map((policy) => [policy, { policy }]),
    ),
  },
  groups: {
    staff: { policy: 'readwrite', members: ['member'] },
    former: { policy: 'readonly', members: ['suspended'] },
  },
  serviceAccounts: {
    inherits: { parent: 'app' },
    wider: { parent: 'app', statements: [allow('*', '*'), deny('PutObject', '*')] },
    crossing: { parent: 'suffix', statements: [allow('Get* List*', 'pho*')] },
    'two-prefixes': {
      parent: 'app',
      statements: [allow('ListBucket', '*', { StringLike: { 's3:prefix': ['home/*'] } })],
    },
    'of-off': { parent: 'off' },
    'of-copier': { parent: 'copier', statements: [allow('*', 'logs/*')] },
    stopped: { parent: 'console' },
  },
};
const KEYS = ['photos/home/app/a', 'photos/public/a', 'logs/a'];
const TAGS = '<Tagging><TagSet><Tag><Key>open</Key><Value>yes</Value></Tag></TagSet></Tagging>';
const UPLOAD_HEADERS = { 'x-amz-tagging': 'open=yes', 'x-amz-acl': 'private' };
const REQUESTS = [
  ...KEYS.flatMap((key) => [
    ...['', '-absent', '?versionId=null', '?tagging', '?acl'].map((end) => [`GET /${key}${end}`]),
    [`PUT /${key}-new`, UPLOAD_HEADERS],
    [`PUT /${key}-copy`, { 'x-amz-copy-source': key }],
    [`PUT /${key}?tagging`, {}, TAGS],
    [`DELETE /${key}-absent`],
    [`DELETE /${key}-absent?versionId=null`],
  ]),
  ...['photos', 'logs'].flatMap((bucket) => [
    [`HEAD /${bucket}`],
    ...['prefix=', 'prefix=home/app/', 'max-keys=5', 'versions', 'uploads', 'location', 'policy', 'acl'].map(
      (query) => [`GET /${bucket}?${query}`],
    ),
    [`PUT /${bucket}`, { 'x-amz-acl': 'private' }],
    [`PUT /${bucket}?tagging`, {}, TAGS],
    [`DELETE /${bucket}?lifecycle`],
    [`DELETE /${bucket}`],
  ]),
];

(hasMinio && hasMc() ? describe : describe.skip)('an export of a real MinIO', () => {
  let minio;
  let report;

  async function mc(...args) {
    const { endpoint, accessKeyId, secretAccessKey } = minio;
    const MC_HOST_old = endpoint.replace('//', `//${accessKeyId}:${secretAccessKey}@`);
    const env = { ...process.env, ...mcEnvironment(cluster.directory), MC_HOST_old };
    await promisify(execFile)('mc', ['admin', ...args], { env, cwd: cluster.directory });
  }

  /** Everybody may read `photos/public/`, which MinIO applies only to anonymous requests. */
  async function fill(store, key) {
    const Statement = [{ ...allow('GetObject', 'photos/public/*'), Principal: { AWS: ['*'] } }];
    const requests = [
      ['PUT /photos'],
      ['PUT /logs'],
      ...KEYS.map((name) => [`PUT /${name}`, { 'x-amz-tagging': 'open=yes' }, 'data']),
      ['PUT /photos?policy', {}, policyOf(...Statement)],
    ];
    for (const request of requests) expect((await send(store, key, request)).status).toBeLessThan(300);
  }

  beforeAll(async () => {
    minio = await startMinio();
    await writeFile(join(cluster.directory, 'wanted.zip'), exportOf(IDENTITIES));
    await mc('cluster', 'iam', 'import', 'old', 'wanted.zip');
    await mc('group', 'disable', 'old', 'former');
    await mc('user', 'svcacct', 'disable', 'old', 'stopped');
    const dated = ['--access-key', 'dated', '--secret-key', secretOf('dated')];
    const expiry = new Date(Date.now() + 86_400_000).toISOString().replace(/\.\d+/, '');
    await mc('user', 'svcacct', 'add', 'old', 'viewer', ...dated, '--expiry', expiry);
    await mc('cluster', 'iam', 'export', 'old');
    await Promise.all([fill(minio, minio), fill(here, TEST_CREDENTIALS)]);
    const archive = await readFile(join(cluster.directory, 'old-iam-info.zip'));
    const flags = ['--root-user', minio.accessKeyId, '--json'];
    report = await importOf(archive, ...flags, ...flagsIn(await importOf(archive, ...flags)));
  });
  afterAll(() => minio?.stop());

  /** Whether each request is allowed, and which buckets are listed. */
  async function decisionsAt(store, id) {
    const decisions = {};
    const decide = async (request) => {
      const { status, body } = await send(store, keyOf(id), request);
      expect([request[0], status < 500 && status !== 400]).toEqual([request[0], true]);
      decisions[request[0]] = status !== 403;
      return body;
    };
    for (const request of REQUESTS) await decide(request);
    const [, upload] = /<UploadId>([^<]+)/.exec(await decide(['POST /logs/parts?uploads'])) ?? [];
    if (upload !== undefined) {
      const { status } = await send(store, keyOf(id), [`DELETE /logs/parts?uploadId=${upload}`]);
      decisions.abort = status !== 403;
    }
    const listing = await decide(['GET /']);
    for (const bucket of ['photos', 'logs']) decisions[`lists ${bucket}`] = listing.includes(`>${bucket}<`);
    return decisions;
  }

  test('gives every key the same answers here, except for the one loss that is listed', async () => {
    const ids = report.identities.map(({ access_key_id: id }) => id);
    const expected = [...Object.keys(IDENTITIES.users), ...Object.keys(IDENTITIES.serviceAccounts), 'dated'];
    expect(ids.toSorted()).toEqual(expected.sort());
    const [gained, lost, allowedOnce] = [[], [], new Set()];
    for (const id of ids) {
      const [there, ours] = await Promise.all([decisionsAt(minio, id), decisionsAt(here, id)]);
      for (const [request, isAllowed] of Object.entries(there)) {
        if (isAllowed) allowedOnce.add(request);
        if (isAllowed !== ours[request]) (isAllowed ? lost : gained).push(`${id}: ${request}`);
      }
      if (['nobody', 'off', 'suspended', 'stopped', 'of-off'].includes(id))
        expect([id, Object.values(there).includes(true)]).toEqual([id, false]);
    }
    expect(gained).toEqual([]);
    expect(lost.filter((one) => !one.startsWith('tagged: '))).toEqual([]);
    expect(allowedOnce.size).toBe(REQUESTS.length + 5);
    const losses = report.differences.filter(({ is_loss: isLoss }) => isLoss);
    expect([report.code, losses.map(({ access_key_ids: keys }) => keys)]).toEqual([1, [['tagged']]]);
  });

  test('names a bucket that was deleted and created again after its import', async () => {
    const [{ account, s3 }, Bucket] = [await operatorsKey(), 'reused'];
    await send(minio, minio, [`PUT /${Bucket}`]);
    const flags = ['--account', account, '--state', join(cluster.directory, 'journal')];
    const { NATS_URL, NATS_NKEY } = await clientEnvironment(cluster);
    const env = {
      ...process.env,
      NATS_URL,
      NATS_NKEY,
      AWS_ACCESS_KEY_ID: minio.accessKeyId,
      AWS_SECRET_ACCESS_KEY: minio.secretAccessKey,
    };
    const from = ['--from', minio.endpoint, '--region', minio.region, '--bucket', Bucket];
    await promisify(execFile)(process.execPath, [PREDASTORE, 'import', ...from, ...flags], { env });
    const archive = exportOf({ policies: { all: [allow('*', '*')] }, users: { later: { policy: 'all' } } });
    expect(await importOf(archive, ...flags, '--dry-run')).toMatchObject({ code: 0 });
    await s3.deleteBucket({ Bucket });
    await s3.createBucket({ Bucket });
    expect((await importOf(archive, ...flags)).errors).toContain('--accept reused:users');
  });

  test('keeps the expiry of a service account, and shows it with the key and with the user', async () => {
    const { keys } = await cluster.ask(1, 'AdminListKeys', {});
    const { users } = await cluster.ask(1, 'AdminUsers', { account: report.account });
    const expiring = (rows) => rows.filter(({ expires }) => expires);
    const [row, ...others] = expiring(report.identities);
    expect([row.access_key_id, others]).toEqual(['dated', []]);
    const { expires } = row;
    expect(expiring(users)).toMatchObject([{ name: 'viewer=dated', expires }]);
    expect(
      expiring(keys).filter(({ account, is_user: isUser }) => account === report.account && !isUser),
    ).toMatchObject([{ access_key_id: 'dated', expires }]);
  });
});

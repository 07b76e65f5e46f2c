// Named accounts and the users of applications, on a node that `predastore init` has set up. The tests run
// the commands of docs/guide/users.md, and follow one cluster in order.

import { once } from 'node:events';
import { request } from 'node:https';
import { IAM } from '@aws-sdk/client-iam';
import { S3 } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { connect } from '@nats-io/transport-node';
import { signHeaders } from '../../../src/auth/signer.ts';
import { hasAwsClients } from '../../support/aws-clients/pinned-clients.ts';
import { documentedCommands } from '../../support/documented-commands.ts';
import { NodeClocks } from '../../support/faults/node-clocks.ts';
import { Machines } from '../../support/machines.ts';
import { isInstalled } from '../../support/outside-client.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(300_000);

const testIf = (condition) => (condition ? test : test.skip);
const [WITH_AWS, AS_VARIABLES, WITH_RCLONE] = documentedCommands('users.md', 'Add a user', 3);
const Bucket = 'photos';
let machines, clocks, machine, admin, app, printedByInit;

const credentialsOf = (key) => ({ accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key });

function clientsOf(credentials) {
  const { requestHandler } = machine.s3().config;
  const options = {
    endpoint: machine.endpoint,
    region: 'us-east-1',
    credentials,
    requestHandler,
    maxAttempts: 1,
  };
  return { credentials, s3: new S3({ ...options, forcePathStyle: true }), iam: new IAM(options) };
}

const outcome = (answer) =>
  answer.then(
    () => 'OK',
    (error) => error.Code ?? error.Error?.Code ?? error.name,
  );
const run = (line) => machine.predastore(...line.split(' '));
const json = (line) => machine.json(...line.split(' '));
const addUser = async (line) => clientsOf(credentialsOf(await json(`user add ${line}`)));
const lists = ({ s3 }, name = Bucket) => outcome(s3.listObjectsV2({ Bucket: name }));

async function shell(script) {
  const setup = `cd '${machine.directory}'; export NO_PROXY=${machine.address} no_proxy=${machine.address} RCLONE_CONFIG=/dev/null`;
  const ran = await machine.run(['sh', '-ec', `${setup}\n${script}`]);
  expect(ran).toMatchObject({ code: 0 });
  return ran;
}

const section = (heading, count = 1) => shell(documentedCommands('users.md', heading, count).join(''));

async function adminStatus({ credentials }, operation, body = {}) {
  const url = new URL(`/-/admin/${operation}`, machine.endpoint);
  const wanted = {
    method: 'POST',
    path: url.pathname,
    query: {},
    headers: { host: url.host },
    body: JSON.stringify(body),
  };
  const headers = await signHeaders(wanted, { ...credentials, region: 'us-east-1' }, Date.now());
  const options = { method: 'POST', headers, ca: machine.access.ca, agent: false };
  const [response] = await once(request(url, options).end(wanted.body), 'response');
  response.resume();
  return response.statusCode;
}

beforeAll(async () => {
  machines = await Machines.create();
  clocks = new NodeClocks(machines.directory);
  machine = machines.add({ environment: { NODE_OPTIONS: clocks.processFlags(1).join(' ') } });
  printedByInit = (await machine.predastore('init', ...machine.setupFlags)).stdout;
  const { accessKeyId, secretAccessKey } = machine.access;
  admin = clientsOf({ accessKeyId, secretAccessKey });
  app = await addUser('app --bucket photos');
  await admin.s3.createBucket({ Bucket: 'private' });
  await admin.s3.putObject({ Bucket: 'private', Key: 'secret', Body: 'secret' });
});
afterAll(() => machines.close());

test('init leads to a key without admin rights', () => {
  expect(printedByInit).toContain('predastore user add NAME --bucket BUCKET');
});

testIf(hasAwsClients)('the printed key works at once with the AWS CLI', async () => {
  expect((await shell(WITH_AWS)).stdout).toMatch(/ 6 hello.txt/);
});

testIf(isInstalled('rclone', 'version'))('the printed key works at once with rclone', async () => {
  const { stdout } = await shell(`echo hello > hello.txt; export AWS_CA_BUNDLE=/dev/null\n${WITH_RCLONE}`);
  expect(stdout).toContain('from-rclone/hello.txt');
});

test('a repeated command prints the same key, and IAM knows the user', async () => {
  const { stdout, stderr } = await shell(AS_VARIABLES);
  expect(stdout).toContain(`AWS_SECRET_ACCESS_KEY=${app.credentials.secretAccessKey}\n`);
  expect(stdout).toContain(`AWS_ENDPOINT_URL=${machine.endpoint}\n`);
  expect(stderr).toContain('the same key as before');
  expect(stderr).toMatch(/photos already exists and belongs to account .*, so the user is in that account/);
  expect((await admin.iam.listUsers({})).Users).toMatchObject([{ UserName: 'app' }]);
  expect((await admin.iam.listAccessKeys({ UserName: 'app' })).AccessKeyMetadata).toMatchObject([
    { AccessKeyId: app.credentials.accessKeyId },
  ]);
  expect(await machine.log()).not.toContain(app.credentials.secretAccessKey);
});

test('a user has the objects of its bucket: parts, versions, tags and listings', async () => {
  const { s3 } = app;
  const object = { Bucket, Key: 'album' };
  await admin.s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });
  await s3.createBucket({ Bucket });
  const { VersionId } = await s3.putObject({ ...object, Body: 'first', ACL: 'private', Tagging: 'a=b' });
  const { UploadId } = await s3.createMultipartUpload(object);
  const { ETag } = await s3.uploadPart({ ...object, UploadId, PartNumber: 1, Body: 'second' });
  expect((await s3.listMultipartUploads({ Bucket })).Uploads).toHaveLength(1);
  expect((await s3.listParts({ ...object, UploadId })).Parts).toHaveLength(1);
  await s3.completeMultipartUpload({
    ...object,
    UploadId,
    MultipartUpload: { Parts: [{ ETag, PartNumber: 1 }] },
  });
  expect((await s3.listObjectVersions({ Bucket, Prefix: 'album' })).Versions).toHaveLength(2);
  expect(await (await s3.getObject({ ...object, VersionId })).Body.transformToString()).toBe('first');
  await s3.deleteObject({ ...object, VersionId });
  await s3.copyObject({
    Bucket,
    Key: 'encrypted',
    CopySource: 'photos/album',
    ServerSideEncryption: 'aws:kms',
  });
  expect(await (await s3.getObject({ Bucket, Key: 'encrypted' })).Body.transformToString()).toBe('second');
});

test("a user of the administrators' account has nothing else", async () => {
  const { s3, iam } = app;
  const snapshot = await json('snapshot add --bucket photos --bucket private');
  const [own, foreign] = ['photos', 'private'].map(
    (name) => JSON.stringify(snapshot).match(`${name}-snap-[\\w-]+`)[0],
  );
  expect([await lists(app, own), await lists(admin, foreign)]).toEqual(['OK', 'OK']);
  const Policy = JSON.stringify({
    Statement: [
      {
        Effect: 'Allow',
        Principal: { AWS: '111122223333' },
        Action: 's3:*',
        Resource: 'arn:aws:s3:::photos/*',
      },
    ],
  });
  const PolicyDocument = JSON.stringify({ Statement: [{ Effect: 'Allow', Action: '*', Resource: '*' }] });
  const attempts = {
    read: () => s3.getObject({ Bucket: 'private', Key: 'secret' }),
    write: () => s3.putObject({ Bucket: 'private', Key: 'x', Body: 'x' }),
    copy: () => s3.copyObject({ Bucket, Key: 'x', CopySource: 'private/secret' }),
    snapshot: () => s3.getObject({ Bucket: foreign, Key: 'secret' }),
    snapshotCopy: () => s3.copyObject({ Bucket, Key: 'x', CopySource: `${foreign}/secret` }),
    newBucket: () => s3.createBucket({ Bucket: 'photos-2' }),
    deleteBucket: () => s3.deleteBucket({ Bucket }),
    policy: () => s3.putBucketPolicy({ Bucket, Policy }),
    bucketAcl: () => s3.putBucketAcl({ Bucket, ACL: 'private' }),
    objectAcl: () => s3.putObjectAcl({ Bucket, Key: 'album', ACL: 'public-read' }),
    block: () => s3.deletePublicAccessBlock({ Bucket }),
    versioning: () => s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Suspended' } }),
    key: () => iam.createAccessKey({}),
    user: () => iam.createUser({ UserName: 'more' }),
    users: () => iam.listUsers({}),
    ownPolicy: () => iam.putUserPolicy({ UserName: 'app', PolicyName: 'all', PolicyDocument }),
  };
  for (const [name, attempt] of Object.entries(attempts))
    expect([name, await outcome(attempt())]).toEqual([name, 'AccessDenied']);
  const addition = { name: 'app', buckets: [Bucket] };
  const statuses = async (who) => [
    await adminStatus(who, 'AdminStatus'),
    await adminStatus(who, 'AdminAddUser', addition),
  ];
  expect([await statuses(app), await statuses(admin)]).toEqual([
    [403, 403],
    [200, 200],
  ]);
});

test('a user lists only its own bucket', async () => {
  expect((await app.s3.listBuckets({})).Buckets).toMatchObject([{ Name: Bucket }]);
});

test('over NATS, a user has the same rights and no other subjects', async () => {
  const { accessKeyId: user, secretAccessKey: pass } = app.credentials;
  const nats = await connect({
    servers: `${machine.address}:4222`,
    user,
    pass,
    tls: { ca: (await json('ca --with-nats')).pem },
    inboxPrefix: `s3.inbox.${user}`,
  });
  const ask = (subject, body = {}) => nats.request(subject, JSON.stringify(body), { timeout: 60_000 });
  try {
    expect((await ask(`s3.as.${user}.listobjectsv2`, { Bucket })).json()).toMatchObject({ Name: Bucket });
    expect((await ask(`s3.as.${user}.listobjectsv2`, { Bucket: 'private' })).string()).toContain(
      'AccessDenied',
    );
    expect((await ask(`s3.as.${user}.listbuckets`)).json()).toMatchObject({ Buckets: [{ Name: Bucket }] });
    for (const subject of ['s3.admin.adduser', 's3.admin.accounts', 's3.listbuckets', '$JS.API.INFO'])
      await expect(ask(subject)).rejects.toThrow(/Permissions Violation/);
  } finally {
    await nats.close();
  }
});

test('the access of a user changes only with --update, and keeps the policies of its account', async () => {
  expect((await section('What a user may do')).stdout).toMatch(
    /viewer +000000000000 +read-only in photos +PDSK/,
  );
  const viewer = await addUser('viewer --bucket photos --read-only');
  expect(await run('user add viewer --bucket photos')).toMatchObject({
    code: 1,
    stdout: '',
    stderr: expect.stringContaining('already has read-only access to photos. Add --update'),
  });
  expect([await lists(viewer), await outcome(viewer.s3.deleteObject({ Bucket, Key: 'album' }))]).toEqual([
    'OK',
    'AccessDenied',
  ]);
  const PolicyDocument = JSON.stringify({
    Statement: [{ Effect: 'Allow', Action: 's3:ListAllMyBuckets', Resource: '*' }],
  });
  await admin.iam.putUserPolicy({ UserName: 'app', PolicyName: 'list', PolicyDocument });
  await section('Change the buckets of a user');
  expect(await lists(app, 'thumbnails')).toBe('OK');
  expect((await app.s3.listBuckets({})).Buckets.map(({ Name }) => Name)).toContain('private');
});

test('--update gives a user writes only if it asks for them', async () => {
  const reader = await addUser('reader --bucket photos --read-only');
  const update = (more = '') => run(`user add reader --bucket photos --bucket thumbnails --update${more}`);
  const deletes = () => outcome(reader.s3.deleteObject({ Bucket, Key: 'absent' }));
  expect([(await update()).code, await lists(reader, 'thumbnails')]).toEqual([0, 'OK']);
  expect(await deletes()).toBe('AccessDenied');
  const [PolicyName] = (await admin.iam.listUserPolicies({ UserName: 'reader' })).PolicyNames;
  await admin.iam.deleteUserPolicy({ UserName: 'reader', PolicyName });
  expect((await update()).stderr).toContain('Add --read-only or --read-write');
  expect([(await update(' --read-write')).code, await deletes()]).toEqual([0, 'OK']);
  await run('user remove reader');
});

test('the removal of a key names the keys and users that it created through the admin API', async () => {
  const creator = await json('key add --admin --name leaked');
  const clients = clientsOf(credentialsOf(creator));
  await adminStatus(clients, 'AdminCreateKey', { account: '000000000000', name: 'planted' });
  await adminStatus(clients, 'AdminAddUser', { name: 'planted', buckets: [Bucket] });
  const made = (await json('key list')).filter((key) => key.created_by === creator.access_key_id);
  expect(made).toHaveLength(2);
  const { stdout, stderr } = await run(`key remove ${creator.access_key_id}`);
  for (const { access_key_id: id } of made) {
    expect(stdout).toContain(`${id}  keeps working`);
    await run(`key remove ${id}`);
  }
  expect(stderr).toBe('');
  await run('user remove planted');
});

test('a key is rotated without a gap, and a removed user loses every key', async () => {
  const old = await addUser('viewer --bucket photos --read-only');
  const [revocation] = /key remove \w+/.exec((await section('Rotate a key')).stderr);
  const rotated = await addUser('viewer --bucket photos --read-only');
  const { AccessKey } = await admin.iam.createAccessKey({ UserName: 'viewer' });
  const ofTenant = clientsOf({
    accessKeyId: AccessKey.AccessKeyId,
    secretAccessKey: AccessKey.SecretAccessKey,
  });
  const outcomes = () => Promise.all([old, rotated, ofTenant].map((one) => lists(one)));
  expect(await outcomes()).toEqual(['OK', 'OK', 'OK']);
  await json(revocation);
  expect(await outcomes()).toEqual(['InvalidAccessKeyId', 'OK', 'OK']);
  // The secret of a key that the account has created is not revealed.
  expect((await json('user add viewer --bucket photos --read-only')).access_key_id).toBe(
    rotated.credentials.accessKeyId,
  );
  await section('Revoke a key or remove a user');
  expect(await outcomes()).toEqual(Array(3).fill('InvalidAccessKeyId'));
  expect((await admin.iam.listUsers({})).Users).toMatchObject([{ UserName: 'app' }]);
});

test('user add warns of a bucket policy that names the user, and user remove withdraws it', async () => {
  const Principal = { AWS: 'arn:aws:iam::000000000000:user/carol' };
  const Statement = { Effect: 'Allow', Principal, Action: 's3:ListBucket', Resource: 'arn:aws:s3:::private' };
  await admin.s3.putBucketPolicy({ Bucket: 'private', Policy: JSON.stringify({ Statement }) });
  const warned = { code: 0, stderr: expect.stringContaining('Warning: the bucket policy of private grants') };
  expect(await run('user add carol --bucket photos --json')).toMatchObject(warned);
  const stdout = expect.stringContaining('The bucket policy of private no longer grants');
  expect(await run('user remove carol')).toMatchObject({ code: 0, stdout, stderr: '' });
  await admin.s3.deleteBucketPolicy({ Bucket: 'private' });
});

test('an account is created once, and options and listings use its name', async () => {
  const { stdout, stderr } = await section('Create an account', 2);
  const { account } = await json('account add acme');
  expect(stdout).toMatch(new RegExp(`acme +${account} +1 +1 +1 +0`));
  expect(stdout).toMatch(/Quota +at most 500/);
  expect(stderr).not.toContain('administrator');
  expect((await run('key list --account acme')).stdout.match(/\(acme\)/g)).toHaveLength(2);
  expect((await run('du')).stdout).toContain(`account ${account} (acme): at most`);
  expect((await run('ls --account acme')).stdout.trim()).toMatch(/^[^\n]*acme-orders[^\n]*$/);
  await json('role add reader --account acme --read-only --trust-account acme');
  expect((await run('role list')).stdout).toContain(`${account} (acme)`);
  expect(await run('account remove acme')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('still has 1 bucket, 2 access keys, 1 user, 1 role'),
  });
});

test.each([
  ['key add', 2, 'this key could manage the whole cluster'],
  ['key add --policy none', 2, 'this key could manage the whole cluster'],
  ['key add --admin --account 111122223333', 2, '--admin needs the account 000000000000'],
  ['key add --account acne', 3, 'there is no account "acne". Did you mean acme?'],
  ['account add 123456789012', 2, 'begins with a letter'],
  ['account add acme --id 222222222222', 1, 'has the name acme'],
  ['user add other --bucket acme-*', 2, 'not a valid bucket name'],
  ['user add other --bucket photos --account acme', 1, 'belongs to account 000000000000'],
  ['user remove other', 3, 'there is no user other'],
])('predastore %s gets one message', async (line, code, message) => {
  expect(await run(line)).toMatchObject({ code, stdout: '', stderr: expect.stringContaining(message) });
});

test('user add does not take over a user that IAM has created', async () => {
  await admin.iam.createUser({ UserName: 'managed' });
  expect(await run('user add managed --bucket unmade --update')).toMatchObject({ code: 1, stdout: '' });
  expect(await lists(admin, 'unmade')).toBe('NoSuchBucket');
});

test("key add and key list say which keys are administrators'", async () => {
  const { stdout, stderr } = await section("Administrators' keys");
  expect(stderr).toMatch(/administrator's key.*\n.*predastore user add/);
  expect(stdout.split('\n').filter((line) => line.includes('ADMINISTRATOR'))).toEqual([
    expect.stringContaining('"second-admin"'),
  ]);
  expect(stdout).toContain(`${app.credentials.accessKeyId}  account 000000000000, key of the user app\n`);
  expect(await json('key add --bucket photos')).not.toHaveProperty('is_admin');
});

test('names, deleted ids and users survive a restore from a metadata backup', async () => {
  await section('Name or rename an account');
  await section('Delete an account');
  const before = await json('account list');
  expect(before.accounts.map(({ name }) => name)).toEqual(['', 'acme']);
  const backups = async () => (await machine.log()).split('metadata backup finished').length;
  const count = await backups();
  await json('tasks start backups');
  await until(async () => (await backups()) > count, 120_000);
  await json('account add after-the-backup');
  await machine.stop();
  await json('recover --rebuild --apply');
  await machine.start();
  expect(await json('account list')).toEqual(before);
  expect(await lists(app)).toBe('OK');
  expect((await run('account add again --id 111122223333')).stderr).toContain('was deleted');
});

test('after ten minutes, a repeated command no longer prints the secret', async () => {
  const line = 'user add late --bucket photos';
  const { access_key_id: id, secret_access_key: secret } = await json(line);
  await machine.stop();
  await clocks.setAhead(1, 11 * 60_000);
  await machine.start();
  const [repeated, updated] = [await run(line), await run(`${line} --update`)];
  expect([repeated, updated]).toEqual(
    [1, 0].map((code) => ({ code, stdout: '', stderr: expect.stringContaining('add --new-key') })),
  );
  const reply = await json(`${line} --update`);
  expect(reply).toMatchObject({ access_key_id: id, user: { access_key_ids: [id] } });
  expect(JSON.stringify([repeated, updated, reply])).not.toContain(secret);
  expect(await lists(await addUser('late --bucket photos --new-key'))).toBe('OK');
});

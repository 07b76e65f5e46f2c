// `predastore class`, bucket defaults and lifecycle transitions on one node with SSDs and hard disks.

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { request as httpsRequest } from 'node:https';
import { join } from 'node:path';
import * as sdk from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { EVENT_STREAM } from '../../../src/features/events/event-log.ts';
import { StreamAdmin } from '../../../src/net/bus/jetstream/stream-admin.ts';
import { awsCli, environmentAt } from '../../support/aws-clients/aws-clients.ts';
import { hasAwsClients } from '../../support/aws-clients/pinned-clients.ts';
import { ClassCluster } from '../../support/class-cluster.ts';
import { TEST_CREDENTIALS, TEST_REGION } from '../../support/cluster.ts';
import { overHttp } from '../../support/tenants/callers.ts';
import { until, untilValue } from '../../support/until.ts';
import { BOUNDARY, formBody, signedFields } from '../../support/upload-form.ts';

const WAIT_MS = 180_000;
const Bucket = 'photos';
const Body = randomBytes(200_000);
const COLD = 'GLACIER_IR';
const cold = { action: 'set', name: COLD, kind: 'hdd', data_shards: 2, parity_shards: 1 };
let site;
let s3;

const send = (name, request = {}) => s3.send(new sdk[`${name}Command`]({ Bucket, ...request }));
const ask = (request = {}) => site.cluster.ask(1, 'AdminStorageClasses', request);
const command = (...args) => site.cluster.predastore('class', ...args);
const caFile = () => join(site.cluster.directory, 'certs', 'ca.pem');
const placeIn = async (bucket, Key) => [
  (await send('HeadObject', { Bucket: bucket, Key })).StorageClass,
  ...(await site.kindsOf(bucket, Key)),
];
const placeOf = (Key) => placeIn(Bucket, Key);

async function postForm(fields): Promise<number> {
  const { accessKeyId: accessKey, secretAccessKey: secret } = TEST_CREDENTIALS;
  const signed = signedFields({ fields, accessKey, secret, region: TEST_REGION, bucket: Bucket });
  const headers = { 'content-type': `multipart/form-data; boundary=${BOUNDARY}` };
  const options = { method: 'POST', headers, ca: await readFile(caFile()) };
  const sent = httpsRequest(`${site.cluster.endpoint(1)}/${Bucket}`, options);
  const [answer] = await once(sent.end(formBody(signed, { bytes: Body })), 'response');
  return answer.resume().statusCode;
}

/** Replicates the keys below `sent/` into the first bucket, with the node itself as the other site. */
async function replicateFrom(source: string): Promise<void> {
  const secretFile = join(site.cluster.directory, 'site.secret');
  await writeFile(secretFile, TEST_CREDENTIALS.secretAccessKey, { mode: 0o600 });
  const added = await site.cluster.predastore(
    ...['replication', 'site', 'add', 'self', '--endpoint', site.cluster.endpoint(1), '--site-ca', caFile()],
    ...['--access-key-id', TEST_CREDENTIALS.accessKeyId, '--secret-file', secretFile, '--account', '*'],
  );
  expect(added).toMatchObject({ code: 0 });
  const Rules = [undefined, 'STANDARD'].map((StorageClass, Priority) => ({
    Status: 'Enabled',
    Priority,
    Filter: { Prefix: `sent/${StorageClass ?? 'default'}` },
    DeleteMarkerReplication: { Status: 'Disabled' },
    Destination: { Bucket: `arn:aws:s3:self::${Bucket}`, StorageClass },
  }));
  await send('PutBucketReplication', { Bucket: source, ReplicationConfiguration: { Role: '', Rules } });
}

beforeAll(async () => {
  const config = '[lifecycle]\ndebug_day_seconds = 5\n[access_log]\nfile = "-"\n';
  const disks = [['ssd', 'ssd', 'hdd', 'hdd', 'hdd']];
  site = await ClassCluster.start({ disks, dataShards: 1, parityShards: 0, config });
  s3 = site.cluster.s3(1, 3);
  await send('CreateBucket');
}, WAIT_MS);

afterAll(() => site.close());

test('a request that the disks or the definitions do not allow is refused, and changes nothing', async () => {
  for (const [request, cause] of [
    [{ ...cold, data_shards: 3 }, 'needs 4 disks of the kind hdd'],
    [{ action: 'set', name: COLD, kind: 'hdd' }, 'needs an erasure code'],
    [{ ...cold, overflow: 'ONEZONE_IA' }, 'ONEZONE_IA has no definition'],
    [{ ...cold, name: 'GLACIER' }, 'name'],
    [{ action: 'apply', name: COLD }, 'has no definition'],
    [{ action: 'default', bucket: Bucket, name: COLD }, 'has no definition'],
    [{ action: 'apply', name: COLD, force: true }, 'force does not apply'],
  ])
    await expect(ask(request)).rejects.toThrow(cause);
  expect(await ask()).toEqual({
    classes: [{ name: 'STANDARD', data_shards: 1, parity_shards: 0, pending: false }],
  });
});

test(
  'a class shows what would move, and moves it only when it is applied',
  async () => {
    await send('PutBucketVersioning', { VersioningConfiguration: { Status: 'Enabled' } });
    const TopicConfigurations = [
      { TopicArn: 'arn:predastore:nats:::events', Events: ['s3:LifecycleTransition'] },
    ];
    await send('PutBucketNotificationConfiguration', { NotificationConfiguration: { TopicConfigurations } });
    await send('PutObject', { Key: 'labelled', Body, StorageClass: COLD });
    for (const Key of ['old/a', 'old/a']) await send('PutObject', { Key, Body });
    await send('PutObject', { Key: 'old/small', Body: 'small' });
    const rule = {
      Status: 'Enabled',
      Filter: { Prefix: 'old/' },
      Transitions: [{ Days: 0, StorageClass: COLD }],
      NoncurrentVersionTransitions: [{ NoncurrentDays: 0, StorageClass: COLD }],
    };
    await send('PutBucketLifecycleConfiguration', { LifecycleConfiguration: { Rules: [rule] } });
    await site.cluster.ask(1, 'AdminSnapshots', { CreateSnapshot: { Buckets: [Bucket], Name: 'before' } });
    const versions = async () => (await send('ListObjectVersions', { Prefix: 'old/a' })).Versions;
    const before = await versions();

    const { text } = await command('set', COLD, '--kind', 'hdd', '--code', '2+1');
    expect(text).toMatch(/would move 1 object \(.*lifecycle rules would move 2 objects/);
    expect(text).toContain('STANDARD is not defined, so it still uses every disk');
    await send('PutObject', { Key: 'new', Body, StorageClass: COLD });
    expect(await placeOf('new')).toEqual([COLD, '2+1 hdd']);
    expect([await placeOf('labelled'), await placeOf('old/a')]).toEqual([
      [COLD, '1+0 any'],
      [undefined, '1+0 any'],
    ]);

    expect(await command('apply', COLD, '--wait')).toMatchObject({ code: 0 });
    expect(await Promise.all(['labelled', 'old/a', 'old/small'].map(placeOf))).toEqual([
      [COLD, '2+1 hdd'],
      [COLD, '2+1 hdd'],
      [undefined, '1+0 any'],
    ]);
    expect(await versions()).toEqual(before.map((version) => ({ ...version, StorageClass: COLD })));
    for (const { Key, VersionId } of before) {
      const read = await send('GetObject', { Key, VersionId });
      expect(Body.equals(await read.Body.transformToByteArray())).toBe(true);
    }
    const diff = await site.cluster.predastore('snapshot', 'diff', 'before', Bucket);
    expect([diff.text.includes('new'), diff.text.includes('old/')]).toEqual([true, false]);
  },
  WAIT_MS,
);

test(
  'each transition is an event and a line of the access log',
  async () => {
    const bus = await site.cluster.nodeBus();
    try {
      const { streams } = (await StreamAdmin.open(bus.control)).manager;
      await until(() => streams.getMessage(EVENT_STREAM, { seq: 2 }).then(Boolean, () => false));
      for (const seq of [1, 2]) {
        const message = await streams.getMessage(EVENT_STREAM, { seq });
        expect(message.subject).toBe('s3.events.photos.transitioned');
        expect(message.json().Records).toMatchObject([
          { eventName: 'LifecycleTransition', s3: { object: { key: 'old/a', size: Body.length } } },
        ]);
      }
    } finally {
      await bus.close();
    }
    await until(async () => (await site.cluster.log(1)).split('"operation":"TransitionObject"').length === 3);
  },
  WAIT_MS,
);

test(
  'the default of a bucket applies unless the request names a class, and a copy onto itself changes the class',
  async () => {
    await ask({ action: 'set', name: 'STANDARD', kind: 'ssd', data_shards: 1, parity_shards: 1 });
    await until(async () => (await ask({ action: 'apply', name: 'STANDARD' })).change.done);
    expect((await site.cluster.predastore('bucket', 'class', Bucket, COLD)).text).toContain(
      `get the class ${COLD}`,
    );
    expect((await site.cluster.predastore('bucket', 'class', Bucket)).text).toContain(
      `get the class ${COLD}`,
    );
    expect(await postForm({ key: 'form' })).toBe(204);
    expect(await postForm({ key: 'hot-form', 'x-amz-storage-class': 'STANDARD' })).toBe(204);
    expect([await placeOf('form'), await placeOf('hot-form')]).toEqual([
      [COLD, '2+1 hdd'],
      [undefined, '1+1 ssd'],
    ]);
    await send('PutObject', { Key: 'put', Body });
    await send('PutObject', { Key: 'hot', Body, StorageClass: 'STANDARD' });
    const upload = {
      Key: 'parts',
      UploadId: (await send('CreateMultipartUpload', { Key: 'parts' })).UploadId,
    };
    const { ETag } = await send('UploadPart', { ...upload, PartNumber: 1, Body });
    await send('CompleteMultipartUpload', {
      ...upload,
      MultipartUpload: { Parts: [{ PartNumber: 1, ETag }] },
    });
    await send('CopyObject', { Key: 'copy', CopySource: `${Bucket}/hot` });
    expect(await Promise.all(['put', 'parts', 'hot', 'copy'].map(placeOf))).toEqual([
      [COLD, '2+1 hdd'],
      [COLD, '2+1 hdd'],
      [undefined, '1+1 ssd'],
      [COLD, '1+1 ssd'],
    ]);

    const onto = { Key: 'put', CopySource: `${Bucket}/put` };
    await expect(send('CopyObject', onto)).rejects.toThrow('copy an object to itself');
    await send('CopyObject', { ...onto, StorageClass: 'STANDARD' });
    const moved = await untilValue(
      () => placeOf('put'),
      ([, layout]) => layout !== '2+1 hdd',
    );
    expect(moved).toEqual([undefined, '1+1 ssd']);
  },
  WAIT_MS,
);

test(
  'a fork keeps the classes of the snapshot, and has no default',
  async () => {
    const call = overHttp(site.cluster, TEST_CREDENTIALS);
    await call('CreateSnapshot', { Buckets: [Bucket], Name: 'forked' });
    await call('ForkBucket', { Bucket: 'fork', SourceBucket: Bucket, Snapshot: 'forked' });
    await send('PutObject', { Bucket: 'fork', Key: 'added', Body });
    expect(await Promise.all(['form', 'hot', 'added'].map((key) => placeIn('fork', key)))).toEqual([
      [COLD, '2+1 hdd'],
      [undefined, '1+1 ssd'],
      [undefined, '1+1 ssd'],
    ]);
  },
  WAIT_MS,
);

test(
  'transitions move locked, replicated and noncurrent versions, and change only their class',
  async () => {
    const [vault, WARM] = ['vault', 'INTELLIGENT_TIERING'];
    const inVault = (name, request = {}) => send(name, { Bucket: vault, ...request });
    const read = async (request) => {
      const { $metadata: _request, Body: stream, ...fields } = await inVault('GetObject', request);
      return { ...fields, isIntact: Body.equals(await stream.transformToByteArray()) };
    };
    await inVault('CreateBucket', { ObjectLockEnabledForBucket: true });
    await replicateFrom(vault);
    const lock = { ObjectLockMode: 'COMPLIANCE', ObjectLockRetainUntilDate: new Date('2999-01-01') };
    const locked = await inVault('PutObject', {
      Key: 'locked',
      Body,
      ...lock,
      ObjectLockLegalHoldStatus: 'ON',
    });
    const sent = ['sent/default', 'sent/STANDARD'];
    for (const Key of sent) await inVault('PutObject', { Key, Body });
    await inVault('CopyObject', { Key: 'copy', CopySource: `${vault}/locked` });
    const held = { Key: 'held', VersionId: (await inVault('PutObject', { Key: 'held', Body })).VersionId };
    const snapshot = await overHttp(site.cluster, TEST_CREDENTIALS)('CreateSnapshot', {
      Buckets: [vault],
      Name: 'holding',
    });
    const inSnapshot = { Bucket: snapshot.Buckets[0].Alias, Key: 'held' };
    await inVault('PutObject', { Key: 'held', Body: 'small' });
    for (const Key of sent)
      await until(async () => (await read({ Key })).ReplicationStatus === 'COMPLETED', WAIT_MS);
    const replicas = async () => (await send('ListObjectVersions', { Prefix: 'sent/' })).Versions;
    const state = async () => ({
      moved: await Promise.all([...['locked', 'copy', ...sent].map((Key) => ({ Key })), held].map(read)),
      kept: [await read(inSnapshot), await replicas()],
    });
    const before = await state();
    expect(await Promise.all(sent.map(placeOf))).toEqual([
      [COLD, '2+1 hdd'],
      [undefined, '1+1 ssd'],
    ]);

    const rule = {
      Status: 'Enabled',
      Filter: {},
      Transitions: [{ Days: 0, StorageClass: WARM }],
      NoncurrentVersionTransitions: [{ NoncurrentDays: 0, StorageClass: WARM }],
    };
    await inVault('PutBucketLifecycleConfiguration', { LifecycleConfiguration: { Rules: [rule] } });
    await ask({ ...cold, name: WARM, data_shards: 1, parity_shards: 2 });
    const { classes } = await untilValue(ask, (reply) => reply.classes[1].transitions !== undefined, WAIT_MS);
    // The copy shares its data with the locked version.
    expect(classes[1]).toMatchObject({ name: WARM, transitions: { objects: 4, bytes: 4 * Body.length } });
    expect(await command('apply', WARM, '--wait')).toMatchObject({ code: 0 });

    const moved = before.moved.map((fields) => ({ ...fields, StorageClass: WARM, isIntact: true }));
    expect(await state()).toEqual({ moved, kept: before.kept });
    const bytesInWarm = async () =>
      (await site.cluster.ask(1, 'AdminErasure', {})).codes.find((code) => code.parity_shards === 2).bytes;
    // Here, the copy counts too. The record that the snapshot retains has stayed in STANDARD.
    expect(await bytesInWarm()).toBe(5 * Body.length);
    await expect(
      inVault('DeleteObject', { Key: 'locked', VersionId: locked.VersionId }),
    ).rejects.toMatchObject({
      name: 'AccessDenied',
    });
    await inVault('DeleteObject', held);
    await until(async () => (await bytesInWarm()) === 4 * Body.length, WAIT_MS);
    expect(await read(inSnapshot)).toEqual(before.kept[0]);
    await until(
      async () => (await ask({ action: 'remove', name: WARM, apply: true, force: true })).change.done,
    );
  },
  WAIT_MS,
);

(hasAwsClients ? test : test.skip)(
  'the AWS CLI changes the class with a copy onto itself',
  async () => {
    const environment = {
      ...environmentAt(site.cluster, 1),
      AWS_ACCESS_KEY_ID: TEST_CREDENTIALS.accessKeyId,
      AWS_SECRET_ACCESS_KEY: TEST_CREDENTIALS.secretAccessKey,
    };
    const request = { Bucket, Key: 'put', CopySource: `${Bucket}/put`, StorageClass: COLD };
    await awsCli(site.cluster).call({ service: 's3api', operation: 'CopyObject', request, environment });
    const moved = await untilValue(
      () => placeOf('put'),
      ([, layout]) => layout !== '1+1 ssd',
    );
    expect(moved).toEqual([COLD, '2+1 hdd']);
  },
  WAIT_MS,
);

test(
  'a redefinition or a removal needs consent before it weakens or moves data',
  async () => {
    await expect(ask({ ...cold, data_shards: 1, parity_shards: 0 })).rejects.toThrow('--force');
    await expect(ask({ action: 'remove', name: COLD })).rejects.toThrow(
      `default class of the bucket ${Bucket}`,
    );
    await ask({ action: 'default', bucket: Bucket, name: 'STANDARD' });
    const refused = await command('remove', COLD);
    expect(refused).toMatchObject({
      code: 2,
      text: expect.stringMatching(/would move \d+ objects.*--apply/),
    });
    expect(await placeOf('new')).toEqual([COLD, '2+1 hdd']);
    await site.cluster.ask(1, 'AdminErasure', { action: 'pause' });
    expect(await command('remove', COLD, '--apply', '--wait')).toMatchObject({
      code: 1,
      text: expect.stringContaining('rs resume'),
    });
    // No class names the kind any more, but the records of the shards on this disk still do.
    const changeKind = () =>
      site.cluster.ask(1, 'AdminDisks', { node: 1, action: 'set', disk: '3', kind: 'ssd' });
    await expect(changeKind()).rejects.toThrow('may hold shards of a storage class');
    await site.cluster.ask(1, 'AdminErasure', { action: 'resume' });
    await until(async () => (await ask()).reencoding.state === 'done', WAIT_MS);
    expect(await placeOf('new')).toEqual([COLD, '1+1 ssd']);
    await changeKind();
  },
  WAIT_MS,
);

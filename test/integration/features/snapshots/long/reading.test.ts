// A snapshot as a read-only bucket: what it shows, what it refuses, and who may read it.

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { operationNames, operations } from '../../../../../src/contracts/operations.ts';
import { bodyOf } from '../../../../../src/base/core/body.ts';
import { createMultipartStore } from '../../../../../src/objects/multipart/stored-uploads.ts';
import { ENDPOINT, GUEST, policyOf } from '../../../../support/proxy-header.ts';
import { ACCOUNT, OTHER_ACCOUNT, CURRENT_VIEW } from '../../../../support/service-bench.ts';
import { SnapshotReadBench } from '../../../../support/snapshot-read-bench.ts';
import { verifiableBytes } from '../../../../support/verifiable-bytes.ts';

const ANONYMOUS = { account: undefined };
const OTHER = { account: OTHER_ACCOUNT };
const VERSIONED = { VersioningConfiguration: { Status: 'Enabled' } };
const IN_SNAPSHOT = { Bool: { 'predastore:IsSnapshot': 'true' } };
let bench: SnapshotReadBench;

beforeAll(async () => {
  bench = await SnapshotReadBench.start();
}, 60_000);
afterAll(() => bench.stores.close());

const keysOf = async (Bucket, more = {}) =>
  (await bench.ask('ListObjectsV2', { Bucket, ...more })).Contents?.map(({ Key }) => Key);

function putPolicy(Bucket, ...statements) {
  const common = { Principal: '*', Action: 's3:GetObject', Resource: `arn:aws:s3:::${Bucket}/*` };
  const Statement = statements.map((statement) => ({ ...common, ...statement }));
  return bench.ask('PutBucketPolicy', {
    Bucket,
    Policy: JSON.stringify({ Version: '2012-10-17', Statement }),
  });
}

describe('the contents of a snapshot', () => {
  test('stay as they were, whatever happens to the source', async () => {
    const Bucket = await bench.newBucket();
    for (const key of ['deleted', 'dir/kept', 'replaced'])
      await bench.put(Bucket, key, `old ${key}`, { Tagging: 'a=1' });
    await bench.ask('CreateMultipartUpload', { Bucket, Key: 'open' });
    const { alias } = await bench.snapshot(Bucket);
    await bench.ask('DeleteObject', { Bucket, Key: 'deleted' });
    await bench.ask('DeleteObjectTagging', { Bucket, Key: 'dir/kept' });
    for (const key of ['added', 'replaced']) await bench.put(Bucket, key, 'new');
    const Rules = [{ ID: 'all', Status: 'Enabled', Filter: {}, Expiration: { Days: 1 } }];
    await bench.ask('PutBucketLifecycleConfiguration', { Bucket, LifecycleConfiguration: { Rules } });
    await bench.stores.reclaim();

    expect(await keysOf(alias)).toEqual(['deleted', 'dir/kept', 'replaced']);
    expect(await bench.ask('ListObjects', { Bucket: alias, Delimiter: '/', MaxKeys: 2 })).toMatchObject({
      Name: alias,
      CommonPrefixes: [{ Prefix: 'dir/' }],
      NextMarker: 'dir/',
    });
    expect(await bench.read(alias, 'deleted')).toBe('old deleted');
    expect(await bench.read(alias, 'replaced', {}, { Range: 'bytes=4-' })).toBe('replaced');
    expect(await bench.read(alias, 'replaced', {}, { IfMatch: '"other"' })).toBe('PreconditionFailed');
    expect(await bench.read(alias, 'added')).toBe('NoSuchKey');
    const kept = { Bucket: alias, Key: 'dir/kept' };
    expect((await bench.ask('GetObjectTagging', kept)).TagSet).toEqual([{ Key: 'a', Value: '1' }]);
    expect((await bench.ask('HeadObject', kept)).Expiration).toBeUndefined();
    expect((await bench.ask('ListMultipartUploads', { Bucket: alias })).Uploads).toBeUndefined();
  });

  test('have one version of each key, and no delete markers', async () => {
    const Bucket = await bench.newBucket();
    await bench.ask('PutBucketVersioning', { Bucket, ...VERSIONED });
    const [first, second] = [await bench.put(Bucket, 'a', 'first'), await bench.put(Bucket, 'a', 'second')];
    for (const key of ['b', 'c']) await bench.put(Bucket, key, key);
    await bench.ask('DeleteObject', { Bucket, Key: 'b' });
    const { alias } = await bench.snapshot(Bucket);
    await bench.ask('DeleteObject', { Bucket, Key: 'a', VersionId: second.VersionId });

    const page = await bench.ask('ListObjectVersions', { Bucket: alias, MaxKeys: 1 });
    expect(page.Versions).toMatchObject([{ Key: 'a', VersionId: second.VersionId, IsLatest: true }]);
    const markers = { KeyMarker: page.NextKeyMarker, VersionIdMarker: page.NextVersionIdMarker };
    const rest = await bench.ask('ListObjectVersions', { Bucket: alias, ...markers });
    expect(rest).toMatchObject({ Versions: [{ Key: 'c' }], IsTruncated: false });
    expect(rest.DeleteMarkers).toBeUndefined();
    expect(await bench.read(alias, 'a', {}, { VersionId: second.VersionId })).toBe('second');
    expect(await bench.read(alias, 'a', {}, { VersionId: first.VersionId })).toBe('NoSuchVersion');
    expect(await bench.read(alias, 'b')).toBe('NoSuchKey');
  });

  test('are NoSuchBucket on another node as soon as the snapshot is deleted', async () => {
    const Bucket = await bench.newBucket();
    await bench.put(Bucket, 'key', 'text');
    const reads = ['HeadBucket', 'ListObjectsV2', 'ListObjectVersions', 'ListMultipartUploads', 'HeadObject'];
    for (const operation of reads) {
      const { alias, remove } = await bench.snapshot(Bucket);
      const request = operation === 'HeadObject' ? { Bucket: alias, Key: 'key' } : { Bucket: alias };
      await bench.services[1].ask(operation, request);
      await remove();
      expect(await bench.services[1].refusalCode(operation, request)).toBe('NoSuchBucket');
    }
  });

  test('are NoSuchBucket if the snapshot is deleted after the request was authorized', async () => {
    const Bucket = await bench.newBucket();
    await bench.put(Bucket, 'key', 'text');
    const { objects } = bench.stores;
    for (const [operation, method, more] of [
      ['ListObjectsV2', 'list', {}],
      ['HeadObject', 'head', { Key: 'key' }],
    ]) {
      const { alias, remove } = await bench.snapshot(Bucket);
      const late = { ...objects, [method]: (request) => remove().then(() => objects[method](request)) };
      const service = bench.serviceWith({ objects: late, view: CURRENT_VIEW });
      expect(await service.refusalCode(operation, { Bucket: alias, ...more })).toBe('NoSuchBucket');
    }
  });

  test('are read to their end while the shards are re-encoded and deleted', async () => {
    const [Bucket, bytes] = [await bench.newBucket(), verifiableBytes(400_000)];
    const { stores } = bench;
    for (const key of ['kept', 'replaced']) await bench.put(Bucket, key, bodyOf(bytes));
    const { alias } = await bench.snapshot(Bucket);
    const bucket = bench.snapshotBuckets.viewed(alias);
    // A memory budget without room for read-ahead makes a download reopen its shards for every cell.
    const reservation = { tryGrow: () => false, shrink: () => undefined, release: () => undefined };
    const admission = {
      reserveDownload: () => Promise.resolve(reservation),
      readOnDemand: (read) => read(),
      ...{ beforeMoving: () => undefined, keepTurn: () => undefined, endTurn: () => undefined },
    };
    const downloads = await Promise.all(
      ['kept', 'replaced'].map(async (key) => {
        const { body, record } = await stores.objects.get(stores.request(key, { bucket, admission }));
        const chunks = body.bytes[Symbol.asyncIterator]();
        return { chunks, write: record.blobs[0].write, read: [Buffer.from((await chunks.next()).value)] };
      }),
    );
    await bench.put(Bucket, 'replaced', 'new');
    expect(await stores.pass()).toEqual([]);
    await stores.reclaim();
    for (const { chunks, write, read } of downloads) {
      expect(stores.storedWrites()).not.toContain(write);
      for await (const chunk of { [Symbol.asyncIterator]: () => chunks }) read.push(Buffer.from(chunk));
      expect(Buffer.concat(read).equals(bytes)).toBe(true);
    }
  });
});

test('no operation changes anything through the name of a snapshot', async () => {
  const Bucket = await bench.newBucket();
  await bench.put(Bucket, 'key', 'text');
  const { UploadId } = await bench.ask('CreateMultipartUpload', { Bucket, Key: 'key' });
  const { alias } = await bench.snapshot(Bucket);
  const [service] = bench.services;
  const before = await bench.stores.plane.buckets.get(Bucket);
  const writes = operationNames.filter((name) => {
    const { readOnly, request } = operations[name];
    return !readOnly && request.parts.members?.['Bucket'] !== undefined;
  });
  // The schemas are bypassed, so one request serves all operations. Any refusal will do.
  const parameters = {
    ...{ Bucket: alias, Key: 'key', UploadId, PartNumber: 1, CopySource: `${Bucket}/key` },
    ...{ Delete: { Objects: [{ Key: 'key' }] }, ...VERSIONED },
  };
  const context = { requestId: 'request', accountId: ACCOUNT };
  const { signal } = new AbortController();
  for (const operation of writes) {
    const call = { operation, context, parameters, signal, body: bodyOf(Buffer.from('new')) };
    await expect(service.table[operation](call)).rejects.toThrow();
  }
  expect(writes).toEqual(expect.arrayContaining(['PutObject', 'DeleteObjects', 'DeleteBucket']));
  expect(await bench.read(Bucket, 'key')).toBe('text');
  expect(await bench.stores.plane.buckets.get(Bucket)).toEqual(before);
  expect(await service.refusal('DeleteObject', { Bucket: alias, Key: 'key' })).toMatchObject({
    code: 'AccessDenied',
    message: expect.stringContaining('read-only snapshot'),
  });
  expect(await service.refusalCode('CreateBucket', { Bucket: alias })).toBe('InvalidBucketName');
});

describe('a copy from a snapshot', () => {
  test('restores its own key, shares the shards, and outlives the snapshot', async () => {
    const Bucket = await bench.newBucket();
    await bench.put(Bucket, 'key', 'old');
    const { alias, release } = await bench.snapshot(Bucket);
    await bench.put(Bucket, 'key', 'new');
    const writes = bench.stores.storedWrites();
    await bench.ask('CopyObject', { Bucket, Key: 'key', CopySource: `${alias}/key` });
    expect(bench.stores.storedWrites()).toEqual(writes);
    await release();
    expect(await bench.read(Bucket, 'key')).toBe('old');
  });

  test('fails if the snapshot is deleted and reclaimed just before the commit', async () => {
    const Bucket = await bench.newBucket();
    await bench.put(Bucket, 'key', 'old');
    const { alias, release } = await bench.snapshot(Bucket);
    await bench.ask('DeleteObject', { Bucket, Key: 'key' });
    const { context, plane } = bench.stores.nodes[0];
    const put = async (...commit) => {
      await release();
      return plane.objects.put(...commit);
    };
    const metadata = new Proxy(plane, {
      get: (_, name) =>
        name === 'objects' ? { ...plane.objects, put } : (plane[name].bind?.(plane) ?? plane[name]),
    });
    const service = bench.serviceWith({ multipart: createMultipartStore({ ...context, metadata }) });
    const copy = { Bucket, Key: 'copy', CopySource: `${alias}/key` };
    expect(await service.refusalCode('CopyObject', copy)).toBe('NoSuchBucket');
    expect(await bench.read(Bucket, 'copy')).toBe('NoSuchKey');
  });

  test('is judged by the name of the source in s3:x-amz-copy-source', async () => {
    const Bucket = await bench.newBucket();
    await bench.put(Bucket, 'key', 'old');
    const { alias } = await bench.snapshot(Bucket);
    const Condition = { StringLike: { 's3:x-amz-copy-source': `${Bucket}/*` } };
    await putPolicy(Bucket, { Effect: 'Deny', Action: 's3:PutObject', Condition });
    const copy = { Bucket, Key: 'copy', CopySource: `${alias}/key` };
    expect(await bench.services[0].refusalCode('CopyObject', copy)).toBe('AccessDenied');
  });
});

describe('access to a snapshot', () => {
  test('follows the current policy of the source, which can deny snapshots alone', async () => {
    const Bucket = await bench.newBucket();
    await bench.put(Bucket, 'key', 'text');
    const { alias } = await bench.snapshot(Bucket);
    expect(await bench.read(alias, 'key', ANONYMOUS)).toBe('AccessDenied');
    await putPolicy(Bucket, { Effect: 'Allow', Condition: IN_SNAPSHOT });
    expect(await bench.read(alias, 'key', ANONYMOUS)).toBe('text');
    expect(await bench.read(alias, 'missing', ANONYMOUS)).toBe('AccessDenied');
    await bench.ask('PutBucketRequestPayment', {
      Bucket,
      RequestPaymentConfiguration: { Payer: 'Requester' },
    });
    expect(await bench.read(alias, 'key', OTHER)).toBe('AccessDenied');
    expect(await bench.read(alias, 'key', OTHER, { RequestPayer: 'requester' })).toBe('text');
    await putPolicy(Bucket, { Effect: 'Deny', Condition: { Bool: { 'predastore:IsSnapshot': 'true' } } });
    expect([await bench.read(alias, 'key'), await bench.read(Bucket, 'key')]).toEqual([
      'AccessDenied',
      'text',
    ]);
  });

  test('is not granted by an ACL', async () => {
    const Bucket = await bench.newBucket({ ObjectOwnership: 'ObjectWriter' });
    const open = { ACL: 'public-read' };
    for (const key of ['kept', 'withdrawn', 'deleted', 'replaced']) await bench.put(Bucket, key, key, open);
    const { alias } = await bench.snapshot(Bucket);
    await bench.ask('PutObjectAcl', { Bucket, Key: 'withdrawn', ACL: 'private' });
    await bench.ask('DeleteObject', { Bucket, Key: 'deleted' });
    await bench.put(Bucket, 'replaced', 'new', open);
    for (const key of ['kept', 'withdrawn', 'deleted', 'replaced'])
      expect([await bench.read(alias, key, ANONYMOUS), await bench.read(alias, key)]).toEqual([
        'AccessDenied',
        key,
      ]);
  });

  test('is not granted by a tag that was withdrawn, and is still denied by the tag of a deleted object', async () => {
    const Bucket = await bench.newBucket();
    for (const key of ['kept', 'withdrawn']) await bench.put(Bucket, key, key, { Tagging: 'is=public' });
    await bench.put(Bucket, 'secret', 'secret', { Tagging: 'is=secret' });
    const tagged = (value) => ({ StringEquals: { 's3:ExistingObjectTag/is': value } });
    await putPolicy(
      Bucket,
      { Effect: 'Allow', Condition: { ...tagged('public'), ...IN_SNAPSHOT } },
      { Effect: 'Deny', Condition: tagged('secret') },
    );
    const { alias } = await bench.snapshot(Bucket);
    await bench.ask('DeleteObjectTagging', { Bucket, Key: 'withdrawn' });
    await bench.ask('DeleteObject', { Bucket, Key: 'secret' });
    expect(await bench.read(alias, 'kept', OTHER)).toBe('kept');
    expect(await bench.read(alias, 'withdrawn', OTHER)).toBe('AccessDenied');
    expect(await bench.read(alias, 'secret')).toBe('AccessDenied');
  });

  test('of a deleted bucket is for the owning account, whichever account has the name now', async () => {
    const Bucket = await bench.newBucket();
    await bench.put(Bucket, 'key', 'mine');
    await putPolicy(Bucket, { Effect: 'Allow', Condition: IN_SNAPSHOT });
    const { alias } = await bench.snapshot(Bucket);
    await bench.ask('DeleteObject', { Bucket, Key: 'key' });
    await bench.ask('DeleteBucket', { Bucket });
    await bench.ask('CreateBucket', { Bucket }, OTHER);
    await bench.put(Bucket, 'theirs', 'theirs', { asked: OTHER });
    expect(await keysOf(alias)).toEqual(['key']);
    expect([await bench.read(alias, 'key'), await bench.read(alias, 'theirs')]).toEqual([
      'mine',
      'NoSuchKey',
    ]);
    for (const caller of [OTHER, ANONYMOUS])
      expect(await bench.read(alias, 'key', caller)).toBe('AccessDenied');
    const principalArn = `arn:aws:iam::${ACCOUNT}:user/ann`;
    for (const [bucket, answer] of [
      ['another', 'AccessDenied'],
      [Bucket, 'AccessDenied'],
      ['*', 'mine'],
    ]) {
      bench.services[1].policies.set(principalArn, [{ bucket, actions: ['s3:GetObject'] }]);
      expect(await bench.read(alias, 'key', { principalArn })).toBe(answer);
    }
  });

  test('is not granted by a replica with the same version id, time and ETag', async () => {
    const ownership = { ObjectOwnership: 'ObjectWriter' };
    const Bucket = await bench.newBucket(ownership);
    await bench.ask('PutBucketVersioning', { Bucket, ...VERSIONED });
    const texts = { full: 'private', empty: '' };
    for (const [key, text] of Object.entries(texts)) await bench.put(Bucket, key, text);
    const { Versions } = await bench.ask('ListObjectVersions', { Bucket });
    const { alias } = await bench.snapshot(Bucket);
    const remove = ({ Key, VersionId }) => bench.ask('DeleteObject', { Bucket, Key, VersionId });
    const replicate = ({ Key, VersionId, LastModified, ETag }, caller = {}) => {
      const replica = { ReplicaVersionId: VersionId, ReplicaModified: LastModified };
      const more = { ...replica, ReplicaETag: ETag.slice(1, -1), ACL: 'public-read' };
      return bench.put(Bucket, Key, 'x'.repeat(texts[Key].length), { ...more, asked: caller });
    };
    const full = Versions.find(({ Key }) => Key === 'full');
    await remove(full);
    await replicate(full);
    expect(await bench.read(alias, 'full', ANONYMOUS)).toBe('AccessDenied');

    // The same in another account's bucket that has taken over the name.
    for (const version of Versions) await remove(version);
    await bench.ask('DeleteBucket', { Bucket });
    await bench.ask('CreateBucket', { Bucket, ...ownership }, OTHER);
    await bench.ask('PutBucketVersioning', { Bucket, ...VERSIONED }, OTHER);
    for (const version of Versions) {
      await replicate(version, OTHER);
      expect(await bench.read(alias, version.Key, OTHER)).toBe('AccessDenied');
    }
  });

  test('follows the public access block of the source', async () => {
    const Bucket = await bench.newBucket();
    await bench.put(Bucket, 'key', 'text');
    await putPolicy(Bucket, { Effect: 'Allow', Condition: IN_SNAPSHOT });
    const { alias } = await bench.snapshot(Bucket);
    const readWith = async (PublicAccessBlockConfiguration) => {
      await bench.ask('PutPublicAccessBlock', { Bucket, PublicAccessBlockConfiguration });
      return bench.read(alias, 'key', ANONYMOUS);
    };
    expect(await readWith({ IgnorePublicAcls: true })).toBe('text');
    expect(await readWith({ RestrictPublicBuckets: true })).toBe('AccessDenied');
  });

  test('follows the policy of a VPC endpoint, which names the source', async () => {
    const Bucket = await bench.newBucket();
    await bench.put(Bucket, 'key', 'text');
    const { alias } = await bench.snapshot(Bucket);
    const through = (...statements) =>
      bench.read(alias, 'key', {
        origin: { sourceIp: GUEST, endpoint: { ...ENDPOINT, policy: policyOf(...statements) } },
      });
    const source = { Resource: `arn:aws:s3:::${Bucket}/*` };
    const Condition = { Bool: { 'predastore:IsSnapshot': 'true' } };
    expect(await through(source)).toBe('text');
    expect(await through({ Resource: 'arn:aws:s3:::another/*' })).toBe('AccessDenied');
    for (const denied of [source, { Condition }])
      expect(await through({}, { Effect: 'Deny', ...denied })).toBe('AccessDenied');
  });

  test('cannot be set by a bucket policy that has the derived name', async () => {
    const Bucket = await bench.newBucket();
    const alias = `${Bucket}-snap-7-s3alias`;
    const copyOf = (source) => ({
      Effect: 'Deny',
      Action: 's3:PutObject',
      Condition: { StringLike: { 's3:x-amz-copy-source': source } },
    });
    for (const statement of [
      { Effect: 'Deny', Resource: `arn:aws:s3:::${alias}/*` },
      copyOf(`/${alias}/*`),
      copyOf('*-s3alias/*'),
    ])
      await expect(putPolicy(Bucket, statement)).rejects.toThrow('Name its source bucket');
    // A key may have any name.
    await putPolicy(Bucket, { ...copyOf(`b/${alias}/*`), Resource: `arn:aws:s3:::${Bucket}/${alias}/*` });
  });

  test('waits for the holds on the source, and uses no read lease', async () => {
    const Bucket = await bench.newBucket();
    await bench.put(Bucket, 'key', 'text');
    const { alias } = await bench.snapshot(Bucket);
    const revealed = [];
    const delays = { isDelaying: true, wait: (what) => void revealed.push(what) };
    const service = bench.serviceWith({ leases: { records: bench.stores.plane.leases.records, delays } });
    await service.ask('HeadObject', { Bucket: alias, Key: 'key' });
    expect(revealed).toMatchObject([{ bucket: Bucket, keys: ['key'] }]);
  });
});

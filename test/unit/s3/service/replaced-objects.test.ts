// Tags and ACLs grant access to one object. That access does not pass to an object that takes its key while
// the request runs, and an absent object grants nothing.

import { createHash } from 'node:crypto';
import { beforeEach, describe, expect, jest, test } from '@jest/globals';
import { ConfiguredCredentials } from '../../../../src/auth/credentials.ts';
import { renameObject } from '../../../../src/features/rename/rename-object.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { benchOn, OTHER_ACCOUNT, outcomeOf } from '../../../support/service-bench.ts';

const Bucket = 'photos';
const CAT = { Bucket, Key: 'cat' };
const COPY = { Bucket, Key: 'copies/cat', CopySource: 'photos/cat' };
const SHARED = { StringEquals: { 's3:ExistingObjectTag/shared': 'yes' } };
const Principal = { AWS: OTHER_ACCOUNT };
const MAY_LIST = { Effect: 'Allow', Principal, Action: 's3:ListBucket', Resource: 'arn:aws:s3:::photos' };
const allow = (Action, keys, Condition?) => ({
  ...{ Effect: 'Allow', Principal, Action, Resource: `arn:aws:s3:::photos/${keys}` },
  ...(Condition && { Condition }),
});

let stores, bench;

beforeEach(async () => {
  stores = new ObjectBench();
  const other = { accessKeyId: 'OTHERKEY', secretAccessKey: 'secret', accountId: OTHER_ACCOUNT };
  bench = await benchOn(stores, { accounts: new ConfiguredCredentials([other]) });
});

const setPolicy = (...Statement) =>
  bench.ask('PutBucketPolicy', { Bucket, Policy: JSON.stringify({ Version: '2012-10-17', Statement }) });
const put = (body, more = {}) => bench.ask('PutObject', { ...CAT, ...more }, { body });
const putSecret = () => put('secret', { Metadata: { plan: 'secret' } });
const askAsOther = (operation, request) => bench.ask(operation, request, { account: OTHER_ACCOUNT });

/** The service and the object stores of the bench each keep a record of the bucket. */
async function changeBucket(operation, request) {
  await bench.ask(operation, { Bucket, ...request });
  stores.metadata.heldBuckets.set(Bucket, { record: await bench.buckets.head(Bucket), revision: 2 });
}

async function recordOf(key) {
  const { id } = await bench.buckets.head(Bucket);
  return stores.metadata.held.get(`${id}\0${key}`)?.record;
}

/** Runs `change` once, when a lookup of `cat` has found its result: the next one, unless some are skipped. */
function afterLookup(change, skipped = 0) {
  const get = stores.metadata.objects.get.bind(stores.metadata.objects);
  let lookups = 0;
  const spy = jest.spyOn(stores.metadata.objects, 'get').mockImplementation(async (address, ...more) => {
    const found = await get(address, ...more);
    if (address.key !== CAT.Key || (lookups += 1) <= skipped) return found;
    spy.mockRestore();
    await change();
    return found;
  });
}

async function copyPart() {
  const { UploadId } = (await askAsOther('CreateMultipartUpload', { Bucket, Key: COPY.Key })).result;
  return askAsOther('UploadPartCopy', { ...COPY, UploadId, PartNumber: 1 });
}

async function deleteMany() {
  const { result } = await askAsOther('DeleteObjects', { Bucket, Delete: { Objects: [{ Key: CAT.Key }] } });
  if (result.Errors) throw Object.assign(new Error('refused'), { code: result.Errors[0].Code });
}

const REQUESTS = {
  GetObject: () => askAsOther('GetObject', CAT),
  HeadObject: () => askAsOther('HeadObject', CAT),
  GetObjectAttributes: () => askAsOther('GetObjectAttributes', { ...CAT, ObjectAttributes: ['ETag'] }),
  GetObjectTagging: () => askAsOther('GetObjectTagging', CAT),
  PutObjectTagging: () =>
    askAsOther('PutObjectTagging', { ...CAT, Tagging: { TagSet: [{ Key: 'shared', Value: 'yes' }] } }),
  DeleteObjectTagging: () => askAsOther('DeleteObjectTagging', CAT),
  DeleteObject: () => askAsOther('DeleteObject', CAT),
  'DeleteObject of the null version': () => askAsOther('DeleteObject', { ...CAT, VersionId: 'null' }),
  DeleteObjects: deleteMany,
  CopyObject: () => askAsOther('CopyObject', { ...COPY, TaggingDirective: 'REPLACE' }),
  UploadPartCopy: copyPart,
};

describe.each(Object.entries(REQUESTS))('%s under a condition on tags', (name, request) => {
  beforeEach(() => setPolicy(MAY_LIST, allow('s3:*', 'cat', SHARED), allow('s3:PutObject', 'copies/*')));

  test.each([
    ['replaces a shared one', () => put('public', { Tagging: 'shared=yes' })],
    ['takes a free key', () => undefined],
  ])('does not reach a private object that %s', async (_how, prepare) => {
    await prepare();
    // GetObjectAttributes needs two permissions.
    afterLookup(putSecret, name === 'GetObjectAttributes' ? 1 : 0);
    expect(await outcomeOf(request())).toBe('AccessDenied');
    expect(await recordOf('cat')).toMatchObject({ meta: { plan: 'secret' } });
    expect((await recordOf('cat')).tags).toBeUndefined();
    expect(await recordOf(COPY.Key)).toBeUndefined();
  });

  test('reaches a shared object that replaces a shared one', async () => {
    await put('old', { Tagging: 'shared=yes' });
    afterLookup(() => put('new', { Tagging: 'shared=yes' }));
    expect(await outcomeOf(request())).toBe('ok');
  });
});

describe('the ETag condition of a write', () => {
  const GUESS = { ...CAT, IfMatch: createHash('md5').update('secret').digest('hex') };
  const writeAsOther = (operation, request) =>
    bench.ask(operation, request, { account: OTHER_ACCOUNT, body: 'mine' });

  async function complete() {
    const { UploadId } = (await askAsOther('CreateMultipartUpload', CAT)).result;
    const { ETag } = (await writeAsOther('UploadPart', { ...CAT, UploadId, PartNumber: 1 })).result;
    const MultipartUpload = { Parts: [{ PartNumber: 1, ETag }] };
    return askAsOther('CompleteMultipartUpload', { ...GUESS, UploadId, MultipartUpload });
  }

  beforeEach(async () => {
    await setPolicy(allow('s3:PutObject', 'cat'), allow('s3:*', 'dog'), allow('s3:GetObject', 'cat', SHARED));
    await bench.ask('PutObject', { Bucket, Key: 'dog' }, { body: 'mine' });
    await put('public', { Tagging: 'shared=yes' });
  });

  describe.each([
    ['PutObject', () => writeAsOther('PutObject', GUESS)],
    [
      'CopyObject',
      () => askAsOther('CopyObject', { ...GUESS, CopySource: 'photos/dog', TaggingDirective: 'REPLACE' }),
    ],
    ['CompleteMultipartUpload', complete],
  ])('in %s', (_name, write) => {
    test('is not compared with a private object that replaces a shared one', async () => {
      afterLookup(putSecret);
      expect(await outcomeOf(write())).toBe('AccessDenied');
      expect(await recordOf('cat')).toMatchObject({ meta: { plan: 'secret' } });
    });

    test('is compared with a shared object that replaces a shared one', async () => {
      afterLookup(() => put('secret', { Tagging: 'shared=yes' }));
      expect(await outcomeOf(write())).toBe('ok');
    });
  });

  test('in a rename is not compared with a private object that a shared one has replaced', async () => {
    const { Policy } = (await bench.ask('GetBucketPolicy', { Bucket })).result;
    bench = await benchOn(stores, { renameStore: (request) => renameObject(stores.context, request) });
    await bench.ask('PutBucketPolicy', { Bucket, Policy });
    await bench.ask('PutObject', { Bucket, Key: 'dog' }, { body: 'mine' });
    await putSecret();
    afterLookup(() => put('public', { Tagging: 'shared=yes' }));
    const rename = { ...CAT, RenameSource: 'photos/dog', DestinationIfMatch: GUESS.IfMatch };
    expect(await outcomeOf(askAsOther('RenameObject', rename))).toBe('AccessDenied');
    expect(await outcomeOf(askAsOther('RenameObject', rename))).toBe('PreconditionFailed');
  });
});

describe('with ACLs', () => {
  beforeEach(async () => {
    const OwnershipControls = { Rules: [{ ObjectOwnership: 'ObjectWriter' }] };
    await bench.ask('PutBucketOwnershipControls', { Bucket, OwnershipControls });
  });

  test('an anonymous GET does not return a private object that replaces a public one', async () => {
    await put('public', { ACL: 'public-read' });
    afterLookup(putSecret);
    expect(await outcomeOf(bench.ask('GetObject', CAT, { account: undefined }))).toBe('AccessDenied');
  });

  test.each([0, 1])('PutObjectAcl does not open an object that appears after lookup %i', async (skipped) => {
    await put('shared', { GrantFullControl: `id=${OTHER_ACCOUNT}` });
    afterLookup(putSecret, skipped);
    const opening = askAsOther('PutObjectAcl', { ...CAT, ACL: 'public-read' });
    expect(await outcomeOf(opening)).toBe('AccessDenied');
    expect(await outcomeOf(bench.ask('GetObject', CAT, { account: undefined }))).toBe('AccessDenied');
  });

  test('PutObjectAcl does not give a new object the owner of the old one', async () => {
    await setPolicy(allow(['s3:PutObject', 's3:PutObjectAcl'], 'cat'));
    await bench.ask('PutObject', CAT, { account: OTHER_ACCOUNT, body: 'own' });
    afterLookup(() => put('new', { GrantWriteACP: `id=${OTHER_ACCOUNT}` }), 1);
    expect(await outcomeOf(askAsOther('PutObjectAcl', { ...CAT, ACL: 'private' }))).toBe('OperationAborted');
    expect((await recordOf('cat')).acl.owner).not.toBe(OTHER_ACCOUNT);
  });
});

describe('a copy that starts again', () => {
  const MAY_COPY = [allow('s3:GetObject', 'cat'), allow('s3:PutObject', 'copies/*')];

  beforeEach(async () => {
    await setPolicy(...MAY_COPY);
    await put('public');
  });

  test('does not take an object that was written after the policy withdrew the access', async () => {
    afterLookup(() => setPolicy(MAY_COPY[1]).then(putSecret));
    expect(await outcomeOf(askAsOther('CopyObject', COPY))).toBe('AccessDenied');
    expect(await recordOf(COPY.Key)).toBeUndefined();
  });

  test('does not take tags that the caller may not read', async () => {
    afterLookup(() => put('new', { Tagging: 'plan=secret' }));
    expect(await outcomeOf(askAsOther('CopyObject', COPY))).toBe('AccessDenied');
    expect(await recordOf(COPY.Key)).toBeUndefined();
  });
});

test('a copy of an unchanged source ends although its credential expires during the read', async () => {
  await put('public');
  const identityOf = bench.parts.identities.identityOf;
  jest
    .spyOn(bench.parts.identities, 'identityOf')
    .mockImplementation((...call) => (stores.shards.reads.length > 0 ? 'suspended' : identityOf(...call)));
  expect(await outcomeOf(bench.ask('CopyObject', { ...COPY, ChecksumAlgorithm: 'SHA256' }))).toBe('ok');
  expect(stores.shards.reads).not.toEqual([]);
});

test.each([
  ['a condition', { Condition: { DateLessThan: { 'aws:CurrentTime': '${s3:ExistingObjectTag/until}' } } }],
  ['a resource', { Resource: 'arn:aws:s3:::photos/${s3:ExistingObjectTag/name}' }],
])('a Deny applies if it has a tag only as a variable in %s', async (_where, fields) => {
  await setPolicy(allow('s3:GetObject', '*'), { ...allow('s3:GetObject', '*'), Effect: 'Deny', ...fields });
  await put('secret', { Tagging: 'until=2999-01-01&name=cat' });
  expect(await outcomeOf(askAsOther('GetObject', CAT))).toBe('AccessDenied');
  await put('public', { Tagging: 'until=2000-01-01&name=dog' });
  expect(await outcomeOf(askAsOther('GetObject', CAT))).toBe('ok');
});

test('a rename judges the record that it has read, even if the key is free by now', async () => {
  const renameStore = async ({ permit }) => {
    const record = await recordOf('cat');
    await bench.ask('DeleteObject', CAT);
    await permit({ source: record });
    return { kind: 'precondition-failed', of: 'source' };
  };
  bench = await benchOn(stores, { renameStore });
  const isSecret = { StringEquals: { 's3:ExistingObjectTag/class': 'secret' } };
  await setPolicy(allow('s3:*', '*'), { ...allow('s3:GetObject', 'cat', isSecret), Effect: 'Deny' });
  afterLookup(() => put('secret', { Tagging: 'class=secret' }));
  const renaming = askAsOther('RenameObject', { Bucket, Key: 'dog', RenameSource: 'photos/cat' });
  expect(await outcomeOf(renaming)).toBe('AccessDenied');
});

test('a rename that starts again is judged by the policy of that time', async () => {
  const renameStore = async ({ permit }) => {
    await permit({ source: await recordOf('cat') });
    await setPolicy(MAY_LIST);
    await permit({ source: await recordOf('cat') });
    return { kind: 'renamed', sizeBytes: 0 };
  };
  bench = await benchOn(stores, { renameStore });
  await setPolicy(allow('s3:*', '*'));
  await put('public');
  const renaming = askAsOther('RenameObject', { Bucket, Key: 'dog', RenameSource: 'photos/cat' });
  expect(await outcomeOf(renaming)).toBe('AccessDenied');
});

test('a listing does not show the metadata of a private object that replaces a shared one', async () => {
  await setPolicy(MAY_LIST, allow('s3:GetObject', 'cat', SHARED));
  await put('public', { Tagging: 'shared=yes' });
  afterLookup(putSecret);
  const { result } = await askAsOther('ListObjectsV2', { Bucket, IncludeMetadata: true });
  expect(result.Contents).toHaveLength(1);
  expect(JSON.stringify(result)).not.toContain('secret');
});

describe('in a versioned bucket', () => {
  beforeEach(() => changeBucket('PutBucketVersioning', { VersioningConfiguration: { Status: 'Enabled' } }));

  test('a delete marker does not hide a private object that replaces a shared one', async () => {
    await setPolicy(allow('s3:DeleteObject', 'cat', SHARED));
    await put('public', { Tagging: 'shared=yes' });
    afterLookup(putSecret);
    expect(await outcomeOf(askAsOther('DeleteObject', CAT))).toBe('AccessDenied');
    expect(await recordOf('cat')).toMatchObject({ meta: { plan: 'secret' } });
  });

  test('a delete marker does not destroy an older null version that the caller may not delete', async () => {
    const suspend = () =>
      changeBucket('PutBucketVersioning', { VersioningConfiguration: { Status: 'Suspended' } });
    await setPolicy(allow('s3:DeleteObject', 'cat', SHARED));
    await suspend();
    await putSecret();
    await changeBucket('PutBucketVersioning', { VersioningConfiguration: { Status: 'Enabled' } });
    await put('public', { Tagging: 'shared=yes' });
    await suspend();
    expect(await outcomeOf(askAsOther('DeleteObject', CAT))).toBe('AccessDenied');
    expect((await bench.ask('HeadObject', { ...CAT, VersionId: 'null' })).result.Metadata.plan).toBe(
      'secret',
    );
  });

  test('a delete marker spares such a null version if versioning is suspended before its commit', async () => {
    const set = (Status) => changeBucket('PutBucketVersioning', { VersioningConfiguration: { Status } });
    await setPolicy(allow('s3:DeleteObject', 'cat', SHARED));
    await set('Suspended');
    await putSecret();
    await set('Enabled');
    await put('public', { Tagging: 'shared=yes' });
    const { nowMs } = stores.context.clock;
    const enabled = stores.metadata.heldBuckets.get(Bucket);
    // The marker reads the clock after the check.
    afterLookup(() => {
      const spy = jest.spyOn(stores.context.clock, 'nowMs').mockImplementation(() => {
        const record = { ...enabled.record, versioning: 'Suspended' };
        stores.metadata.heldBuckets.set(Bucket, { record, revision: 3 });
        spy.mockRestore();
        return nowMs.call(stores.context.clock);
      });
    }, 1);
    expect(await outcomeOf(askAsOther('DeleteObject', CAT))).toBe('AccessDenied');
    const { result } = await bench.ask('HeadObject', { ...CAT, VersionId: 'null' });
    expect(result.Metadata.plan).toBe('secret');
  });

  test('the right to bypass a retention does not pass to a newer version', async () => {
    const ObjectLockConfiguration = { ObjectLockEnabled: 'Enabled' };
    await changeBucket('PutObjectLockConfiguration', { ObjectLockConfiguration });
    await setPolicy(
      allow('s3:PutObjectRetention', 'cat'),
      allow('s3:BypassGovernanceRetention', 'cat', SHARED),
    );
    const ObjectLockRetainUntilDate = new Date(Date.now() + 86_400_000).toISOString();
    const lock = { ObjectLockMode: 'GOVERNANCE', ObjectLockRetainUntilDate, ChecksumAlgorithm: 'CRC32' };
    await put('temporary', { ...lock, Tagging: 'shared=yes' });
    afterLookup(() => put('kept', lock), 1);
    const lifting = askAsOther('PutObjectRetention', {
      ...CAT,
      Retention: {},
      BypassGovernanceRetention: true,
    });
    expect(await outcomeOf(lifting)).toBe('AccessDenied');
    expect((await recordOf('cat')).retention.mode).toBe('GOVERNANCE');
  });

  test.each(['GetObject', 'HeadObject'])('%s shows a lock only by the tags of its object', async (name) => {
    const ObjectLockConfiguration = { ObjectLockEnabled: 'Enabled' };
    await changeBucket('PutObjectLockConfiguration', { ObjectLockConfiguration });
    await setPolicy(allow('s3:GetObject', 'cat'), allow('s3:GetObjectLegalHold', 'cat', SHARED));
    const putHeld = (more) =>
      put('held', { ObjectLockLegalHoldStatus: 'ON', ChecksumAlgorithm: 'CRC32', ...more });
    await putHeld({ Tagging: 'shared=yes' });
    expect((await askAsOther(name, CAT)).result).toHaveProperty('ObjectLockLegalHoldStatus');
    const [method, store] = [name === 'GetObject' ? 'get' : 'head', stores.objects];
    const read = store[method].bind(store);
    jest.spyOn(store, method).mockImplementation(async (request) => {
      if (request.recordOnly !== true) await putHeld({});
      return read(request);
    });
    expect((await askAsOther(name, CAT)).result).not.toHaveProperty('ObjectLockLegalHoldStatus');
  });
});

describe('a caller who may list, in a bucket whose policy tests tags,', () => {
  const MAY_READ_SHARED = allow('s3:GetObject', '*', SHARED);

  beforeEach(() => setPolicy(MAY_LIST, MAY_READ_SHARED));

  test('learns that a key does not exist', async () => {
    expect(await outcomeOf(askAsOther('GetObject', CAT))).toBe('NoSuchKey');
  });

  test('may delete an absent key if that has no effect', async () => {
    expect(await outcomeOf(askAsOther('DeleteObject', CAT))).toBe('ok');
  });

  test('neither adds nor removes a delete marker', async () => {
    await changeBucket('PutBucketVersioning', { VersioningConfiguration: { Status: 'Enabled' } });
    expect(await outcomeOf(askAsOther('DeleteObject', CAT))).toBe('AccessDenied');
    const { VersionId } = (await bench.ask('DeleteObject', CAT)).result;
    expect(await outcomeOf(askAsOther('DeleteObject', { ...CAT, VersionId }))).toBe('AccessDenied');
    expect(await recordOf('cat')).toMatchObject({ deleteMarker: true, versionId: VersionId });
  });

  test('learns from a conditional deletion that a versioned key does not exist', async () => {
    await changeBucket('PutBucketVersioning', { VersioningConfiguration: { Status: 'Enabled' } });
    await setPolicy(MAY_LIST, MAY_READ_SHARED, allow('s3:DeleteObject', '*'));
    expect(await outcomeOf(askAsOther('DeleteObject', { ...CAT, IfMatch: 'abc' }))).toBe('NoSuchKey');
  });

  test('adds no delete marker if versioning is enabled during the deletion of an absent key', async () => {
    afterLookup(() =>
      changeBucket('PutBucketVersioning', { VersioningConfiguration: { Status: 'Enabled' } }),
    );
    expect(await outcomeOf(askAsOther('DeleteObject', CAT))).toBe('AccessDenied');
    expect(await recordOf('cat')).toBeUndefined();
  });

  test('does not copy tags to a new key without the permission to write them', async () => {
    await setPolicy(
      ...[MAY_LIST, MAY_READ_SHARED, allow('s3:GetObjectTagging', 'cat'), allow('s3:PutObject', 'copies/*')],
    );
    await put('public', { Tagging: 'shared=yes' });
    expect(await outcomeOf(askAsOther('CopyObject', COPY))).toBe('AccessDenied');
  });
});

import { createHash } from 'node:crypto';
import { beforeEach, describe, expect, test } from '@jest/globals';
import { ConfiguredCredentials } from '../../../../src/auth/credentials.ts';
import {
  ACCOUNT,
  benchWithBucket,
  OTHER_ACCOUNT,
  type Asked,
  type ServiceBench,
} from '../../../support/service-bench.ts';

const Bucket = 'photos';
const CAT = { Bucket, Key: 'cat' };
const OTHER: Asked = { account: OTHER_ACCOUNT, body: 'x' };
const ANONYMOUS: Asked = { account: undefined, body: 'x' };
const ALL_USERS = 'http://acs.amazonaws.com/groups/global/AllUsers';

function policy(fields: object = {}): string {
  return JSON.stringify({
    Version: '2012-10-17',
    Statement: [
      {
        Effect: 'Allow',
        Principal: '*',
        Action: 's3:GetObject',
        Resource: 'arn:aws:s3:::photos/*',
        ...fields,
      },
    ],
  });
}

const block = (fields: object): Record<string, unknown> => ({
  Bucket,
  PublicAccessBlockConfiguration: fields,
});
const owned = (ObjectOwnership: string): Record<string, unknown> => ({
  Bucket,
  OwnershipControls: { Rules: [{ ObjectOwnership }] },
});

let bench: ServiceBench;
beforeEach(async () => {
  const entry = {
    accessKeyId: 'OTHERKEY',
    secretAccessKey: 'secret',
    accountId: OTHER_ACCOUNT,
    displayName: 'bob',
    email: 'bob@example.com',
  };
  const owner = { accessKeyId: 'OWNKEY', secretAccessKey: 'secret', accountId: ACCOUNT };
  bench = await benchWithBucket({ accounts: new ConfiguredCredentials([entry, owner]) });
  await bench.ask('PutObject', CAT, { body: 'meow' });
});

describe('a bucket policy', () => {
  test('is returned as it was put, until it is deleted', async () => {
    expect(await bench.refusalCode('GetBucketPolicy', { Bucket })).toBe('NoSuchBucketPolicy');
    expect(await bench.refusalCode('GetBucketPolicyStatus', { Bucket })).toBe('NoSuchBucketPolicy');
    const text = ` ${policy()}\n`;
    await bench.ask('PutBucketPolicy', { Bucket, Policy: text });
    expect((await bench.ask('GetBucketPolicy', { Bucket })).result).toEqual({ Policy: text });
    expect((await bench.ask('GetBucketPolicyStatus', { Bucket })).result).toEqual({
      PolicyStatus: { IsPublic: true },
    });
    await bench.ask('DeleteBucketPolicy', { Bucket });
    await bench.ask('DeleteBucketPolicy', { Bucket });
    expect(await bench.refusalCode('GetBucketPolicy', { Bucket })).toBe('NoSuchBucketPolicy');
  });

  test('grants others exactly its permissions, at once', async () => {
    expect(await bench.refusalCode('GetObject', CAT, OTHER)).toBe('AccessDenied');
    await bench.ask('PutBucketPolicy', { Bucket, Policy: policy({ Principal: { AWS: OTHER_ACCOUNT } }) });
    await expect(bench.ask('GetObject', CAT, OTHER)).resolves.toBeDefined();
    expect(await bench.refusalCode('GetObject', CAT, ANONYMOUS)).toBe('AccessDenied');
    expect(await bench.refusalCode('PutObject', CAT, OTHER)).toBe('AccessDenied');
    expect(await bench.refusalCode('GetBucketPolicy', { Bucket }, OTHER)).toBe('AccessDenied');
  });

  test('lets no caller probe which keys exist', async () => {
    await bench.ask('PutBucketPolicy', { Bucket, Policy: policy() });
    expect(await bench.refusalCode('GetObject', { Bucket, Key: 'dog' }, ANONYMOUS)).toBe('AccessDenied');
    const listing = policy({
      Action: ['s3:GetObject', 's3:ListBucket'],
      Resource: ['arn:aws:s3:::photos/*', 'arn:aws:s3:::photos'],
    });
    await bench.ask('PutBucketPolicy', { Bucket, Policy: listing });
    expect(await bench.refusalCode('GetObject', { Bucket, Key: 'dog' }, ANONYMOUS)).toBe('NoSuchKey');
  });

  test('tells a caller that may list some prefixes which keys exist there, and nowhere else', async () => {
    const Policy = JSON.stringify({
      Version: '2012-10-17',
      Statement: [
        {
          Effect: 'Allow',
          Principal: '*',
          Action: 's3:ListBucket',
          Resource: 'arn:aws:s3:::photos',
          Condition: { StringLike: { 's3:prefix': 'open/*' } },
        },
      ],
    });
    await bench.ask('PutBucketOwnershipControls', owned('ObjectWriter'));
    await bench.ask('PutBucketPolicy', { Bucket, Policy });
    for (const operation of ['HeadObject', 'GetObject'] as const) {
      expect(await bench.refusalCode(operation, { Bucket, Key: 'open/dog' }, ANONYMOUS)).toBe('NoSuchKey');
      expect(await bench.refusalCode(operation, { Bucket, Key: 'dog' }, ANONYMOUS)).toBe('AccessDenied');
    }
  });

  test('is evaluated before invalid encryption parameters are reported', async () => {
    const strange = [
      { ServerSideEncryption: 'AES192' },
      { ServerSideEncryption: 'aws:kms' },
      { SSECustomerAlgorithm: 'AES192' },
    ];
    for (const fields of strange)
      expect(await bench.refusalCode('PutObject', { ...CAT, ...fields }, OTHER)).toBe('AccessDenied');
    expect(await bench.refusalCode('GetObject', { ...CAT, SSECustomerKey: 'x' }, OTHER)).toBe('AccessDenied');
  });

  test('also checks the permissions for tags, ACLs and versions', async () => {
    const put = { ...CAT, Key: 'new' };
    await bench.ask('PutBucketOwnershipControls', owned('ObjectWriter'));
    await bench.ask('PutBucketPolicy', { Bucket, Policy: policy({ Action: 's3:PutObject' }) });
    await expect(bench.ask('PutObject', put, OTHER)).resolves.toBeDefined();
    expect(await bench.refusalCode('PutObject', { ...put, ACL: 'public-read' }, OTHER)).toBe('AccessDenied');
  });

  test('can have conditions on the tags of the object', async () => {
    await bench.ask('PutBucketPolicy', {
      Bucket,
      Policy: policy({ Condition: { StringEquals: { 's3:ExistingObjectTag/shared': 'yes' } } }),
    });
    expect(await bench.refusalCode('GetObject', CAT, ANONYMOUS)).toBe('AccessDenied');
    const bucket = await bench.buckets.head(Bucket);
    if (bucket === undefined) throw new Error('the bucket is missing');
    await bench.objects.revise({
      bucket,
      key: 'cat',
      requestId: 'r',
      change: () => ({ tags: { shared: 'yes' } }),
    });
    await expect(bench.ask('GetObject', CAT, ANONYMOUS)).resolves.toBeDefined();
  });

  test('is evaluated for each key of DeleteObjects', async () => {
    const Policy = policy({ Action: 's3:DeleteObject', Resource: 'arn:aws:s3:::photos/tmp/*' });
    await bench.ask('PutBucketPolicy', { Bucket, Policy });
    const Delete = { Objects: [{ Key: 'tmp/a' }, { Key: 'cat' }] };
    const { result } = await bench.ask('DeleteObjects', { Bucket, Delete }, OTHER);
    expect(result).toEqual({
      Deleted: [{ Key: 'tmp/a' }],
      Errors: [{ Key: 'cat', Code: 'AccessDenied', Message: 'Access Denied.' }],
    });
  });

  test('that is malformed is refused with the AWS error message', async () => {
    const error = await bench.refusal('PutBucketPolicy', { Bucket, Policy: '{}' });
    expect(error).toMatchObject({ code: 'MalformedPolicy', message: 'Missing required field Statement' });
  });

  test('may name an access key of the configuration', async () => {
    await bench.ask('PutBucketPolicy', { Bucket, Policy: policy({ Principal: 'OTHERKEY' }) });
    const principalArn = `arn:aws:iam::${OTHER_ACCOUNT}:user/OTHERKEY`;
    bench.policies.set(principalArn, [{ bucket: '*', actions: ['*'] }]);
    await expect(bench.ask('GetObject', CAT, { ...OTHER, principalArn })).resolves.toBeDefined();
    expect(await bench.refusalCode('GetObject', CAT, OTHER)).toBe('AccessDenied');
  });
});

describe('a public-access block', () => {
  const all = {
    BlockPublicAcls: true,
    IgnorePublicAcls: true,
    BlockPublicPolicy: true,
    RestrictPublicBuckets: true,
  };
  test('is returned, until it is deleted', async () => {
    expect(await bench.refusalCode('GetPublicAccessBlock', { Bucket })).toBe(
      'NoSuchPublicAccessBlockConfiguration',
    );
    await bench.ask('PutPublicAccessBlock', block({ BlockPublicAcls: true }));
    const { result } = await bench.ask('GetPublicAccessBlock', { Bucket });
    expect(result.PublicAccessBlockConfiguration).toEqual({
      BlockPublicAcls: true,
      IgnorePublicAcls: false,
      BlockPublicPolicy: false,
      RestrictPublicBuckets: false,
    });
    await bench.ask('DeletePublicAccessBlock', { Bucket });
    expect(await bench.refusalCode('GetPublicAccessBlock', { Bucket })).toBe(
      'NoSuchPublicAccessBlockConfiguration',
    );
  });

  test('refuses public policies and ACLs, and disables existing ones', async () => {
    await bench.ask('PutBucketOwnershipControls', owned('ObjectWriter'));
    await bench.ask('PutObject', { ...CAT, ACL: 'public-read' }, { body: 'meow' });
    await bench.ask('PutBucketPolicy', {
      Bucket,
      Policy: policy({ Resource: 'arn:aws:s3:::photos/open/*' }),
    });
    await bench.ask('PutObject', { Bucket, Key: 'open/a' }, { body: 'meow' });
    await expect(bench.ask('GetObject', CAT, ANONYMOUS)).resolves.toBeDefined();
    await expect(bench.ask('GetObject', { Bucket, Key: 'open/a' }, ANONYMOUS)).resolves.toBeDefined();
    await bench.ask('PutPublicAccessBlock', block(all));
    expect(await bench.refusalCode('GetObject', CAT, ANONYMOUS)).toBe('AccessDenied');
    expect(await bench.refusalCode('GetObject', { Bucket, Key: 'open/a' }, ANONYMOUS)).toBe('AccessDenied');
    expect(await bench.refusalCode('PutBucketPolicy', { Bucket, Policy: policy() })).toBe('AccessDenied');
    expect(await bench.refusalCode('PutBucketAcl', { Bucket, ACL: 'public-read' })).toBe('AccessDenied');
    expect(await bench.refusalCode('PutObjectAcl', { ...CAT, ACL: 'public-read' })).toBe('AccessDenied');
    expect(await bench.refusalCode('PutObject', { ...CAT, ACL: 'public-read' }, { body: 'x' })).toBe(
      'AccessDenied',
    );
    await expect(bench.ask('GetObject', CAT)).resolves.toBeDefined();
  });

  test('applies to new buckets if the operator configures this', async () => {
    const strict = await benchWithBucket({ blockPublicAccess: true });
    expect(
      (await strict.ask('GetPublicAccessBlock', { Bucket })).result.PublicAccessBlockConfiguration,
    ).toEqual(all);
  });
});

test('new buckets block SSE-C only if the operator configures this', async () => {
  const key = Buffer.alloc(32, 7);
  const md5 = createHash('md5').update(key).digest('base64');
  const keyed = {
    SSECustomerAlgorithm: 'AES256',
    SSECustomerKey: key.toString('base64'),
    SSECustomerKeyMD5: md5,
  };
  const strict = await benchWithBucket({ blockCustomerKeys: true });
  expect(await strict.refusalCode('PutObject', { ...CAT, ...keyed }, { body: 'x' })).toBe('AccessDenied');
  const usual = await benchWithBucket();
  await expect(usual.ask('PutObject', { ...CAT, ...keyed }, { body: 'x' })).resolves.toBeDefined();
});

describe('ownership controls', () => {
  test('of new buckets follow the default of the operator, unless the client sets them', async () => {
    const lenient = await benchWithBucket({ objectOwnership: 'ObjectWriter' });
    const of = async (name: string): Promise<string | undefined> =>
      (await lenient.ask('GetBucketOwnershipControls', { Bucket: name })).result.OwnershipControls.Rules[0]
        ?.ObjectOwnership;
    expect(await of(Bucket)).toBe('ObjectWriter');
    await lenient.ask('CreateBucket', { Bucket: 'open', ACL: 'public-read' });
    expect(await of('open')).toBe('ObjectWriter');
    await lenient.ask('CreateBucket', { Bucket: 'closed', ObjectOwnership: 'BucketOwnerEnforced' });
    expect(await of('closed')).toBe('BucketOwnerEnforced');
  });

  test('default to BucketOwnerEnforced, as in AWS, and can be changed and deleted', async () => {
    const ownership = async (): Promise<string | undefined> =>
      (await bench.ask('GetBucketOwnershipControls', { Bucket })).result.OwnershipControls.Rules[0]
        ?.ObjectOwnership;
    expect(await ownership()).toBe('BucketOwnerEnforced');
    await bench.ask('PutBucketOwnershipControls', owned('BucketOwnerPreferred'));
    expect(await ownership()).toBe('BucketOwnerPreferred');
    await bench.ask('PutBucketAcl', { Bucket, ACL: 'public-read' });
    expect(await bench.refusalCode('PutBucketOwnershipControls', owned('BucketOwnerEnforced'))).toBe(
      'InvalidBucketAclWithObjectOwnership',
    );
    await bench.ask('DeleteBucketOwnershipControls', { Bucket });
    expect(await bench.refusalCode('GetBucketOwnershipControls', { Bucket })).toBe(
      'OwnershipControlsNotFoundError',
    );
  });

  test('decide who owns what another account writes', async () => {
    await bench.ask('PutBucketOwnershipControls', owned('BucketOwnerPreferred'));
    await bench.ask('PutBucketAcl', { Bucket, ACL: 'public-read-write' });
    await bench.ask('PutObject', { Bucket, Key: 'kept' }, OTHER);
    await bench.ask('PutObject', { Bucket, Key: 'given', ACL: 'bucket-owner-full-control' }, OTHER);
    expect(await bench.refusalCode('GetObject', { Bucket, Key: 'kept' })).toBe('AccessDenied');
    await expect(bench.ask('GetObject', { Bucket, Key: 'kept' }, OTHER)).resolves.toBeDefined();
    await expect(bench.ask('GetObject', { Bucket, Key: 'given' })).resolves.toBeDefined();
    expect((await bench.ask('GetObjectAcl', { Bucket, Key: 'kept' }, OTHER)).result.Owner).toEqual({
      ID: OTHER_ACCOUNT,
      DisplayName: 'bob',
    });
    expect((await bench.ask('GetObjectAcl', { Bucket, Key: 'given' })).result.Owner.ID).toBe(ACCOUNT);
  });

  test('let no anonymous caller inspect or end an upload', async () => {
    await bench.ask('PutBucketOwnershipControls', owned('ObjectWriter'));
    await bench.ask('PutBucketAcl', { Bucket, ACL: 'public-read-write' });
    const upload = { Bucket, Key: 'big', UploadId: 'unheard-of' };
    for (const operation of ['ListParts', 'AbortMultipartUpload'] as const) {
      expect(await bench.refusalCode(operation, upload, ANONYMOUS)).toBe('AccessDenied');
      expect(await bench.refusalCode(operation, upload)).toMatch(/^NoSuch/);
    }
  });

  test('can be set when a bucket is created', async () => {
    expect(await bench.refusalCode('CreateBucket', { Bucket: 'open', ACL: 'public-read' })).toBe(
      'InvalidBucketAclWithObjectOwnership',
    );
    await bench.ask('CreateBucket', { Bucket: 'open', ACL: 'public-read', ObjectOwnership: 'ObjectWriter' });
    await expect(bench.ask('ListObjectsV2', { Bucket: 'open' }, ANONYMOUS)).resolves.toBeDefined();
  });
});

describe('access control lists', () => {
  const owner = {
    Grantee: { Type: 'CanonicalUser', ID: ACCOUNT, DisplayName: ACCOUNT },
    Permission: 'FULL_CONTROL',
  };
  test('list only the owner if they are disabled, and cannot be changed then', async () => {
    expect((await bench.ask('GetBucketAcl', { Bucket })).result).toEqual({
      Owner: { ID: ACCOUNT, DisplayName: ACCOUNT },
      Grants: [owner],
    });
    expect(await bench.refusalCode('PutBucketAcl', { Bucket, ACL: 'public-read' })).toBe(
      'AccessControlListNotSupported',
    );
    expect(await bench.refusalCode('PutObjectAcl', { ...CAT, ACL: 'private' })).toBe(
      'AccessControlListNotSupported',
    );
    expect(await bench.refusalCode('PutObject', { ...CAT, ACL: 'public-read' }, { body: 'x' })).toBe(
      'AccessControlListNotSupported',
    );
    await expect(
      bench.ask('PutObject', { ...CAT, ACL: 'bucket-owner-full-control' }, { body: 'x' }),
    ).resolves.toBeDefined();
  });

  describe('where they are enabled', () => {
    beforeEach(() => bench.ask('PutBucketOwnershipControls', owned('ObjectWriter')));

    test('need no s3:PutObjectAcl on a new object if they only give the bucket owner full control', async () => {
      const writes = { Principal: { AWS: OTHER_ACCOUNT }, Action: 's3:PutObject' };
      await bench.ask('PutBucketPolicy', { Bucket, Policy: policy(writes) });
      const put = (acl: object) => bench.ask('PutObject', { Bucket, Key: 'gift', ...acl }, OTHER);
      const refused = { code: 'AccessDenied' };
      const toOwner = { GrantFullControl: `id="${ACCOUNT}"` };
      await put({ ACL: 'bucket-owner-full-control' });
      await put(toOwner);
      for (const acl of [
        { ACL: 'public-read' },
        { GrantFullControl: `id="${ACCOUNT}", uri="${ALL_USERS}"` },
        { ...toOwner, GrantRead: `uri="${ALL_USERS}"` },
      ])
        await expect(put(acl)).rejects.toMatchObject(refused);
      expect(await bench.refusalCode('PutObjectAcl', { ...CAT, ...toOwner }, OTHER)).toBe('AccessDenied');

      const denying = JSON.parse(policy(writes));
      denying.Statement.push({ ...denying.Statement[0], Effect: 'Deny', Action: 's3:PutObjectAcl' });
      await bench.ask('PutBucketPolicy', { Bucket, Policy: JSON.stringify(denying) });
      await expect(put(toOwner)).rejects.toMatchObject(refused);
    });

    test('can be set as headers, documents and canned ACLs, with the same result', async () => {
      await bench.ask('PutBucketAcl', {
        Bucket,
        GrantRead: `id="${OTHER_ACCOUNT}", uri="${ALL_USERS}"`,
        GrantWriteACP: 'emailAddress=bob@example.com',
      });
      const bob = { Type: 'CanonicalUser', ID: OTHER_ACCOUNT, DisplayName: 'bob' };
      expect((await bench.ask('GetBucketAcl', { Bucket })).result.Grants).toEqual([
        { Grantee: bob, Permission: 'READ' },
        { Grantee: { Type: 'Group', URI: ALL_USERS }, Permission: 'READ' },
        { Grantee: bob, Permission: 'WRITE_ACP' },
      ]);
      const Grants = [
        owner,
        { Grantee: { Type: 'AmazonCustomerByEmail', EmailAddress: 'BOB@example.com' }, Permission: 'READ' },
      ];
      await bench.ask('PutObjectAcl', { ...CAT, AccessControlPolicy: { Owner: { ID: ACCOUNT }, Grants } });
      expect((await bench.ask('GetObjectAcl', CAT)).result.Grants).toEqual([
        owner,
        { Grantee: bob, Permission: 'READ' },
      ]);
      await expect(bench.ask('GetObject', CAT, OTHER)).resolves.toBeDefined();
    });

    test('that are canned list the public grants first, then the owner', async () => {
      await bench.ask('PutBucketAcl', { Bucket, ACL: 'public-read-write' });
      const everybody = { Type: 'Group', URI: ALL_USERS };
      expect((await bench.ask('GetBucketAcl', { Bucket })).result.Grants).toEqual([
        { Grantee: everybody, Permission: 'READ' },
        { Grantee: everybody, Permission: 'WRITE' },
        owner,
      ]);
    });

    test('of an object may grant WRITE, which permits nothing', async () => {
      const grant = `id=${OTHER_ACCOUNT}`;
      const grants = { GrantFullControl: grant, GrantWrite: grant, GrantRead: grant };
      await bench.ask('PutObject', { ...CAT, ...grants }, { body: 'x' });
      const { Grants } = (await bench.ask('GetObjectAcl', CAT, OTHER)).result;
      expect(Grants.map(({ Permission }) => Permission)).toEqual(['READ', 'WRITE', 'FULL_CONTROL']);
      expect(await bench.refusalCode('PutObject', CAT, { ...OTHER, body: 'y' })).toBe('AccessDenied');
    });

    test('make the writer the owner that listings name, while they are enabled', async () => {
      await bench.ask('PutBucketAcl', { Bucket, ACL: 'public-read-write' });
      await bench.ask('PutObject', { Bucket, Key: 'bobs' }, { ...OTHER, body: 'x' });
      const ownerListed = async (): Promise<unknown> =>
        (await bench.ask('ListObjects', { Bucket, Prefix: 'bobs' })).result.Contents?.[0]?.Owner;
      expect(await ownerListed()).toEqual({ ID: OTHER_ACCOUNT, DisplayName: 'bob' });
      await bench.ask('PutBucketAcl', { Bucket, ACL: 'private' });
      await bench.ask('PutBucketOwnershipControls', owned('BucketOwnerEnforced'));
      expect(await ownerListed()).toEqual({ ID: ACCOUNT, DisplayName: ACCOUNT });
    });

    test('WRITE of a bucket lets only its owner delete a version', async () => {
      await bench.ask('PutBucketAcl', { Bucket, ACL: 'public-read-write' });
      const version = { ...CAT, VersionId: 'null' };
      for (const caller of [OTHER, ANONYMOUS])
        expect(await bench.refusalCode('DeleteObject', version, caller)).toBe('AccessDenied');
      await expect(bench.ask('DeleteObject', version)).resolves.toBeDefined();
      await expect(bench.ask('DeleteObject', CAT, OTHER)).resolves.toBeDefined();
    });

    test('READ of a bucket is not enough to copy an object out of it', async () => {
      await bench.ask('PutBucketAcl', { Bucket, ACL: 'public-read-write' });
      const copy = { Bucket, Key: 'mine', CopySource: 'photos/cat' };
      expect(await bench.refusalCode('GetObject', CAT, OTHER)).toBe('AccessDenied');
      expect(await bench.refusalCode('CopyObject', copy, OTHER)).toBe('AccessDenied');
    });

    test.each<[string, object, string]>([
      ['nothing', {}, 'MissingSecurityHeader'],
      ['an unknown canned ACL', { ACL: 'open' }, 'InvalidArgument'],
      ['a canned ACL for objects', { ACL: 'bucket-owner-read' }, 'InvalidArgument'],
      ['a canned ACL and a grant', { ACL: 'private', GrantRead: `id=${OTHER_ACCOUNT}` }, 'InvalidRequest'],
      [
        'a canned ACL and a document',
        { ACL: 'private', AccessControlPolicy: { Owner: { ID: ACCOUNT }, Grants: [] } },
        'UnexpectedContent',
      ],
      ['a document without an owner', { AccessControlPolicy: { Grants: [] } }, 'MalformedACLError'],
      [
        'another owner',
        { AccessControlPolicy: { Owner: { ID: OTHER_ACCOUNT }, Grants: [] } },
        'AccessDenied',
      ],
      [
        'an unknown owner',
        { AccessControlPolicy: { Owner: { ID: 'nobody' }, Grants: [] } },
        'InvalidArgument',
      ],
      [
        'a grant without a grantee',
        {
          AccessControlPolicy: {
            Owner: { ID: ACCOUNT },
            Grants: [{ Grantee: { Type: 'CanonicalUser' }, Permission: 'READ' }],
          },
        },
        'MalformedACLError',
      ],
      ['an unknown grantee', { GrantRead: 'id=000000000009' }, 'InvalidArgument'],
      [
        'an unknown email address',
        { GrantRead: 'emailAddress=eve@example.com' },
        'UnresolvableGrantByEmailAddress',
      ],
      ['an unknown group', { GrantRead: 'uri=http://example.com/' }, 'InvalidArgument'],
      ['nonsense', { GrantRead: 'everybody' }, 'InvalidArgument'],
    ])('are refused with %s', async (_name, fields, code) => {
      expect(await bench.refusalCode('PutBucketAcl', { Bucket, ...fields })).toBe(code);
    });

    test('without any grant deny the owner the data, but never the ACL', async () => {
      await bench.ask('PutBucketAcl', {
        Bucket,
        AccessControlPolicy: { Owner: { ID: ACCOUNT }, Grants: [] },
      });
      expect(await bench.refusalCode('PutObject', CAT, { body: 'x' })).toBe('AccessDenied');
      await expect(bench.ask('GetObject', CAT)).resolves.toBeDefined();
      await expect(bench.ask('GetBucketAcl', { Bucket })).resolves.toBeDefined();
      await bench.ask('PutBucketAcl', { Bucket, ACL: 'private' });
      await expect(bench.ask('PutObject', CAT, { body: 'x' })).resolves.toBeDefined();
    });
  });
});

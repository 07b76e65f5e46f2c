import { createHash } from 'node:crypto';
import { beforeEach, describe, expect, jest, test } from '@jest/globals';
import { parseCopySource } from '../../../../src/contracts/copy-source.ts';
import { collect } from '../../../../src/base/core/body.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { benchOn, OTHER_ACCOUNT, type ServiceBench } from '../../../support/service-bench.ts';

const SOURCE = { Bucket: 'photos', Key: 'ä/cat+1?.txt' };
const COPY = { Bucket: 'photos', Key: 'copy', CopySource: '/photos/%C3%A4/cat%2B1%3F.txt' };
const ETAG = '"4a4be40c96ac6314e91d93f38043a634"';

let bench: ServiceBench;
beforeEach(async () => {
  bench = await benchOn(new ObjectBench());
  await bench.ask(
    'PutObject',
    { ...SOURCE, ContentType: 'text/plain', Metadata: { colour: 'blue' } },
    { body: 'meow' },
  );
});

describe('the tags and the ACL of an object with a customer key', () => {
  const key = Buffer.alloc(32, 1);
  const keyOf = (role = '') => ({
    [`${role}SSECustomerAlgorithm`]: 'AES256',
    [`${role}SSECustomerKey`]: key.toString('base64'),
    [`${role}SSECustomerKeyMD5`]: createHash('md5').update(key).digest('base64'),
  });
  beforeEach(() => bench.ask('PutObject', { ...SOURCE, ...keyOf(), Tagging: 'a=1' }, { body: 'meow' }));

  test('are read without the key', async () => {
    expect((await bench.ask('GetObjectTagging', SOURCE)).result.TagSet).toEqual([{ Key: 'a', Value: '1' }]);
    expect((await bench.ask('GetObjectAcl', SOURCE)).result.Grants).toHaveLength(1);
  });

  test('are not copied by a caller who may not read tags', async () => {
    const Statement = [
      { Effect: 'Deny', Principal: '*', Action: 's3:GetObjectTagging', Resource: 'arn:aws:s3:::photos/*' },
    ];
    await bench.ask('PutBucketPolicy', {
      Bucket: 'photos',
      Policy: JSON.stringify({ Version: '2012-10-17', Statement }),
    });
    const copy = { ...COPY, ...keyOf('CopySource') };
    await bench.ask('CopyObject', { ...copy, TaggingDirective: 'REPLACE' });
    expect(await bench.refusalCode('CopyObject', copy)).toBe('AccessDenied');
  });
});

describe('CopyObject', () => {
  test('copies bytes, content headers and metadata', async () => {
    const { result } = await bench.ask('CopyObject', COPY);
    expect(result.CopyObjectResult).toEqual({ ETag: ETAG, LastModified: expect.any(String) });
    const copy = await bench.ask('GetObject', { Bucket: 'photos', Key: 'copy' });
    expect(copy.result).toMatchObject({ ContentType: 'text/plain', Metadata: { colour: 'blue' } });
    expect((await collect(copy.body!.bytes, 100)).toString()).toBe('meow');
  });

  test('takes new metadata with REPLACE only', async () => {
    const fresh = { ContentType: 'image/png', Metadata: { shape: 'round' } };
    await bench.ask('CopyObject', { ...COPY, ...fresh });
    const asSource = await bench.ask('HeadObject', { Bucket: 'photos', Key: 'copy' });
    expect(asSource.result).toMatchObject({ ContentType: 'text/plain', Metadata: { colour: 'blue' } });
    await bench.ask('CopyObject', { ...COPY, ...fresh, MetadataDirective: 'REPLACE' });
    const replaced = await bench.ask('HeadObject', { Bucket: 'photos', Key: 'copy' });
    expect(replaced.result).toMatchObject({ ContentType: 'image/png', Metadata: { shape: 'round' } });
  });

  test('does not inherit storage class and redirect; a new class is a change', async () => {
    const StorageClass = 'STANDARD_IA';
    const onto = { ...COPY, Key: SOURCE.Key, StorageClass, WebsiteRedirectLocation: '/home' };
    await bench.ask('CopyObject', onto);
    const changed = { StorageClass, WebsiteRedirectLocation: '/home', Metadata: { colour: 'blue' } };
    expect((await bench.ask('HeadObject', SOURCE)).result).toMatchObject(changed);
    await bench.ask('CopyObject', COPY);
    const copy = (await bench.ask('HeadObject', { Bucket: 'photos', Key: 'copy' })).result;
    expect(copy).not.toHaveProperty('StorageClass');
    expect(copy).not.toHaveProperty('WebsiteRedirectLocation');
  });

  test('refuses a copy onto itself that changes nothing, with the AWS error message', async () => {
    const onto = { ...COPY, Key: SOURCE.Key };
    const refusal = await bench.refusal('CopyObject', onto);
    expect(refusal.code).toBe('InvalidRequest');
    expect(refusal.message).toContain('trying to copy an object to itself without changing');
    await expect(bench.ask('CopyObject', { ...onto, MetadataDirective: 'REPLACE' })).resolves.toBeDefined();
  });

  test('is committed as a copy, also where the bytes are re-encrypted', async () => {
    const stores = new ObjectBench();
    bench = await benchOn(stores);
    await bench.ask('PutObject', SOURCE, { body: 'meow' });
    const put = jest.spyOn(stores.metadata.objects, 'put');
    const key = Buffer.alloc(32, 1);
    await bench.ask('CopyObject', {
      ...COPY,
      SSECustomerAlgorithm: 'AES256',
      SSECustomerKey: key.toString('base64'),
      SSECustomerKeyMD5: createHash('md5').update(key).digest('base64'),
    });
    expect(put.mock.calls.map((call) => call[3])).toEqual([{ kind: 'copied' }]);
  });

  test('adds the checksum that is asked for', async () => {
    const { result } = await bench.ask('CopyObject', { ...COPY, ChecksumAlgorithm: 'CRC32' });
    expect(result.CopyObjectResult).toMatchObject({ ChecksumCRC32: 'ihBq/g==', ChecksumType: 'FULL_OBJECT' });
  });

  test('checks the conditions on source and destination', async () => {
    expect(await bench.refusalCode('CopyObject', { ...COPY, CopySourceIfMatch: 'x' })).toBe(
      'PreconditionFailed',
    );
    expect(await bench.refusalCode('CopyObject', { ...COPY, CopySourceIfNoneMatch: ETAG })).toBe(
      'PreconditionFailed',
    );
    await expect(
      bench.ask('CopyObject', { ...COPY, CopySourceIfMatch: ETAG, IfNoneMatch: '*' }),
    ).resolves.toBeDefined();
    expect(await bench.refusalCode('CopyObject', { ...COPY, IfNoneMatch: '*' })).toBe('PreconditionFailed');
  });

  test('names a missing source', async () => {
    expect(await bench.refusal('CopyObject', { ...COPY, CopySource: 'photos/dog' })).toMatchObject({
      code: 'NoSuchKey',
      fields: { Key: 'dog' },
    });
    expect(await bench.refusal('CopyObject', { ...COPY, CopySource: 'nowhere/dog' })).toMatchObject({
      code: 'NoSuchBucket',
      fields: { BucketName: 'nowhere' },
    });
  });

  test('needs s3:GetObject on the source and s3:PutObject on the destination', async () => {
    await bench.ask('CreateBucket', { Bucket: 'theirs' }, { account: OTHER_ACCOUNT });
    expect(await bench.refusalCode('CopyObject', { ...COPY, CopySource: 'theirs/a' })).toBe('AccessDenied');
    expect(await bench.refusalCode('CopyObject', { ...COPY, Bucket: 'theirs' })).toBe('AccessDenied');
    const asked = { principalArn: 'arn:aws:iam::123456789012:user/one' };
    for (const actions of [['s3:GetObject'], ['s3:PutObject']]) {
      bench.policies.set(asked.principalArn, [{ bucket: '*', actions }]);
      expect(await bench.refusalCode('CopyObject', COPY, asked)).toBe('AccessDenied');
    }
    bench.policies.set(asked.principalArn, [{ bucket: '*', actions: ['s3:GetObject', 's3:PutObject'] }]);
    await expect(bench.ask('CopyObject', COPY, asked)).resolves.toBeDefined();
    expect(await bench.refusalCode('CopyObject', { ...COPY, ExpectedSourceBucketOwner: OTHER_ACCOUNT })).toBe(
      'AccessDenied',
    );
  });
});

describe('CopySource', () => {
  test.each([
    ['b/k', 'k'],
    ['/b/k', 'k'],
    ['b/k?versionId=null', 'k'],
    ['b/a%3FversionId=x', 'a?versionId=x'],
    ['b/%2Fa//b/', '/a//b/'],
    ['b/a+b', 'a+b'],
    ['b%2Fa%20b', 'a b'],
    ['b/page%3FversionId=3.html?versionId=null', 'page?versionId=3.html'],
  ])('%s is the key %s', (text, key) => {
    const versionId = text.endsWith('?versionId=null') ? 'null' : undefined;
    expect(parseCopySource(text)).toEqual({ bucketName: 'b', key, versionId });
  });

  test.each([
    ['b', 'InvalidArgument'],
    ['b/', 'InvalidArgument'],
    ['/', 'InvalidArgument'],
    ['b/%zz', 'InvalidArgument'],
  ])('%s is refused', (text, code) => {
    expect(() => parseCopySource(text)).toThrow(expect.objectContaining({ code }));
  });
});

// ListDeniedActions never reports an action that some request could use.

import { expect, test } from '@jest/globals';
import { parseIdentityPolicy } from '../../../../src/auth/policy/document.ts';
import { ACCOUNT, benchWithBucket, OTHER_ACCOUNT } from '../../../support/service-bench.ts';

const principalArn = `arn:aws:iam::${ACCOUNT}:user/sam`;
const [PUT, CREATE] = ['s3:PutObject', 's3:CreateBucket'];

async function isDenied(action, [name, more], scope) {
  const Statement = [{ Effect: 'Allow', Action: action, Resource: `arn:aws:s3:::${name}`, ...more }];
  const policies = [parseIdentityPolicy(JSON.stringify({ Version: '2012-10-17', Statement }))];
  const bench = await benchWithBucket({
    identities: {
      identityOf: (accountId, arn) =>
        arn && { caller: { accountId, arns: [arn], actsAsAccount: false }, policies },
    },
    usage: { buckets: () => [{ name: 'photos', account: ACCOUNT }] },
  });
  const { result } = await bench.ask('ListDeniedActions', { Actions: [action], ...scope }, { principalArn });
  return result.Denied.includes(action);
}

const inFolder = { BucketName: 'photos', Prefix: 'a/' };
const encrypted = { Condition: { StringEquals: { 's3:x-amz-server-side-encryption': 'aws:kms' } } };

test.each([
  [PUT, ['photos/*'], inFolder, false],
  [PUT, ['photos/*.jpg'], inFolder, false],
  [PUT, ['photos/*', encrypted], inFolder, false],
  [PUT, ['photos/b/*'], inFolder, true],
  [PUT, ['papers/*'], inFolder, true],
  [PUT, ['photos/*', { Action: 's3:Get*' }], inFolder, true],
  [PUT, ['papers/*'], {}, false],
  [CREATE, ['photos'], {}, true],
  [CREATE, ['photos/*'], {}, true],
  [CREATE, ['photos*'], {}, false],
  [CREATE, ['papers'], {}, false],
])('%s with a grant on %j, asked for %j: denied is %s', async (action, grant, scope, expected) => {
  expect(await isDenied(action, grant, scope)).toBe(expected);
});

test("another account's bucket is denied, and an anonymous caller gets no answer", async () => {
  const bench = await benchWithBucket();
  const request = { Actions: [PUT, 's3:ListBucket'], BucketName: 'photos' };
  expect((await bench.ask('ListDeniedActions', request)).result.Denied).toEqual([]);
  expect((await bench.ask('ListDeniedActions', request, { account: OTHER_ACCOUNT })).result.Denied).toEqual(
    request.Actions,
  );
  await expect(bench.ask('ListDeniedActions', request, { account: '' })).rejects.toMatchObject({
    code: 'AccessDenied',
  });
});

test("the answer does not reveal the folders that another account's policy names", async () => {
  const bench = await benchWithBucket();
  const grant = { Effect: 'Allow', Principal: { AWS: OTHER_ACCOUNT }, Action: 's3:GetObject' };
  const Statement = [{ ...grant, Resource: 'arn:aws:s3:::photos/secret/*' }];
  await bench.ask('PutBucketPolicy', { Bucket: 'photos', Policy: JSON.stringify({ Statement }) });
  for (const Prefix of ['s', 'x']) {
    const request = { Actions: [PUT, 's3:GetObject'], BucketName: 'photos', Prefix };
    const { result } = await bench.ask('ListDeniedActions', request, { account: OTHER_ACCOUNT });
    expect(result.Denied).toEqual([PUT]);
  }
});

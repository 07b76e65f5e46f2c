// Which buckets ListBuckets shows to a user of `predastore user add`, and how many it returns over HTTP.

import { expect, test } from '@jest/globals';
import { parseIdentityPolicy } from '../../../../src/auth/policy/document.ts';
import { withSessionPolicy } from '../../../../src/auth/sessions/role-identity.ts';
import { BUCKETS_PER_PAGE_MAX } from '../../../../src/base/core/limits.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { userPolicyOf } from '../../../../src/features/accounts/user-policy.ts';
import { listBuckets } from '../../../../src/s3/gateway/operations/buckets.ts';
import { ACCOUNT, benchWithBucket, OTHER_ACCOUNT } from '../../../support/service-bench.ts';

const ARN = `arn:aws:iam::${ACCOUNT}:user/app`;
const LIST = 's3:ListAllMyBuckets';
const allow = (Action, Resource = '*') => ({ Effect: 'Allow', Action, Resource });
const deny = (Action, Resource = '*') => ({ Effect: 'Deny', Action, Resource });
const policyOf = (Statement) => JSON.stringify({ Statement });

async function listed({ more = [], session, endpoint, isFromUserAdd = true, request = {} }) {
  const bench = await benchWithBucket();
  for (const Bucket of ['private', 'videos']) await bench.ask('CreateBucket', { Bucket });
  await bench.ask('CreateBucket', { Bucket: 'foreign' }, { account: OTHER_ACCOUNT });
  const { Statement } = JSON.parse(
    userPolicyOf({ buckets: ['foreign', 'photos', 'videos'], read_only: true }),
  );
  const user = {
    caller: { accountId: ACCOUNT, arns: [ARN], actsAsAccount: false },
    policies: [parseIdentityPolicy(policyOf([...Statement, ...more]))],
    isFromUserAdd,
  };
  bench.parts.identities.identityOf = () =>
    withSessionPolicy(user, session && policyOf(session), silentLogger);
  const origin = endpoint && { endpoint: { policy: policyOf({ ...endpoint, Principal: '*' }) } };
  return bench.ask('ListBuckets', request, { principalArn: ARN, origin }).then(
    ({ result }) => result.Buckets.map(({ Name }) => Name).join(),
    (error) => error.code,
  );
}

test.each([
  [{}, 'photos,videos'],
  [{ request: { Prefix: 'p' } }, 'photos'],
  [{ request: { OwnerAccountId: OTHER_ACCOUNT } }, 'AccessDenied'],
  [{ isFromUserAdd: false }, 'AccessDenied'],
  [{ more: [allow(LIST)] }, 'photos,private,videos'],
  [{ more: [deny(LIST)] }, 'AccessDenied'],
  [{ more: [deny('s3:*', 'arn:aws:s3:::videos')] }, 'photos'],
  [{ session: [allow('s3:*')] }, 'photos,videos'],
  [{ session: [allow('s3:ListBucket')] }, 'AccessDenied'],
  [{ session: [allow('s3:*'), deny(LIST)] }, 'AccessDenied'],
  [{ session: [allow(LIST), allow('s3:*', 'arn:aws:s3:::videos')] }, 'videos'],
  [{ session: [allow(LIST)] }, ''],
  [{ endpoint: allow('s3:*') }, 'photos,videos'],
  [{ endpoint: allow('s3:ListBucket') }, 'AccessDenied'],
])('a user with %j gets "%s"', async (scene, expected) => {
  expect(await listed(scene)).toBe(expected);
});

test.each([
  ['', 10_000, undefined],
  ['max-buckets=10000', 10_000, undefined],
  ['max-buckets=4000', 4000, '4000'],
  ['max-buckets=4001', 4001, '4001'],
])('GET /?%s returns %d of 10,000 buckets', async (query, count, token) => {
  const all = Array.from({ length: 10_000 }, (_, index) => ({ Name: `b${index}` }));
  const call = async (_name, { MaxBuckets = Infinity, ContinuationToken: start = '0' }) => {
    const end = Number(start) + Math.min(MaxBuckets, BUCKETS_PER_PAGE_MAX);
    const next = end < all.length && { ContinuationToken: String(end) };
    return { result: { Buckets: all.slice(Number(start), end), Owner: { ID: ACCOUNT }, ...next } };
  };
  const request = { call, headers: {}, authentication: {}, query: new Map(new URLSearchParams(query)) };
  const xml = String((await listBuckets(request)).xml);
  expect(xml.match(/(?<=<Name>)\w+/g)).toEqual(all.slice(0, count).map(({ Name }) => Name));
  expect(/<ContinuationToken>(\d+)/.exec(xml)?.[1]).toBe(token);
});

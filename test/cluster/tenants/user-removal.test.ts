// Every way to remove a user ends what the user has obtained through roles.

import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { userRecordId } from '../../../src/contracts/iam.ts';
import { TestCluster } from '../../support/cluster.ts';
import { allow, iamCallers, outcome, policyOf, trusting } from '../../support/tenants/iam-callers.ts';

jest.setTimeout(120_000);
let cluster;
const { assume, holderOf, operatorsKey, userWithKey } = iamCallers(() => cluster);

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
});
afterAll(() => cluster.close());

describe('removing a user', () => {
  const removals = {
    DeleteUser: ({ iam }, UserName) => iam.deleteUser({ UserName }),
    'user remove': ({ account }, name) => cluster.ask(1, 'AdminRemoveUser', { account, name }),
    'key revoke': ({ account }, name) =>
      cluster.ask(1, 'AdminRevokeKey', { access_key_id: userRecordId(account, name) }),
  };
  const lists = ({ s3 }) => outcome(s3.listBuckets({}));

  /** A role of another account, whose sessions create keys and assume it again. */
  async function roleFor({ account }) {
    const { iam, account: own } = await operatorsKey();
    const [RoleName, PolicyDocument] = ['staff', policyOf(allow(['s3:*', 'iam:*', 'sts:*']))];
    const { Role } = await iam.createRole({ RoleName, AssumeRolePolicyDocument: trusting([account, own]) });
    await iam.putRolePolicy({ RoleName, PolicyName: 'p', PolicyDocument });
    return Role.Arn;
  }

  /** Returns what the user has obtained. Its own key and policy are deleted afterwards. */
  async function obtainedBy(owner, UserName, role) {
    const { iam } = owner;
    const user = await userWithKey(owner, UserName);
    await iam.putUserPolicy({ UserName, PolicyName: 'p', PolicyDocument: policyOf(allow('sts:*')) });
    const session = await assume(user, role);
    const key = holderOf((await session.iam.createAccessKey({})).AccessKey);
    const obtained = [session, key, await assume(session, role), await assume(key, role)];
    await iam.deleteAccessKey({ UserName, AccessKeyId: user.id });
    expect(await outcome(iam.deleteUser({ UserName }))).toBe('DeleteConflict');
    await iam.deleteUserPolicy({ UserName, PolicyName: 'p' });
    expect(await Promise.all(obtained.map(lists))).toEqual(['OK', 'OK', 'OK', 'OK']);
    return obtained;
  }

  test.each(Object.keys(removals))('%s ends its role sessions and their keys', async (route) => {
    const owner = await operatorsKey();
    const role = await roleFor(owner);
    const [leaver, other] = [await obtainedBy(owner, 'leaver', role), await obtainedBy(owner, 'other', role)];
    await removals[route](owner, 'leaver');
    const ended = ['AccessDenied', 'InvalidAccessKeyId', 'AccessDenied', 'AccessDenied'];
    expect(await Promise.all(leaver.map(lists))).toEqual(ended);
    expect(await Promise.all(other.map(lists))).toEqual(['OK', 'OK', 'OK', 'OK']);
    await obtainedBy(owner, 'leaver', role);
    expect(await Promise.all(leaver.map(lists))).toEqual(ended);
  });

  test('a later user gets no grant after DeleteUser, and operators are told of those that stay', async () => {
    const owner = await operatorsKey();
    const [{ iam, s3, account }, UserName, Bucket] = [owner, 'carol', 'granted'];
    const first = await userWithKey(owner, UserName);
    const common = { Principal: { AWS: [first.User.Arn] }, Resource: `arn:aws:s3:::${Bucket}` };
    const denial = { ...common, Effect: 'Deny', Action: 's3:DeleteBucket' };
    const Policy = policyOf({ ...common, Effect: 'Allow', Action: 's3:ListBucket' }, denial);
    await s3.createBucket({ Bucket });
    await s3.putBucketPolicy({ Bucket, Policy: Policy.replaceAll('/', '\\/') });
    await first.s3.listObjectsV2({ Bucket });
    await iam.deleteAccessKey({ UserName, AccessKeyId: first.id });
    await iam.deleteUser({ UserName });
    const second = await userWithKey(owner, UserName);
    expect(await outcome(second.s3.listObjectsV2({ Bucket }))).toBe('AccessDenied');
    expect(JSON.parse((await s3.getBucketPolicy({ Bucket })).Policy).Statement).toMatchObject([
      { Principal: { AWS: [`arn:aws:iam::${account}:user/${first.User.UserId}`] } },
      denial,
    ]);

    await s3.putBucketPolicy({ Bucket, Policy });
    await second.s3.listObjectsV2({ Bucket });
    const named = { account, name: UserName };
    expect((await cluster.ask(1, 'AdminRemoveUser', named)).granting_buckets).toEqual([Bucket]);
    const added = await cluster.ask(1, 'AdminAddUser', { ...named, buckets: ['carols'] });
    expect(added.granting_buckets).toEqual([Bucket]);
  });
});

// Every way to remove a user or to turn it off ends what the user has obtained.

import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { connect } from '@nats-io/transport-node';
import { BUCKET_POLICY_BYTES_MAX } from '../../../src/base/core/limits.ts';
import { userRecordId } from '../../../src/contracts/iam.ts';
import { TestCluster } from '../../support/cluster.ts';
import { iamCallers, outcome } from '../../support/tenants/iam-callers.ts';
import { allow, policyOf, trusting } from '../../support/tenants/policies.ts';

jest.setTimeout(120_000);
let cluster;
const { assume, holderOf, operatorsKey, userWithKey } = iamCallers(() => cluster);

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
});
afterAll(() => cluster.close());

const removals = {
  DeleteUser: ({ iam }, UserName) => iam.deleteUser({ UserName }),
  'user remove': ({ account }, name) => cluster.ask(1, 'AdminRemoveUser', { account, name }),
  'key remove': ({ account }, name) =>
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

describe('removing a user', () => {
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

  test.each(Object.keys(removals))('a later user gets no grant after %s', async (route) => {
    const owner = await operatorsKey();
    const [{ iam, s3, account }, UserName, Bucket] = [owner, 'carol', `granted-${owner.account}`];
    const first = await userWithKey(owner, UserName);
    const common = { Principal: { AWS: [first.User.Arn] }, Resource: `arn:aws:s3:::${Bucket}` };
    const denial = { ...common, Effect: 'Deny', Action: 's3:DeleteBucket' };
    const Policy = policyOf({ ...common, Effect: 'Allow', Action: 's3:ListBucket' }, denial);
    await s3.createBucket({ Bucket });
    await s3.putBucketPolicy({ Bucket, Policy: Policy.replaceAll('/', '\\/') });
    await first.s3.listObjectsV2({ Bucket });
    await iam.deleteAccessKey({ UserName, AccessKeyId: first.id });
    await removals[route](owner, UserName);
    const second = await userWithKey(owner, UserName);
    expect(await outcome(second.s3.listObjectsV2({ Bucket }))).toBe('AccessDenied');
    expect(JSON.parse((await s3.getBucketPolicy({ Bucket })).Policy).Statement).toMatchObject([
      { Principal: { AWS: [`arn:aws:iam::${account}:user/${first.User.UserId}`] } },
      denial,
    ]);

    // The user's id does not fit into this policy.
    const largest = Policy.replace(
      '{',
      `{"Id":"${'x'.repeat(BUCKET_POLICY_BYTES_MAX - Policy.length - 8)}",`,
    );
    await s3.putBucketPolicy({ Bucket, Policy: largest });
    await second.s3.listObjectsV2({ Bucket });
    await iam.deleteAccessKey({ UserName, AccessKeyId: second.id });
    await removals[route](owner, UserName);
    expect(await outcome((await userWithKey(owner, UserName)).s3.listObjectsV2({ Bucket }))).toBe(
      'AccessDenied',
    );
  });
});

describe('an imported user', () => {
  const policy = policyOf(allow(['s3:*', 'sts:*', 'iam:*']));
  const put = ({ account }, id, user = {}, flags = {}) =>
    cluster.ask(1, 'AdminImportUser', {
      account,
      access_key_id: id,
      user: { name: id.slice(0, 64), secret_access_key: 'first-secret', is_active: true, policy, ...user },
      ...flags,
    });
  const holder = (id, SecretAccessKey = 'first-secret') => holderOf({ AccessKeyId: id, SecretAccessKey });
  const works = (holders) => Promise.all(holders.map(async (one) => (await lists(one)) === 'OK'));

  test('loses all that its old secret has obtained', async () => {
    const owner = await operatorsKey();
    await put(owner, 'leaked');
    const key = holder('leaked');
    const ofRole = await assume(key, await roleFor(owner));
    const { Credentials: session } = await key.sts.getSessionToken({});
    const obtained = [key, ofRole, holderOf(session)];
    for (const { iam } of [key, ofRole]) obtained.push(holderOf((await iam.createAccessKey({})).AccessKey));
    const servers = `${new URL(cluster.endpoint(1)).hostname}:4222`;
    const logIn = (user, pass) => connect({ servers, user, pass, reconnect: false });
    const logins = [
      await logIn('leaked', 'first-secret'),
      await logIn(session.AccessKeyId, `${session.SecretAccessKey}:${session.SessionToken}`),
    ];
    expect(await works(obtained)).not.toContain(false);
    await put(owner, 'leaked', { secret_access_key: 'later-secret' });
    expect(await works(obtained)).not.toContain(true);
    await Promise.all(logins.map((login) => login.closed()));
    const renewed = await holder('leaked', 'later-secret').sts.getSessionToken({});
    expect(await lists(holderOf(renewed.Credentials))).toBe('OK');
  });

  test('loses its role sessions when an import deactivates it', async () => {
    const owner = await operatorsKey();
    await put(owner, 'disabled');
    const session = await assume(holder('disabled'), await roleFor(owner));
    await put(owner, 'disabled', { is_active: false });
    expect(await lists(session)).toBe('AccessDenied');
    await put(owner, 'disabled');
    expect(await works([holder('disabled'), session])).toEqual([true, false]);
  });

  test.each(Object.keys(removals))('and its service accounts stay removed after %s', async (route) => {
    const owner = await operatorsKey();
    const [parent, twin, job, moved, kept, later] = ['ann', 'Ann', 'job', 'moved', 'kept', 'later'].map(
      (id) => id + owner.account,
    );
    const putBelow = (of, id) => put(owner, id, { name: `${of}=${id}` });
    for (const id of [parent, twin]) await put(owner, id);
    for (const id of [moved, kept]) await putBelow(twin, id);
    for (const id of [job, moved]) await putBelow(parent, id);
    const session = holderOf((await holder(job).sts.getSessionToken({})).Credentials);
    const ended = [holder(job), holder(moved), session, await assume(holder(job), await roleFor(owner))];
    expect(await works(ended)).not.toContain(false);
    await owner.iam.deleteAccessKey({ UserName: parent, AccessKeyId: parent });
    await owner.iam.deleteUserPolicy({ UserName: parent, PolicyName: 'minio-import' });
    await removals[route](owner, parent);
    expect(await works(ended)).not.toContain(true);
    await Promise.all([put(owner, parent), putBelow(parent, job), putBelow(parent, later)]);
    expect(await works([holder(parent), holder(job), holder(later)])).not.toContain(true);
    await put(owner, parent, {}, { restore: true });
    await putBelow(parent, later);
    expect(await works([parent, later, twin, kept].map((id) => holder(id)))).not.toContain(false);
  });

  const deactivate = ({ iam }, id) =>
    iam.updateAccessKey({ UserName: id, AccessKeyId: id, Status: 'Inactive' });
  const deletePolicy = ({ iam }, UserName) => iam.deleteUserPolicy({ UserName, PolicyName: 'minio-import' });
  const deleteKey = ({ iam }, id) => iam.deleteAccessKey({ UserName: id, AccessKeyId: id });
  const disableAtSource = (owner, id) => put(owner, id, { is_active: false });

  test.each([
    ['inactive', 'key', [deactivate]],
    ['inactive-here-first', 'key', [deactivate, disableAtSource]],
    ['inactive-there-first', 'key', [disableAtSource, deactivate]],
    ['without-policy', 'policy', [deletePolicy]],
    ['without-both', 'key', [deleteKey, deletePolicy]],
  ])('that is turned off here stays so until it is restored: %s', async (id, what, steps) => {
    const owner = await operatorsKey();
    await put(owner, id);
    for (const step of steps) await step(owner, id);
    const reply = await put(owner, id);
    expect([await works([holder(id)]), reply.turned_off]).toEqual([[false], what]);
    await put(owner, id, {}, { restore: true });
    expect(await lists(holder(id))).toBe('OK');
  });
});

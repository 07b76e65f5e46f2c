// Tenants manage their own access keys on nodes with real metadata. A key never has more rights than its user.

import { readFileSync } from 'node:fs';
import { describe, expect, test } from '@jest/globals';
import {
  account,
  allow,
  arnOf,
  ask,
  attempt,
  Bucket,
  cluster,
  contextOf,
  create,
  firstKey,
  lagging,
  listed,
  node,
  nodeOf,
  outcome,
  policyOf,
  reads,
  remove,
  revoke,
  setBucketPolicy,
  stored,
  story,
  update,
  useAccount,
} from './key-bench.ts';

const { decodeAccessKey, encodeRecord } = await import('../../../src/metadata/records/record-codec.ts');
const { isOperator } = await import('../../../src/s3/service/access/operators.ts');

story(
  'after a rotation the new key has the grants of the first, and the last deletion leaves no record',
  async () => {
    const first = await firstKey({
      policy: policyOf(allow('iam:*AccessKey*', 'arn:aws:iam::*:user/${aws:username}')),
    });
    await setBucketPolicy('Allow', arnOf(first));
    const { AccessKey } = await ask(first, 'CreateAccessKey');
    const second = AccessKey.AccessKeyId;
    expect(AccessKey).toMatchObject({ UserName: first, Status: 'Active' });
    expect(await lagging.parts.credentials.find(second)).toMatchObject({
      secretAccessKey: AccessKey.SecretAccessKey,
    });
    expect(JSON.stringify(node.metadata.accessKeys.list())).not.toContain(AccessKey.SecretAccessKey);

    await update(second, first, 'Inactive');
    expect([await reads(first), await reads(second)]).toEqual(['AccessDenied', 'OK']);
    expect(await node.parts.credentials.find(first)).toBeUndefined();
    await update(second, first, 'Active');
    expect(await reads(first)).toBe('OK');
    await remove(second, first);
    expect([await reads(first), await reads(second)]).toEqual(['AccessDenied', 'OK']);
    expect(await listed(second)).toEqual([second]);
    expect(await outcome(update(second, first, 'Active'))).toBe('NoSuchEntity');
    expect(node.parts.userKeys.successorOf(account, arnOf(first))).toBe(arnOf(second));

    await remove(second, second);
    expect(stored()).toEqual([]);
  },
);

story('a key follows the later policy and expiry of its user, and a Deny that names the user', async () => {
  const first = await firstKey();
  const third = await create(await create(first));
  await remove(third, first);
  await setBucketPolicy('Deny', arnOf(first));
  expect(await reads(third)).toBe('AccessDenied');
  await node.bench.ask('DeleteBucketPolicy', { Bucket }, { account });
  await node.admin.limit({ access_key_id: first, buckets: ['other'] });
  expect([await reads(third), await attempt(third, 'CreateAccessKey')]).toEqual([
    'AccessDenied',
    'AccessDenied',
  ]);
  const expires = new Date(node.parts.nowMs() + 5_000).toISOString();
  await node.admin.limit({ access_key_id: first, policy: '', expires });
  expect(await reads(third)).toBe('OK');
  await cluster.time.sleep(5_000);
  expect(await reads(third)).toBe('AccessDenied');
});

story(
  'a limit or a bucket policy that names a created key is refused, because it would have no effect',
  async () => {
    const first = await firstKey();
    const second = await create(first);
    await expect(node.admin.limit({ access_key_id: second, read_only: true })).rejects.toThrow(first);
    for (const name of [second, arnOf(second)])
      expect(await outcome(setBucketPolicy('Deny', name))).toBe('MalformedPolicy');
  },
);

story("a key with a policy needs the action, and no key reaches another user's keys", async () => {
  const [restricted, free] = [await firstKey({ buckets: ['*'] }), await firstKey()];
  for (const operation of ['CreateAccessKey', 'ListAccessKeys', 'UpdateAccessKey', 'DeleteAccessKey']) {
    const request = { AccessKeyId: restricted, Status: 'Inactive' };
    expect(await attempt(restricted, operation, request)).toBe('AccessDenied');
    expect(await attempt(free, operation, { ...request, UserName: restricted })).toBe('AccessDenied');
  }
  expect(await outcome(remove(free, restricted))).toBe('NoSuchEntity');
  expect(await outcome(update(free, restricted, 'Inactive'))).toBe('NoSuchEntity');
  expect(await listed(free)).toEqual([free]);
});

story('headers, foreign principals and the sessions of keys cannot manage keys', async () => {
  const first = await firstKey();
  expect(await node.bench.refusalCode('CreateAccessKey', {}, { account, principalArn: arnOf(first) })).toBe(
    'AccessDenied',
  );
  const { credential } = await node.parts.sessions.issueSession({
    account,
    accessKeyId: first,
    durationSeconds: 900,
  });
  for (const caller of [credential, 'spinifex-user', { principalArn: `arn:aws:iam::${account}:root` }])
    expect(await attempt(caller, 'CreateAccessKey')).toBe('AccessDenied');
});

story('the session of a key ends when the key is deactivated', async () => {
  const first = await firstKey();
  const second = await create(first);
  const { credential } = await node.parts.sessions.issueSession({
    account,
    accessKeyId: second,
    durationSeconds: 900,
  });
  expect(await reads(credential)).toBe('OK');
  await update(first, second, 'Inactive');
  expect(await reads(credential)).toBe('AccessDenied');
});

describe('a node whose view lags refuses a key', () => {
  for (const [what, change] of Object.entries({
    'that was deactivated': (first, second) => update(first, second, 'Inactive'),
    'that was deleted': (first, second) => remove(first, second),
    'whose user was limited': (first) => node.admin.limit({ access_key_id: first, buckets: ['other'] }),
  })) {
    story(what, async () => {
      const first = await firstKey();
      const second = await create(first);
      expect(await reads(second, lagging)).toBe('OK');
      lagging.process.freeze();
      await change(first, second);
      const answer = reads(second, lagging);
      await cluster.time.sleep(10);
      lagging.process.thaw();
      expect(await answer).toBe('AccessDenied');
    });
  }
});

describe('revoking a key', () => {
  story('ends what it created, also through a deleted key, and spares its creator and siblings', async () => {
    const first = await firstKey();
    const [stolen, sibling] = [await create(first), await create(first)];
    const between = await create(stolen);
    const last = await create(between);
    await remove(last, between);
    expect((await node.admin.list({ access_key_id: last })).keys).toMatchObject([
      { created_by: between, user: first },
    ]);
    expect((await revoke(stolen)).also_revoked).toEqual([last]);
    expect(stored()).toEqual([first, sibling].sort());
    expect(node.parts.userKeys.successorOf(account, arnOf(stolen))).toBeUndefined();
    await revoke(first);
    expect([stored(), await reads(sibling)]).toEqual([[], 'AccessDenied']);
  });

  story('works after the thief has rotated it 40 times', async () => {
    const first = await firstKey();
    const stolen = await create(first);
    let key = stolen;
    for (let rotations = 0; rotations < 40; rotations += 1) {
      const next = await create(key);
      await remove(next, key);
      key = next;
    }
    expect(node.metadata.accessKeys.get(key).derived.creators).not.toContain(stolen);
    await revoke(await create(key));
    expect((await revoke(stolen)).also_revoked).toEqual([key]);
    expect(stored()).toEqual([first]);
  });

  story('leaves no key that it was creating at that moment', async () => {
    const first = await firstKey();
    const stolen = await create(first);
    const { accessKeys } = lagging.metadata;
    const { add } = accessKeys;
    accessKeys.add = async (record) => {
      accessKeys.add = add;
      await revoke(stolen);
      return add(record);
    };
    expect(await outcome(create(stolen, lagging))).toBe('AccessDenied');
    await node.metadata.accessKeys.catchUp();
    expect(stored()).toEqual([first]);
  });

  story('keeps what it created on request, with the same limits', async () => {
    const first = await firstKey({ policy: policyOf(allow(['iam:*', 's3:ListBucket'])) });
    const second = await create(first);
    await revoke(first, { keep_created: true });
    expect([await reads(first), await reads(second)]).toEqual(['AccessDenied', 'OK']);
    expect(await attempt(second, 'ListBuckets')).toBe('AccessDenied');
  });
});

story('concurrent requests on two nodes create ten keys, which are listed in pages', async () => {
  const first = await firstKey();
  const requests = Array.from({ length: 30 }, (_, at) =>
    outcome(create(first, at % 2 === 0 ? node : lagging)),
  );
  const outcomes = await Promise.all(requests);
  expect(outcomes.filter((one) => one !== 'LimitExceeded')).toEqual(Array(10).fill('OK'));
  const page = await ask(first, 'ListAccessKeys', { MaxItems: 6 });
  const rest = await ask(first, 'ListAccessKeys', { Marker: page.Marker });
  expect([page.IsTruncated, rest.IsTruncated]).toEqual([true, false]);
  expect([...page.AccessKeyMetadata, ...rest.AccessKeyMetadata].map((key) => key.AccessKeyId)).toEqual(
    stored(),
  );
});

story('a key with the admin API is neither deleted nor deactivated through IAM', async () => {
  useAccount('000000000000');
  const withActions = (...actions) => firstKey({ policy: policyOf(allow(['iam:*', ...actions])) });
  for (const admin of [await firstKey(), await withActions('predastore:Admin')]) {
    const second = await create(admin);
    for (const caller of [admin, second]) {
      expect(await outcome(update(caller, admin, 'Inactive'))).toBe('UnmodifiableEntity');
      expect(await outcome(remove(caller, admin))).toBe('UnmodifiableEntity');
    }
    expect(await isOperator(node.parts, contextOf(admin), 'AdminListKeys')).toBe(true);
    expect(await outcome(remove(admin, second))).toBe('OK');
  }
  const ordinary = await withActions('s3:*');
  expect(await outcome(remove(ordinary, ordinary))).toBe('OK');
});

describe('a key of the configuration', () => {
  const configured = (fields = {}) =>
    nodeOf(1, {
      credentials: [{ accessKeyId: 'FILE', secretAccessKey: 'one', accountId: account, ...fields }],
    });

  story('cannot be changed, and its keys end with its entry or its secret', async () => {
    const at = await configured();
    const key = await create('FILE', at);
    expect(await attempt(key, 'DeleteAccessKey', { AccessKeyId: 'FILE' }, at)).toBe('UnmodifiableEntity');
    expect(await reads(key, at)).toBe('OK');
    for (const other of [
      node,
      await configured({ secretAccessKey: 'two' }),
      await configured({ policy: [] }),
    ])
      expect(await reads(key, other)).toBe('AccessDenied');
    expect((await node.admin.list({ access_key_id: key })).keys).toMatchObject([{ status: 'ended' }]);
  });

  story('passes on neither every_account nor the admin API', async () => {
    const foreign = Bucket;
    useAccount('000000000000');
    const at = await configured({ everyAccount: true });
    const powers = async (key) => [
      await attempt(key, 'ListObjectsV2', { Bucket: foreign }, at),
      await isOperator(at.parts, contextOf(key), 'AdminListKeys'),
    ];
    expect(await powers('FILE')).toEqual(['OK', true]);
    expect(await powers(await create('FILE', at))).toEqual(['AccessDenied', false]);
  });

  story('with a policy must name the action', async () => {
    const withActions = async (...actions) =>
      outcome(create('FILE', await configured({ policy: [{ bucket: '*', actions }] })));
    expect([await withActions('*'), await withActions('iam:CreateAccessKey')]).toEqual([
      'AccessDenied',
      'OK',
    ]);
  });
});

test('the golden records are read, and written back unchanged', () => {
  const lines = readFileSync('test/golden/access-keys/records-v2.jsonl', 'utf8').trim().split('\n');
  const records = lines.map((line) => decodeAccessKey(Buffer.from(line)));
  expect(records.map(({ status }) => status)).toEqual(['deleted', 'inactive', undefined, undefined]);
  expect(records.map((record) => encodeRecord(record).toString())).toEqual(lines);
});

story('every record that an earlier release would misread has version 2, which it refuses', async () => {
  const first = await firstKey();
  const second = await create(first);
  const versions = () => [first, second].map((id) => node.metadata.accessKeys.get(id).v);
  await update(second, first, 'Inactive');
  expect(versions()).toEqual([2, 2]);
  await update(second, first, 'Active');
  expect(versions()).toEqual([1, 2]);
});

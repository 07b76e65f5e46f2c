// Tenants manage their own access keys on nodes with real metadata. A key never has more rights than its user.

import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import '../metadata/real-io.ts';

const { Cluster } = await import('./cluster.ts');
const { ConfiguredCredentials } = await import('../../../src/auth/credentials.ts');
const { AccessKeyChanges } = await import('../../../src/cluster/access-key-changes.ts');
const { UserKeys } = await import('../../../src/cluster/user-keys.ts');
const { accessKeyCipher, startIdentities } = await import('../../../src/host/start/start-identities.ts');
const { decodeAccessKey, encodeRecord } = await import('../../../src/metadata/records/record-codec.ts');
const { silentLogger: log } = await import('../../../src/platform/log.ts');
const { systemRandom: random } = await import('../../../src/platform/random.ts');
const { Revocations } = await import('../../../src/roles/revocations.ts');
const { isOperator } = await import('../../../src/service/access/operators.ts');
const { ServiceBench } = await import('../../support/service-bench.ts');

const clusterKey = Buffer.alloc(32, 1);
const cluster = new Cluster(1_000_000);
let account;
let Bucket;
let accounts = 0;
let node;
let lagging;

async function nodeOf(index, { credentials = [], missingSupport = () => undefined, finalized = true } = {}) {
  const { metadata, process, objects, multipart, buckets, view } = cluster.nodes[index];
  const { clock } = process;
  const keys = metadata.accessKeys;
  const plan = { config: { credentials }, bus: {}, clusterKey, accessKeys: keys, sessionTables: metadata };
  const found = await startIdentities(plan, { clock, random, log });
  const configured = new ConfiguredCredentials(credentials);
  const common = { keys, cipher: accessKeyCipher(clusterKey), clock, random, log };
  const userKeys = new UserKeys({
    ...common,
    configured,
    roleTables: metadata,
    missingSupport,
    isFinalized: () => finalized,
  });
  const isConfigured = (id) => configured.find(id) !== undefined;
  const revocations = new Revocations({ ...metadata, members: { isFinalized: finalized } }, log);
  const admin = new AccessKeyChanges({
    ...common,
    endRoleSessions: revocations.endRoleSessions,
    isConfigured,
    hasEnded: userKeys.hasEnded,
    roleKeyExpiry: userKeys.roleKeyExpiry,
  });
  const everyAccountPrincipals = new Set(
    credentials.filter((one) => one.everyAccount).map((one) => arnOf(one.accessKeyId)),
  );
  const parts = { ...found, userKeys, everyAccountPrincipals, nowMs: () => clock.nowMs() };
  const bench = new ServiceBench({ ...parts, objects, multipart, buckets, view });
  return { bench, admin, revocations, parts, metadata, process };
}

const arnOf = (id) => `arn:aws:iam::${account}:user/${id}`;
const policyOf = (...Statement) => JSON.stringify({ Version: '2012-10-17', Statement });
const allow = (Action, Resource = '*') => ({ Effect: 'Allow', Action, Resource });

/** `caller` is the id of a key, or the credential of a session. */
function contextOf(caller) {
  const { principalArn = arnOf(caller), sessionToken } = caller;
  return { requestId: 'r', accountId: account, principalArn, sessionToken, isVerified: true };
}
async function ask(caller, operation, parameters = {}, { bench } = node) {
  const call = { operation, parameters, context: contextOf(caller), signal: new AbortController().signal };
  return (await bench.table[operation](call)).result;
}
const outcome = (answer) =>
  answer.then(
    () => 'OK',
    (error) => error.code ?? error,
  );
const attempt = (...call) => outcome(ask(...call));
const reads = (caller, at) => attempt(caller, 'ListObjectsV2', { Bucket }, at);
const create = async (caller, at) => (await ask(caller, 'CreateAccessKey', {}, at)).AccessKey.AccessKeyId;
const remove = (caller, AccessKeyId) => ask(caller, 'DeleteAccessKey', { AccessKeyId });
const update = (caller, AccessKeyId, Status) => ask(caller, 'UpdateAccessKey', { AccessKeyId, Status });
const listed = async (caller) =>
  (await ask(caller, 'ListAccessKeys')).AccessKeyMetadata.map((key) => key.AccessKeyId);
const firstKey = async (limits = {}) => (await node.admin.create({ account, ...limits })).access_key_id;
const revoke = (access_key_id, options = {}) => node.admin.revoke({ access_key_id, ...options });
const stored = () =>
  node.metadata.accessKeys
    .ofAccount(account)
    .map(({ id }) => id)
    .sort();
const story = (name, steps) => test(name, () => cluster.run(steps));

function setBucketPolicy(Effect, AWS) {
  const Policy = policyOf({
    Effect,
    Principal: { AWS },
    Action: 's3:ListBucket',
    Resource: `arn:aws:s3:::${Bucket}`,
  });
  return node.bench.ask('PutBucketPolicy', { Bucket, Policy }, { account });
}

beforeAll(async () => {
  await cluster.start();
  [lagging, node] = [await nodeOf(0), await nodeOf(1)];
});
afterAll(() => cluster.close());
beforeEach(() => {
  accounts += 1;
  account = String(500_000_000_000 + accounts);
  Bucket = `bucket-${accounts}`;
  return cluster.run(() => node.bench.ask('CreateBucket', { Bucket }, { account }));
});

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
  account = '000000000000';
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

story('nothing is changed while a node runs an earlier release', async () => {
  const first = await firstKey();
  const mixed = await nodeOf(1, { missingSupport: () => 'Upgrade every node.' });
  for (const operation of ['CreateAccessKey', 'UpdateAccessKey', 'DeleteAccessKey'])
    await expect(ask(first, operation, { AccessKeyId: first, Status: 'Inactive' }, mixed)).rejects.toThrow(
      'Upgrade',
    );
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
    account = '000000000000';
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

describe('a session of a role', () => {
  const changeRole = (fields) =>
    node.metadata.roles.change(account, 'staff', (role) => fields && { ...role, ...fields });
  const revokeSubject = (subject, at = node, provider = 'https://id.test') =>
    at.revocations.revoke({ web_identity: { provider, subject, account } });
  /** `more` has further fields of the request. */
  async function sessionOf(fields, more = {}) {
    const role = { name: 'staff', id: 'role-1', generation: 0, sessionName: 'same', ...fields };
    return (await node.parts.sessions.issueSession({ account, role, durationSeconds: 900, ...more }))
      .credential;
  }
  async function chainedBy(credential, durationSeconds = 900) {
    const { sessionToken, principalArn = arnOf(credential) } = credential;
    const { sessions, identities } = node.parts;
    const caller = await (sessionToken
      ? sessions.identityOf(sessionToken)
      : identities.identityOf(account, principalArn));
    return sessionOf({ assumedBy: principalArn }, { caller, durationSeconds, isFinalized: true });
  }
  const person = (subject, fields = {}) =>
    sessionOf({ webIdentity: { provider: 'id.test', providerId: 'p', subject, audience: 'a' }, ...fields });

  beforeEach(() =>
    cluster.run(async () => {
      const common = { v: 1, account, created: '' };
      const provider = { ...common, id: 'p', issuer: 'https://id.test', audiences: ['a'] };
      await node.metadata.providers.change(account, 'id.test', () => provider);
      const role = { id: 'role-1', name: 'staff', description: '', trustPolicy: '{}', trustedIds: {} };
      await changeRole({
        ...common,
        ...role,
        policy: policyOf(allow(['s3:*', 'iam:*'])),
        maxSessionSeconds: 3600,
        generation: 0,
      });
    }),
  );

  story("creates keys that outlive it, within its session policy and the role's present policy", async () => {
    expect(await outcome(create(await person('alice', { policy: policyOf(allow('s3:*')) })))).toBe(
      'AccessDenied',
    );
    const policy = policyOf(allow(['iam:CreateAccessKey', 's3:ListBucket']));
    const key = await create(await person('alice', { policy }));
    await cluster.time.sleep(901_000);
    expect([await reads(key), await attempt(key, 'ListBuckets')]).toEqual(['OK', 'AccessDenied']);
    await changeRole({ policy: policyOf(allow('iam:*')) });
    expect(await reads(key)).toBe('AccessDenied');
  });

  story('creates keys only if the role names the action, whatever the session policy names', async () => {
    const policy = policyOf(allow('iam:CreateAccessKey'));
    const outcomes = [];
    for (const statement of [
      allow('*'),
      { Effect: 'Allow', NotAction: 's3:DeleteBucket', Resource: '*' },
      allow(['*', 'iam:CreateAccessKey']),
    ]) {
      await changeRole({ policy: policyOf(statement) });
      outcomes.push(await outcome(create(await person('alice', { policy }))));
    }
    expect(outcomes).toEqual(['AccessDenied', 'AccessDenied', 'OK']);
  });

  story('creates keys that create no keys, and that can delete themselves', async () => {
    const key = await create(await person('alice'));
    await expect(create(key)).rejects.toThrow('cannot create keys');
    await remove(key, key);
    expect(stored()).toEqual([]);
  });

  story("creates keys that expire after the role's limit, which a later limit only shortens", async () => {
    const lifetimeMs = ({ AccessKey }) => Date.parse(AccessKey.Expiration) - Date.parse(AccessKey.CreateDate);
    const session = await person('alice');
    const long = await ask(session, 'CreateAccessKey');
    await changeRole({ maxKeySeconds: 5 });
    const short = await ask(session, 'CreateAccessKey');
    expect([long, short].map(lifetimeMs)).toEqual([30 * 86_400_000, 5_000]);
    await changeRole({ maxKeySeconds: 10 });
    const both = () => Promise.all([long, short].map(({ AccessKey }) => reads(AccessKey.AccessKeyId)));
    await cluster.time.sleep(5_000);
    expect(await both()).toEqual(['OK', 'AccessDenied']);
    await cluster.time.sleep(5_000);
    expect([await both(), await listed(session)]).toEqual([['AccessDenied', 'AccessDenied'], []]);
    const next = await create(session);
    expect(stored()).toEqual([next]);
  });

  story('has keys of an earlier release, which expire 30 days after their creation', async () => {
    const key = await create(await person('alice'));
    const endMs = node.parts.nowMs() + 5_000;
    await node.metadata.accessKeys.change(key, ({ expires: _expires, ...record }) => ({
      ...record,
      created: new Date(endMs - 30 * 86_400_000).toISOString(),
    }));
    const { keys } = await node.admin.list({ access_key_id: key });
    expect([await reads(key), keys[0].expires]).toEqual(['OK', new Date(endMs).toISOString()]);
    await cluster.time.sleep(5_000);
    expect(await reads(key)).toBe('AccessDenied');
  });

  story('gives its issue time to its keys; before finalize they have that of their creation', async () => {
    const unfinalized = await nodeOf(1, { finalized: false });
    const denyOlder = () => {
      const Condition = {
        DateLessThan: { 'aws:TokenIssueTime': new Date(node.parts.nowMs()).toISOString() },
      };
      const deny = { ...allow('s3:*'), Effect: 'Deny', Condition };
      return changeRole({ policy: policyOf(allow(['s3:*', 'iam:*']), deny) });
    };
    const session = await person('alice');
    await cluster.time.sleep(1_000);
    await denyOlder();
    const [key, early] = [await create(session), await create(session, unfinalized)];
    expect(node.metadata.accessKeys.get(early).derived).not.toHaveProperty('issuedMs');
    expect([await reads(key), await reads(await create(await person('alice')))]).toEqual([
      'AccessDenied',
      'OK',
    ]);
    await cluster.time.sleep(1_000);
    await denyOlder();
    expect(await reads(early)).toBe('AccessDenied');
  });

  story('sees only the keys of its person, whatever its name is', async () => {
    const [one, other] = [arnOf(await firstKey()), arnOf(await firstKey())];
    for (const [own, foreign] of [
      [() => person('alice'), await person('bob')],
      [() => sessionOf({ assumedBy: one }), await sessionOf({ assumedBy: other })],
    ]) {
      const key = await create(await own());
      expect([await listed(await own()), await listed(foreign)]).toEqual([[key], []]);
      expect(await outcome(remove(foreign, key))).toBe('NoSuchEntity');
    }
  });

  for (const [what, end] of Object.entries({
    'the role is deleted': () => changeRole(undefined),
    "the role's sessions are revoked": () => changeRole({ generation: 1 }),
    'the provider is removed': () => node.metadata.providers.change(account, 'id.test', () => undefined),
    'the session is revoked': (session) => node.revocations.revoke({ access_key_id: session.accessKeyId }),
    'the subject is revoked': () => revokeSubject('alice'),
  })) {
    story(`loses its keys when ${what}`, async () => {
      const session = await person('alice');
      const key = await create(session);
      expect(await reads(key)).toBe('OK');
      await end(session);
      expect(await reads(key)).toBe('AccessDenied');
    });
  }

  story(
    'ends with its subject, as do the chains that it and its keys began, but no later session',
    async () => {
      const [alice, bob] = [await person('alice'), await person('bob')];
      const [key, ofBob] = [await create(alice), await create(bob)];
      const held = [alice, key, await chainedBy(await chainedBy(alice)), await chainedBy(key)];
      const others = [bob, ofBob, await chainedBy(bob)];
      const outcomes = async (callers) => [
        ...new Set(await Promise.all(callers.map((one) => reads(one, lagging)))),
      ];
      expect(await outcomes(held)).toEqual(['OK']);
      expect(await revokeSubject('alice')).toMatchObject({ revoked_keys: 1 });
      const again = await person('alice');
      const later = [again, await chainedBy(again)];
      expect([await outcomes(held), await outcomes([...others, ...later])]).toEqual([
        ['AccessDenied'],
        ['OK'],
      ]);
      await revokeSubject('alice');
      expect(await outcomes(later)).toEqual(['AccessDenied']);
    },
  );

  story('continues if its subject is revoked before finalize or at an unknown provider', async () => {
    const alice = await person('alice');
    await expect(revokeSubject('alice', await nodeOf(1, { finalized: false }))).rejects.toThrow('finalize');
    await expect(revokeSubject('alice', node, 'https://other.test')).rejects.toThrow('no provider');
    expect(await reads(alice)).toBe('OK');
  });

  story('ends with the key that began its chain, even through a key that was deleted', async () => {
    const [stolen, other] = [await firstKey(), await firstKey()];
    const between = await create(stolen);
    const sessions = [await chainedBy(await chainedBy(between)), await chainedBy(other)];
    await remove(between, between);
    expect(await reads(sessions[0])).toBe('OK');
    await revoke(stolen);
    expect([await reads(sessions[0]), await reads(sessions[1])]).toEqual(['AccessDenied', 'OK']);
  });

  story('expires with the session or key that obtained it', async () => {
    const expires = new Date(node.parts.nowMs() + 5_000).toISOString();
    const callers = [
      await sessionOf({}, { durationSeconds: 5 }),
      await firstKey({ expires }),
      await firstKey(),
    ];
    const sessions = await Promise.all(callers.map(async (caller) => chainedBy(await chainedBy(caller))));
    await cluster.time.sleep(5_000);
    expect(await Promise.all(sessions.map((one) => reads(one)))).toEqual([
      'ExpiredToken',
      'ExpiredToken',
      'OK',
    ]);
  });

  story('creates no key if the key of a role assumed it', async () => {
    const session = await sessionOf({ assumedBy: arnOf(await create(await person('alice'))) });
    expect(await outcome(create(session))).toBe('AccessDenied');
  });

  story('has no key after the key that assumed the role has expired', async () => {
    const expires = new Date(node.parts.nowMs() + 5_000).toISOString();
    const session = await sessionOf({ assumedBy: arnOf(await firstKey({ expires })) });
    const key = await create(session);
    expect(await reads(key)).toBe('OK');
    await cluster.time.sleep(5_000);
    expect([await reads(key), await outcome(create(session))]).toEqual(['AccessDenied', 'AccessDenied']);
  });

  story('loses its keys, and creates no more, when the key that assumed the role is revoked', async () => {
    const stolen = await firstKey();
    const session = await sessionOf({ assumedBy: arnOf(stolen) });
    const key = await create(session);
    expect((await revoke(stolen)).also_revoked).toEqual([key]);
    expect(await outcome(create(session))).toBe('AccessDenied');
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

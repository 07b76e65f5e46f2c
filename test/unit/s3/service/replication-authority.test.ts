// Who may use a site, install a replication rule, and send replica headers.

import { describe, expect, test } from '@jest/globals';
import { parseIdentityPolicy } from '../../../../src/auth/policy/document.ts';
import { roleIdentity } from '../../../../src/auth/sessions/role-identity.ts';
import { composeVersionId } from '../../../../src/base/core/ids.ts';
import { replicationRules } from '../../../../src/objects/replication-rules.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { memorySites, SITE_CONNECTION } from '../../../support/memory-sites.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { ACCOUNT, benchOn, OTHER_ACCOUNT, REGION } from '../../../support/service-bench.ts';

const OWNERS = { photos: ACCOUNT, papers: ACCOUNT, theirs: OTHER_ACCOUNT };
const USER = { principalArn: `arn:aws:iam::${ACCOUNT}:user/u` };
const OTHER_TENANT = { account: OTHER_ACCOUNT };
const FAR = { name: 'far', accounts: [ACCOUNT] };
const OBJECTS = 'arn:aws:s3:::photos/*';

const allow = (Action, Resource = '*', more = {}) => ({ Effect: 'Allow', Action, Resource, ...more });
const deny = (Action, Resource = '*', more = {}) => ({ Effect: 'Deny', Action, Resource, ...more });
const policyOf = (Statement) => JSON.stringify({ Version: '2012-10-17', Statement });
const ruleTo = (site, more = {}) => ({
  Status: 'Enabled',
  Filter: {},
  Destination: { Bucket: `arn:aws:s3:${site}::there` },
  ...more,
});

/** A service with the versioned bucket `photos`. `statements` are the policy of USER. */
async function start(configured, { statements = [], stored = new Map(), ...options } = {}) {
  const logged = [];
  const note = (message, fields) => logged.push({ message, ...fields });
  const logger = { ...silentLogger, info: note, warn: note, error: note };
  const stores = new ObjectBench();
  const sites = memorySites(configured, { buckets: () => bench.buckets.all(), stored, logger });
  const caller = { accountId: ACCOUNT, arns: [USER.principalArn], actsAsAccount: false };
  const identityOf = (_account, arn) =>
    arn && { caller, policies: [parseIdentityPolicy(policyOf(statements))] };
  const bench = await benchOn(stores, { sites, identities: { identityOf }, ...options });
  const create = async (Bucket) => {
    const owner = { account: OWNERS[Bucket] };
    if (Bucket !== 'photos') await bench.ask('CreateBucket', { Bucket }, owner);
    await bench.ask('PutBucketVersioning', { Bucket, VersioningConfiguration: { Status: 'Enabled' } }, owner);
    stores.metadata.heldBuckets.set(Bucket, { record: await bench.buckets.head(Bucket), revision: 2 });
  };
  await create('photos');
  const outcome = (...call) =>
    bench.ask(...call).then(
      () => 'ok',
      (error) => error.code ?? error.stack,
    );
  const install = (Bucket, rule, asked = { account: OWNERS[Bucket] }, Role = '') =>
    outcome('PutBucketReplication', { Bucket, ReplicationConfiguration: { Role, Rules: [rule] } }, asked);
  /** As an earlier version did, which checked only the name of the site. */
  const installUnchecked = async (name, rule) =>
    bench.buckets.revise(await bench.buckets.head(name), (record) => ({
      ...record,
      settings: { replication: { Role: '', Rules: [rule] } },
    }));
  const route = async (name, version) => {
    await sites.connections.refresh();
    const bucket = await bench.buckets.head(name);
    return sites.connections.route(bucket, bucket.settings.replication.Rules[0], version);
  };
  const listed = async () => (await bench.ask('AdminListSites', {})).result.sites;
  return { bench, stores, sites, stored, logged, create, outcome, install, installUnchecked, route, listed };
}

describe('a site with accounts and buckets', () => {
  test('refuses others, and does not list itself to them', async () => {
    const { bench, create, install } = await start([{ ...FAR, buckets: ['pho*'] }]);
    await create('papers');
    await create('theirs');
    expect(await install('photos', ruleTo(''))).toBe('ok');
    for (const site of ['', 'far'])
      for (const name of ['papers', 'theirs']) expect(await install(name, ruleTo(site))).toBe('AccessDenied');
    const ReplicationConfiguration = { Role: '', Rules: [ruleTo('moon')] };
    const refusal = await bench.refusal(
      'PutBucketReplication',
      { Bucket: 'theirs', ReplicationConfiguration },
      OTHER_TENANT,
    );
    expect(refusal.message).toMatch(/may use: none/);
  });

  test('is not lent to another account that may configure the bucket', async () => {
    const { bench, install } = await start([FAR]);
    const Principal = { AWS: OTHER_ACCOUNT };
    const Policy = policyOf([allow('s3:*', ['arn:aws:s3:::photos', OBJECTS], { Principal })]);
    await bench.ask('PutBucketPolicy', { Bucket: 'photos', Policy });
    expect(await install('photos', ruleTo('far'), OTHER_TENANT)).toBe('AccessDenied');
  });

  test('stops existing rules while access is withdrawn, and never redirects them', async () => {
    const { bench, install, route } = await start([]);
    const add = (name) => bench.ask('AdminAddSite', { ...SITE_CONNECTION, ...FAR, name });
    await add('far');
    expect(await install('photos', ruleTo(''))).toBe('ok');
    await add('closer');
    expect(await route('photos')).toEqual({ kind: 'allowed', siteName: 'far', bucket: 'there' });
    await bench.ask('AdminSetSite', { name: 'far', accounts: [] });
    expect((await route('photos')).reason).toMatch(/does not serve account/);
    await bench.ask('AdminSetSite', { name: 'far', accounts: ['*'], buckets: ['papers'] });
    expect((await route('photos')).reason).toMatch(/does not serve bucket/);
    await bench.ask('AdminRemoveSite', { name: 'far' });
    expect(await route('photos')).toMatchObject({ kind: 'refused', siteName: 'far' });
  });

  test("does not get versions that the bucket's owner cannot read", async () => {
    const { bench, install, route } = await start([FAR]);
    await install('photos', ruleTo(''));
    const OwnershipControls = { Rules: [{ ObjectOwnership: 'ObjectWriter' }] };
    await bench.ask('PutBucketOwnershipControls', { Bucket: 'photos', OwnershipControls });
    const under = (account) => ({ kms: { key: `arn:aws:kms:${REGION}:${account}:key/1` } });
    const foreign = (...grants) => ({ acl: { owner: OTHER_ACCOUNT, grants } });
    const versions = [under(ACCOUNT), foreign({ to: ACCOUNT, may: 'READ' }), under(OTHER_ACCOUNT), foreign()];
    const routes = await Promise.all(versions.map((version) => route('photos', version)));
    expect(routes.map(({ kind }) => kind)).toEqual(['allowed', 'allowed', 'refused', 'refused']);
  });
});

test.each([
  [true, 'x/', 'AccessDenied'],
  [true, 'y/', 'ok'],
  [false, 'x/', 'ok'],
])(
  "with a Deny of /x/* and MinIO's dialect %s, a rule for %s is %s",
  async (minioDialect, Prefix, outcome) => {
    const statements = [allow('s3:*'), deny('s3:Get*', 'arn:aws:s3:::photos//x/*')];
    const { install } = await start([FAR], { statements, minioDialect });
    expect(await install('photos', ruleTo('far', { Filter: { Prefix } }), USER)).toBe(outcome);
  },
);

test('ARNs with and without the name of the site are one destination for priorities', async () => {
  const { bench, outcome } = await start([FAR]);
  const install = (Priority) => {
    const Rules = [ruleTo('', { Priority: 1 }), ruleTo('far', { Priority })];
    return outcome('PutBucketReplication', {
      Bucket: 'photos',
      ReplicationConfiguration: { Role: '', Rules },
    });
  };
  expect([await install(1), await install(2)]).toEqual(['InvalidRequest', 'ok']);
  const chosen = replicationRules(await bench.buckets.head('photos'), 'key', { size: 1 });
  expect(chosen).toEqual([ruleTo('far', { Priority: 2 })]);
});

describe('a [[site]] without accounts', () => {
  const FILE = [{ name: 'far' }];

  test('serves a sole tenant, tells the operator, and stays theirs without a rule', async () => {
    const { bench, create, install, listed, logged } = await start(FILE);
    expect(await install('photos', ruleTo(''))).toBe('ok');
    const { result } = await bench.ask('GetBucketReplication', { Bucket: 'photos' });
    expect(result.ReplicationConfiguration.Rules).toEqual([ruleTo('')]);
    await bench.ask('DeleteBucketReplication', { Bucket: 'photos' });
    await create('theirs');
    expect(await install('theirs', ruleTo(''))).toBe('AccessDenied');
    expect(await listed()).toMatchObject([{ accounts: [ACCOUNT], accounts_from: 'first-use' }]);
    expect(logged).toMatchObject([{ site: 'far', accounts: [ACCOUNT] }]);
  });

  test('goes to no tenant on first use when several tenants own buckets', async () => {
    const { bench, create, install } = await start(FILE);
    await create('theirs');
    for (const name of ['theirs', 'photos']) expect(await install(name, ruleTo('far'))).toBe('AccessDenied');
    await bench.ask('AdminSetSite', { name: 'far', accounts: [ACCOUNT] });
    expect(await install('photos', ruleTo('far'))).toBe('ok');
  });

  test('keeps serving the one account that has rules from an earlier version', async () => {
    const { create, install, installUnchecked, route } = await start(FILE);
    await create('theirs');
    await installUnchecked('photos', ruleTo(''));
    expect(await install('theirs', ruleTo(''))).toBe('AccessDenied');
    expect((await route('photos')).kind).toBe('allowed');
  });

  test('does not take over the rules of a site that it precedes in the file', async () => {
    const { installUnchecked, route, listed } = await start([{ name: 'added' }, FAR]);
    await installUnchecked('photos', ruleTo(''));
    expect((await route('photos')).kind).toBe('refused');
    expect((await listed()).find(({ name }) => name === 'added').accounts).toEqual([]);
  });

  test('serves no tenant if several have such rules, even after one of them gives up', async () => {
    const { bench, create, installUnchecked, route, listed } = await start(FILE);
    await create('theirs');
    for (const name of ['photos', 'theirs']) await installUnchecked(name, ruleTo(''));
    expect((await route('photos')).kind).toBe('refused');
    await bench.ask('DeleteBucketReplication', { Bucket: 'photos' });
    expect((await route('theirs')).kind).toBe('refused');
    expect(await listed()).toMatchObject([{ accounts: [], accounts_from: 'contested' }]);
  });
});

describe('sites that are added at run time', () => {
  const NEAR = { ...SITE_CONNECTION, name: 'near', accounts: [ACCOUNT] };

  test('keep their secret out of records, replies and the log', async () => {
    const { bench, sites, stored, logged, listed } = await start([]);
    const added = await bench.ask('AdminAddSite', NEAR);
    await bench.ask('AdminSetSite', { name: 'near', secret_access_key: 'the secret after rotation' });
    const seen = JSON.stringify([added, await listed(), logged, String(stored.get('near'))]);
    expect(seen).not.toContain('the secret');
    const [site] = await sites.connections.refresh();
    expect(site.config.secretAccessKey).toBe('the secret after rotation');
  });

  test('get new connections only when their settings change', async () => {
    const { bench, sites } = await start([FAR]);
    await bench.ask('AdminAddSite', { ...NEAR, rate_mib: 0, full_speed: '22:00-06:05' });
    const first = await sites.connections.refresh();
    const { result } = await bench.ask('AdminSetSite', { name: 'near', accounts: ['*'] });
    expect(result).toMatchObject({ rate_mib: 0, full_speed: '22:00-06:05' });
    expect(await sites.connections.refresh()).toBe(first);
    await bench.ask('AdminSetSite', { name: 'near', unset: ['rate_mib', 'full_speed'] });
    const second = await sites.connections.refresh();
    expect(second.map((site, index) => site === first[index])).toEqual([true, false]);
    expect(second[1].config.fullSpeed).toBeUndefined();
  });

  test('are hidden by a [[site]] of the same name', async () => {
    const before = await start([]);
    await before.bench.ask('AdminAddSite', NEAR);
    const { bench, listed } = await start([{ name: 'near', access_key_id: 'AKIAFILE' }], {
      stored: before.stored,
    });
    const inEffect = { source: 'file', access_key_id: 'AKIAFILE', accounts: [ACCOUNT] };
    expect(await listed()).toMatchObject([{ ...inEffect, warning: expect.stringContaining('hides') }]);
    await bench.ask('AdminRemoveSite', { name: 'near' });
    expect(await listed()).toEqual([expect.not.objectContaining({ warning: expect.anything() })]);
    expect(await listed()).toMatchObject([inEffect]);
  });

  test('are read from a record of version 1, and report a secret that does not decrypt', async () => {
    const secret = 'AQEBAQEBAQEBAQEBEY7l0/XRsW9fB/LCaKNTnIoOzMy4zQ==';
    const record = (name) =>
      Buffer.from(
        `{"v":1,"name":"${name}","connection":{"endpoint":"https://127.0.0.1:1","access_key_id":"AKIAFAR",` +
          `"secret":"${secret}","rate_mib":3},"accounts":["${ACCOUNT}"],"buckets":["p*"]}`,
      );
    const { sites, listed } = await start([], {
      stored: new Map(['near', 'renamed'].map((name) => [name, record(name)])),
    });
    expect((await sites.connections.refresh()).map(({ config }) => config.secretAccessKey)).toEqual([
      'golden',
    ]);
    expect(await listed()).toMatchObject([
      { name: 'near', rate_mib: 3, accounts: [ACCOUNT], buckets: ['p*'] },
      { name: 'renamed', warning: expect.stringContaining('cannot be decrypted') },
    ]);
  });

  test.each([
    ['AdminAddSite', NEAR, /exists/],
    ['AdminAddSite', { ...NEAR, name: 'far' }, /configuration file/],
    ['AdminSetSite', { name: 'far', accounts: [] }, /configuration file/],
    ['AdminSetSite', { name: 'far', rate_mib: 1 }, /configuration file/],
    ['AdminRemoveSite', { name: 'far' }, /configuration file/],
    ['AdminRemoveSite', { name: 'moon' }, /no site moon/],
    ['AdminSetSite', { name: 'moon', rate_mib: 1 }, /no site moon/],
    ['AdminSetSite', { name: 'near', endpoint: 'https://127.0.0.1:99999' }, /not a valid URL/],
    ['AdminSetSite', { name: 'near', rate_mib: 0 }, /lets nothing through/],
    ['AdminSetSite', { name: 'near', access_key_id: 'AKIANEW' }, /needs its secret/],
    ['AdminSetSite', { name: 'near', ca: 'text' }, /not a certificate/],
  ])('%s refuses %j', async (operation, request, message) => {
    const { bench } = await start([FAR]);
    await bench.ask('AdminAddSite', NEAR);
    expect((await bench.refusal(operation, request)).message).toMatch(message);
  });
});

describe('the installer of a rule', () => {
  const configure = allow(['s3:PutReplicationConfiguration', 's3:ListBucket']);
  const ALL = allow(['s3:*', 'kms:*']);
  const under = (Prefix) => ({ Filter: { Prefix } });
  const tagged = { Condition: { StringEquals: { 's3:ExistingObjectTag/class': 'open' } } };
  const notInA = { Condition: { StringNotLike: { 's3:prefix': 'a/*' } } };
  const KMS = {
    SourceSelectionCriteria: { SseKmsEncryptedObjects: { Status: 'Enabled' } },
    Destination: { Bucket: 'arn:aws:s3:::there', EncryptionConfiguration: { ReplicaKmsKeyID: 'alias/k' } },
  };
  const oneKey = `arn:aws:kms:${REGION}:${ACCOUNT}:key/1`;
  const byTag = "arn:aws:s3:::photos/${s3:ExistingObjectTag/scope, ''}*";
  const butSecret = { Resource: undefined, NotResource: 'arn:aws:s3:::photos/secret/*' };

  test.each([
    ['can read nothing', [], {}, 'AccessDenied'],
    ['cannot read old versions', [allow('s3:GetObject')], {}, 'AccessDenied'],
    ['can read the bucket', [allow('s3:Get*', OBJECTS)], {}, 'ok'],
    ['can read keys that a tag names', [allow('s3:Get*', byTag)], {}, 'AccessDenied'],
    ['can read a prefix only', [allow('s3:Get*', 'arn:aws:s3:::photos/a/*')], under('a'), 'AccessDenied'],
    ['can read the prefix', [allow('s3:Get*', 'arn:aws:s3:::photos/a/*')], under('a/b'), 'ok'],
    [
      'can read the key of that name',
      [allow('s3:Get*', 'arn:aws:s3:::photos/a')],
      under('a'),
      'AccessDenied',
    ],
    [
      'is denied a part',
      [ALL, deny('s3:GetObject', 'arn:aws:s3:::photos/*.key')],
      under('a/'),
      'AccessDenied',
    ],
    ['is denied another part', [ALL, deny('s3:*', 'arn:aws:s3:::photos/b/*')], under('a/'), 'ok'],
    ['can read all but a part', [allow('s3:Get*', '', butSecret)], {}, 'AccessDenied'],
    ['can read all but another part', [allow('s3:Get*', '', butSecret)], under('a/'), 'ok'],
    ['is denied all but a part', [ALL, deny('s3:Get*', '', butSecret)], under('s'), 'AccessDenied'],
    ['can read by tag', [allow('s3:Get*', '*', tagged)], {}, 'AccessDenied'],
    [
      'can read by the tag of the filter',
      [allow('s3:Get*', '*', tagged)],
      { Filter: { Tag: { Key: 'class', Value: 'open' } } },
      'ok',
    ],
    [
      'can read only the prefix that And overrides',
      [allow('s3:Get*', 'arn:aws:s3:::photos/a/*')],
      { Filter: { Prefix: 'a/', And: { Prefix: 'secret/' } } },
      'AccessDenied',
    ],
    [
      'can read only the tag that And overrides',
      [allow('s3:Get*', '*', tagged)],
      {
        Filter: { Tag: { Key: 'class', Value: 'open' }, And: { Tags: [{ Key: 'class', Value: 'secret' }] } },
      },
      'AccessDenied',
    ],
    ['names no bucket', [ALL], { Destination: { Bucket: 'arn:aws:s3:::-' } }, 'InvalidArgument'],
    ['is denied by tag', [ALL, deny('s3:Get*', '*', tagged)], {}, 'AccessDenied'],
    ['cannot read tags', [allow(['s3:GetObject', 's3:GetObjectVersion'])], {}, 'AccessDenied'],
    ['cannot list the prefix', [ALL, deny('s3:ListBucket', '*', notInA)], under('b/'), 'AccessDenied'],
    ['can list the prefix', [ALL, deny('s3:ListBucket', '*', notInA)], under('a/'), 'ok'],
    ['can decrypt', [ALL], KMS, 'ok'],
    ['cannot decrypt', [allow('s3:*')], KMS, 'AccessDenied'],
    ['can decrypt with one key', [allow('s3:*'), allow('kms:Decrypt', oneKey)], KMS, 'AccessDenied'],
    ['is denied one key', [ALL, deny('kms:*', oneKey)], KMS, 'AccessDenied'],
    [
      'is denied an alias',
      [
        ALL,
        deny('kms:*', '*', {
          Condition: { 'ForAnyValue:StringEquals': { 'kms:ResourceAliases': 'alias/k' } },
        }),
      ],
      KMS,
      'AccessDenied',
    ],
  ])('who %s', async (_name, statements, rule, expected) => {
    const { install, listed } = await start([{ name: 'far' }], { statements: [configure, ...statements] });
    expect(await install('photos', ruleTo('', rule), USER)).toBe(expected);
    expect((await listed())[0].accounts).toEqual(expected === 'ok' ? [ACCOUNT] : []);
  });

  test.each([
    [deny('s3:GetObject', 'arn:aws:s3:::photos/secret/*'), 'AccessDenied'],
    [deny('s3:*', OBJECTS, { Condition: { Bool: { 'aws:SecureTransport': 'false' } } }), 'ok'],
  ])('is bound by the bucket policy %j', async (statement, expected) => {
    const { bench, install } = await start([FAR]);
    await bench.ask('PutBucketPolicy', {
      Bucket: 'photos',
      Policy: policyOf([{ ...statement, Principal: '*' }]),
    });
    expect(await install('photos', ruleTo(''), { origin: { secure: true } })).toBe(expected);
  });

  test.each([
    [ACCOUNT, [], 'ok'],
    [OTHER_ACCOUNT, [], 'AccessDenied'],
    [ACCOUNT, [deny('iam:PassRole')], 'AccessDenied'],
  ])('names a role of %s with %j', async (account, statements, expected) => {
    const { install } = await start([FAR], { statements: [ALL, ...statements] });
    expect(await install('photos', ruleTo(''), USER, `arn:aws:iam::${account}:role/r`)).toBe(expected);
  });
});

describe('replica headers', () => {
  const AT = { Bucket: 'photos', Key: 'k' };
  const replica = (idMs = Date.now(), modifiedMs = Date.now()) => ({
    ...AT,
    ReplicaVersionId: composeVersionId(idMs, Buffer.alloc(16), undefined),
    ReplicaModified: new Date(modifiedMs).toISOString(),
  });
  const NAMED = ['s3:ReplicateObject', 's3:ReplicateDelete'];
  const granting = (Principal, ...actions) => [allow(actions, OBJECTS, { Principal })];

  test.each([
    ['an unrestricted key', {}, {}, 'ok'],
    ['a key with s3:*', USER, { statements: [allow('s3:*')] }, 'ok'],
    ['a key that only writes', USER, { statements: [allow(['s3:Put*', 's3:Delete*'])] }, 'AccessDenied'],
    [
      'an anonymous caller',
      { account: undefined },
      { policy: granting('*', 's3:*', ...NAMED) },
      'AccessDenied',
    ],
    [
      'another account with s3:*',
      OTHER_TENANT,
      { policy: granting({ AWS: OTHER_ACCOUNT }, 's3:*') },
      'AccessDenied',
    ],
    [
      'another account by name',
      OTHER_TENANT,
      { policy: granting({ AWS: OTHER_ACCOUNT }, 's3:*', ...NAMED) },
      'ok',
    ],
    ['an unrestricted key, strictly', {}, { explicitReplicaPermission: true }, 'AccessDenied'],
    [
      's3:*, strictly',
      USER,
      { statements: [allow('s3:*')], explicitReplicaPermission: true },
      'AccessDenied',
    ],
    [
      'a key by name, strictly',
      USER,
      { statements: [allow(['s3:*', ...NAMED])], explicitReplicaPermission: true },
      'ok',
    ],
  ])('from %s', async (_name, asked, { policy, ...options }, expected) => {
    const { bench, outcome } = await start([], options);
    if (policy) await bench.ask('PutBucketPolicy', { Bucket: 'photos', Policy: policyOf(policy) });
    await bench.ask('PutObject', AT, { body: 'x' });
    const change = { ...AT, Tagging: { TagSet: [] }, ReplicaModified: new Date().toISOString() };
    const outcomes = [
      await outcome('PutObjectTagging', change, asked),
      await outcome('PutObject', replica(), { ...asked, body: 'x' }),
      await outcome('DeleteObject', replica(Date.now() + 1000), asked),
    ];
    expect(outcomes).toEqual([expected, expected, expected]);
  });

  test('are not granted by an ACL', async () => {
    const { bench, outcome } = await start([]);
    const OwnershipControls = { Rules: [{ ObjectOwnership: 'ObjectWriter' }] };
    await bench.ask('PutBucketOwnershipControls', { Bucket: 'photos', OwnershipControls });
    await bench.ask('PutBucketAcl', { Bucket: 'photos', ACL: 'public-read-write' });
    expect(await outcome('PutObject', AT, { ...OTHER_TENANT, body: 'x' })).toBe('ok');
    expect(await outcome('PutObject', replica(), { ...OTHER_TENANT, body: 'x' })).toBe('AccessDenied');
  });

  test('may be old, but not far ahead of the clock', async () => {
    const { outcome } = await start([]);
    const [now, hour] = [Date.now(), 3_600_000];
    const put = (fields) => outcome('PutObject', fields, { body: 'x' });
    for (const fields of [replica(1, 1), replica(now + 60_000, now + 60_000)])
      expect(await put(fields)).toBe('ok');
    const overflowing = { ...replica(), ReplicaVersionId: '_'.repeat(32) };
    for (const fields of [replica(now + hour), replica(now, now + hour), replica(now, -1), overflowing])
      expect([await put(fields), await outcome('DeleteObject', fields)]).toEqual([
        'InvalidArgument',
        'InvalidArgument',
      ]);
    const change = { ...AT, Tagging: { TagSet: [] }, ReplicaModified: new Date(now + hour).toISOString() };
    expect(await outcome('PutObjectTagging', change)).toBe('InvalidArgument');
  });

  test('do not block a key that already has the highest possible id', async () => {
    // A service whose clock is far ahead stores the version, as an earlier release did.
    let nowMs = 2 ** 48;
    const { bench } = await start([], { nowMs: () => nowMs });
    await bench.ask('PutObject', { ...replica(), ReplicaVersionId: '_'.repeat(32) }, { body: 'stuck' });
    nowMs = Date.now();
    const { result: written } = await bench.ask('PutObject', AT, { body: 'new' });
    expect((await bench.ask('HeadObject', AT)).result.VersionId).toBe(written.VersionId);
    expect((await bench.ask('DeleteObject', AT)).result.DeleteMarker).toBe(true);
  });
});

test('a session installs a rule only if its role and its session policy both let it read everything', async () => {
  const everything = policyOf([allow('s3:*')]);
  const part = policyOf([
    allow(['s3:PutReplicationConfiguration', 's3:ListBucket']),
    allow('s3:Get*', 'arn:aws:s3:::photos/a/*'),
  ]);
  const installs = async (rolePolicy, policy) => {
    const role = { account: ACCOUNT, name: 'ci', policy: rolePolicy };
    const identityOf = () => roleIdentity(role, { name: 'ci', sessionName: 'ann', policy }, silentLogger);
    const { install } = await start([FAR], { sessions: { identityOf } });
    const passed = `arn:aws:iam::${ACCOUNT}:role/any`;
    const rules = [ruleTo('far'), ruleTo('far', { Filter: { Prefix: 'a/' } })];
    return Promise.all(rules.map((rule) => install('photos', rule, { sessionToken: 'token' }, passed)));
  };
  expect(await installs(everything, everything)).toEqual(['ok', 'ok']);
  expect(await installs(everything, part)).toEqual(['AccessDenied', 'ok']);
  expect(await installs(part, everything)).toEqual(['AccessDenied', 'ok']);
});

describe('the question whether a version is lost', () => {
  const ASK = allow('s3:GetBucketVersioning');

  test.each([
    ['only the bucket', [ASK], USER, 'AccessDenied'],
    ['other keys', [ASK, allow('s3:*', 'arn:aws:s3:::photos/own/*')], USER, 'AccessDenied'],
    ['another account', [], OTHER_TENANT, 'AccessDenied'],
    ['replicas of the key', [ASK, allow('s3:ReplicateObject', OBJECTS)], USER, 'ok'],
    ['reads of the key', [ASK, allow('s3:GetObject', OBJECTS)], USER, 'ok'],
  ])('with permissions for %s', async (_title, statements, caller, expected) => {
    const { outcome } = await start([], { statements });
    const request = { Bucket: 'photos', ReplicaLossOf: `current/${Buffer.from('k').toString('base64url')}` };
    expect(await outcome('GetBucketVersioning', request, caller)).toBe(expected);
  });
});

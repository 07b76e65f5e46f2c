// Tenant isolation: a second account tries every operation and every indirect path against the first one.
//
// The cases are generated from the operation declarations and their published examples. Each refusal has a
// positive control, in which the owner sends the same request, so that a malformed request cannot pass as a
// refusal. An operation or a member that cannot be generated fails the first two tests until it has a row.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get } from 'node:http';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { operations, subjectAtNode } from '../../../src/contracts/operations.ts';
import { TEST_REGION } from '../../support/cluster.ts';
import { caFileOf, httpText, outcomeOf, overHttp, overNats } from '../../support/tenants/callers.ts';
import { MEMBERS_WITHOUT_ROW, REFERENCES, referringMembers } from '../../support/tenants/references.ts';
import {
  LOGINS,
  SESSIONS_AND_LOGINS,
  sessionsAndLoginsOf,
} from '../../support/tenants/sessions-and-logins.ts';
import { scheduleOf, SNAPSHOT_REQUESTS } from '../../support/tenants/snapshot-requests.ts';
import {
  METRICS_TOKEN,
  OPERATOR,
  OWNER,
  OTHER_TENANT,
  TwoSites,
  WEBSITE_PORT,
} from '../../support/tenants/two-sites.ts';
import {
  BODY,
  BUCKET_OPERATIONS,
  createBucket,
  createVictim,
  exampleOf,
  installSetting,
  membersOf,
  OUTCOMES,
  replicationTo,
  requestOf,
  stateOf,
  withoutPosition,
} from '../../support/tenants/victim.ts';
import { until } from '../../support/until.ts';
import { BOUNDARY, formBody, signedFields } from '../../support/upload-form.ts';

jest.setTimeout(90_000);

const TRANSPORTS = ['http', 'nats'];
const TENANT_TRANSPORTS = [...TRANSPORTS, ...SESSIONS_AND_LOGINS];
const ADMIN_OPERATIONS = Object.values(operations).filter(({ subject }) => subject.startsWith('s3.admin.'));
/** They name no bucket. test/integration/features/sts/ has the callers of other accounts. */
const OF_STS = Object.keys(operations).filter((name) => operations[name].action?.startsWith('sts:'));
/** They name no bucket either. user-keys.test.ts and iam.test.ts have the callers of other accounts. */
const OF_IAM = Object.keys(operations).filter((name) => operations[name].action?.startsWith('iam:'));
/** Operations without a bucket or without a route. Each has a test of its own below. */
const TESTED_BY_NAME = ['ListBuckets', 'ListBucketUsage', 'OptionsObject', 'ResolveWebsite'];

/** Anonymous by design; test/cluster/console/sign-in-api.test.ts covers them. */
const SIGN_IN = ['ListSignInProviders', 'StartSignIn', 'FinishSignIn'];

const WITHOUT_FIELDS = `AdminAcknowledgeLostEvents AdminClock AdminClusterLeases AdminDisks AdminErasure
  AdminFinalizeUpgrade AdminMaintenance AdminMetadata AdminRestart AdminStorageClasses`;

/** A request for each admin operation that changes something. The others are sent their published example. */
const ADMIN_REQUESTS = {
  ...Object.fromEntries(WITHOUT_FIELDS.split(/\s+/).map((name) => [name, () => ({})])),
  AdminCreateAccount: ({ site }) => ({ name: site.toLowerCase() }),
  AdminDeleteAccount: ({ created }) => ({ account: created.account }),
  AdminAddUser: ({ site }) => userRequest(`${site}-more`),
  AdminImportUser: ({ site }) => ({ ...exampleOf(operations.AdminImportUser), access_key_id: site }),
  AdminRemoveUser: ({ site }) => ({ account: OWNER.accountId, name: site }),
  AdminAddSite: ({ site }) => siteRequest(`${site}-more`),
  AdminCreateKey: () => ({ account: OWNER.accountId }),
  AdminKms: ({ kmsKey }) => ({ action: 'rotate', key: kmsKey.arn }),
  AdminKmsUse: ({ kmsKey }) => ({ key: kmsKey.arn }),
  AdminLimitKey: ({ accessKeyId }) => ({ access_key_id: accessKeyId, expires: '2099-01-01T00:00:00Z' }),
  AdminConvertBucket: ({ Bucket }) => ({ bucket: Bucket }),
  AdminDiscardLost: ({ Bucket }) => ({ bucket: Bucket }),
  AdminRecovery: () => ({ action: 'accept' }),
  AdminListLost: ({ Bucket }) => ({ bucket: Bucket }),
  AdminChangeSetting: () => ({ key: 'scrub.period_days' }),
  AdminFastReads: ({ Bucket }) => ({ bucket: Bucket, rules: [{ keys: '*', full_copy: true }] }),
  AdminCreateJoinToken: () => exampleOf(operations.AdminCreateJoinToken),
  AdminRevokeJoinToken: () => exampleOf(operations.AdminRevokeJoinToken),
  AdminMembership: () => ({ count: true }),
  AdminRemoveSite: ({ site }) => ({ name: site }),
  AdminReplication: () => ({ action: 'resume' }),
  AdminReplicationList: ({ Bucket }) => ({ bucket: Bucket }),
  AdminReplicationRetry: ({ Bucket }) => ({ bucket: Bucket }),
  AdminRevokeKey: ({ accessKeyId }) => ({ access_key_id: accessKeyId }),
  AdminSnapshots: ({ Bucket }) => ({ CreateSnapshot: { Buckets: [Bucket] } }),
  AdminSetQuota: ({ Bucket }) => ({ bucket: Bucket, quota_bytes: 1_000_000 }),
  AdminSetRateLimit: ({ Bucket }) => ({ bucket: Bucket, requests_per_second: 100_000 }),
  AdminSetSite: ({ site }) => ({ name: site, accounts: ['*'] }),
  AdminAddOidcProvider: ({ site }) => providerRequest(`${site}-more`),
  AdminSetOidcProvider: ({ site }) => ({ ...providerNamed(site), audiences: ['another'] }),
  AdminTestOidcProvider: ({ site }) => providerNamed(site),
  AdminRemoveOidcProvider: ({ site }) => providerNamed(site),
  AdminAddWebhook: ({ site }) => webhookRequest(`${site}-more`),
  AdminSetWebhook: ({ site }) => ({ name: site, accounts: ['*'] }),
  AdminTestWebhook: ({ site }) => ({ name: site }),
  AdminDiscardWebhookEvents: ({ site }) => ({ name: site }),
  AdminRemoveWebhook: ({ site }) => ({ name: site }),
  AdminCreateRole: ({ site }) => roleRequest(`${site}-more`),
  AdminSetRole: ({ site }) => ({ ...roleRequest(site), trust: { accounts: [OTHER_TENANT.accountId] } }),
  AdminRevokeRoleSessions: ({ site }) => ({ account: OWNER.accountId, name: site }),
  AdminDeleteRole: ({ site }) => ({ account: OWNER.accountId, name: site }),
  AdminRevokeSession: () => exampleOf(operations.AdminRevokeSession),
};

const sites = new TwoSites();
let clientConnection;
let owner;
let otherTenant;
let anonymous;
let operator;
let kmsKey;
/** For the cases in which not even the owner changes the object or the upload. */
let sharedVictim;

const newVictim = () => createVictim(owner.nats, kmsKey);

const roleRequest = (name) => ({
  account: OWNER.accountId,
  name,
  buckets: ['*'],
  trust: { accounts: [OWNER.accountId] },
});
const userRequest = (name) => ({ account: OWNER.accountId, name, buckets: [sharedVictim.Bucket] });
const providerNamed = (name) => ({ account: OWNER.accountId, issuer: `${sites.remote.endpoint(1)}/${name}` });
const providerRequest = (name) => ({ ...providerNamed(name), audiences: ['predastore'] });

const webhookRequest = (name) => ({ name, url: sites.remote.endpoint(1), accounts: [OWNER.accountId] });

/** The remote cluster as a site that signs with the foreign tenant's key. */
const siteRequest = (name, accounts = [OTHER_TENANT.accountId]) => ({
  name,
  endpoint: sites.remote.endpoint(1),
  ca: readFileSync(caFileOf(sites.remote), 'utf8'),
  access_key_id: OTHER_TENANT.accessKeyId,
  secret_access_key: OTHER_TENANT.secretAccessKey,
  accounts,
});

/** Runs `attempt(transport)` on every transport, and expects the same outcome from all. */
async function expectEverywhere(attempt, outcome, transports = TENANT_TRANSPORTS) {
  for (const transport of transports)
    expect([transport, await outcomeOf(attempt(transport))]).toEqual([transport, outcome]);
}

beforeAll(async () => {
  await sites.start();
  clientConnection = await sites.connect('client');
  const callers = (keys, connection = clientConnection) => ({
    http: overHttp(sites.home, keys),
    nats: overNats(connection, keys),
  });
  [owner, otherTenant, anonymous] = [callers(OWNER), callers(OTHER_TENANT), callers(undefined)];
  Object.assign(owner, await sessionsAndLoginsOf(sites, OWNER));
  Object.assign(otherTenant, await sessionsAndLoginsOf(sites, OTHER_TENANT));
  // A session or a login always requires a key.
  Object.assign(anonymous, { session: anonymous.http, keyLogin: anonymous.nats });
  operator = callers(OPERATOR, await sites.connect('operator'));
  const creation = { action: 'create', account: OWNER.accountId, alias: 'reports' };
  [kmsKey] = (await operator.nats('AdminKms', creation)).keys;
  await operator.nats('AdminAddSite', siteRequest('common', ['*']));
  sharedVictim = await newVictim();
}, 120_000);
afterAll(() => sites.close(), 60_000);

test('every operation is generated or has a test of its own', () => {
  const admin = ADMIN_OPERATIONS.filter(({ name, readOnly }) => readOnly || name in ADMIN_REQUESTS);
  expect(
    [
      ...[...BUCKET_OPERATIONS, ...admin].map(({ name }) => name),
      ...TESTED_BY_NAME,
      // test/unit/s3/service/denied-actions.test.ts asks as another tenant, and anonymously.
      'ListDeniedActions',
      // test/integration/s3/gateway/other-services.test.ts sends them as another tenant.
      ...['TagResource', 'UntagResource'],
      ...SIGN_IN,
      ...OF_STS,
      ...OF_IAM,
      ...Object.keys(SNAPSHOT_REQUESTS),
    ].sort(),
  ).toEqual(Object.keys(operations).sort());
});

test('every request member that can name the resource of another account has a row', () => {
  const covered = [...REFERENCES.flatMap(({ members }) => members), ...Object.keys(MEMBERS_WITHOUT_ROW)];
  expect([...new Set(covered)].sort()).toEqual(referringMembers());
});

describe('a foreign tenant and an anonymous client are refused', () => {
  const cases = BUCKET_OPERATIONS.flatMap((operation) => [
    [operation.name, operation, false],
    ...('VersionId' in membersOf(operation) ? [[`${operation.name} of a version`, operation, true]] : []),
  ]);

  test.each(cases)('%s', async (_title, operation, namesVersion) => {
    const { name, readOnly, aliases } = operation;
    const expected = { otherTenant: 'AccessDenied', owner: 'ok', ...OUTCOMES[name] };
    const prepare = async () => {
      const victim = readOnly ? sharedVictim : await newVictim();
      await installSetting(owner.nats, operation, victim);
      const version = namesVersion && { VersionId: victim.VersionId };
      return { victim, request: { ...requestOf(operation, victim), ...version } };
    };
    const { victim, request } = await prepare();
    const before = readOnly ? undefined : await stateOf(owner.nats, victim, operation);

    await expectEverywhere((transport) => otherTenant[transport](name, request), expected.otherTenant);
    await expectEverywhere((transport) => anonymous[transport](name, request), 'AccessDenied', TRANSPORTS);
    for (const alias of aliases)
      expect(await outcomeOf(otherTenant.nats(name, request, alias))).toBe(expected.otherTenant);
    if (!readOnly) expect(await stateOf(owner.nats, victim, operation)).toEqual(before);

    // The first control may use up its victim, so the second one gets a duplicate. Duplicates take time, so
    // sessions and logins have their controls for writes only in the tests below.
    const twin = (await prepare()).request;
    const control = (transport) => owner[transport](name, transport === 'http' ? request : twin);
    await expectEverywhere(control, expected.owner, readOnly ? TENANT_TRANSPORTS : TRANSPORTS);
  });
});

describe('tenants are refused the admin operation', () => {
  const adminState = () =>
    Promise.all([
      operator.nats('AdminListKeys', {}),
      operator.nats('AdminKms', {}),
      operator.nats('AdminRateLimits', {}),
      // The rest of this reply says how far the dispatcher has read the metadata.
      operator.nats('AdminListWebhooks', {}).then(({ webhooks }) => webhooks),
      operator.nats('AdminListOidcProviders', {}),
      operator.nats('AdminListSites', {}),
      operator.nats('AdminListRoles', {}),
      owner.nats('ListBucketUsage', { BucketName: sharedVictim.Bucket }),
    ]);

  /** Creates the site, provider, webhook, role, user or account that the admin operation acts on. */
  async function createTargetOf(name, id) {
    if (name.includes('Site')) await operator.nats('AdminAddSite', siteRequest(id));
    if (name.includes('Oidc')) await operator.nats('AdminAddOidcProvider', providerRequest(id));
    if (name.includes('Webhook')) await operator.nats('AdminAddWebhook', webhookRequest(id));
    if (name.includes('Role')) await operator.nats('AdminCreateRole', roleRequest(id));
    if (name === 'AdminRemoveUser') await operator.nats('AdminAddUser', userRequest(id));
    if (name === 'AdminDeleteAccount') return operator.nats('AdminCreateAccount', { name: id.toLowerCase() });
  }

  test.each(ADMIN_OPERATIONS.map((operation) => [operation.name, operation]))(
    '%s',
    async (name, operation) => {
      for (const transport of TRANSPORTS) {
        const key = await operator.nats('AdminCreateKey', { account: OWNER.accountId });
        const site = `${name}-${transport}`;
        const fresh = { accessKeyId: key.access_key_id, site, created: await createTargetOf(name, site) };
        const request = ADMIN_REQUESTS[name]?.({ ...sharedVictim, ...fresh }) ?? exampleOf(operation);
        const before = await adminState();

        // Over NATS the server refuses the subject to a client key, no matter which key signs the request.
        const refusal = transport === 'http' ? 'AccessDenied' : 'PermissionsViolation';
        const subjects = transport === 'http' ? [] : [subjectAtNode(operation, 1), ...operation.aliases];
        for (const caller of [otherTenant, owner, anonymous]) {
          for (const subject of [operation.subject, ...subjects])
            expect([subject, await outcomeOf(caller[transport](name, request, subject))]).toEqual([
              subject,
              refusal,
            ]);
        }
        for (const caller of [otherTenant, owner])
          await expectEverywhere(
            (way) => caller[way](name, request),
            refusal,
            transport === 'http' ? ['session'] : LOGINS,
          );
        expect(await adminState()).toEqual(before);

        // An operator without the cluster key is authorized, but cannot create a join token.
        const allowed = name === 'AdminCreateJoinToken' ? 'InvalidRequest' : 'ok';
        expect(await outcomeOf(operator[transport](name, request))).toBe(allowed);
      }
    },
  );
});

describe("a tenant's request in its own bucket cannot reach", () => {
  test.each(REFERENCES.map((row) => [row.title, row]))(
    '%s',
    async (_title, { attempt, refusal, members }) => {
      const victim = await newVictim();
      const versions = () =>
        owner.nats('ListObjectVersions', { Bucket: victim.Bucket }).then(withoutPosition);
      const parts = () => owner.nats('ListParts', requestOf(operations.ListParts, victim));
      const before = [await versions(), await parts()];
      const own = await createBucket(otherTenant.nats, 'outsider');
      await expectEverywhere((transport) => attempt(otherTenant[transport], own, victim), refusal);
      expect([await versions(), await parts()]).toEqual(before);

      // The first control may end the upload.
      await expectEverywhere(async (transport) => {
        const target = transport !== 'http' && members.includes('UploadId') ? await newVictim() : victim;
        return attempt(owner[transport], target.Bucket, target);
      }, 'ok');
    },
  );
});

const allowOtherTenant = (Bucket, Action) => {
  const Resource = [`arn:aws:s3:::${Bucket}`, `arn:aws:s3:::${Bucket}/*`];
  const Statement = [{ Effect: 'Allow', Principal: { AWS: OTHER_TENANT.accountId }, Action, Resource }];
  return owner.nats('PutBucketPolicy', {
    Bucket,
    Policy: JSON.stringify({ Version: '2012-10-17', Statement }),
  });
};

describe('a tenant that may write into a bucket still needs a permission of its own for replica headers in', () => {
  const replicating = BUCKET_OPERATIONS.filter((operation) => 'ReplicaModified' in membersOf(operation));

  test.each(replicating.map((operation) => [operation.name, operation]))('%s', async (name, operation) => {
    const attempt = async (transport, actions) => {
      const victim = await newVictim();
      await allowOtherTenant(victim.Bucket, actions);
      const version = 'ReplicaVersionId' in membersOf(operation) && {
        ReplicaVersionId: sharedVictim.VersionId,
      };
      const replica = { ReplicaModified: new Date().toISOString(), ...version };
      return otherTenant[transport](name, { ...requestOf(operation, victim), ...replica });
    };
    await expectEverywhere((transport) => attempt(transport, ['s3:*']), 'AccessDenied');
    await expectEverywhere((transport) => attempt(transport, ['s3:*', 's3:Replicate*']), 'ok');
  });
});

test("a site that a tenant may use does not let it into another account's bucket there", async () => {
  const [ownerThere, otherTenantThere] = [OWNER, OTHER_TENANT].map((keys) => overHttp(sites.remote, keys));
  const Key = 'shared/report';
  const foreign = await createBucket(ownerThere, 'victim');
  await ownerThere('PutObject', { Bucket: foreign, Key, Body: BODY });
  const replicateInto = async (destination) => {
    const Bucket = await createBucket(otherTenant.nats, 'outsider');
    await otherTenant.nats('PutBucketReplication', { Bucket, ...replicationTo('common', destination) });
    await otherTenant.nats('PutObject', { Bucket, Key, Body: Buffer.from('overwritten') });
    return Bucket;
  };
  const own = await createBucket(otherTenantThere, 'outsider');
  const [refused, accepted] = [await replicateInto(foreign), await replicateInto(own)];
  const problems = async () =>
    JSON.stringify(await operator.nats('AdminReplicationList', { bucket: refused }));
  await until(async () => (await problems()).includes('AccessDenied'));
  await until(
    async () =>
      (await otherTenant.nats('HeadObject', { Bucket: accepted, Key })).ReplicationStatus === 'COMPLETED',
  );
  expect((await ownerThere('GetObject', { Bucket: foreign, Key })).Body).toEqual(BODY);
});

describe.each([...TRANSPORTS, 'session', 'keyLogin'])('over %s', (transport) => {
  test('ListBuckets shows the buckets of the caller only', async () => {
    const listed = async (caller, request) => JSON.stringify(await caller[transport]('ListBuckets', request));
    const named = { OwnerAccountId: OWNER.accountId };
    expect(await listed(otherTenant, {})).not.toContain(`"${sharedVictim.Bucket}"`);
    expect(await outcomeOf(listed(otherTenant, named))).toBe('AccessDenied');
    expect(await outcomeOf(listed(anonymous, {}))).toBe('AccessDenied');
    expect(await listed(owner, named)).toContain(`"${sharedVictim.Bucket}"`);
  });

  test('ListBucketUsage leaves out foreign buckets, even those that the caller may list', async () => {
    const { Bucket } = await newVictim();
    await allowOtherTenant(Bucket, 's3:*');
    const usage = async (caller) =>
      JSON.stringify(await caller[transport]('ListBucketUsage', { BucketName: Bucket }));
    expect(await usage(otherTenant)).not.toContain(Bucket);
    expect(await outcomeOf(usage(anonymous))).toBe('AccessDenied');
    expect(await usage(owner)).toContain(Bucket);
  });

  test.each(Object.keys(SNAPSHOT_REQUESTS))(
    '%s is for the owner, whatever the bucket policy grants',
    async (name) => {
      const { request, otherTenant: outcome } = SNAPSHOT_REQUESTS[name];
      const Bucket = await createBucket(owner.nats, 'victim');
      await allowOtherTenant(Bucket, ['s3:*', 's3:Snapshot*']);
      const { Number: number } = await owner.nats('CreateSnapshot', { Buckets: [Bucket], Name: Bucket });
      await owner.nats('PutSnapshotSchedule', scheduleOf(Bucket));
      for (const Snapshot of [String(number), Bucket]) {
        expect(await outcomeOf(otherTenant[transport](name, request({ Bucket, Snapshot })))).toBe(outcome);
        expect(await outcomeOf(anonymous[transport](name, request({ Bucket, Snapshot })))).toBe(
          'AccessDenied',
        );
      }
      expect(await otherTenant[transport]('ListSnapshots', {})).toEqual({ Snapshots: [] });
      expect(await otherTenant[transport]('ListSnapshotSchedules', {})).toEqual({ Schedules: [] });
      expect(await outcomeOf(owner[transport](name, request({ Bucket, Snapshot: Bucket })))).toBe('ok');
    },
  );

  test("access to a bucket does not include the owner's KMS key", async () => {
    const { Bucket, Key } = await newVictim();
    await allowOtherTenant(Bucket, 's3:*');
    const encryption = { ServerSideEncryption: 'aws:kms', SSEKMSKeyId: kmsKey.arn };
    await owner.nats('PutObject', { Bucket, Key: 'sealed', Body: BODY, ...encryption });
    const own = await createBucket(otherTenant.nats, 'outsider');
    const reads = (key) => [
      outcomeOf(otherTenant[transport]('GetObject', { Bucket, Key: key })),
      outcomeOf(otherTenant[transport]('CopyObject', { Bucket: own, Key, CopySource: `${Bucket}/${key}` })),
    ];
    expect(await Promise.all(reads('sealed'))).toEqual(['AccessDenied', 'AccessDenied']);
    expect(await Promise.all(reads(Key))).toEqual(['ok', 'ok']);
  });

  test("refused requests do not use up the rate limit of the owner's bucket", async () => {
    const { Bucket, Key } = await newVictim();
    await operator.nats('AdminSetRateLimit', { bucket: Bucket, requests_per_second: 2 });
    const burst = async (caller) => {
      const replies = Array.from({ length: 20 }, () => caller[transport]('GetObject', { Bucket, Key }));
      return new Set(await Promise.all(replies.map(outcomeOf)));
    };
    for (const caller of [otherTenant, anonymous])
      expect(await burst(caller)).toEqual(new Set(['AccessDenied']));
    expect(await burst(owner)).toEqual(new Set(['ok', 'SlowDown']));
  });

  test('a bucket name that another account has taken over keeps nothing of the old bucket', async () => {
    const victim = await newVictim();
    const { Bucket, Key, VersionId, UploadId } = victim;
    const settings = BUCKET_OPERATIONS.filter(({ http }) => http.startsWith('GET bucket?'));
    for (const operation of settings) await installSetting(owner.nats, operation, victim);
    await operator.nats('AdminSetQuota', { bucket: Bucket, quota_bytes: 1 });
    await owner.nats('DeleteObject', { Bucket, Key, VersionId });
    await owner.nats('DeleteBucket', { Bucket });

    await otherTenant[transport]('CreateBucket', { Bucket });
    const unused = `${Bucket}-unused`;
    await otherTenant[transport]('CreateBucket', { Bucket: unused });
    const asOtherTenant = (name, request) =>
      otherTenant.nats(name, { ...request, ExpectedBucketOwner: undefined });
    const state = async (name) =>
      JSON.stringify(await stateOf(asOtherTenant, { ...victim, Bucket: name })).replaceAll(name, '');
    expect(await state(Bucket)).toBe(await state(unused));
    await otherTenant[transport]('PutObject', { Bucket, Key, Body: BODY });
    expect(await outcomeOf(owner[transport]('GetObject', { Bucket, Key }))).toBe('AccessDenied');
    const part = { Bucket, Key, UploadId, PartNumber: 2, Body: BODY };
    expect(await outcomeOf(owner[transport]('UploadPart', part))).toBe('AccessDenied');
  });
});

test('headers do not make a NATS request that of another account', async () => {
  const { Bucket, Key } = sharedVictim;
  const read = (keys) =>
    overNats(clientConnection, keys, { 'X-Account-ID': OWNER.accountId })('GetObject', { Bucket, Key });
  expect(await outcomeOf(read(undefined))).toBe('AccessDenied');
  expect(await outcomeOf(read(OTHER_TENANT))).toBe('AccessDenied');
  expect((await read(OWNER)).Body).toEqual(BODY);
});

test("an idempotency key does not replay another account's reply", async () => {
  const request = { Bucket: await createBucket(owner.nats, 'victim'), Key: 'once', Body: BODY };
  const put = (keys) =>
    overNats(clientConnection, keys, { 'Spinifex-Idempotency-Key': 'k' })('PutObject', request);
  const first = await put(OWNER);
  expect(await outcomeOf(put(OTHER_TENANT))).toBe('AccessDenied');
  expect(await put(OWNER)).toEqual(first);
});

test('a browser form that another account has signed is refused', async () => {
  const Bucket = await createBucket(owner.nats, 'victim');
  const post = ({ accessKeyId: accessKey, secretAccessKey: secret }) =>
    httpText(sites.home, undefined, {
      method: 'POST',
      path: `/${Bucket}`,
      headers: { 'content-type': `multipart/form-data; boundary=${BOUNDARY}` },
      body: formBody(signedFields({ accessKey, secret, region: TEST_REGION, bucket: Bucket }), {
        bytes: BODY,
      }),
    });
  expect([await outcomeOf(post(OTHER_TENANT)), await outcomeOf(post(OWNER))]).toEqual(['AccessDenied', 'ok']);
});

test('OptionsObject needs no account, and tells only origins that the owner allows', async () => {
  const victim = await newVictim();
  await installSetting(owner.nats, operations.GetBucketCors, victim);
  const preflight = (Origin) =>
    otherTenant.nats('OptionsObject', { Bucket: victim.Bucket, Origin, RequestMethod: 'GET' });
  expect(await outcomeOf(preflight('https://outsider.example'))).toBe('AccessForbidden');
  expect(await outcomeOf(preflight('https://example.org'))).toBe('ok');
});

test('a website serves only what the owner made public, and ResolveWebsite is for gateways', async () => {
  const victim = await newVictim();
  const { Bucket, Key } = victim;
  await installSetting(owner.nats, operations.GetBucketWebsite, victim);
  const visit = async () => {
    const { hostname } = new URL(sites.home.endpoint(1));
    const options = {
      hostname,
      port: WEBSITE_PORT,
      path: `/${Key}`,
      headers: { host: Bucket },
      agent: false,
    };
    const [response] = await once(get(options), 'response');
    return [response.statusCode, (await text(response)).includes(String(BODY))];
  };
  expect(await visit()).toEqual([403, false]);
  expect(await outcomeOf(otherTenant.nats('ResolveWebsite', { Bucket }))).toBe('AccessDenied');
  const Statement = [
    { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: `arn:aws:s3:::${Bucket}/*` },
  ];
  await owner.nats('PutBucketPolicy', { Bucket, Policy: JSON.stringify({ Statement }) });
  expect(await visit()).toEqual([200, true]);
});

test("a notification target neither receives nor forges the events of another account's bucket", async () => {
  const { Bucket, Key } = await newVictim();
  const own = await createBucket(otherTenant.nats, 'outsider');
  const subjects = [];
  const subscription = clientConnection.subscribe('s3.events.>', {
    callback: (_error, { subject }) => void subjects.push(subject),
  });
  const TopicArn = `arn:predastore:nats:${TEST_REGION}:${OWNER.accountId}:${Bucket}`;
  const NotificationConfiguration = { TopicConfigurations: [{ TopicArn, Events: ['s3:ObjectCreated:*'] }] };
  await otherTenant.http('PutBucketNotificationConfiguration', { Bucket: own, NotificationConfiguration });
  // Events leave in commit order, so one for the first write would precede that for the second.
  await owner.http('PutObject', { Bucket, Key, Body: BODY });
  await otherTenant.http('PutObject', { Bucket: own, Key, Body: BODY });
  await until(async () => subjects.length > 0);
  subscription.unsubscribe();
  expect(subjects).toEqual([`s3.events.${own}.created`]);
  const forged = otherTenant.nats('HeadBucket', {}, `s3.events.${Bucket}.created`);
  expect(await outcomeOf(forged)).toBe('PermissionsViolation');
});

test('metrics name buckets and accounts only to a client that has the token', async () => {
  const metrics = (keys, headers) => httpText(sites.home, keys, { path: '/-/metrics', headers });
  const withToken = () => metrics(undefined, { authorization: `Bearer ${METRICS_TOKEN}` });
  await until(async () => (await withToken()).includes(`"${sharedVictim.Bucket}"`));
  for (const keys of [undefined, OTHER_TENANT]) {
    const page = await metrics(keys, {}).catch((error) => error.message);
    expect(page).not.toMatch(new RegExp(`victim|"${OWNER.accountId}"|${OWNER.accessKeyId}|${kmsKey.key_id}`));
  }
});

// This test comes last, because it restarts the node: a node delivers its access logs when it stops.
test('access logs do not follow the name of their target to another account', async () => {
  const logInto = async (TargetBucket) => {
    const Bucket = await createBucket(owner.http, 'victim');
    await owner.http('CreateBucket', { Bucket: TargetBucket });
    const BucketLoggingStatus = { LoggingEnabled: { TargetBucket, TargetPrefix: '' } };
    await owner.http('PutBucketLogging', { Bucket, BucketLoggingStatus });
    await owner.http('PutObject', { Bucket, Key: 'report', Body: BODY });
  };
  for (const target of ['logs-kept', 'logs-lost']) await logInto(target);
  await owner.http('DeleteBucket', { Bucket: 'logs-lost' });
  await otherTenant.http('CreateBucket', { Bucket: 'logs-lost' });
  const Statement = [
    { Effect: 'Allow', Principal: '*', Action: 's3:*', Resource: 'arn:aws:s3:::logs-lost/*' },
  ];
  await otherTenant.http('PutBucketPolicy', { Bucket: 'logs-lost', Policy: JSON.stringify({ Statement }) });
  await sites.home.stop(1);
  await sites.home.restart(1);
  expect(await owner.http('ListObjectsV2', { Bucket: 'logs-kept' })).toMatchObject({ KeyCount: 1 });
  expect(await otherTenant.http('ListObjectsV2', { Bucket: 'logs-lost' })).toMatchObject({ KeyCount: 0 });
}, 120_000);

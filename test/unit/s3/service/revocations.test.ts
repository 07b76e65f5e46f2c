// A revocation always works: no lack of room and no load refuses it, and a node that cannot learn of it does
// not serve the admin API to a key that it may have ended.

import { silentLogger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import { selectAction } from '../../../../src/contracts/admin-actions.ts';
import { operationNames, operations } from '../../../../src/contracts/operations.ts';
import { MetadataCapacity } from '../../../../src/metadata/log/metadata-capacity.ts';
import { MetadataLog } from '../../../../src/metadata/log/metadata-log.ts';
import { Admission } from '../../../../src/net/admission/admission.ts';
import { permitFor } from '../../../../src/net/bus/rpc/operation-parts.ts';
import { GatewayLimit } from '../../../../src/s3/rate-limits/gateway-limit.ts';
import { RateLimiter } from '../../../../src/s3/rate-limits/rate-limiter.ts';
import { fencedOperations } from '../../../../src/s3/service/fenced-operations.ts';
import { IdempotencyStore } from '../../../../src/s3/service/idempotency/idempotency-store.ts';
import { requestPipeline } from '../../../../src/s3/service/pipeline.ts';
import { ACCOUNT, OTHER_ACCOUNT, outcomeOf, ServiceBench } from '../../../support/service-bench.ts';
import { TestClock } from '../../../support/test-clock.ts';

const names = (text) => text.trim().split(/\s+/);

const WITHDRAWING = names(`
  AdminAddUser AdminDeleteAccount AdminDeleteRole AdminImportUser AdminKms AdminLimitKey
  AdminRemoveOidcProvider AdminRemoveSite AdminRemoveUser AdminRemoveWebhook AdminRevokeJoinToken
  AdminRevokeKey AdminRevokeRoleSessions AdminRevokeSession AdminSetOidcProvider AdminSetRole
  DeleteAccessKey DeleteBucketCors DeleteBucketPolicy DeleteBucketReplication DeleteBucketWebsite
  DeleteOpenIDConnectProvider DeleteRole DeleteRolePolicy DeleteUser DeleteUserPolicy PutBucketAcl
  PutBucketOwnershipControls PutBucketPolicy PutObjectAcl PutPublicAccessBlock PutRolePolicy PutUserPolicy
  RemoveClientIDFromOpenIDConnectProvider TagRole TagUser UntagRole UntagUser UpdateAccessKey
  UpdateAssumeRolePolicy UpdateOpenIDConnectProviderThumbprint UpdateRole
`);

const OTHER_CHANGES = names(`
  AbortMultipartUpload AddClientIDToOpenIDConnectProvider AdminAddOidcProvider AdminAddSite AdminAddWebhook
  AdminAcknowledgeLostEvents AdminChangeSetting AdminClock AdminClusterLeases AdminConvertBucket AdminCreateAccount
  AdminCreateJoinToken AdminCreateKey AdminCreateRole AdminDiscardLost AdminDiscardWebhookEvents AdminDisks
  AdminErasure AdminFastReads AdminFinalizeUpgrade AdminMaintenance AdminMembership AdminMetadata
  AdminRecovery AdminReplication AdminReplicationRetry AdminRestart AdminSetQuota AdminSetRateLimit
  AdminSetSite AdminSetWebhook AdminSnapshots AdminStorageClasses AdminTestOidcProvider AdminTestWebhook
  CompleteMultipartUpload CopyObject CreateAccessKey CreateBucket CreateMultipartUpload
  CreateOpenIDConnectProvider CreateRole CreateSnapshot CreateUser DeleteBucket DeleteBucketEncryption
  DeleteBucketLifecycle DeleteBucketOwnershipControls DeleteBucketTagging DeleteObject DeleteObjectTagging
  DeleteObjects DeletePublicAccessBlock DeleteSnapshot DeleteSnapshotSchedule FinishSignIn ForkBucket
  LockSnapshot PutBucketAccelerateConfiguration PutBucketCors PutBucketEncryption
  PutBucketLifecycleConfiguration PutBucketLogging PutBucketNotificationConfiguration PutBucketReplication
  PutBucketRequestPayment PutBucketTagging PutBucketVersioning PutBucketWebsite PutObject PutObjectLegalHold
  PutObjectLockConfiguration PutObjectRetention PutObjectTagging PutSnapshotSchedule RenameObject
  RestoreSnapshot StartSignIn TagOpenIDConnectProvider TagResource UntagOpenIDConnectProvider UntagResource
  UpdateObjectEncryption UpdateRoleDescription UploadPart UploadPartCopy
`);

const OPERATOR = '000000000000';
const MIB = 1024 ** 2;
const arnOf = (account, key) => `arn:aws:iam::${account}:user/${key}`;
const owner = (accountId) => ({ accountId });
const LIMITED = { accountId: ACCOUNT, principalArn: arnOf(ACCOUNT, 'limited') };
const isAdmin = (name) => operations[name].subject.startsWith('s3.admin.');
/** The operations in which the request decides whether access can be withdrawn. */
const MIXED = {
  AdminAddUser: { withdrawing: [{ update: true }], other: [{}, { update: false }, { new_key: true }] },
  AdminImportUser: { withdrawing: [{}, { user: {} }], other: [{ dry_run: true }] },
  AdminKms: {
    withdrawing: names('disable delete restore').map((action) => ({ action })),
    other: [{}, ...names('create rotate enable').map((action) => ({ action }))],
  },
};
const callOf = (operation, context, parameters = MIXED[operation]?.withdrawing[0] ?? {}) => ({
  operation,
  context,
  parameters,
});
const callerOf = (name) => (isAdmin(name) ? {} : owner(ACCOUNT));
const refusal = (code) => () => Promise.reject(new PredastoreError(code, 'planted'));

/** Every operation runs `handler` inside the named stages of the pipeline. */
function tableOf(stages, handler, own, parts = {}) {
  const table = Object.fromEntries(operationNames.map((name) => [name, handler]));
  return requestPipeline({ ...new ServiceBench().parts, ...parts }, own)
    .filter(([name]) => stages.includes(name))
    .reduceRight((inner, [, wrap]) => wrap(inner), table);
}

/** Those of the operations for which `ask` ends otherwise than with `expected`. */
async function exceptions(operationList, expected, ask) {
  const found = [];
  for (const name of operationList)
    if ((await outcomeOf(Promise.resolve(name).then(ask))) !== expected) found.push(name);
  return found;
}

/** Each operation deletes a key, and then rewrites a bucket and a role. */
function storeBench(recordBytes = 100) {
  const runtime = { clock: new TestClock(), logger: silentLogger, metrics: noMetrics, random: systemRandom };
  let reading;
  const room = new MetadataCapacity({ ...runtime, read: async () => [reading] });
  const stream = { sequence: 0, bytes: 0 };
  const append = async ({ payload }) => {
    stream.bytes += payload.length;
    return { kind: 'stored', sequence: (stream.sequence += 1) };
  };
  const trust = { throwIfFenced: () => undefined, applied: 0, check: async () => undefined };
  const log = new MetadataLog({ ...runtime, room, trust, client: { append } });
  const commit = (subject, record) => log.commit({ subject: `$KV.s3.${subject}`, record, expected: 'any' });
  const handler = async () => {
    await commit('k.KEY', undefined);
    await commit('b.photos', Buffer.alloc(recordBytes));
    await commit('_m.role.reader', Buffer.alloc(recordBytes));
  };
  const table = tableOf(['capacity', 'revocation'], handler, { capacity: room });
  return {
    room,
    stream,
    handler,
    commit,
    ask: (name, context = callerOf(name), parameters) => table[name](callOf(name, context, parameters)),
    fill: (of, fullness) => {
      const reserveBytes = of === 'disk' ? Infinity : 100 * MIB;
      reading = { of, limitBytes: 1000 * MIB, usedBytes: (900 + 100 * fullness) * MIB, reserveBytes };
      return room.look();
    },
  };
}

test('every operation that changes something is classified as withdrawing access or not', () => {
  const changes = operationNames.filter((name) => !operations[name].readOnly);
  const declared = (withdraws) => changes.filter((name) => operations[name].withdrawsAccess === withdraws);
  expect(declared(true).sort()).toEqual([...WITHDRAWING].sort());
  expect(declared(undefined).sort()).toEqual([...OTHER_CHANGES].sort());
});

describe('without room for metadata', () => {
  test.each([
    ['memory', 3],
    ['stream', 1.92],
    ['server', 1.92],
    ['account', 1.92],
  ])('at the limit of the %s, exactly the revocations commit', async (of, fullness) => {
    const { fill, ask } = storeBench();
    await fill(of, fullness);
    expect(await exceptions(WITHDRAWING, 'ok', ask)).toEqual([]);
    expect(await exceptions(OTHER_CHANGES, 'ok', ask)).toEqual(OTHER_CHANGES);
  });

  test.each(WITHDRAWING.filter(isAdmin))('%s is exempt only in the actions that withdraw', async (name) => {
    const { fill, ask } = storeBench();
    await fill('memory', 3);
    const { withdrawing, other } = MIXED[name] ?? { withdrawing: [{}], other: [] };
    const send = (parameters) => ask(name, {}, parameters);
    expect(await exceptions(withdrawing, 'ok', send)).toEqual([]);
    expect(await exceptions(other, 'ok', send)).toEqual(other);
    const { actions } = operations[name];
    const tried = [...withdrawing, ...other].map((parameters) => selectAction(actions, parameters).name);
    expect(new Set(tried)).toEqual(new Set(Object.keys(actions.effects)));
  });

  test('revocations commit on full disks, and after the stream has refused another commit', async () => {
    const { room, fill, ask } = storeBench();
    await fill('disk', 2);
    expect(await exceptions(WITHDRAWING, 'ok', ask)).toEqual([]);
    room.refused('insufficient resources');
    expect(await exceptions(WITHDRAWING, 'ok', ask)).toEqual([]);
  });

  test('the end of the reserve is left to operators', async () => {
    const { fill, ask } = storeBench();
    await fill('stream', 1.96);
    expect(await exceptions(WITHDRAWING, 'metadata-full', ask)).toEqual(WITHDRAWING.filter(isAdmin));
    const asOperator = (name) => ask(name, owner(OPERATOR));
    expect(await exceptions(WITHDRAWING, 'ok', asOperator)).toEqual(['PutObjectAcl']);
  });

  test('no allowance limits a commit for which there is room', async () => {
    const { room, fill, ask, commit } = storeBench(20_000);
    const flood = Array.from({ length: 200 }, () => 'PutBucketPolicy');
    await fill('disk', 2);
    expect(await exceptions(flood, 'ok', ask)).toEqual([]);
    await fill('stream', 1.7);
    const revoking = (record) => room.revoking({ allowance: 'one' }, () => commit('k.KEY', record));
    await revoking(Buffer.alloc(MIB));
    expect(await outcomeOf(revoking(Buffer.alloc(1)))).toBe('metadata-full');
    expect(await outcomeOf(revoking(undefined))).toBe('ok');
  });

  test.each([ACCOUNT, OPERATOR])('the object ACLs of %s leave room to revoke a key', async (account) => {
    const { fill, ask, stream } = storeBench(20_000);
    await fill('stream', 1.7);
    const flood = Array.from({ length: 200 }, () => 'PutObjectAcl');
    await exceptions(flood, 'ok', (name) => ask(name, owner(account)));
    expect(stream.bytes).toBeLessThan(1.1 * MIB);
    expect(await outcomeOf(ask('UpdateAccessKey', owner(account)))).toBe('ok');
  });

  test.each(['memory', 'stream'])('a key uses up only its own allowance of the %s', async (of) => {
    const { fill, ask, stream } = storeBench(20_000);
    await fill(of, 1.7);
    const flood = Array.from({ length: 200 }, () => outcomeOf(ask('PutBucketPolicy', LIMITED)));
    expect(await Promise.all(flood)).toContain('metadata-full');
    expect(stream.bytes).toBeLessThan(1.1 * MIB);
    for (const account of [ACCOUNT, OTHER_ACCOUNT, OPERATOR]) await ask('DeleteAccessKey', owner(account));
    await fill(of, 0);
    await fill(of, 1.7);
    expect(await outcomeOf(ask('PutBucketPolicy', LIMITED))).toBe('ok');
  });

  test('neither concurrent work nor work that outlasts a revocation is exempt', async () => {
    const { room, fill, handler } = storeBench();
    await fill('memory', 3);
    let [proceed, later] = [];
    const running = room.revoking('operator', () => new Promise((resolve) => (proceed = resolve)));
    await room.revoking('operator', async () => {
      later = new Promise((resolve) => setImmediate(resolve)).then(handler);
    });
    expect(await Promise.all([outcomeOf(handler()), outcomeOf(later)])).toEqual(['overloaded', 'overloaded']);
    proceed();
    await running;
  });

  test('a full store of idempotency keys refuses no revocation', async () => {
    const stream = { write: refusal('overloaded'), read: async () => undefined };
    const keys = new IdempotencyStore({ stream, clock: new TestClock(), random: systemRandom, node: 1 });
    const table = tableOf(['idempotency'], async () => ({}), { idempotency: { keys } });
    const ask = (name) => table[name](callOf(name, { accountId: ACCOUNT, idempotencyKey: 'one' }));
    expect(await exceptions(WITHDRAWING, 'ok', ask)).toEqual([]);
    expect(await outcomeOf(ask('DeleteObject'))).toBe('overloaded');
  });
});

describe('under load', () => {
  const clock = new TestClock();
  const refusals = { refuse: () => new PredastoreError('overloaded', 'planted') };
  const LIMITS = {
    'admission control': () => {
      const options = { clock, metrics: noMetrics, budgetBytes: 256 * MIB, uploadsMax: 8 };
      const admission = new Admission({
        ...options,
        utilizationMeter: () => () => 0,
        pressure: () => 'heap',
      });
      return (name, context) => permitFor({ admission }, { description: operations[name] }, context);
    },
    "an account's rate limit": () => {
      const table = { bucket: () => undefined, ofAccount: () => ({ requests: 1 }) };
      const limiter = new RateLimiter({ table, clock, refusals, budgets: { waitMs: () => 1 } });
      const limited = tableOf(['rate limit'], async () => ({}), {}, { rateLimits: limiter });
      return (name, context) => limited[name](callOf(name, context));
    },
    "a gateway's rate limit": () => {
      const limit = new GatewayLimit({ rate: 1, burst: 0, actions: {} }, clock, refusals);
      return (name, context) => limit.admit(name, { ...context });
    },
  };

  test.each(Object.keys(LIMITS))('%s lets revocations pass, but not a flood of them', async (limit) => {
    const ask = LIMITS[limit]();
    const flood = Array.from({ length: 200 }, () => 'PutObjectAcl');
    expect(await exceptions(flood, 'overloaded', (name) => ask(name, LIMITED))).toHaveLength(50);
    const ofTenants = [...WITHDRAWING.filter((name) => !isAdmin(name)), 'DeleteObject'];
    expect(await exceptions(ofTenants, 'ok', (name) => ask(name, owner(ACCOUNT)))).toEqual(['DeleteObject']);
  });
});

describe('a node that is cut off', () => {
  const ADMIN = operationNames.filter(isAdmin);
  const REPAIRS = ADMIN.filter((name) => operations[name].readOnly || !operations[name].queueGroup);
  const overHttp = (key) => ({ accountId: OPERATOR, principalArn: arnOf(OPERATOR, key), origin: {} });
  const parts = {
    view: { barrier: () => ({ pass: refusal('metadata-unavailable') }) },
    configuredPrincipals: new Set([arnOf(OPERATOR, 'configured')]),
  };
  const table = tableOf(['current view'], async () => ({}), {}, parts);
  const as = (context) => (name) => table[name](callOf(name, context));

  test.each([
    ['a stored key', overHttp('stored')],
    ['a session', { ...overHttp('configured'), sessionToken: 'token' }],
  ])('serves no admin operation to %s', async (_, context) => {
    expect(await exceptions(ADMIN, 'metadata-unavailable', as(context))).toEqual([]);
  });

  test("serves repairs to a key of the configuration, and to the cluster's NATS credentials", async () => {
    expect(await exceptions(REPAIRS, 'ok', as(overHttp('configured')))).toEqual([]);
    expect(await exceptions(ADMIN, 'ok', as({}))).toEqual([]);
  });

  test.each([
    ['a stored key', overHttp('stored'), []],
    ['a key of the configuration', overHttp('configured'), ['AdminHealth', 'AdminStatus']],
    ["the cluster's NATS credentials", {}, ['AdminHealth', 'AdminStatus']],
  ])('and fenced reports only to those who cannot be revoked: %s', async (_, context, served) => {
    const metadata = { status: async () => ({ fenceReason: 'planted' }) };
    const report = async () => ({});
    const fenced = fencedOperations({ ...parts, metadata }, { adminStatus: report, adminHealth: report });
    const ask = (name) => fenced[name](callOf(name, context));
    expect((await exceptions(operationNames, 'metadata-fenced', ask)).sort()).toEqual(served);
  });
});

test('with many revocations in the cluster, a tenant can delete a user but create none', async () => {
  const principalArn = arnOf(ACCOUNT, 'owner');
  let user = { id: 'ann', account: ACCOUNT, name: 'ann', created: 'once', iam: { policies: [] } };
  const change = async (_, changed) => {
    const before = user;
    user = changed(before);
    return before;
  };
  const iam = {
    logger: silentLogger,
    ownKeys: { find: () => ({ principalArn }) },
    revokedSessions: { count: () => 20_000 },
    removal: { end: async () => undefined },
    keys: { get: () => user, ofAccount: () => [], change },
  };
  const identities = { identityOf: () => ({ caller: { accountId: ACCOUNT } }) };
  const bench = new ServiceBench({ iam, identities });
  const caller = { principalArn, origin: { authType: 'REST-HEADER' } };
  expect(await bench.refusalCode('CreateUser', { UserName: 'bob' }, caller)).toBe('LimitExceeded');
  await bench.ask('DeleteUser', { UserName: 'ann' }, caller);
  expect(user).toBeUndefined();
});

// Two nodes with real metadata and the operations on access keys. Each test gets a new account and bucket.

import { afterAll, beforeAll, beforeEach, test } from '@jest/globals';
import './model/real-io.ts';

const { Cluster } = await import('./cluster.ts');
const { ConfiguredCredentials } = await import('../../../src/auth/credentials.ts');
const { AccessKeyChanges } = await import('../../../src/cluster/access-key-changes.ts');
const { UserKeys } = await import('../../../src/cluster/user-keys.ts');
const { accessKeyCipher, startIdentities } = await import('../../../src/cluster/start-identities.ts');
const { silentLogger: logger } = await import('../../../src/base/platform/log.ts');
const { systemRandom: random } = await import('../../../src/base/platform/random.ts');
const { Revocations } = await import('../../../src/features/roles/revocations.ts');
const { ServiceBench } = await import('../../support/service-bench.ts');

const clusterKey = Buffer.alloc(32, 1);
export const cluster = new Cluster(1_000_000);
export let account;
export let Bucket;
let accounts = 0;
export let node;
export let lagging;

export function useAccount(id) {
  account = id;
}

export async function nodeOf(index, { credentials = [] } = {}) {
  const { metadata, process, objects, multipart, buckets, view } = cluster.nodes[index];
  const { clock } = process;
  const keys = metadata.accessKeys;
  // The trusted time does not follow a clock backwards, and does not count a jump ahead.
  const time = {
    latestMs: () => clock.nowMs() - Math.min(0, process.skewMs),
    earliestMs: () => clock.nowMs() - process.skewMs,
  };
  const plan = {
    config: { credentials },
    time,
    bus: {},
    clusterKey,
    accessKeys: keys,
    sessionTables: metadata,
  };
  const found = await startIdentities(plan, { clock, random, logger });
  const configured = new ConfiguredCredentials(credentials);
  const common = { keys, cipher: accessKeyCipher(clusterKey), clock, random, logger };
  const userKeys = new UserKeys({
    ...common,
    configured,
    time,
    roleTables: metadata,
  });
  const isConfigured = (id) => configured.find(id) !== undefined;
  const revocations = new Revocations(metadata, logger, time);
  const admin = new AccessKeyChanges({
    ...common,
    rolesOfTenant: () => [],
    endRoleSessions: revocations.endRoleSessions,
    endUser: revocations.endUser,
    isConfigured,
    hasEnded: userKeys.hasEnded,
    keyExpiry: userKeys.keyExpiry,
  });
  const everyAccountPrincipals = new Set(
    credentials.filter((one) => one.everyAccount).map((one) => arnOf(one.accessKeyId)),
  );
  const parts = { ...found, userKeys, everyAccountPrincipals, nowMs: () => clock.nowMs() };
  const bench = new ServiceBench({ ...parts, objects, multipart, buckets, view });
  return { bench, admin, revocations, parts, metadata, process };
}

export const arnOf = (id) => `arn:aws:iam::${account}:user/${id}`;
export const policyOf = (...Statement) => JSON.stringify({ Version: '2012-10-17', Statement });
export const allow = (Action, Resource = '*') => ({ Effect: 'Allow', Action, Resource });

/** `caller` is the id of a key, or the credential of a session. */
export function contextOf(caller) {
  const { principalArn = arnOf(caller), sessionToken } = caller;
  return { requestId: 'r', accountId: account, principalArn, sessionToken, isVerified: true };
}
export async function ask(caller, operation, parameters = {}, { bench } = node) {
  const call = { operation, parameters, context: contextOf(caller), signal: new AbortController().signal };
  return (await bench.table[operation](call)).result;
}
export const outcome = (answer) =>
  answer.then(
    () => 'OK',
    (error) => error.code ?? error,
  );
export const attempt = (...call) => outcome(ask(...call));
export const reads = (caller, at) => attempt(caller, 'ListObjectsV2', { Bucket }, at);
export const create = async (caller, at) =>
  (await ask(caller, 'CreateAccessKey', {}, at)).AccessKey.AccessKeyId;
export const remove = (caller, AccessKeyId) => ask(caller, 'DeleteAccessKey', { AccessKeyId });
export const update = (caller, AccessKeyId, Status) =>
  ask(caller, 'UpdateAccessKey', { AccessKeyId, Status });
export const listed = async (caller) =>
  (await ask(caller, 'ListAccessKeys')).AccessKeyMetadata.map((key) => key.AccessKeyId);
export const firstKey = async (limits = {}) =>
  (await node.admin.create({ account, ...limits })).access_key_id;
export const revoke = (access_key_id, options = {}) => node.admin.revoke({ access_key_id, ...options });
export const stored = () =>
  node.metadata.accessKeys
    .ofAccount(account)
    .map(({ id }) => id)
    .sort();
export const story = (name, steps) => test(name, () => cluster.run(steps));

export function setBucketPolicy(Effect, AWS) {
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

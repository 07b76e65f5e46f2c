// One node that issues sessions: a gateway and the service on a real nats-server, with roles in memory.

import { STSClient } from '@aws-sdk/client-sts';
import { ConfiguredCredentials, IdentityChain } from '../../src/auth/credentials.ts';
import { SignatureVerifier } from '../../src/auth/sigv4.ts';
import { operationNames } from '../../src/contracts/operations.ts';
import { S3Error } from '../../src/contracts/s3-errors.ts';
import { nodeId } from '../../src/base/core/ids.ts';
import { accessKeyCipher, startIdentities } from '../../src/cluster/start-identities.ts';
import { systemClock } from '../../src/base/platform/clock.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { createMetrics } from '../../src/base/platform/prometheus.ts';
import { systemRandom } from '../../src/base/platform/random.ts';
import { BusCallers } from '../../src/s3/service/access/bus-callers.ts';
import { withIdempotency } from '../../src/s3/service/idempotency/idempotent.ts';
import { SessionAudit } from '../../src/features/sts/session-audit.ts';
import { BusFixture, serve } from './bus-fixture.ts';
import { startNats } from './nats-server.ts';
import { ACCOUNT, benchWithBucket, OTHER_ACCOUNT, REGION } from './service-bench.ts';
import { startGateway } from './test-gateway.ts';
import { timeOf } from './open-gate.ts';

export const OWNER = { accessKeyId: 'AKIAOWNER', secretAccessKey: 'secret of the owner' };
export const FOREIGNER = { accessKeyId: 'AKIAFOREIGNER', secretAccessKey: 'secret of another tenant' };
/** The gateway accepts its signature, but it is no key of the cluster, like a user of Spinifex. */
export const GUEST = { accessKeyId: 'AKIAGUEST', secretAccessKey: 'secret of a guest' };
export const PROVIDER = { id: 'provider-1', account: ACCOUNT, issuer: 'https://id.example.org' };
export const WEB_TOKEN = 'valid.web.token';

export const policyOf = (...Statement) => JSON.stringify({ Version: '2012-10-17', Statement });
export const allow = (Action, Resource = '*') => ({ Effect: 'Allow', Action, Resource });

export const keysOf = ({ Credentials }) => ({
  accessKeyId: Credentials.AccessKeyId,
  secretAccessKey: Credentials.SecretAccessKey,
  sessionToken: Credentials.SessionToken,
});

async function verifyWebIdentity(token, claims) {
  if (token !== WEB_TOKEN) throw new S3Error('InvalidIdentityToken');
  return { provider: PROVIDER, subject: 'system:serviceaccount:ci:build', audience: 'store', claims };
}

function memoryRoles() {
  const records = new Map();
  return {
    records,
    get: (account, name) => records.get(`${account}/${name}`),
    principalId: () => undefined,
    catchUp: async () => {},
    /** Returns the ARN of a new role of ACCOUNT. */
    add(trusted, more = {}) {
      const name = `role-${records.size}`;
      const trustPolicy = policyOf({ Effect: 'Allow', Action: 'sts:AssumeRole', ...trusted });
      const usual = { policy: policyOf(allow('*')), maxSessionSeconds: 7200, generation: 0, trustedIds: {} };
      records.set(`${ACCOUNT}/${name}`, {
        id: `ID-${name}`,
        account: ACCOUNT,
        name,
        trustPolicy,
        ...usual,
        ...more,
      });
      return `arn:aws:iam::${ACCOUNT}:role/${name}`;
    },
  };
}

/** `hooks` are read at every request, so a test can replace them. */
function serviceParts({ identities, guests, roles, hooks, audit }) {
  const { sessions, ownKeys, accounts } = identities;
  return {
    identities: new IdentityChain([guests, identities.identities]),
    accounts,
    sessions,
    verifyWebIdentity: (token) => verifyWebIdentity(token, hooks.claims),
    view: { barrier: () => ({ pass: async () => hooks.onBarrier() }), accessState: () => '' },
    sts: {
      sessions,
      ownKeys,
      roles,
      audit,
    },
  };
}

const CLUSTER_KEY = Buffer.alloc(32, 7);

function memoryKeys(keys) {
  const cipher = accessKeyCipher(CLUSTER_KEY);
  const records = keys.map(({ accessKeyId: id, secretAccessKey, ...more }) => {
    return { id, account: ACCOUNT, ...more, secret: cipher.encrypt(id, secretAccessKey, systemRandom) };
  });
  const get = (id) => records.find((record) => record.id === id);
  return { get, current: async (id) => get(id), hasAccount: () => false };
}

/** `limitedKeys` are access keys of ACCOUNT, each with a `policy` in JSON. */
export async function startStsBench(limitedKeys = []) {
  const nats = await startNats();
  const fixture = new BusFixture(nats.urls);
  const bus = await fixture.bus('node');
  const roles = memoryRoles();
  const [lines, accesses, gateways] = [[], [], []];
  const add = (message, fields) => lines.push({ message, ...fields });
  const logger = { debug: add, info: add, warn: add, error: add, child: () => logger };
  const metrics = createMetrics();
  const keys = [
    { ...OWNER, accountId: ACCOUNT },
    { ...FOREIGNER, accountId: OTHER_ACCOUNT },
  ];
  const revokedSessions = {
    has: () => false,
    timeOf: () => undefined,
    epoch: () => '',
    hour: () => undefined,
  };
  const sessionTables = {
    roles,
    providers: { get: () => PROVIDER },
    revokedSessions,
    members: { finalizedMs: 0 },
  };
  const tables = { sessionTables, accessKeys: memoryKeys(limitedKeys) };
  const identities = await startIdentities(
    { config: { credentials: keys }, bus, clusterKey: CLUSTER_KEY, name: 'test', time: timeOf(), ...tables },
    { clock: systemClock, random: systemRandom, logger: silentLogger },
  );
  const guests = new ConfiguredCredentials([{ ...GUEST, accountId: ACCOUNT }]);
  const credentials = {
    find: (id, token, heldMs) => guests.find(id, token) ?? identities.credentials.find(id, token, heldMs),
  };
  const hooks = { onBarrier: () => {}, claims: {} };
  const audit = new SessionAudit({ clock: systemClock, logger, metrics });
  const service = await benchWithBucket(serviceParts({ identities, guests, roles, hooks, audit }));
  await service.ask('PutBucketTagging', {
    Bucket: 'photos',
    Tagging: { TagSet: [{ Key: 'a', Value: 'b' }] },
  });
  const store = { enter: () => Promise.reject(new Error('a reply reached the idempotency store')) };
  const table = withIdempotency(service.table, { keys: store }, service.parts.sessions);
  const { originSigner } = identities;
  const verifier = new SignatureVerifier({ credentials, region: REGION, clock: systemClock });
  await fixture.node(nodeId(1), {
    bus,
    operations: operationNames.map((name) => serve(name, table[name])),
    callers: new BusCallers({ trust: 'header', originSigner, verifier }),
  });
  const client = await fixture.client({ node: nodeId(1), originSigner });
  const addGateway = async (options, gate?) => {
    const common = { client, credentials, region: REGION, logger, plainCustomerKeys: true };
    gateways.push(
      await startGateway({ ...common, onAccess: (record) => accesses.push(record), ...options }, {}, gate),
    );
    return gateways.at(-1);
  };
  const gateway = await addGateway({});
  const clients = [];
  /** An SDK client of any service. */
  const sdk = (Client, credentials, options = {}) => {
    const common = { endpoint: gateway.endpoint, region: REGION, maxAttempts: 1, forcePathStyle: true };
    clients.push(new Client({ ...common, credentials, ...options }));
    return clients.at(-1);
  };
  return {
    ...{ roles, hooks, lines, accesses, metrics, gateway, addGateway, sdk },
    nats: await fixture.plain(),
    sts: (credentials, options) => sdk(STSClient, credentials, options),
    async close() {
      for (const one of clients) one.destroy();
      await Promise.all(gateways.map((one) => one.close()));
      await identities.stop();
      await fixture.close();
      await nats.stop();
    },
  };
}

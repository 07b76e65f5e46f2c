// Sets up authentication. Credentials come from the configuration file, from access keys created at run time,
// and from Spinifex if `[iam]` is configured. It also creates the signer with which processes of the cluster
// authenticate the origin of a request on the bus.

import { AccessKeys, revokedKeys } from '../auth/access-keys.ts';
import {
  IdentityChain,
  ConfiguredCredentials,
  principalArnOf,
  type CredentialSource,
} from '../auth/credentials.ts';
import { IamIdentities } from '../auth/iam/iam-identities.ts';
import type { RecordBucket } from '../auth/iam/record-source.ts';
import { IAM_BUCKETS, type IamBucket } from '../auth/iam/records.ts';
import { SecretBox } from '../auth/iam/secret-box.ts';
import type { AccountDirectory, IdentitySource } from '../auth/identity.ts';
import { SecretCipher } from '../auth/secret-cipher.ts';
import { SessionTokens } from '../auth/sessions/session-tokens.ts';
import { Sessions, type SessionTables } from '../auth/sessions/sessions.ts';
import { ACCOUNT_ID_PATTERN } from '../base/core/ids.ts';
import type { AccessKeyTable } from '../metadata/tables/key-tables.ts';
import { connectBus, type Bus, type BusOptions } from '../net/bus/connection.ts';
import { KvReader } from '../net/bus/jetstream/kv-reader.ts';
import { keepConnecting } from '../net/bus/keep-connecting.ts';
import { OriginSigner } from '../net/bus/rpc/origin-signature.ts';
import type { Config, IamConfig } from '../contracts/config/config.ts';
import { isPredastoreError, messageOf, PredastoreError } from '../base/core/errors.ts';
import { deriveSecret, loadSharedKey } from '../base/platform/master-key.ts';
import { supervise } from '../base/platform/task.ts';
import { ACCESS_KEY_PREFIX } from './key-lineage.ts';
import { confirmingAbsence, RemoteAccessKeys, recordsOfView } from './access-key-records.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import { busAuthOf } from './nats-server/start-bus.ts';
import type { TrustedTime } from '../base/platform/trusted-time.ts';

export interface Identities {
  readonly credentials: CredentialSource;
  /** The keys of the configuration and those created at run time, but not Spinifex's. */
  readonly ownKeys: CredentialSource;
  /** Those keys, and the sessions of this cluster. */
  readonly ownCredentials: CredentialSource;
  readonly identities: IdentitySource;
  readonly accounts: AccountDirectory;
  /** Undefined without `[iam]`. */
  readonly iam?: IamIdentities | undefined;
  /** Absent where a node has no view of the metadata. */
  readonly sessions?: Sessions;
  /** For gateway workers, which open session tokens themselves. */
  readonly sessionKey: Uint8Array;
  readonly originSigner: OriginSigner;
  stop(): Promise<void>;
}

export interface IdentityPlan {
  readonly config: Pick<Config, 'credentials' | 'iam'>;
  readonly bus: Bus;
  readonly time: Pick<TrustedTime, 'latestMs'>;
  readonly clusterKey: Uint8Array;
  /** Shown in NATS's own reports. */
  readonly name: string;
  /** Keys that were made while the cluster ran; absent where a node has no view of the metadata. */
  readonly accessKeys?: AccessKeyTable;
  /** Whether that view may lack changes of the last seconds. */
  readonly isViewBehind?: () => boolean;
  /** Absent where a node has no view. */
  readonly sessionTables?: SessionTables;
}

export async function startIdentities(
  { config, bus, time, clusterKey, name, accessKeys, isViewBehind, sessionTables }: IdentityPlan,
  runtime: Omit<Runtime, 'metrics'>,
): Promise<Identities> {
  const { clock } = runtime;
  // A clock that goes back must not revive keys and sessions.
  const nowMs = (): number => time.latestMs();
  const originSigner = new OriginSigner(deriveSecret(clusterKey, 'request origin v1'), clock);
  const configured = new ConfiguredCredentials(config.credentials);
  const logger = runtime.logger.child({ part: 'identities' });
  const reader = new KvReader({ ...runtime, connection: bus.control, logger });
  const records =
    accessKeys === undefined
      ? new RemoteAccessKeys(bus.control, reader, clock)
      : recordsOfView(accessKeys, isViewBehind);
  const made: AccessKeys = new AccessKeys({
    records,
    configured,
    roleIdentity: (key, role, heldMs) => sessions?.identityOfRoleKey(key, role, heldMs),
    cipher: accessKeyCipher(clusterKey),
    nowMs,
    logger,
  });
  const spinifex = config.iam && (await startSpinifex(config.iam, { bus, name }, runtime));
  const confirming = confirmingAbsence(records, made);
  const closed = spinifex === undefined ? [] : [spinifex.identities.closedAccounts];
  const chain = new IdentityChain([
    ...closed,
    configured,
    made,
    ...(spinifex === undefined ? [] : [spinifex.identities]),
    confirming,
    ...(accessKeys === undefined ? [] : [revokedKeys(ACCESS_KEY_PREFIX)]),
  ]);
  const sessionKey = deriveSecret(clusterKey, 'session tokens v1');
  const tokens = new SessionTokens(sessionKey, { nowMs });
  const ownKeys = new IdentityChain([configured, made]);
  const sessions =
    sessionTables &&
    new Sessions({
      ...runtime,
      clock: { nowMs },
      tokens,
      tables: sessionTables,
      keys: new IdentityChain([...closed, configured, made, confirming]),
      spinifex: spinifex?.identities,
      logger,
    });
  return {
    credentials: { find: (...key) => tokens.find(...key) ?? chain.find(...key) },
    ...(sessions && { sessions }),
    sessionKey,
    ownKeys,
    ownCredentials: { find: (...key) => tokens.find(...key) ?? ownKeys.find(...key) },
    identities: chain,
    iam: spinifex?.identities,
    accounts: accessKeys === undefined ? configured : withMadeKeys(configured, accessKeys),
    originSigner,
    stop: async () => {
      await spinifex?.stop();
      await reader.close();
    },
  };
}

/** What secrets of access keys are sealed with in the metadata: the same on every node. */
export function accessKeyCipher(clusterKey: Uint8Array): SecretCipher {
  return new SecretCipher(deriveSecret(clusterKey, 'access keys v1'));
}

/** The same for keys of the key service. */
export function kmsKeyCipher(clusterKey: Uint8Array): SecretCipher {
  return new SecretCipher(deriveSecret(clusterKey, 'encryption keys v1'));
}

/** Policies and access control lists may name keys and accounts of either kind. */
function withMadeKeys(configured: AccountDirectory, made: AccessKeyTable): AccountDirectory {
  return {
    principalOf: (id) => {
      const key = made.get(id);
      const account = key?.derived === undefined ? key?.account : undefined;
      return configured.principalOf(id) ?? (account && principalArnOf(account, id));
    },
    accountOf: (name) =>
      configured.accountOf(name) ?? (made.hasAccount(name) ? name : made.get(name)?.account),
    displayNameOf: (account) => configured.displayNameOf(account),
  };
}

/** If Spinifex's NATS server is down, the node starts without it, and lookups fail until it connects. */
async function startSpinifex(
  iam: IamConfig,
  { bus, name }: Pick<IdentityPlan, 'bus' | 'name'>,
  runtime: Omit<Runtime, 'metrics'>,
) {
  const masterKey = await loadSharedKey(iam.masterKeyFile);
  const secrets = new SecretBox(masterKey);
  masterKey.fill(0);
  const logger = runtime.logger.child({ part: 'iam' });
  const stopping = new AbortController();
  let reader: KvReader | undefined;
  let own: Bus | undefined;
  let problem = '';
  const connectedReader = (): KvReader => {
    if (reader !== undefined) return reader;
    throw new PredastoreError('metadata-unavailable', `Spinifex's identities are unavailable: ${problem}`);
  };
  const buckets = bucketsOf(iam, connectedReader);
  const identities = new IamIdentities({ buckets, secrets, clock: runtime.clock, logger });
  const readFrom = ({ control: connection }: Bus): void => {
    reader = new KvReader({ ...runtime, connection, logger });
    identities.start();
    supervise(identities.warnOfVersions(), logger, 'looking at the versions of the IAM buckets');
  };
  const connectLater = async (options: BusOptions): Promise<void> => {
    own = await keepConnecting(options, stopping.signal, (reason) => (problem = reason));
    if (own === undefined) return;
    logger.info("connected to Spinifex's NATS server");
    readFrom(own);
  };
  const options = ownServerOf(iam, name, runtime);
  try {
    own = options && (await connectBus({ ...options, connectTimeoutMs: 0 }));
    readFrom(own ?? bus);
  } catch (error) {
    // A refused token is a mistake in the configuration, and stops the start.
    if (options === undefined || !isPredastoreError(error) || error.code !== 'peer-unreachable') throw error;
    problem = messageOf(error);
    supervise(connectLater(options), logger, "connecting to Spinifex's NATS server");
  }
  return {
    identities,
    stop: async () => {
      stopping.abort();
      await reader?.close();
      await own?.close();
    },
  };
}

/** The tenants that Spinifex has; none where `[iam]` names no NATS server of its own. */
export async function accountsOfIam(
  iam: IamConfig,
  runtime: Omit<Runtime, 'metrics'>,
): Promise<readonly string[]> {
  const options = ownServerOf(iam, 'predastore', runtime);
  if (options === undefined) return [];
  const bus = await connectBus(options);
  try {
    const reader = new KvReader({ ...runtime, connection: bus.control });
    // In addition to the accounts, the bucket has the version of its records.
    return (await reader.keys(IAM_BUCKETS.accounts)).filter((key) => ACCOUNT_ID_PATTERN.test(key));
  } finally {
    await bus.close();
  }
}

function ownServerOf(
  { nats }: IamConfig,
  name: string,
  runtime: Omit<Runtime, 'metrics'>,
): BusOptions | undefined {
  if (nats === undefined) return undefined;
  const auth = busAuthOf(nats.login, runtime.logger);
  return {
    servers: [nats.url],
    name: `${name} iam`,
    ...(auth === undefined ? {} : { auth }),
    ...(nats.tls === undefined ? {} : { tls: nats.tls }),
    clock: runtime.clock,
    random: runtime.random,
    logger: runtime.logger.child({ part: 'iam bus' }),
  };
}

function bucketsOf(iam: IamConfig, reader: () => KvReader): Readonly<Record<IamBucket, RecordBucket>> {
  const bucket = (kind: IamBucket): RecordBucket => {
    const own = kind === 'accessKeys' ? iam.accessKeysBucket : undefined;
    const name = own ?? IAM_BUCKETS[kind];
    return {
      name,
      read: (key) => reader().read(name, key),
      isDeleted: (key) => reader().isDeleted(name, key),
      firstWrittenMs: (key, matches) => reader().firstWrittenMs(name, key, matches),
      recentKeys: (count) => reader().recentKeys(name, count),
      watch: (listener) => reader().watch(name, listener),
    };
  };
  return {
    accessKeys: bucket('accessKeys'),
    users: bucket('users'),
    groups: bucket('groups'),
    roles: bucket('roles'),
    policies: bucket('policies'),
    sessions: bucket('sessions'),
    accounts: bucket('accounts'),
  };
}

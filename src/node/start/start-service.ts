// Starts the NATS service that handles this node's S3 and admin operations.

import { refusalLogger, withAccessLog } from '../../features/access-log/service-calls.ts';
import type { Admission } from '../../net/admission/admission.ts';
import { principalArnOf } from '../../auth/credentials.ts';
import { OPERATOR_ACCOUNT } from '../../auth/operator-keys.ts';
import { SignatureVerifier } from '../../auth/sigv4.ts';
import { createSnapshotBuckets } from '../../objects/buckets/snapshot-buckets.ts';
import type { Bus } from '../../net/bus/connection.ts';
import {
  serveOperations,
  type OperationServer,
  type OperationServerOptions,
} from '../../net/bus/rpc/operation-server.ts';
import type { ClusterLayout } from '../../cluster/layout/cluster-layout.ts';
import { natsNodes, storageNodes, type Config } from '../../contracts/config/config.ts';
import type { LoginCallers } from '../../net/bus/rpc/operation-parts.ts';
import type { OperationHandler } from '../../net/bus/rpc/operation.ts';
import { operationNames, operations, type ReplyOf } from '../../contracts/operations.ts';
import { validateRequest } from '../../contracts/validators.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { BusCallers } from '../../s3/service/access/bus-callers.ts';
import { fencedOperations } from '../../s3/service/fenced-operations.ts';
import type { OperationTable, ServiceParts } from '../../s3/service/handler.ts';
import {
  IdempotencyStore,
  openIdempotencyBucket,
  type IdempotencyKind,
} from '../../s3/service/idempotency/idempotency-store.ts';
import type { IdempotencyStores } from '../../s3/service/idempotency/idempotent.ts';
import { withCephDialect } from '../../features/iam/ceph-dialect.ts';
import type { KeyUses } from '../../features/iam/key-uses.ts';
import { withChangeLog } from '../../s3/service/access/change-log.ts';
import { requestPipeline, type Stage } from '../../s3/service/pipeline.ts';
import { createService } from '../../s3/service/service.ts';
import { tracedHandler } from '../../net/bus/rpc/traced-handler.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import { sharedNatsInForce } from '../../contracts/config/shared-nats-settings.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { present } from '../../base/core/assert.ts';
import { predastoreVersion } from '../../base/platform/version.ts';
import type { NodeClients } from '../../s3/own-node-first.ts';
import type { ChangeFeed } from '../../s3/watch/change-feed.ts';
import { WriteTokens } from '../../s3/service/objects/write-tokens.ts';
import { startIam } from '../../features/iam/start-iam.ts';
import type { Identities } from '../../cluster/start-identities.ts';
import type { Stores } from './start-objects.ts';
import { watchIsolation } from '../../cluster/members/isolation-check.ts';
import { startSharedNats } from '../../cluster/nats-server/start-shared-nats.ts';
import type { FeatureOperation, Features } from '../features.ts';
import { startAccessLog } from '../../features/access-log/start-access-log.ts';
import { startTraffic } from '../../features/traffic/start-traffic.ts';
import { startKeys } from '../../features/keys/start-keys.ts';
import { startKms } from '../../features/kms/start-kms.ts';
import { startNatsLogins } from '../../features/nats-logins/start-nats-logins.ts';
import type { PositionTokens } from '../../s3/watch/position-tokens.ts';

interface ServerPlan {
  readonly config: Config;
  readonly layout: Pick<ClusterLayout, 'isRemoved'>;
  readonly self: NodeId;
  readonly bus: Bus;
  readonly metadata: MetadataPlane;
  readonly identities: Identities;
  readonly admission: Admission;
  readonly requests?: OperationServerOptions['requests'];
  readonly logins?: LoginCallers | undefined;
  readonly changeFeed?: ChangeFeed;
  readonly isIsolated?: () => boolean;
  readonly showUnable?: (isUnable: boolean) => void;
  readonly writeTokens?: ServiceParts['writeTokens'];
}

type RunningServer = Pick<OperationServer, 'direct' | 'updateQueueGroups' | 'stop'>;

export interface NodeReports {
  readonly adminHealth: () => Promise<ReplyOf<'AdminHealth'>>;
  readonly adminStatus: () => Promise<ReplyOf<'AdminStatus'>>;
}

export interface ServicePlan extends ServerPlan {
  readonly stores: Stores;
  readonly time: ServiceParts['time'];
  readonly losses: ServiceParts['losses'];
  readonly features: Features;
  /** The operations that neither the S3 service nor a feature handles. */
  readonly nodeHandlers: Omit<Parameters<typeof createService>[1], FeatureOperation>;
  readonly positionTokens: PositionTokens;
  readonly changeFeed: ChangeFeed;
  readonly rateLimits: ServiceParts['rateLimits'];
  readonly unlistedProxies: ServiceParts['unlistedProxies'];
  readonly sharedNats?: NodeSettings['sharedNats'];
}

export async function startService(
  plan: ServicePlan,
  runtime: Runtime,
): Promise<
  Omit<RunningServer, 'updateQueueGroups'> &
    Pick<NodeClients, 'isWithdrawn'> & { readonly parts: ServiceParts }
> {
  const { features } = plan;
  const parts = servicePartsOf(plan, runtime);
  const { keyUses } = features.started(startIam);
  const handlers = { ...plan.nodeHandlers, ...features.handlers(parts) };
  const service = createService(parts, handlers, pipelineOf(plan, parts, keyUses, runtime));
  const { cephAccount } = plan.config.s3;
  const table = cephAccount === undefined ? service : withCephDialect(service, cephAccount);
  const logins = features.started(startNatsLogins).serve(parts);
  const refused = refusalLogger(features.started(startAccessLog));
  const requests = { ...features.started(startTraffic).requests, refused };
  const server = await serveEverywhere(
    { ...plan, logins, requests, writeTokens: parts.writeTokens },
    table,
    runtime,
  );
  return {
    parts,
    direct: server.direct,
    isWithdrawn: () => {
      // A node with fenced metadata knows that the others may answer from an older state.
      if (ownProblemOf(plan) === undefined || plan.metadata.isFenced) return false;
      // Otherwise NATS would hand the next request back to this node.
      server.updateQueueGroups();
      return storageNodes(plan.config).some(({ id }) => id !== plan.self);
    },
    stop: async (drainMs) => {
      keyUses.stop();
      await server.stop(drainMs);
    },
  };
}

function servicePartsOf(plan: ServicePlan, runtime: Runtime): ServiceParts {
  const { config, stores, features } = plan;
  return {
    ...stores,
    snapshotBuckets: createSnapshotBuckets(plan.metadata, config.region),
    leases: plan.metadata.leases,
    identities: plan.identities.identities,
    sessions: present(plan.identities.sessions, 'the sessions of a node with a view'),
    accounts: plan.identities.accounts,
    nowMs: () => runtime.clock.nowMs(),
    time: plan.time,
    losses: plan.losses,
    region: config.region,
    anyRegion: config.s3.anyRegion,
    defaultCorsOrigins: config.s3.defaultCorsOrigins,
    ignoresCannedAcls: config.s3.ignoreCannedAcls,
    minioDialect: config.s3.minioDialect,
    blockPublicAccess: config.s3.blockPublicAccess,
    blockCustomerKeys: config.s3.blockCustomerKeys,
    objectOwnership: config.s3.objectOwnership,
    unlimitedListAccounts: new Set(config.s3.unlimitedListAccounts),
    unlimitedListPrincipals: principalsWith(config, 'unlimitedList'),
    everyAccountPrincipals: principalsWith(config, 'everyAccount'),
    configuredPrincipals: principalsOf(config.credentials),
    unlimitedPages: runtime.metrics.counter(
      'predastore_unlimited_listings_total',
      'Listings that returned more than 1000 entries because of unlimited_list_accounts or unlimited_list.',
    ),
    accountRemoval: accountRemovalOf(plan, runtime),
    userKeys: features.started(startKeys).userKeys,
    keyService: features.started(startKms).keyService,
    explicitReplicaPermission: config.s3.explicitReplicaPermission,
    changeFeed: plan.changeFeed,
    writeTokens: new WriteTokens({
      ...runtime,
      metadata: plan.metadata,
      positions: plan.positionTokens,
    }),
    definesClasses: () => (config.storageClasses ?? []).length > 0,
    usage: plan.metadata.usage,
    rateLimits: plan.rateLimits,
    unlistedProxies: plan.unlistedProxies,
  };
}

function pipelineOf(
  plan: ServicePlan,
  parts: ServiceParts,
  keyUses: KeyUses,
  runtime: Runtime,
): readonly Stage[] {
  const { config, metadata, features } = plan;
  const accessLog = features.started(startAccessLog);
  return requestPipeline(parts, {
    recordAccesses: (table) => withAccessLog(table, accessLog),
    logChanges: (table) => withChangeLog(table, runtime.logger),
    deliverLogsWith: (delivery) => accessLog.deliverWith(delivery),
    idempotency: openIdempotencyStores(plan, runtime),
    capacity: metadata.room,
    keyUses,
    features: (table) => features.wrap(parts, table),
    warnings: {
      accounts: parts.accounts,
      viewedBucket: (name) => metadata.viewedBucket(name),
      storageClasses: () => config.storageClasses,
      runsLifecycle: config.maintenance.lifecycle.enabled,
      ignoresCannedAcls: parts.ignoresCannedAcls,
      servesWebsites: config.website !== undefined,
      clock: runtime.clock,
      logger: runtime.logger,
    },
  });
}

/** With `[iam]`, a node takes part in the removal of accounts. */
function accountRemovalOf(
  { config, identities: { iam } }: ServerPlan,
  { logger }: Runtime,
): ServiceParts['accountRemoval'] {
  if (iam === undefined) return undefined;
  const credentials = config.credentials.filter(
    ({ accountId, policy }) => accountId === OPERATOR_ACCOUNT && policy === undefined,
  );
  return {
    principals: principalsWith({ credentials }, 'everyAccount'),
    isTerminating: (account) => iam.isTerminating(account),
    logger: logger.child({ part: 'account removal' }),
  };
}

/** The service of a node whose metadata is fenced. */
export function startFencedService(
  plan: ServerPlan & NodeReports,
  runtime: Runtime,
): Promise<OperationServer> {
  const parts = {
    ...plan.identities,
    everyAccountPrincipals: new Set<string>(),
    configuredPrincipals: principalsOf(plan.config.credentials),
    region: plan.config.region,
    nowMs: () => runtime.clock.nowMs(),
    metadata: plan.metadata,
  };
  return serve(plan, fencedOperations(parts, plan), runtime);
}

/** Serves on the cluster's own NATS system, and on the shared one if there is one. */
async function serveEverywhere(
  plan: ServerPlan & Pick<ServicePlan, 'sharedNats'>,
  handlers: OperationTable,
  runtime: Runtime,
): Promise<RunningServer> {
  const { config } = plan;
  let own: OperationServer | undefined;
  // Callers of the embedded servers can move to another one only if there are three.
  const hasAlternative = (): boolean => natsNodes(config).length >= 3;
  const isNeeded = (): boolean =>
    plan.sharedNats !== undefined || (hasAlternative() && (own?.inFlight ?? 0) > 0);
  const { isIsolated, stop: stopWatching } = watchIsolation(plan, runtime, isNeeded);
  const sharedNats = plan.sharedNats && sharedNatsInForce(plan.sharedNats, config.nats);
  const callers =
    sharedNats && new BusCallers({ trust: sharedNats.trust, verifier: verifierOf(plan, runtime) });
  const service = { ...serviceOf({ ...plan, isIsolated }, handlers, runtime), ...(callers && { callers }) };
  const shared = sharedNats && startSharedNats(sharedNats, { ...plan, service }, runtime);
  const AdminStatus: OperationHandler = async (call) => ({
    result: { ...(await handlers.AdminStatus(call)).result, ...shared?.status() },
  });
  const stop = async (graceMs: number): Promise<void> => {
    stopWatching();
    await Promise.all([shared?.stop(graceMs), own?.stop(graceMs)]);
  };
  try {
    const embedded = { ...plan, isIsolated: () => hasAlternative() && isIsolated() };
    own = await serve(embedded, { ...handlers, AdminStatus }, runtime);
    return { direct: own.direct.bind(own), updateQueueGroups: own.updateQueueGroups.bind(own), stop };
  } catch (error) {
    await stop(0);
    throw error;
  }
}

function serve(plan: ServerPlan, handlers: OperationTable, runtime: Runtime): Promise<OperationServer> {
  const { config, identities } = plan;
  const { originSigner } = identities;
  return serveOperations({
    ...serviceOf(plan, handlers, runtime),
    bus: plan.bus,
    callers: new BusCallers({ trust: config.nats.trust, originSigner, verifier: verifierOf(plan, runtime) }),
    logins: plan.logins,
    isIsolated: plan.isIsolated,
    queueGroup: config.nats.queueGroup,
    metrics: runtime.metrics,
    admission: plan.admission,
    endLongPolls: () => plan.changeFeed?.stop(),
  });
}

/** What is the same on every NATS system. */
function serviceOf(
  plan: ServerPlan,
  handlers: OperationTable,
  { tracer }: Runtime,
): Pick<
  OperationServerOptions,
  'node' | 'operations' | 'version' | 'cannotServe' | 'issueWriteToken' | 'requests'
> {
  return {
    node: plan.self,
    operations: operationNames.map((name) => ({
      description: operations[name],
      handler: tracer === undefined ? handlers[name] : tracedHandler(tracer, handlers[name]),
      validate: (parameters) => validateRequest(name, parameters),
    })),
    version: predastoreVersion(),
    requests: plan.requests,
    issueWriteToken: () => plan.writeTokens?.issue(),
    cannotServe: () => (plan.isIsolated?.() === true ? 'it cannot reach the metadata' : ownProblemOf(plan)),
  };
}

/** Why the other nodes serve users better than this one, although it can reach them. */
function ownProblemOf({ layout, metadata }: Pick<ServerPlan, 'layout' | 'metadata'>): string | undefined {
  if (layout.isRemoved) return 'it was removed from the cluster';
  return metadata.viewProblem ?? metadata.pace.problem;
}

/** Whom the credentials stand for that the configuration gives a switch. */
export function principalsWith(
  { credentials }: Pick<Config, 'credentials'>,
  name: 'unlimitedList' | 'everyAccount',
): ReadonlySet<string> {
  return principalsOf(credentials.filter((credential) => credential[name] === true));
}

function principalsOf(credentials: Config['credentials']): ReadonlySet<string> {
  return new Set(credentials.map(({ accountId, accessKeyId }) => principalArnOf(accountId, accessKeyId)));
}

function verifierOf({ config, identities }: ServerPlan, { clock }: Runtime): SignatureVerifier {
  const { credentials } = identities;
  return new SignatureVerifier({ credentials, region: config.region, anyRegion: config.s3.anyRegion, clock });
}

function openIdempotencyStores({ self, bus }: ServicePlan, runtime: Runtime): IdempotencyStores {
  const { clock, random } = runtime;
  const logger = runtime.logger.child({ part: 'idempotency' });
  const open = (kind: IdempotencyKind): IdempotencyStore => {
    const stream = openIdempotencyBucket({ connection: bus.control, clock, random }, kind);
    return new IdempotencyStore({ stream, clock, random, logger, node: self });
  };
  return { keys: open('keys'), tokens: open('tokens') };
}

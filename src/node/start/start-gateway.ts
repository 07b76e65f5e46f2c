// Builds the options of this node's S3 gateway. s3/endpoint/ opens its listeners.

import { X509Certificate } from 'node:crypto';
import type { CredentialSource } from '../../auth/credentials.ts';
import type { AccountDirectory, IdentitySource } from '../../auth/identity.ts';
import { fixedNamesOf } from '../../contracts/config/config.ts';
import { SYSTEM_ACCOUNT } from '../../net/admission/shares.ts';
import type { BucketStore } from '../../objects/buckets/bucket-store.ts';
import { ConsolePages } from '../../s3/gateway/console-pages.ts';
import type { GatewayOptions } from '../../s3/gateway/gateway.ts';
import type { S3Client } from '../../s3/gateway/s3-client.ts';
import type { PressureGauge } from '../../base/platform/pressure.ts';
import { admitAnonymousDocument } from '../../s3/service/access/anonymous-documents.ts';
import { passesGateway } from '../../s3/service/access/operators.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { ClusterMembership } from '../../cluster/membership.ts';
import { onShutdownNotice } from '../../cluster/shutdown-notices.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { Bus } from '../../net/bus/connection.ts';
import type { BlobContext } from '../../objects/object-context.ts';
import type { ShardSources } from '../../s3/gateway-workers/shard-lender.ts';
import type { DataDirectory } from '../../storage/data-directory/data-directory.ts';
import { principalsWith } from './start-service.ts';
import { CONSOLE_DIRECTORY, type EndpointPlan } from '../../s3/endpoint/s3-endpoint.ts';

export interface GatewayPlan extends EndpointPlan {
  readonly client: S3Client;
  readonly credentials: CredentialSource;
  readonly pressure: PressureGauge;
  readonly identities: IdentitySource;
  readonly onAccess?: GatewayOptions['onAccess'];
  readonly traffic: GatewayOptions['traffic'];
  readonly join?: GatewayOptions['join'];
  readonly accounts: AccountDirectory;
  /** Absent: this process has no view of the metadata. */
  readonly buckets?: BucketStore | undefined;
}

interface StorageSources {
  readonly bus: Bus;
  readonly metadata: Pick<MetadataPlane, 'members'>;
  readonly membership: ClusterMembership;
  readonly disks: Pick<ShardSources, 'store'>;
}

export function gatewayOptionsOf(plan: GatewayPlan, runtime: Runtime): GatewayOptions {
  const { config, accounts, buckets } = plan;
  const { clock } = runtime;
  const logger = runtime.logger.child({ part: 'gateway' });
  return {
    client: plan.client,
    credentials: plan.credentials,
    region: config.region,
    anyRegion: config.s3.anyRegion,
    minioDialect: config.s3.minioDialect,
    defaultCorsOrigins: config.s3.defaultCorsOrigins,
    publicEndpoint: config.s3.publicEndpoint,
    nodesInProcess: 1 + config.nodes.filter(({ runBy }) => runBy === plan.node.id).length,
    ...hostNamesOf(plan),
    clock,
    random: runtime.random,
    logger,
    metrics: runtime.metrics,
    exposeMetrics: config.s3.metrics,
    metricsNeedToken: config.s3.metricsNeedToken,
    metricsToken: config.s3.metricsToken,
    pressure: plan.pressure,
    systemKeys: config.credentials.flatMap((key) =>
      key.accountId === SYSTEM_ACCOUNT ? key.accessKeyId : [],
    ),
    plainCustomerKeys: config.s3.plainCustomerKeys,
    signatureV2: config.s3.signatureV2,
    trustedProxies: config.s3.trustedProxies,
    portProxies: config.s3.http && { port: config.s3.http.port, trusted: config.s3.httpProxies },
    ...(config.s3.console ? forOperators(plan, runtime) : {}),
    admitAnonymous:
      buckets && ((name, bucket) => admitAnonymousDocument({ accounts, buckets }, name, bucket)),
    onAccess: plan.onAccess,
    traffic: plan.traffic,
    join: plan.join,
    tracer: runtime.tracer,
  };
}

/** What the workers of a storage node read objects from. */
export function shardSourcesOf(
  { bus, metadata, membership, disks }: StorageSources,
  objects: Pick<BlobContext, 'self' | 'shards' | 'damage'>,
  { nodeKeyFile }: DataDirectory,
): ShardSources {
  const peers: ShardSources['peers'] = () =>
    metadata.members.list().flatMap(({ id }) => {
      const location = id === objects.self ? undefined : membership.locate(id);
      return location === undefined ? [] : { id, ...location };
    });
  return {
    ...objects,
    store: disks.store,
    nodeKeyFile,
    peers,
    onReturn: membership.onReturn,
    onShutdownNotice: onShutdownNotice.bind(undefined, bus.control),
  };
}

/** The names by which clients may call the store. Those of its nodes never begin with a bucket. */
function hostNamesOf({
  config,
  certificate,
}: GatewayPlan): Pick<GatewayOptions, 'domains' | 'pathStyleHosts' | 'nodeHosts' | 'isCertified'> {
  return {
    domains: config.s3.domains,
    pathStyleHosts: [...config.s3.pathStyleHosts, ...fixedNamesOf(config)],
    nodeHosts: () => config.nodes.map(({ host }) => host),
    isCertified: (name) =>
      certificate !== undefined &&
      new X509Certificate(certificate.current.cert).checkHost(name, { wildcards: false }) === name,
  };
}

/** The page, and the decision who may ask over HTTP what operators ask. */
function forOperators(
  { config, identities, certificate }: GatewayPlan,
  { clock, random }: Runtime,
): Required<Pick<GatewayOptions, 'console' | 'mayOperate'>> {
  const everyAccountPrincipals = principalsWith(config, 'everyAccount');
  const parts = { identities, everyAccountPrincipals, region: config.region, nowMs: () => clock.nowMs() };
  return {
    console: new ConsolePages({
      directory: CONSOLE_DIRECTORY,
      region: config.region,
      publicEndpoint: config.s3.publicEndpoint,
      ca: certificate?.clusterCa,
      random,
    }),
    mayOperate: (context, operation) => passesGateway(parts, context, operation),
  };
}

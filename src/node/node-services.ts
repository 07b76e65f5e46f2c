// Starts what a node serves and does in the background: the NATS service, the S3 gateway and maintenance. It
// builds on the components of node-parts.ts, and contains only wiring.

import { withLoggedExpiry } from '../features/access-log/internal-accesses.ts';
import { loggedByNodes } from '../features/access-log/service-calls.ts';
import type { Bus } from '../net/bus/connection.ts';
import { directObjects } from '../net/bus/rpc/direct-call.ts';
import { createClient, type Client, type ClientOptions } from '../net/client/client.ts';
import { startDoctor, type NodeDoctor } from '../cluster/doctor/node-doctor.ts';
import { UnlistedProxies } from '../cluster/doctor/unlisted-proxies.ts';
import type { Enrollment } from '../cluster/enrollment/server/start-enrollment.ts';
import type { Readiness } from '../s3/gateway/node-routes.ts';
import type { S3Client } from '../s3/gateway/s3-client.ts';
import { ownNodeFirst } from '../s3/own-node-first.ts';
import { withMd5Always } from '../s3/gateway/skip-md5.ts';
import type { Maintenance } from '../objects/maintenance/maintenance.ts';
import { startReclaimer } from '../objects/maintenance/reclaimer.ts';
import type { MetadataPlane } from '../metadata/metadata-store.ts';
import { Refusals } from '../s3/rate-limits/refusals.ts';
import type { RunningAdmission } from '../s3/start-admission.ts';
import { createInitialBuckets } from '../s3/service/buckets/initial-buckets.ts';
import { withStartupRetry } from '../base/platform/startup-retry.ts';
import type { ShardClient } from '../storage/shards/shard-client.ts';
import type { DataDirectory } from '../storage/data-directory/data-directory.ts';
import { checkKeys, fingerprintOf } from './check-start.ts';
import type { RunningParts } from './running-parts.ts';
import { observeLoad } from '../cluster/background-load.ts';
import { ClusterRing } from '../cluster/cluster-ring.ts';
import { WriteRoom } from '../storage/placement/write-room.ts';
import type { GatewayLink } from '../cluster/gateways/gateway-link.ts';
import type { GatewayRegistry } from '../cluster/gateways/gateway-registry.ts';
import { layoutLagOf, type ViewPosition } from '../cluster/health/layout-lag.ts';
import type { ClusterLayout } from '../cluster/layout/cluster-layout.ts';
import { finalizeUpgrade } from '../cluster/upgrade/finalize-upgrade.ts';
import { settingsHandlers } from '../cluster/settings/settings-admin.ts';
import { ClusterMembership } from '../cluster/membership.ts';
import { adminStatusOf, gatewayReadiness, readinessOf, type StatusSources } from '../cluster/node-status.ts';
import { readinessWithReach, statusWithReach } from '../cluster/peer-reach.ts';
import type { NodeSettings } from '../contracts/config/node-settings.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import type { ServedCertificate } from '../net/pki/served-certificate.ts';
import type { LocalRole } from '../cluster/members/local-role.ts';
import type { MetadataMembers } from '../cluster/members/metadata-members.ts';
import type { S3Endpoint } from '../s3/endpoint/s3-endpoint.ts';
import { gatewayOptionsOf, shardSourcesOf, type GatewayPlan } from './start/start-gateway.ts';
import {
  startFirstCatchUp,
  startHealthMonitor,
  startPaceReport,
  startPeerWatch,
  startSweepCoverage,
} from '../cluster/health/start-health.ts';
import type { Identities } from '../cluster/start-identities.ts';
import { startLostObjects } from '../cluster/health/start-lost-objects.ts';
import {
  maintenanceHandler,
  startMaintenance,
  type MaintenanceParts,
} from '../objects/maintenance/start-maintenance.ts';
import { RingChanges } from '../cluster/ring-changes.ts';
import { createStores, declareBuckets, startObjects, type Stores } from './start/start-objects.ts';
import { jobOf } from '../cluster/reencoding/erasure-admin.ts';
import { Survey } from '../objects/survey/survey.ts';
import {
  startReencoding,
  type Reencoding,
  type ReencodingPlan,
} from '../cluster/reencoding/start-reencoding.ts';
import { startRateLimits, withGatewayLimit } from '../s3/rate-limits/start-rate-limits.ts';
import {
  startFencedService,
  startService,
  type NodeReports,
  type ServicePlan,
} from './start/start-service.ts';
import type { RunningDisks } from '../cluster/disks/start-disks.ts';
import { startAccessLog } from '../features/access-log/start-access-log.ts';
import type { TrafficExchange } from '../features/traffic/traffic-exchange.ts';
import { ChangeFeed } from '../s3/watch/change-feed.ts';
import type { AdminPort } from '../features/spinifex/admin-port/admin-port.ts';
import type { NodeStatusPort } from '../features/spinifex/node-status/node-status-port.ts';
import { resultHandlers, type AdminAnswers } from '../s3/service/handler.ts';
import type { Features } from './features.ts';
import { deriveSecret } from '../base/platform/master-key.ts';
import type { BusContext, FeatureContext, MetadataContext } from '../features/feature.ts';
import { startKms } from '../features/kms/start-kms.ts';
import { startTraffic } from '../features/traffic/start-traffic.ts';
import { PositionTokens } from '../s3/watch/position-tokens.ts';
import type { StatusCache } from '../cluster/health/status-cache.ts';
import type { ClusterTime } from '../cluster/time/cluster-time.ts';
import type { DeletionGate } from '../objects/deletion-gate.ts';
import { startHoldReports } from '../cluster/health/hold-reports.ts';

/** Operations under way may take this long to end. */
const SERVICE_DRAIN_MS = 10_000;
/** Pause between two looks at the queue of replaced blobs. */
const RECLAIM_INTERVAL_MS = 5_000;

/** The running components that the services of a storage node use. */
export interface StorageParts {
  readonly bus: Bus;
  readonly metadata: MetadataPlane;
  readonly membership: ClusterMembership;
  readonly shards: ShardClient;
  readonly disks: RunningDisks;
  readonly scheduler: MaintenanceParts['scheduler'];
  readonly maintenanceState: MaintenanceParts['state'];
  readonly recovery: FeatureContext['recovery'];
  readonly members: MetadataMembers;
  readonly gateways: Pick<GatewayRegistry, 'describe'>;
}

/** The secrets and identities that requests are checked with. */
interface Authorities {
  readonly identities: Identities;
  readonly opened: Omit<MetadataContext, keyof BusContext>;
  readonly enrollment: Enrollment;
}

interface GatewayParts {
  readonly client: S3Client;
  readonly identities: Identities;
  readonly readiness: () => Promise<Readiness>;
  /** Absent: this process has no view of the buckets, and the nodes that it calls write their logs. */
  readonly buckets?: GatewayPlan['buckets'];
  readonly join?: GatewayPlan['join'];
  readonly sources?: GatewayPlan['sources'];
}

/** What the process provides. It outlives a restart of the components. */
export interface ProcessResources {
  readonly directory: DataDirectory;
  readonly load: RunningAdmission;
  readonly certificate: ServedCertificate | undefined;
  readonly statusPort: NodeStatusPort | undefined;
  readonly adminPort: AdminPort | undefined;
  readonly layout: ClusterLayout;
  readonly role: LocalRole;
  readonly endpoint: S3Endpoint;
  readonly startsAlone: () => Promise<boolean>;
}

interface Administration {
  readonly nodeHandlers: ServicePlan['nodeHandlers'];
  readonly changeRing: AdminAnswers<'AdminMembership'>['AdminMembership'];
  readonly readiness: () => Promise<Readiness>;
  readonly reencoding: Reencoding;
  readonly losses: ServicePlan['losses'];
}

export class NodeServices {
  /** Undefined until the node has started its background tasks. */
  maintenance: Maintenance | undefined;
  readonly features: Features;
  readonly statuses: StatusCache;
  readonly time: ClusterTime;
  readonly gate: DeletionGate;
  readonly #parts: RunningParts;
  readonly #settings: NodeSettings;
  readonly #runtime: Runtime;
  readonly #resources: ProcessResources;
  readonly #refusals: Refusals;
  readonly #proxies = new UnlistedProxies();
  readonly #traffic: TrafficExchange;

  constructor(
    parts: RunningParts,
    settings: NodeSettings,
    runtime: Runtime,
    {
      features,
      statuses,
      time,
      gate,
      ...resources
    }: ProcessResources & Pick<NodeServices, 'features' | 'statuses' | 'time' | 'gate'>,
  ) {
    this.#parts = parts;
    this.#settings = settings;
    this.#runtime = runtime;
    this.#resources = resources;
    this.#traffic = features.started(startTraffic).exchange;
    this.features = features;
    this.statuses = statuses;
    this.time = time;
    this.gate = gate;
    this.#refusals = new Refusals(runtime);
  }

  /** A gateway without shards of its own asks whichever node is free. */
  async startGatewayOnly(bus: Bus, identities: Identities, link: GatewayLink | undefined): Promise<void> {
    const client = withMd5Always(await this.#startClient({ bus }, identities));
    const readiness = (): Promise<Readiness> =>
      gatewayReadiness(this.#settings.config, bus, this.statuses, link?.problem);
    return this.#startGateway({ client, identities, readiness });
  }

  /**
   * Nothing may be written or read, so nothing is opened; what asks is told why. It lasts until the node is
   * started again.
   */
  async startFenced(bus: Bus, metadata: MetadataPlane, identities: Identities): Promise<void> {
    const { config, node } = this.#settings;
    const self = node.id;
    const { logger } = this.#runtime;
    logger.error(
      'metadata is fenced: this node serves nothing until the stream is restored (docs/guide/recovery.md)',
    );
    const membership = new ClusterMembership(config, metadata.members);
    const { layout, certificate, statusPort } = this.#resources;
    const sources = { config, layout, self, metadata, membership, certificate, statusPort };
    const reports = await this.#startReports(new ClusterRing(config, metadata.members), sources);
    const { admission } = this.#resources.load;
    const { requests } = this.features.started(startTraffic);
    const plan = { config, layout, self, bus, identities, admission, metadata, requests, ...reports };
    this.#resources.endpoint.showUnable(true);
    await this.#parts.start(
      'service',
      () => startFencedService(plan, this.#runtime),
      (started) => started.stop(SERVICE_DRAIN_MS),
    );
    if (node.gateway === undefined) return;
    const client = await this.#startClient({ bus, node: self }, identities);
    await this.#startGateway({ client, identities, readiness: () => readinessOf(sources) });
  }

  /** Starts everything that a storage node serves. */
  async start(storageParts: StorageParts, authorities: Authorities): Promise<void> {
    const { bus, metadata, shards, scheduler, disks, recovery } = storageParts;
    const { identities, opened, enrollment } = authorities;
    const { features, time } = this;
    const { config, node } = this.#settings;
    const self = node.id;
    const { layout, load } = this.#resources;
    const ring = new ClusterRing(config, metadata.members);
    const kmsSecrets = features.started(startKms).keyService;
    const stored = { config, self, metadata, shards, ring, kmsSecrets, load };
    const room = new WriteRoom({ ...this.#runtime, config, ring, statuses: this.statuses });
    const objects = await startObjects(this.#parts, { ...stored, room, time }, this.#runtime);
    const stores = createStores(objects);
    await withStartupRetry(this.#runtime, 'declaring buckets', () => declareBuckets(config, stores.buckets));
    const accessLog = features.started(startAccessLog);
    const expiring = { ...stores, objects: withLoggedExpiry(stores.objects, accessLog) };
    const { nodeHandlers, changeRing, readiness, reencoding, losses } = await this.#startAdministration(
      storageParts,
      authorities,
      {
        objects,
        ring,
        stores: expiring,
      },
    );
    await features.start('objects', {
      ...opened,
      ...stores,
      ...{ identities, ring, layout, reencoding, scheduler, disks, recovery },
    });
    const positionTokens = new PositionTokens(deriveSecret(opened.clusterKey, 'watch positions v1'));
    const changeFeed = new ChangeFeed({ ...this.#runtime, metadata, tokens: positionTokens });
    const limited = { self, bus, table: metadata.rateLimits, refusals: this.#refusals };
    const { limiter } = await this.#parts.run('rate limits', () => startRateLimits(limited, this.#runtime));
    const limits = { admission: load.admission, rateLimits: limiter, unlistedProxies: this.#proxies };
    const handled = { features, nodeHandlers, stores, changeFeed, positionTokens, time, losses };
    const plan = { ...this.#settings, self, bus, metadata, identities, layout, ...limits, ...handled };
    const service = await this.#parts.start(
      'service',
      () => startService({ ...plan, showUnable: this.#resources.endpoint.showUnable }, this.#runtime),
      (started) => started.stop(SERVICE_DRAIN_MS),
    );
    await createInitialBuckets(service.parts, this.#settings, this.#runtime);
    if (node.gateway !== undefined) {
      const direct = config.s3.directCalls ? { direct: directObjects(service) } : {};
      const client = ownNodeFirst({
        own: await this.#startClient({ bus, node: self, ...direct }, identities),
        any: withMd5Always(await this.#startClient({ bus }, identities)),
        isWithdrawn: service.isWithdrawn,
      });
      const sources = shardSourcesOf(storageParts, objects, this.#resources.directory);
      const local = { readiness, buckets: stores.buckets, join: enrollment.endpoint, sources };
      await this.#startGateway({ client, identities, ...local });
    }
    await features.afterServing(service.parts);
    await this.#startReclaimer(storageParts);
    enrollment.enterRing(changeRing);
  }

  /** Starts the background tasks, and returns the handlers of the operations that report and control them. */
  async #startAdministration(
    { bus, metadata, membership, disks, members, shards, gateways, scheduler, ...others }: StorageParts,
    authorities: Authorities,
    data: { readonly objects: Stores['objectContext']; readonly stores: Stores; readonly ring: ClusterRing },
  ): Promise<Administration> {
    const { config, node, firstCode } = this.#settings;
    const { layout, certificate, statusPort } = this.#resources;
    const { clock } = this.#runtime;
    const { ring } = data;
    const { features, statuses, gate } = this;
    const self = node.id;
    const { store, held: heldDisks, scrubMirrors } = disks;
    const surveyed = { ...this.#runtime, metadata, ring, scheduler, rules: jobOf(layout)?.rules };
    const survey = await this.#parts.run('survey', () => new Survey(surveyed));
    const stored = { ...data, metadata, store, heldDisks, scrubMirrors, scheduler, survey, gate };
    const { maintenance, sweeps } = await this.#startMaintenance({ ...others, bus, membership }, stored);
    const searched = { self, bus, layout, maintenance, secrets: this.features.started(startKms).keyService };
    const lost = await this.#parts.run('lost objects', () =>
      startLostObjects({ ...searched, ...stored }, this.#runtime),
    );
    const sources = { config, layout, self, metadata, membership, disks, sweeps, certificate, statusPort };
    const reencoding = await this.#startReencoding({ statuses, firstCode, ...stored });
    const placement = { ring, coverage: sweeps.coverage, mayHaveBlobsOn: reencoding.mayHaveBlobsOn };
    const parity = { statuses, mayLackParity: reencoding.mayLackParity };
    await disks.connect({ config, self, metadata, maintenance, ...placement, ...parity });
    const layoutLag = (position: ViewPosition) => layoutLagOf(position, { metadata, disks, clock });
    const load = observeLoad({ ...stored, statuses });
    const reported = { ...sources, layoutLag, load, members, features, reencoding: reencoding.status };
    const watched = { layout, ring, membership, shards };
    const pace = await this.#parts.run('pace', () => startPaceReport(watched, metadata, this.#runtime));
    const doctor = await this.#startDoctor({ bus, metadata, disks }, authorities);
    const reports = await this.#startReports(ring, { ...reported, pace, doctor }, gateways);
    const peers = await this.#parts.run('peer watch', () => startPeerWatch(watched, this.#runtime));
    const reach = { config, ring, peers };
    const logger = this.#runtime.logger.child({ part: 'ring' });
    const changes = new RingChanges({ ...stored, members, layout, statuses, clock, logger });
    this.maintenance = maintenance;
    this.#traffic.repairs = () => maintenance.report.repair;
    const changeRing: Administration['changeRing'] = async (request) => ({
      ...(await changes.answer(request)),
      ...gateways.describe(),
    });
    const nodeHandlers = resultHandlers<keyof Administration['nodeHandlers']>({
      AdminStatus: () => statusWithReach(reach, reports.adminStatus()),
      AdminHealth: reports.adminHealth,
      AdminMaintenance: maintenanceHandler(self, maintenance, { clock, scheduler }),
      AdminMembership: changeRing,
      ...authorities.enrollment.admin,
      ...lost.admin,
      ...settingsHandlers({ layout, members: metadata.members, connection: bus.control }, this.#runtime),
      AdminClock: this.time.answer,
      AdminDisks: disks.answer,
      AdminMetadata: members.answer,
      AdminFinalizeUpgrade: () =>
        finalizeUpgrade({ config, metadata, statuses, traffic: this.#traffic, logger }),
      AdminErasure: reencoding.answer,
      AdminConvertBucket: reencoding.convert,
      AdminDoctor: doctor.answer,
    });
    const catchUp = startFirstCatchUp(self, { config, statuses, metadata, ring }, this.#runtime);
    const readiness = async (): Promise<Readiness> => {
      const own = readinessWithReach(reach, await readinessOf(sources));
      const lacks = own.ready ? catchUp.reason() : undefined;
      return lacks === undefined ? own : { ...own, lacks };
    };
    return { nodeHandlers, changeRing, readiness, reencoding, losses: lost.reports };
  }

  #startDoctor(
    { bus, metadata, disks }: Pick<StorageParts, 'bus' | 'metadata' | 'disks'>,
    { identities: { iam }, opened }: Authorities,
  ): Promise<NodeDoctor> {
    const [settings, clusterKey] = [this.#settings, fingerprintOf(opened.clusterKey)];
    const stored = { metadata, members: metadata.members };
    const sources = {
      settings,
      bus,
      disks,
      iam,
      ...stored,
      proxies: this.#proxies,
      checkKeys: (stores: readonly string[]) => checkKeys(settings, stores, clusterKey),
    };
    return this.#parts.run('doctor', () => startDoctor(sources, this.#runtime));
  }

  async #startReclaimer({ metadata, shards, disks }: StorageParts): Promise<void> {
    const { config, node } = this.#settings;
    const { clock, metrics } = this.#runtime;
    const self = node.id;
    const logger = this.#runtime.logger.child({ part: 'reclaimer' });
    const graceMs = (): number => config.reclaim.graceMs;
    const timing = { graceMs, intervalMs: RECLAIM_INTERVAL_MS, isPaused: disks.pausesReclaim };
    const { isOnFullDisk } = disks;
    await this.#parts.run('reclaimer', () =>
      startReclaimer({ self, metadata, shards, isOnFullDisk, ...timing, clock, logger, metrics }),
    );
  }

  /** The answers to `s3.admin.status` and `s3.admin.health`. */
  async #startReports(
    ring: ClusterRing,
    sources: StatusSources,
    gateways?: StorageParts['gateways'],
  ): Promise<NodeReports> {
    const { config, metadata } = sources;
    const monitor = await this.#parts.run('health monitor', () =>
      startHealthMonitor({ config, statuses: this.statuses, metadata, ring, gateways }, this.#runtime),
    );
    const { time, gate } = this;
    const { pressure } = this.#resources.load;
    await this.#parts.run('hold reports', () => startHoldReports(gate, this.#runtime));
    return {
      adminStatus: () => adminStatusOf({ ...sources, time, gate, pressure, traffic: this.#traffic }),
      adminHealth: () => monitor.health(),
    };
  }

  async #startMaintenance(
    { maintenanceState: state, ...peers }: Pick<StorageParts, 'bus' | 'membership' | 'maintenanceState'>,
    storageParts: Omit<MaintenanceParts, 'config' | 'state' | 'copiesDirectory'> & {
      readonly ring: ClusterRing;
    },
  ): Promise<{ readonly maintenance: Maintenance } & Required<Pick<StatusSources, 'sweeps'>>> {
    const { config } = this.#settings;
    const { metadataCopies: copiesDirectory } = this.#resources.directory;
    const maintenance = await this.#parts.run('maintenance', () =>
      startMaintenance({ config, state, copiesDirectory, ...storageParts }, this.#runtime),
    );
    const coverage = await this.#parts.run('sweep coverage', () =>
      startSweepCoverage({ config, maintenance, ...peers, ...storageParts }, this.#runtime),
    );
    return {
      maintenance,
      sweeps: { coverage, report: () => maintenance.report.repair, losses: () => maintenance.losses?.counts },
    };
  }

  #startReencoding(plan: Omit<ReencodingPlan, 'layout'>): Promise<Reencoding> {
    return this.#parts.run('re-encoding', () =>
      startReencoding({ layout: this.#resources.layout, ...plan }, this.#runtime),
    );
  }

  #startClient(options: ClientOptions, { originSigner }: Identities): Promise<Client> {
    return this.#parts.start(
      'client',
      () => createClient({ ...options, originSigner }),
      (started) => started.close(),
    );
  }

  async #startGateway({
    client: ours,
    identities,
    readiness: others,
    buckets,
    join,
    sources,
  }: GatewayParts): Promise<void> {
    const { config, node } = this.#settings;
    const pressure = this.#resources.load.admission.checkPressure;
    const readiness = async (): Promise<Readiness> => {
      const { notReady: reason } = this.time;
      return reason === undefined ? this.#resources.load.readiness(others) : { ready: false, reason };
    };
    const logging = buckets === undefined ? loggedByNodes(ours) : ours;
    const client = withGatewayLimit(logging, { config, refusals: this.#refusals }, this.#runtime);
    const certificate = this.#resources.certificate;
    if (buckets === undefined) await this.features.start('withoutView', {});
    const access = this.features.started(startAccessLog);
    const hooks = { onAccess: access.add, isLogged: access.isLogged, traffic: this.#traffic.meter, join };
    const served = { config, node, certificate };
    const plan = { ...served, client, ...identities, readiness, pressure, buckets, sources, ...hooks };
    await this.#parts.run('gateway', () =>
      this.#resources.endpoint.serve(plan, gatewayOptionsOf(plan, this.#runtime)),
    );
  }
}

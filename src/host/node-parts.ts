// Builds and starts the components of a node that talk to the cluster, in dependency order: bus, metadata,
// shards, service, gateway. This module contains only wiring.

import { withLoggedExpiry, withLoggedReads } from '../access-log/internal-accesses.ts';
import { loggedByNodes } from '../access-log/service-calls.ts';
import type { Bus } from '../bus/connection.ts';
import { directObjects } from '../bus/rpc/direct-call.ts';
import { createClient, type Client } from '../client/client.ts';
import { storageNodes, type StorageNode } from '../config/config.ts';
import type { ReplyOf } from '../contracts/operations.ts';
import { present } from '../core/assert.ts';
import type { NodeId } from '../core/ids.ts';
import { doctorHandler } from '../doctor/node-doctor.ts';
import { requireUnreservedId } from '../enrollment/activation.ts';
import { startEnrollment, type Enrollment } from '../enrollment/server/start-enrollment.ts';
import type { Readiness } from '../gateway/node-routes.ts';
import type { Maintenance } from '../maintenance/maintenance.ts';
import { startReclaimer } from '../maintenance/reclaimer.ts';
import type { MetadataPlane } from '../metadata/metadata-store.ts';
import { Refusals } from '../rate-limits/refusals.ts';
import type { ShardStore } from '../segments/shard-store.ts';
import type { RunningAdmission } from './start/start-admission.ts';
import { withStartupRetry } from '../platform/startup-retry.ts';
import { createShardClient } from '../shards/client/node-shard-client.ts';
import type { ShardClient } from '../shards/shard-client.ts';
import { createShardServer, type ShardServer } from '../storage/shard-server.ts';
import { loadOrCreateNodeKey } from '../transport/node-key.ts';
import type { Membership, Transport } from '../transport/transport.ts';
import type { DataDirectory } from '../data-directory/data-directory.ts';
import { withClusterKeyCheck } from '../data-directory/cluster-key-check.ts';
import type { Lifecycle } from './lifecycle.ts';
import { ShardViewTransport } from './start/start-view-transport.ts';
import { ClusterRing } from '../cluster/cluster-ring.ts';
import { CapacityPublisher } from '../cluster/layout/capacity-publisher.ts';
import { askOverBus } from '../health/observe.ts';
import { startMember } from './start/start-layout.ts';
import type { ClusterLayout } from '../cluster/layout/cluster-layout.ts';
import { onShutdownNotice, announceShutdown } from '../cluster/shutdown-notices.ts';
import { ClusterMembership, requirePinnedKey } from '../cluster/membership.ts';
import { adminStatusOf, gatewayReadiness, readinessOf, type StatusSources } from '../cluster/node-status.ts';
import type { NodeKeys } from '../data-directory/node-keys.ts';
import type { NodeSettings, Runtime } from '../config/node-settings.ts';
import type { ServedCertificate } from '../pki/served-certificate.ts';
import type { LocalRole } from '../cluster/members/local-role.ts';
import { MetadataMembers } from '../cluster/members/metadata-members.ts';
import { startEvents } from './start/start-events.ts';
import type { GatewayPlan, S3Endpoint } from './start/start-gateway.ts';
import { startHealthMonitor, startSweepCoverage } from './start/start-health.ts';
import { startIdentities, type Identities, type IdentityPlan } from './start/start-identities.ts';
import { startKeys, type ClusterKeys } from './start/start-keys.ts';
import { startMetadata } from './start/start-metadata.ts';
import { natsServers } from '../nats-server/stream-replicas.ts';
import { maintenanceHandler, startMaintenance, type MaintenanceParts } from './start/start-maintenance.ts';
import { RingChanges } from '../cluster/ring-changes.ts';
import { createObjectContext, createStores, declareBuckets } from './start/start-objects.ts';
import { startReencoding, type Reencoding, type ReencodingPlan } from './start/start-reencoding.ts';
import { startRateLimits, withGatewayLimit } from './start/start-rate-limits.ts';
import { startStorageConfig } from './start/start-storage-config.ts';
import { startFencedService, startService, type ServicePlan } from './start/start-service.ts';
import { startTransport } from './start/start-storage.ts';
import { startDisks, type RunningDisks } from './start/start-disks.ts';
import { startTickets } from './start/start-tickets.ts';
import { startAccessLog, type AccessLog } from './start/start-access-log.ts';
import { TrafficExchange } from '../observability/traffic/traffic-exchange.ts';
import { tracedShards } from '../observability/tracing/traced-parts.ts';
import { startReplication, startSites } from './start/start-replication.ts';
import type { Sites } from '../replication/sites/replication-sites.ts';
import { mayHoldShards } from '../disks/stored-disks.ts';
import { startUsageGauges } from '../observability/usage-gauges.ts';

/** Operations under way may take this long to end. */
const SERVICE_DRAIN_MS = 10_000;
/** Pause between two looks at the queue of replaced blobs. */
const RECLAIM_INTERVAL_MS = 5_000;

/** What later parts need of earlier ones. */
interface Planes {
  readonly bus: Bus;
  readonly metadata: MetadataPlane;
  readonly membership: ClusterMembership;
  readonly shards: ShardClient;
  readonly disks: RunningDisks;
}

interface GatewayParts {
  readonly client: Client;
  readonly identities: Identities;
  readonly readiness: () => Promise<Readiness>;
  /** Absent: this process has no view of the buckets, and the nodes that it calls write their logs. */
  readonly accessLog?: AccessLog;
  readonly buckets?: GatewayPlan['buckets'];
}

/** What is there before the parts. */
export interface Ground {
  readonly directory: DataDirectory;
  readonly load: RunningAdmission;
  readonly certificate: ServedCertificate | undefined;
  readonly layout: ClusterLayout;
  readonly role: LocalRole;
  readonly endpoint: S3Endpoint;
}

export class NodeParts {
  /** Set by `start`. */
  isFenced = false;
  readonly #parts: Lifecycle;
  readonly #settings: NodeSettings;
  readonly #runtime: Runtime;
  readonly #directory: DataDirectory;
  readonly #load: RunningAdmission;
  readonly #certificate: ServedCertificate | undefined;
  readonly #layout: ClusterLayout;
  readonly #role: LocalRole;
  readonly #endpoint: S3Endpoint;
  readonly #weights: CapacityPublisher;
  readonly #lines: ShardViewTransport;
  readonly #refusals: Refusals;
  #traffic: TrafficExchange | undefined;
  #enrollment: Enrollment | undefined;
  #members: MetadataMembers | undefined;

  constructor(parts: Lifecycle, settings: NodeSettings, runtime: Runtime, ground: Ground) {
    this.#parts = parts;
    this.#settings = settings;
    this.#runtime = runtime;
    this.#directory = ground.directory;
    this.#load = ground.load;
    this.#certificate = ground.certificate;
    this.#layout = ground.layout;
    this.#role = ground.role;
    this.#endpoint = ground.endpoint;
    this.#weights = new CapacityPublisher(ground.layout, runtime);
    this.#lines = new ShardViewTransport(settings.config, runtime);
    this.#refusals = new Refusals(runtime);
  }

  /** Resolves when the node answers requests: with its store, if it has opened one. */
  async start(keys: NodeKeys): Promise<ShardStore | undefined> {
    const { storage, gateway } = this.#settings.node;
    if (storage === undefined && gateway === undefined) return undefined;
    const bus = await this.#withClusterKeyCheck(keys, () => this.#connectBus(keys.clusterKey));
    this.#traffic = await this.#parts.start(
      'traffic',
      () => new TrafficExchange(bus, this.#settings.node.id, this.#runtime),
      (traffic) => traffic.stop(),
    );
    if (storage === undefined) {
      const identities = await this.#startIdentities({ bus, clusterKey: keys.clusterKey });
      // A gateway without shards of its own asks whichever node is free.
      const readiness = (): Promise<Readiness> => gatewayReadiness(this.#settings.config, bus);
      await this.#startGateway({
        client: createClient({ bus, originSigner: identities.originSigner }),
        identities,
        readiness,
      });
      return undefined;
    }
    const metadata = await this.#withClusterKeyCheck(keys, () => this.#startMetadata(bus, keys.clusterKey));
    await this.#parts.start(
      'layout',
      () => this.#layout.follow(metadata.members),
      () => this.#layout.stop(),
    );
    const { accessKeys } = metadata;
    const identities = await this.#startIdentities({ bus, clusterKey: keys.clusterKey, accessKeys });
    if ((await metadata.status()).fenced) {
      await this.#startFenced(bus, metadata, identities);
      return undefined;
    }
    await this.#parts.start(
      'usage gauges',
      () => startUsageGauges(metadata.usage, this.#runtime),
      (gauges) => gauges.stop(),
    );
    const planes = await this.#startPlanes({ bus, metadata, keys, own: { ...this.#settings.node, storage } });
    const keysPlan = { ...this.#settings, bus, clusterKey: keys.clusterKey, directory: this.#directory };
    const made = await this.#parts.start(
      'keys',
      () => startKeys(metadata, keysPlan, this.#runtime),
      (started) => started.stop(),
    );
    const sites = startSites(this.#settings.config, metadata.sites, keys.clusterKey, this.#runtime);
    const joins = {
      ...keysPlan,
      settings: this.#settings,
      layout: this.#layout,
      certificate: this.#certificate,
    };
    this.#enrollment = await this.#parts.start(
      'enrollment',
      () => startEnrollment({ ...joins, metadata }, this.#runtime),
      (started) => started.stop(),
    );
    await this.#startEdges(planes, identities, made, sites);
    return planes.disks.store;
  }

  /**
   * Nothing may be written or read, so nothing is opened; what asks is told why. It lasts until the node is
   * started again.
   */
  async #startFenced(bus: Bus, metadata: MetadataPlane, identities: Identities): Promise<void> {
    const { config, node } = this.#settings;
    const self = node.id;
    const { log } = this.#runtime;
    this.isFenced = true;
    log.error('metadata is fenced: this node serves nothing until the stream is restored (docs/operate.md)');
    const membership = new ClusterMembership(config, metadata.members);
    const sources = {
      config,
      layout: this.#layout,
      self,
      metadata,
      membership,
      certificate: this.#certificate,
    };
    const reports = await this.#startReports(bus, new ClusterRing(config, metadata.members), sources);
    const { admission } = this.#load;
    const plan = { config, self, bus, identities, admission, metadata, ...reports };
    await this.#parts.start(
      'service',
      () => startFencedService(plan, this.#runtime),
      (started) => started.stop(SERVICE_DRAIN_MS),
    );
    if (node.gateway === undefined) return;
    const client = createClient({ bus, node: self, originSigner: identities.originSigner });
    await this.#startGateway({ client, identities, readiness: () => readinessOf(sources) });
  }

  #withClusterKeyCheck<T>(keys: NodeKeys, work: () => Promise<T>): Promise<T> {
    const { config, node } = this.#settings;
    return withClusterKeyCheck({ ...keys, config, self: node.id }, this.#runtime, work);
  }

  async #startMetadata(bus: Bus, clusterKey: Uint8Array): Promise<MetadataPlane> {
    const { config, node } = this.#settings;
    const hasSystem = config.nats.urls.length === 0 || config.nats.system !== undefined;
    const isReplicated = natsServers(config) > 1;
    const system = hasSystem && isReplicated ? await this.#connectBus(clusterKey, 'system') : undefined;
    const { view, nats, restoreMarker } = this.#directory;
    const holdsShards = await mayHoldShards(this.#directory);
    const [layout, runtime] = [this.#layout, this.#runtime];
    const plan = { config, layout, self: node.id, bus, system, directory: view, holdsShards, restoreMarker };
    const metadata = await this.#parts.start(
      'metadata',
      () => startMetadata({ ...plan, natsServer: nats, lines: this.#lines }, runtime),
      (plane) => plane.close(),
    );
    const links = { connection: bus.control, system: system?.control, participant: this.#role.participant };
    this.#members = await this.#parts.start(
      'metadata members',
      () => MetadataMembers.start({ ...links, layout, metadata, runtime }),
      (members) => members.stop(),
    );
    return metadata;
  }

  #startIdentities(parts: Pick<IdentityPlan, 'bus' | 'clusterKey' | 'accessKeys'>): Promise<Identities> {
    const { config, node } = this.#settings;
    return this.#parts.start(
      'identities',
      () => startIdentities({ config, name: `predastore-${node.id}`, ...parts }, this.#runtime),
      (started) => started.stop(),
    );
  }

  #connectBus(masterKey: Uint8Array, role: 'node' | 'system' = 'node'): Promise<Bus> {
    const { config, node } = this.#settings;
    const plan = { config, masterKey, role, name: `predastore-${node.id}` };
    // The servers of other nodes may be reading their streams for a long time.
    const connectTimeoutMs = Infinity;
    return this.#parts.start(
      role === 'node' ? 'bus' : 'system bus',
      () => this.#role.connect({ ...plan, connectTimeoutMs }),
      (bus) => bus.close(),
    );
  }

  /** Shards, ours and those of others: from here on the node is a member. */
  async #startPlanes(base: {
    readonly bus: Bus;
    readonly metadata: MetadataPlane;
    readonly keys: NodeKeys;
    readonly own: StorageNode;
  }): Promise<Planes> {
    const { bus, metadata, keys, own } = base;
    const { config, node } = this.#settings;
    const self = node.id;
    const membership = new ClusterMembership(config, metadata.members);
    const nodeKey = await loadOrCreateNodeKey(this.#directory.nodeKeyFile);
    requirePinnedKey(own, nodeKey.peerId, this.#directory.nodeKeyFile);
    await withStartupRetry(this.#runtime, 'checking the id', () =>
      requireUnreservedId(metadata, self, nodeKey.peerId),
    );
    const mayConnect: Membership = (peer) => this.#lines.admits(peer, membership.isMember(peer));
    const transport = await this.#parts.start(
      'transport',
      () => startTransport({ config, nodeKey, membership: mayConnect }, this.#runtime),
      (started) => started.close(),
    );
    const disks = await this.#parts.start(
      'segments',
      () =>
        startDisks(
          { ...this.#settings, directory: this.#directory, keys, weights: this.#weights },
          this.#runtime,
        ),
      (started) => started.stop(),
    );
    const server = await this.#startShardServer(disks.store);
    const shards = await this.#startShardClient(transport, server, { bus, membership });
    const { host, port } = own.storage;
    await this.#parts.start(
      'shard listener',
      () => transport.listen({ host, port }, this.#lines.before(server.onStream)),
      (listener) => {
        announceShutdown(bus.control, self);
        return listener.close();
      },
    );
    const startedAt = new Date(this.#runtime.clock.nowMs()).toISOString();
    const record = { v: 1, id: self, host, port, peerId: nodeKey.peerId, startedAt } as const;
    this.#lines.door = record;
    const member = {
      ...keys,
      layout: this.#layout,
      weights: this.#weights,
      members: metadata.members,
      record,
    };
    await this.#parts.start(
      'member',
      () => startMember(member, this.#runtime),
      (started) => started.stop(),
    );
    return { bus, metadata, membership, shards, disks };
  }

  #startShardClient(
    transport: Transport,
    server: ShardServer,
    { bus, membership }: Pick<Planes, 'bus' | 'membership'>,
  ): Promise<ShardClient> {
    const { clock, random, log, metrics, tracer } = this.#runtime;
    const options = {
      transport,
      self: this.#settings.node.id,
      local: server.local,
      resolve: membership.locate,
      onReturn: membership.onReturn,
      onShutdownNotice: onShutdownNotice.bind(undefined, bus.control),
      clock,
      random,
      logger: log.child({ part: 'shards' }),
      metrics,
    };
    return this.#parts.start(
      'shard client',
      () => {
        const client = createShardClient(options);
        return tracer === undefined ? client : tracedShards(tracer, client);
      },
      (client) => client.close(),
    );
  }

  #startShardServer(store: ShardStore): Promise<ShardServer> {
    const { clock, log, metrics } = this.#runtime;
    return this.#parts.start(
      'shard server',
      () => createShardServer({ store, clock, logger: log.child({ part: 'storage' }), metrics }),
      (server) => server.close(),
    );
  }

  /** Where the configuration asks for it, bodies of NATS clients may go past NATS. */
  async #startTickets(): Promise<Pick<ServicePlan, 'tickets'>> {
    const { config, node } = this.#settings;
    if (config.quicTickets === undefined) return {};
    const place = { host: node.host, port: config.quicTickets.port };
    const { desk } = await this.#parts.start(
      'tickets',
      () => startTickets(place, this.#runtime),
      (door) => door.close(),
    );
    return { tickets: desk };
  }

  /** What users reach: operations on NATS, S3 over HTTP; and background work. */
  async #startEdges(
    { bus, metadata, membership, shards, disks }: Planes,
    identities: Identities,
    { adminKeys, keyService, vault }: ClusterKeys,
    sites: Sites,
  ): Promise<void> {
    const { config, node } = this.#settings;
    const { clock, log } = this.#runtime;
    const self = node.id;
    const ring = new ClusterRing(config, metadata.members);
    const objects = createObjectContext(
      { config, self, metadata, shards, ring, kmsSecrets: keyService },
      this.#runtime,
    );
    const stores = createStores(objects);
    await withStartupRetry(this.#runtime, 'declaring buckets', () => declareBuckets(config, stores.buckets));
    const accessLog = await this.#startAccessLog({ bus, metadata });
    const expiring = { ...stores, objects: withLoggedExpiry(stores.objects, accessLog) };
    const upkeep = { metadata, store: disks.store, objects, ring, stores: expiring };
    const { maintenance, sweeps } = await this.#startMaintenance({ bus, membership }, upkeep);
    disks.connect({ config, self, metadata, ring, coverage: sweeps.coverage });
    const layout = this.#layout;
    const sources = {
      config,
      layout,
      self,
      metadata,
      membership,
      disks,
      sweeps,
      certificate: this.#certificate,
    };
    const reencoding = await this.#startReencoding({ bus, maintenance, ...upkeep });
    const reports = await this.#startReports(bus, ring, { ...sources, vault, reencoding: reencoding.status });
    const adminMaintenance = maintenanceHandler(self, maintenance);
    const members = present(this.#members, 'the metadata members');
    const changes = new RingChanges({
      members,
      metadata,
      ring,
      layout,
      ask: askOverBus(bus),
      clock,
      logger: log.child({ part: 'ring' }),
    });
    const adminMembership: ServicePlan['adminMembership'] = (request) => changes.answer(request);
    const traffic = present(this.#traffic, 'samples of the last hour');
    traffic.repairs = () => maintenance.report.repair;
    const adminTraffic = (): ReplyOf<'AdminTraffic'> => traffic.answer();
    const admin = { adminMaintenance, adminMembership, adminTraffic, usage: metadata.usage, ...reports };
    const { admission } = this.#load;
    const tickets = await this.#startTickets();
    const edges = { config, self, bus, stores, identities, admission, metadata, accessLog };
    const replicated = withLoggedReads(stores.objects, accessLog);
    const replication = await this.#parts.start(
      'replication',
      () => startReplication({ ...edges, objects: replicated, sites: sites.connections }, this.#runtime),
      (started) => started.stop(),
    );
    const made = { adminKeys, keyService, sites, adminReplication: replication.answer };
    const rateLimits = await this.#startRateLimits({ bus, metadata });
    const examined = { settings: this.#settings, members: metadata.members, bus, ...reports };
    const enrollment = present(this.#enrollment, 'the enrollment');
    const clusterAdmin = {
      ...enrollment.admin,
      AdminDisks: disks.answer,
      AdminMetadata: members.answer,
      AdminErasure: reencoding.answer,
      AdminDoctor: doctorHandler(examined, this.#runtime),
    };
    const plan = { ...edges, ...tickets, ...admin, ...made, rateLimits, clusterAdmin };
    const service = await this.#parts.start(
      'service',
      () => startService(plan, this.#runtime),
      (started) => started.stop(SERVICE_DRAIN_MS),
    );
    if (node.gateway !== undefined) {
      const direct = config.s3.directCalls ? { direct: directObjects(service) } : {};
      const { originSigner } = identities;
      const client = createClient({ bus, node: self, originSigner, ...direct });
      const readiness = (): Promise<Readiness> => readinessOf(sources);
      await this.#startGateway({ client, identities, readiness, buckets: stores.buckets, accessLog });
    }
    await this.#parts.start(
      'storage config',
      () => startStorageConfig(config, bus, this.#runtime),
      (answer) => answer.stop(),
    );
    await this.#parts.start(
      'events',
      () => startEvents({ config, self, bus, metadata }, this.#runtime),
      (events) => events.stop(),
    );
    await this.#startReclaimer({ metadata, shards });
    enrollment.enterRing(adminMembership);
  }

  async #startRateLimits({
    bus,
    metadata,
  }: Pick<Planes, 'bus' | 'metadata'>): Promise<ServicePlan['rateLimits']> {
    const plan = { self: this.#settings.node.id, bus, table: metadata.rateLimits, refusals: this.#refusals };
    const { limiter } = await this.#parts.start(
      'rate limits',
      () => startRateLimits(plan, this.#runtime),
      (started) => started.stop(),
    );
    return limiter;
  }

  async #startReclaimer({ metadata, shards }: Pick<Planes, 'metadata' | 'shards'>): Promise<void> {
    const { config, node } = this.#settings;
    const { clock, log, metrics } = this.#runtime;
    const self = node.id;
    const logger = log.child({ part: 'reclaimer' });
    const { graceMs } = config.reclaim;
    const intervalMs = RECLAIM_INTERVAL_MS;
    await this.#parts.start(
      'reclaimer',
      () => startReclaimer({ self, metadata, shards, graceMs, intervalMs, clock, logger, metrics }),
      (reclaimer) => reclaimer.stop(),
    );
  }

  /** The answers to `s3.admin.status` and `s3.admin.health`. */
  async #startReports(
    bus: Bus,
    ring: ClusterRing,
    sources: StatusSources,
  ): Promise<Pick<ServicePlan, 'adminStatus' | 'adminHealth'>> {
    const { config, metadata } = sources;
    const monitor = await this.#parts.start(
      'health monitor',
      () => startHealthMonitor({ config, bus, metadata, ring }, this.#runtime),
      (started) => started.stop(),
    );
    return { adminStatus: () => adminStatusOf(sources), adminHealth: () => monitor.health() };
  }

  async #startMaintenance(
    peers: Pick<Planes, 'bus' | 'membership'>,
    planes: Omit<MaintenanceParts, 'config' | 'stateFile' | 'copiesDirectory'> & {
      readonly ring: ClusterRing;
    },
  ): Promise<{ readonly maintenance: Maintenance } & Required<Pick<StatusSources, 'sweeps'>>> {
    const { config } = this.#settings;
    const { maintenanceFile: stateFile, metadataCopies: copiesDirectory } = this.#directory;
    const maintenance = await this.#parts.start(
      'maintenance',
      () => startMaintenance({ config, stateFile, copiesDirectory, ...planes }, this.#runtime),
      (started) => started.stop(),
    );
    const coverage = await this.#parts.start(
      'sweep coverage',
      () => startSweepCoverage({ config, maintenance, ...peers, ...planes }, this.#runtime),
      (started) => started.stop(),
    );
    return { maintenance, sweeps: { coverage, report: () => maintenance.report.repair } };
  }

  #startReencoding(plan: Omit<ReencodingPlan, 'layout'>): Promise<Reencoding> {
    return this.#parts.start(
      're-encoding',
      () => startReencoding({ layout: this.#layout, ...plan }, this.#runtime),
      (started) => started.stop(),
    );
  }

  #startAccessLog(planes?: Pick<Planes, 'bus' | 'metadata'>): Promise<AccessLog> {
    const { config, node } = this.#settings;
    const nodes = (): readonly NodeId[] => storageNodes(config).map(({ id }) => id);
    const ofBuckets = planes && {
      metadata: planes.metadata,
      peers: { connection: planes.bus.control, self: node.id, nodes },
    };
    return this.#parts.start(
      'access log',
      () => startAccessLog({ file: config.accessLog.file, ...ofBuckets }, this.#runtime),
      (started) => started.stop(),
    );
  }

  async #startGateway({
    client: ours,
    identities,
    readiness: others,
    accessLog,
    buckets,
  }: GatewayParts): Promise<void> {
    const { config, node } = this.#settings;
    const at = present(node.gateway, 'the address of the gateway');
    await this.#parts.start(
      'client',
      () => ours,
      (started) => {
        started.close();
        return Promise.resolve();
      },
    );
    const pressure = this.#load.admission.checkPressure;
    const readiness = (): Promise<Readiness> => this.#load.readiness(others);
    const logging = accessLog === undefined ? loggedByNodes(ours) : ours;
    const client = withGatewayLimit(logging, { config, refusals: this.#refusals }, this.#runtime);
    const certificate = this.#certificate;
    const access = accessLog ?? (await this.#startAccessLog());
    const hooks = { onAccess: access.add, traffic: this.#traffic?.meter, join: this.#enrollment?.endpoint };
    const plan = { config, node, at, client, ...identities, certificate, readiness, pressure, ...hooks };
    await this.#parts.start(
      'gateway',
      () => this.#endpoint.serve({ ...plan, buckets }, this.#runtime),
      (gateway) => gateway.stop(),
    );
  }
}

// Starts the components that connect a node to its cluster, in dependency order: bus, metadata, disks and
// shard transport. It then starts the services (node-services.ts). This module contains only wiring.

import { checkClusterKey } from './check-cluster-key.ts';
import type { Bus } from '../net/bus/connection.ts';
import { natsNodes, storageNodes, type StorageNode } from '../contracts/config/config.ts';
import { replaceLocally } from '../cluster/disks/mirror/replace-view.ts';
import { present } from '../base/core/assert.ts';
import type { NodeId } from '../base/core/ids.ts';
import { startEnrollment } from '../cluster/enrollment/server/start-enrollment.ts';
import { askOverBus } from '../cluster/health/observe.ts';
import type { MetadataPlane } from '../metadata/metadata-store.ts';
import { finishRecovery, type FinishedRecovery } from '../cluster/node-recovery/finish-recovery.ts';
import { endRecovery } from '../cluster/node-recovery/recovery-request.ts';
import type { ShardStore } from '../storage/segments/shard-store.ts';
import { withStartupRetry } from '../base/platform/startup-retry.ts';
import { createShardClient } from '../storage/shards/client/node-shard-client.ts';
import type { ShardClient } from '../storage/shards/shard-client.ts';
import { ShardServer } from '../storage/shard-server.ts';
import { loadOrCreateNodeKey } from '../net/transport/node-key.ts';
import type { PeerFilter, Transport } from '../net/transport/transport.ts';
import { followsCleanStop, type DataDirectory } from '../storage/data-directory/data-directory.ts';
import { withClusterKeyCheck } from '../storage/data-directory/cluster-key-check.ts';
import type { RunningParts } from './running-parts.ts';
import { ShardViewTransport } from '../cluster/members/view-transport.ts';
import { CapacityPublisher } from '../cluster/layout/capacity-publisher.ts';
import { startMember } from '../cluster/layout/start-layout.ts';
import type { ClusterLayout } from '../cluster/layout/cluster-layout.ts';
import { onShutdownNotice, announceShutdown } from '../cluster/shutdown-notices.ts';
import { requireOnlyProcess } from '../cluster/duplicate-process.ts';
import { ClusterMembership, requirePinnedKey } from '../cluster/membership.ts';
import type { NodeKeys } from '../storage/data-directory/node-keys.ts';
import type { NodeSettings } from '../contracts/config/node-settings.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import type { LocalRole } from '../cluster/members/local-role.ts';
import { MetadataMembers } from '../cluster/members/metadata-members.ts';
import { hasPublishedEvents } from '../features/events/start-events.ts';
import { startIdentities, type Identities, type IdentityPlan } from '../cluster/start-identities.ts';
import { startGatewayLink, startGatewayRegistry } from '../cluster/gateways/start-gateway-reports.ts';
import { describeFile } from '../cluster/layout/file-differences.ts';
import { serveSettings } from '../cluster/settings/serve-settings.ts';
import { keepRollbackEvidence, rollbackPlanOf } from '../cluster/disks/history/start-rollback-check.ts';
import { startMetadata } from './start/start-metadata.ts';
import { watchStore } from '../cluster/nats-server/store-watch.ts';
import { systemFiles } from '../base/platform/files.ts';
import { OWN_STREAMS } from '../cluster/nats-server/nats-permissions.ts';
import { METADATA_STREAM } from '../metadata/subjects.ts';
import { startStreamSizes } from '../net/bus/jetstream/stream-sizes.ts';
import { natsServers } from '../cluster/nats-server/stream-replicas.ts';
import { startTransport } from '../storage/start-storage.ts';
import { createScheduler } from '../cluster/background-load.ts';
import { earlierDataSearch, startDisks } from '../cluster/disks/start-disks.ts';
import { configOriginOf } from '../cluster/enrollment/config-snapshot.ts';
import { mayHoldShards } from '../storage/disks/stored-disks.ts';
import { startUsageGauges } from '../metadata/quota/usage-gauges.ts';
import { checksOfStorageNode, checksThroughPeers } from '../features/spinifex/admin-port/host-checks.ts';
import type { HostObserver } from '../features/spinifex/admin-port/readiness-checks.ts';
import type { LeaderObserver } from '../features/spinifex/node-status/leader-check.ts';
import {
  observeThroughPeers,
  observeThroughView,
} from '../features/spinifex/node-status/leader-observers.ts';
import { NodeServices, type ProcessResources, type StorageParts } from './node-services.ts';
import { requireUnreservedId } from '../cluster/enrollment/tokens/reserved-ids.ts';
import { StatusCache } from '../cluster/health/status-cache.ts';
import { RecoveryState } from '../features/recovery/recovery-state.ts';
import { MaintenanceState } from '../objects/maintenance/maintenance-state.ts';
import { Features } from './features.ts';
import { bootId } from '../base/platform/boot-id.ts';
import { ClusterTime } from '../cluster/time/cluster-time.ts';
import { TimeFile } from '../cluster/time/time-file.ts';
import { DeletionGate } from '../objects/deletion-gate.ts';

/** What a storage node has once its metadata is open. */
interface Base {
  readonly bus: Bus;
  readonly metadata: MetadataPlane;
  readonly keys: NodeKeys;
  readonly own: StorageNode;
}

export class NodeParts {
  /** Set by `start`. */
  isFenced = false;
  readonly #parts: RunningParts;
  readonly #settings: NodeSettings;
  readonly #runtime: Runtime;
  readonly #directory: DataDirectory;
  readonly #resources: ProcessResources;
  readonly #layout: ClusterLayout;
  readonly #role: LocalRole;
  readonly #weights: CapacityPublisher;
  readonly #timeFile: TimeFile;
  readonly #viewTransport: ShardViewTransport;
  #members: MetadataMembers | undefined;
  #maintenanceState: MaintenanceState | undefined;
  #storeWatch: ReturnType<typeof watchStore>;
  #recovery: FinishedRecovery | undefined;

  constructor(parts: RunningParts, settings: NodeSettings, runtime: Runtime, resources: ProcessResources) {
    this.#parts = parts;
    this.#settings = settings;
    this.#runtime = runtime;
    this.#directory = resources.directory;
    this.#resources = resources;
    this.#layout = resources.layout;
    this.#role = resources.role;
    this.#weights = new CapacityPublisher(resources.layout, runtime);
    this.#timeFile = new TimeFile(resources.directory, runtime.logger);
    this.#viewTransport = new ShardViewTransport(settings.config, runtime);
  }

  /** Resolves when the node answers requests: with its store, if it has opened one. */
  async start(keys: NodeKeys): Promise<ShardStore | undefined> {
    const { storage, gateway } = this.#settings.node;
    if ((storage ?? gateway ?? this.#resources.statusPort) === undefined) return undefined;
    const bus = await this.#withClusterKeyCheck(keys, () => this.#connectBus(keys.clusterKey));
    // A server of its own may not have joined the others yet. Such a node has asked them directly.
    const asksEarly = storage !== undefined && this.#layout.node.natsServer === undefined;
    if (asksEarly) await requireOnlyProcess(bus, this.#settings.node.id);
    const statuses = new StatusCache(askOverBus(bus), this.#runtime.clock);
    const { certificate } = this.#resources;
    const common = { statuses, ...(await this.#startTime(bus)) };
    const connected = { ...this.#settings, ...common, self: this.#settings.node.id, bus, certificate };
    const features = new Features(this.#parts, connected, this.#runtime);
    await features.start('bus', {});
    const shared = { ...this.#resources, ...common, features };
    const services = new NodeServices(this.#parts, this.#settings, this.#runtime, shared);
    if (storage === undefined) {
      await this.#startWithoutStorage(services, bus, keys);
      return undefined;
    }
    this.#storeWatch = await this.#parts.run('store watch', () =>
      watchStore(this.#directory.nats, this.#resources.endpoint.showWaiting, this.#runtime),
    );
    this.#recovery = await this.#withClusterKeyCheck(keys, () => this.#finishRecovery(bus, keys));
    const metadata = await this.#withClusterKeyCheck(keys, () => this.#startMetadata(bus, keys.clusterKey));
    if (!asksEarly) await requireOnlyProcess(bus, this.#settings.node.id);
    await this.#parts.start(
      'layout',
      () => this.#layout.follow(metadata.members),
      () => this.#layout.stop(),
    );
    // A recovery is not interrupted. The node then reports that it needs a restart.
    await this.#layout.requireCurrentSettings({ mayRestart: this.#recovery === undefined });
    await this.#serveSettings(bus, { layout: this.#layout, members: metadata.members });
    const tables = { accessKeys: metadata.accessKeys, sessionTables: metadata, time: services.time };
    const isViewBehind = (): boolean => (metadata.viewProblem ?? metadata.pace.problem) !== undefined;
    const identities = await this.#startIdentities({
      bus,
      clusterKey: keys.clusterKey,
      isViewBehind,
      ...tables,
    });
    if ((await metadata.status()).fenced) {
      this.isFenced = true;
      await this.#storeWatch?.stop();
      await services.startFenced(bus, metadata, identities);
      return undefined;
    }
    return this.#startServing(
      services,
      { bus, metadata, keys, own: { ...this.#settings.node, storage } },
      identities,
    );
  }

  async #startTime({ control: connection }: Bus): Promise<Pick<NodeServices, 'time' | 'gate'>> {
    const { config, node } = this.#settings;
    const plan = {
      connection,
      self: node.id,
      bootId: bootId(),
      nodes: () => storageNodes(config),
      file: node.storage && this.#timeFile,
    };
    const time = await this.#parts.run('trusted time', () =>
      ClusterTime.start({ ...this.#runtime, ...plan }),
    );
    const gate = new DeletionGate(time);
    gate.holdWhile(() => time.hold);
    return { time, gate };
  }

  #startStreamSizes({ bus }: Base): ReturnType<typeof startStreamSizes> {
    const { config, node } = this.#settings;
    const { directory } = this.#resources;
    return startStreamSizes({
      ...this.#runtime,
      connection: bus.control,
      self: node.id,
      servers: () => natsNodes(config).map(({ id }) => id),
      streams: OWN_STREAMS.filter((stream) => stream !== METADATA_STREAM),
      diskBytes: async () => (await systemFiles.statfs(directory.nats)).totalBytes,
    });
  }

  async #startServing(services: NodeServices, base: Base, identities: Identities): Promise<ShardStore> {
    const { bus, metadata, keys } = base;
    await this.#parts.start(
      'rollback evidence',
      () => keepRollbackEvidence(this.#resources, this.#runtime),
      (stop) => stop(),
    );
    await this.#parts.run('usage gauges', () =>
      startUsageGauges(metadata.usage, metadata.quotas.shared, this.#runtime),
    );
    await this.#parts.run('stream sizes', () => this.#startStreamSizes(base));
    services.time.isStoreEmpty = () => metadata.blobs.complete && metadata.usage.buckets().length === 0;
    // The peers are reachable by now, and nothing has been dated or deleted yet.
    await services.time.refresh();
    const storage = await this.#startStorage(base);
    const storageParts = { ...storage, ...(await this.#startRecoveryState(services, storage)) };
    const { outdatedMirrors, untilMirrored, keyDisks } = storageParts.disks;
    const opened = {
      metadata,
      clusterKey: keys.clusterKey,
      previousKey: keys.previousMasterKey,
      directory: this.#directory,
      outdatedMirrors,
      untilMirrored,
      keyDisks,
    };
    await services.features.start('metadata', opened);
    const joins = {
      ...this.#settings,
      ...opened,
      bus,
      settings: this.#settings,
      layout: this.#layout,
      certificate: this.#resources.certificate,
      time: services.time,
      statusOf: (id: NodeId) => services.statuses.of(id),
    };
    const enrollment = await this.#parts.run('enrollment', () => startEnrollment(joins, this.#runtime));
    const members = present(this.#members, 'the metadata members');
    const gateways = await this.#parts.run('gateway registry', () =>
      startGatewayRegistry({ bus, metadata, layout: this.#layout }, this.#runtime),
    );
    await this.#storeWatch?.stop();
    await services.start({ ...storageParts, members, gateways }, { identities, enrollment, opened });
    const leader = observeThroughView(metadata, this.#layout);
    await this.#answerProbes(leader, {
      checks: checksOfStorageNode({ layout: this.#layout, leader }, storageParts),
      repair: () =>
        this.#settings.config.maintenance.repair.enabled ? services.maintenance?.report.repair : undefined,
    });
    return storageParts.disks.store;
  }

  /** It closes the deletion gate, so it comes before every task and feature that deletes. */
  async #startRecoveryState(
    { gate, statuses }: NodeServices,
    { bus, metadata, disks }: Pick<StorageParts, 'bus' | 'metadata' | 'disks'>,
  ): Promise<Pick<StorageParts, 'recovery' | 'maintenanceState'>> {
    const maintenanceState = present(this.#maintenanceState, 'the maintenance state');
    const plan = { self: this.#settings.node.id, metadata, disks, gate };
    const recovery = await this.#parts.run('recovery state', () =>
      RecoveryState.start({
        ...this.#runtime,
        ...plan,
        statuses,
        connection: bus.control,
      }),
    );
    return { recovery, maintenanceState };
  }

  async #startWithoutStorage(services: NodeServices, bus: Bus, { clusterKey }: NodeKeys): Promise<void> {
    if (this.#settings.node.gateway !== undefined) {
      const layout = this.#layout;
      const file = describeFile(layout.file, layout.node, clusterKey);
      await layout.requireCurrentSettings();
      await this.#serveSettings(bus, { layout, file });
      const accessLogProblem = (): string | undefined => services.features.status().access_log_problem;
      const link = await this.#parts.run('gateway link', () =>
        startGatewayLink({ ...this.#resources, bus, file, accessLogProblem }, this.#runtime),
      );
      await services.startGatewayOnly(
        bus,
        await this.#startIdentities({ bus, clusterKey, time: services.time }),
        link,
      );
    }
    const leader = observeThroughPeers(this.#settings.config, services.statuses);
    const checks = checksThroughPeers({ layout: this.#layout, leader }, services.statuses);
    await this.#answerProbes(leader, { checks });
  }

  async #serveSettings(bus: Bus, source: Parameters<typeof serveSettings>[1]): Promise<void> {
    await this.#parts.start(
      'settings reports',
      () => serveSettings(bus.control, source),
      (subscription) => subscription.unsubscribe(),
    );
  }

  async #answerProbes(observer: LeaderObserver, host: HostObserver): Promise<void> {
    await this.#parts.start(
      'readiness checks',
      () =>
        this.#resources.adminPort?.observe({ ...host, isEnding: () => this.#resources.endpoint.isEnding }),
      (end) => end?.(),
    );
    await this.#parts.start(
      'leader reports',
      () => this.#resources.statusPort?.observe(observer),
      (end) => end?.(),
    );
  }

  #withClusterKeyCheck<T>(keys: NodeKeys, work: () => Promise<T>): Promise<T> {
    const { config, node } = this.#settings;
    return withClusterKeyCheck({ ...keys, config, self: node.id }, this.#runtime, work);
  }

  #rollbackPlan(clusterKey: Uint8Array): ReturnType<typeof rollbackPlanOf> {
    return rollbackPlanOf({
      ...this.#resources,
      clusterKey,
      showWaiting: this.#resources.endpoint.showWaiting,
    });
  }

  async #finishRecovery({ control: connection }: Bus, keys: NodeKeys): Promise<FinishedRecovery | undefined> {
    const { config, node } = this.#settings;
    const { onWaiting } = await this.#rollbackPlan(keys.clusterKey);
    const plan = { config, self: node.id, connection, directory: this.#directory, keys, onWaiting };
    return finishRecovery(plan, this.#runtime);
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
    const rollback = await this.#rollbackPlan(clusterKey);
    const earlierData = earlierDataSearch(
      { ...this.#settings, layout, directory: this.#directory },
      clusterKey,
    );
    const maintenanceState = await MaintenanceState.open(this.#directory.maintenanceFile, runtime.logger);
    this.#maintenanceState = maintenanceState;
    const opening = {
      followsCleanStop: followsCleanStop(this.#directory),
      // In a cluster, another node supplies the view.
      replaceLocally:
        storageNodes(config).length === 1
          ? replaceLocally.bind(undefined, this.#directory, clusterKey)
          : undefined,
    };
    const history = { rollback, earlierData, maintenanceState, recovery: this.#recovery, opening };
    const metadata = await this.#parts.start(
      'metadata',
      () => startMetadata({ ...plan, ...history, natsServer: nats, transport: this.#viewTransport }, runtime),
      (plane) => plane.close(),
    );
    const links = { connection: bus.control, system: system?.control, participant: this.#role.participant };
    const hasPublished = hasPublishedEvents.bind(undefined, { ...plan, metadata }, runtime);
    this.#members = await this.#parts.run('metadata members', () =>
      MetadataMembers.start({ ...links, layout, metadata, hasPublished, runtime }),
    );
    return metadata;
  }

  #startIdentities(
    parts: Pick<
      IdentityPlan,
      'bus' | 'time' | 'clusterKey' | 'accessKeys' | 'isViewBehind' | 'sessionTables'
    >,
  ): Promise<Identities> {
    const { config, node } = this.#settings;
    return this.#parts.run('identities', () =>
      startIdentities({ config, name: `predastore-${node.id}`, ...parts }, this.#runtime),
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
  async #startStorage(
    base: Base,
  ): Promise<Omit<StorageParts, 'members' | 'gateways' | 'recovery' | 'maintenanceState'>> {
    const { bus, metadata, keys, own } = base;
    const { config, node } = this.#settings;
    const self = node.id;
    const membership = new ClusterMembership(config, metadata.members);
    const nodeKey = await loadOrCreateNodeKey(this.#directory.nodeKeyFile);
    requirePinnedKey(own, nodeKey.peerId, this.#directory.nodeKeyFile);
    await withStartupRetry(this.#runtime, 'checking the id', () =>
      requireUnreservedId(metadata, self, nodeKey.peerId),
    );
    const { links } = this.#resources.load;
    links.exist = () => membership.hasRemotePeer(self);
    const mayConnect: PeerFilter = (peer) => this.#viewTransport.admits(peer, membership.isMember(peer));
    const transport = await this.#parts.start(
      'transport',
      () => startTransport({ config, nodeKey, membership: mayConnect, links }, this.#runtime),
      (started) => started.close(),
    );
    await checkClusterKey(this.#directory, keys, metadata);
    const scheduler = createScheduler(config, this.#runtime);
    const disks = await this.#parts.run('segments', async () =>
      startDisks(
        {
          ...this.#settings,
          directory: this.#directory,
          keys,
          configOrigin: await configOriginOf(this.#settings, keys),
          weights: this.#weights,
          scheduler,
          metadata,
          layout: this.#layout,
          scannedDisks: this.#recovery?.scannedDisks ?? [],
        },
        this.#runtime,
      ),
    );
    const server = await this.#startShardServer(disks.store, metadata);
    const shards = await this.#startShardClient(transport, server, { bus, membership });
    const { host, port } = own.storage;
    const shardListener = await this.#parts.start(
      'shard listener',
      () => transport.listen({ host, port }, this.#viewTransport.routeStreams(server.onStream)),
      (listener) => {
        announceShutdown(bus.control, self);
        return listener.close();
      },
    );
    metadata.peers.publishTo((published) => shardListener.publish?.(published));
    const startedAt = new Date(this.#runtime.clock.nowMs()).toISOString();
    const record = { v: 1, id: self, host, port, peerId: nodeKey.peerId, startedAt } as const;
    this.#viewTransport.endpoint = record;
    const member = {
      ...keys,
      layout: this.#layout,
      weights: this.#weights,
      members: metadata.members,
      record,
      isRecovered: this.#recovery !== undefined,
    };
    await this.#parts.run('member', () => startMember(member, this.#runtime));
    if (member.isRecovered) await endRecovery(this.#directory);
    metadata.peers.query = (peer, question) => shards.query(peer, question);
    await withStartupRetry(this.#runtime, 'joining', () => metadata.members.offerPositions(record));
    return { bus, metadata, membership, shards, disks, scheduler };
  }

  #startShardClient(
    transport: Transport,
    server: ShardServer,
    { bus, membership }: Pick<StorageParts, 'bus' | 'membership'>,
  ): Promise<ShardClient> {
    const options = {
      ...this.#runtime,
      transport,
      self: this.#settings.node.id,
      local: server.local,
      resolve: membership.locate,
      onReturn: membership.onReturn,
      onShutdownNotice: onShutdownNotice.bind(undefined, bus.control),
      logger: this.#runtime.logger.child({ part: 'shards' }),
    };
    return this.#parts.start(
      'shard client',
      () => createShardClient(options),
      (client) => client.close(),
    );
  }

  #startShardServer(store: ShardStore, { peers }: MetadataPlane): Promise<ShardServer> {
    const { clock, logger, metrics } = this.#runtime;
    const answerQuery = (question: Uint8Array): Uint8Array => peers.answer(question);
    return this.#parts.start(
      'shard server',
      () =>
        new ShardServer({ store, answerQuery, clock, logger: logger.child({ part: 'storage' }), metrics }),
      (server) => server.close(),
    );
  }
}

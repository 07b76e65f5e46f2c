// Runs the embedded NATS server of this node for as long as the layout gives it one.
//
// Invariants:
//   1. The local copy of the layout is durable before the server starts or its store is deleted.
//   2. A single server that has become a cluster never serves its old store again. If that store reappears
//      from a backup, it is set aside together with the view that followed it.
//   3. The new servers of a forming cluster start after the first one, so that it takes part in the first
//      election. Two servers that had elected a leader by themselves could not afford to lose one.
//   4. While a recovery waits for every member, servers with empty stores elect no leader by themselves.
//      A member that has kept its store might never join their Raft group.
//   5. A node becomes a member only if its own nats-server accepts the configuration that results, and that
//      of no member refuses it. So a new member cannot stop the servers that run.

import { existsSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { once } from 'node:events';
import { deriveNkey } from '../../net/bus/nkey.ts';
import { natsNodes, type Config, type NatsNode } from '../../contracts/config/config.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { invalidConfig, PredastoreError } from '../../base/core/errors.ts';
import type { DataDirectory } from '../../storage/data-directory/data-directory.ts';
import { moveAside } from '../../storage/data-directory/move-aside.ts';
import { loadClusterKey, type NodeKeys } from '../../storage/data-directory/node-keys.ts';
import type { Membership } from '../nats-server/jetstream-recovery.ts';
import { LocalServer } from '../nats-server/local-server.ts';
import { natsStoreOf } from '../nats-server/nats-conf.ts';
import { greetingAt } from '../nats-server/port-probes.ts';
import {
  isClusteredStore,
  isSingleServerStore,
  type LastMessagesReader,
} from '../nats-server/single-server-store.ts';
import { natsBinaryFor } from '../nats-server/start-nats-server.ts';
import type { ClusterLayout } from '../layout/cluster-layout.ts';
import type { LayoutExchange } from './layout-exchange.ts';
import type { ServerPorts } from './member-peers.ts';
import { resolveHost } from '../../base/platform/host-addresses.ts';
import type { NodeId } from '../../base/core/ids.ts';

export interface KeeperParts {
  readonly settings: NodeSettings;
  readonly layout: ClusterLayout;
  readonly directory: DataDirectory;
  readonly exchange: LayoutExchange;
  readonly readLastMessages: LastMessagesReader;
  /** Those of the members whose votes a pending recovery waits for, if there is one. */
  readonly recoveryVoters: (members: readonly NatsNode[]) => Promise<readonly NatsNode[] | undefined>;
  readonly runtime: Runtime;
}

export class ServerKeeper {
  readonly #parts: KeeperParts;
  readonly #server: LocalServer;
  readonly #keyFile: string;
  readonly #login: string;
  #queue: Promise<unknown> = Promise.resolve();
  /** The members that the running server was last configured for. */
  #configured = '';
  #isStopped = false;

  constructor(parts: KeeperParts, { clusterKey, clusterKeyFile }: NodeKeys) {
    this.#parts = parts;
    this.#server = new LocalServer(
      parts.settings,
      parts.directory.nats,
      parts.runtime,
      parts.readLastMessages,
    );
    this.#keyFile = clusterKeyFile;
    this.#login = deriveNkey(clusterKey, 'node').publicKey;
  }

  get hasSingleServerStore(): boolean {
    return isSingleServerStore(natsStoreOf(this.#parts.directory.nats));
  }

  /**
   * Starts, reconfigures or retires the server. Resolves with false if that has to wait. A single server
   * joins a cluster only if `isViewClosed`, because the carry-over opens the view.
   */
  apply({ isViewClosed }: { readonly isViewClosed: boolean }): Promise<boolean> {
    return this.#inTurn(async () => {
      const { layout } = this.#parts;
      if (this.#isStopped) return false;
      const { record } = layout;
      const isOutdated = (): boolean => layout.record !== record;
      await layout.saved();
      if (this.#server.isSingle && natsNodes(layout.config).length > 1) {
        if (!isViewClosed) return false;
        await this.#requireAccepted(layout.config);
        await this.#stopServer();
      }
      if (isViewClosed) await this.#setOutdatedStoreAside();
      if (isOutdated()) return false;
      const own = natsNodes(layout.config).find(({ id }) => id === layout.self);
      return own === undefined || layout.isRemoved ? this.#retire() : this.#runServer(own, isOutdated);
    });
  }

  /** False while a cluster is forming and its first server still runs alone, or not at all. */
  async isClusterUp(): Promise<boolean> {
    const { layout, directory } = this.#parts;
    const { change, carriedFrom } = layout.record?.metadata ?? {};
    if (change?.forming !== true || carriedFrom?.node === layout.self) return true;
    const own = natsNodes(layout.config).find(({ id }) => id === layout.self);
    if (own !== undefined && isClusteredStore(natsStoreOf(directory.nats))) return true;
    const servers = natsNodes(layout.config).map(({ natsServer }) => natsServer);
    const greetings = await Promise.all(servers.map(({ host, port }) => greetingAt(host, port)));
    return greetings.some((greeting) => greeting?.isClustered === true);
  }

  /**
   * Checks that this node could run a server on `ports`, and occupies them while `check` connects to them.
   */
  prepare(ports: Required<ServerPorts>, check: () => Promise<void>): Promise<void> {
    return this.#inTurn(async () => {
      const { settings, layout, runtime } = this.#parts;
      if (layout.node.natsServer !== undefined) throw invalidConfig('it has a NATS server already');
      await this.withClusterKey(() => natsBinaryFor(settings, runtime.logger));
      await this.#retire();
      const nodes = layout.config.nodes.map((node) =>
        node.id === layout.self ? { ...node, natsServer: ports } : node,
      );
      await this.#requireAccepted({ ...layout.config, nodes });
      const address = await resolveHost(ports.host);
      const listeners: Server[] = [];
      try {
        for (const port of [ports.port, ports.clusterPort]) {
          const listener = createServer((socket) => socket.destroy()).listen(port, address);
          listeners.push(listener);
          await once(listener, 'listening');
        }
        await check();
      } finally {
        for (const listener of listeners) listener.close();
      }
    });
  }

  /** Checks that the server of this node would accept a route to a new member at `ports`. */
  requireRouteAccepted(ports: Required<ServerPorts>): Promise<void> {
    return this.#inTurn(() => {
      const { config } = this.#parts.layout;
      // The request does not name the new member, and a route needs only its address.
      const id = (Math.max(...config.nodes.map((node) => node.id)) + 1) as NodeId;
      const added = { id, host: ports.host, natsServer: ports, locations: {} };
      return this.#requireAccepted({ ...config, nodes: [...config.nodes, added] });
    });
  }

  /** Lends the cluster key to `work`. The node does not keep it in memory, so it reads the file again. */
  async withClusterKey<T>(work: (key: Uint8Array) => Promise<T>): Promise<T> {
    const key = await loadClusterKey(this.#parts.settings.config, this.#keyFile);
    try {
      if (deriveNkey(key, 'node').publicKey === this.#login) return await work(key);
      throw new PredastoreError(
        'invalid-key-file',
        `${this.#keyFile} no longer holds the cluster key. Restart the node with --cluster-key-file`,
      );
    } finally {
      key.fill(0);
    }
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#inTurn(() => this.#stopServer());
  }

  /** A record that has arrived meanwhile is neither saved nor checked by `apply`, so it is not acted on. */
  async #runServer(own: NatsNode, isOutdated: () => boolean): Promise<boolean> {
    const { layout, exchange } = this.#parts;
    if (!this.#server.isRunning && !(await this.isClusterUp())) return false;
    const servers = JSON.stringify(natsNodes(layout.config));
    if (!this.#server.isRunning || servers !== this.#configured) {
      const voters = await this.#parts.recoveryVoters(natsNodes(layout.config));
      const hasRun = await this.withClusterKey(async (masterKey) => {
        if (isOutdated()) return false;
        await this.#server.run({ node: own, masterKey, voters }, () => this.#membership());
        return true;
      });
      if (!hasRun) return false;
    }
    this.#configured = servers;
    if (layout.record !== undefined || this.#server.isSingle) await exchange.serve(own);
    return true;
  }

  async #requireAccepted(config: Config): Promise<void> {
    const node = natsNodes(config).find(({ id }) => id === this.#parts.layout.self);
    if (node === undefined) return;
    await this.withClusterKey((masterKey) => this.#server.requireAccepted(config, { node, masterKey }));
  }

  #membership(): Membership {
    const { record, config, self } = this.#parts.layout;
    const { evicting, removing = [] } = record?.metadata?.change ?? {};
    if (evicting === self || !natsNodes(config).some(({ id }) => id === self)) return 'evicted';
    return removing.includes(self) ? 'leaving' : 'staying';
  }

  async #stopServer(): Promise<void> {
    await this.#parts.exchange.close();
    await this.#server.stop();
  }

  /** Only a record of a member change shows that a store is no longer needed. A file may be mistaken. */
  async #retire(): Promise<true> {
    await this.#stopServer();
    if (this.#parts.layout.record?.metadata !== undefined) await this.#server.retire();
    return true;
  }

  async #setOutdatedStoreAside(): Promise<void> {
    const { layout, directory, runtime } = this.#parts;
    const { change, carriedFrom } = layout.record?.metadata ?? {};
    // A step that was cancelled has left one member (cancel-forming.ts).
    const hasGrown = carriedFrom !== undefined && natsNodes(layout.config).length > 1;
    if (!hasGrown || change?.forming === true || !this.hasSingleServerStore) return;
    await this.#server.retire();
    if (existsSync(directory.view)) await moveAside(directory.view, runtime.clock);
    const aside = await moveAside(natsStoreOf(directory.nats), runtime.clock);
    runtime.logger.warn('the data directory is from before the cluster grew: its metadata was set aside', {
      aside,
    });
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(work, work);
    this.#queue = result;
    return result;
  }
}

// Keeps the embedded NATS server of this node in line with a configuration that changes while the node runs:
// starts it, rewrites its routes, or stops it.
//
// Invariants:
//   1. A server that has left the cluster never runs on its old store again. Its Raft state describes groups
//      that no longer have it, and the store may hold KMS keys that were deleted since.
//   2. A running server keeps its configuration unless nats-server accepts the new one.

import { existsSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { natsNodes, type Config } from '../../contracts/config/config.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { startJetStreamRecovery, type Membership } from './jetstream-recovery.ts';
import { startLoginResponder, type LoginResponder } from './logins/login-responder.ts';
import { natsServerName, natsStoreOf } from './nats-conf.ts';
import { natsConfFile, stopLeftoverServer, type NatsSupervisor } from './nats-supervisor.ts';
import { isSingleServerStore, type LastMessagesReader } from './single-server-store.ts';
import {
  requireAcceptedConf,
  natsConfOf,
  startNatsServer,
  type NatsServerPlan,
} from './start-nats-server.ts';
import { resolveHost } from '../../base/platform/host-addresses.ts';

interface Running {
  readonly supervisor: NatsSupervisor;
  readonly logins: LoginResponder;
  readonly recovery: { stop(): Promise<void> };
  readonly name: string;
  /** A running server cannot change it. */
  readonly address: string;
  readonly isSingle: boolean;
}

type Server = Pick<NatsServerPlan, 'node' | 'masterKey' | 'voters'>;

/** Its methods must not be called concurrently. */
export class LocalServer {
  readonly #settings: NodeSettings;
  readonly #directory: string;
  readonly #runtime: Runtime;
  readonly #readLastMessages: LastMessagesReader;
  #running: Running | undefined;

  /** The nodes of `settings.config` are read at every call. */
  constructor(settings: NodeSettings, directory: string, runtime: Runtime, reader: LastMessagesReader) {
    this.#readLastMessages = reader;
    this.#settings = settings;
    this.#directory = directory;
    this.#runtime = runtime;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** Whether it runs without a cluster. */
  get isSingle(): boolean {
    return this.#running?.isSingle === true;
  }

  /**
   * Starts the server of `node`, or gives the running one the current routes. `membership` decides whether a
   * JetStream that has stopped is restarted.
   */
  async run(server: Server, membership: () => Membership): Promise<void> {
    const { node, masterKey } = server;
    // The start takes a while, and must not see the configuration change.
    const settings = { ...this.#settings, config: { ...this.#settings.config } };
    if (this.#running !== undefined) await this.requireAccepted(settings.config, server);
    const name = natsServerName(node);
    const isSingle = natsNodes(settings.config).length === 1;
    if (this.#running?.name === name && this.#running.isSingle === isSingle) {
      const { supervisor, address } = this.#running;
      await supervisor.reconfigure(natsConfOf(settings.config, this.#planOf(server, address)));
      return;
    }
    const address = await resolveHost(node.natsServer.host);
    const plan = this.#planOf(server, address);
    await this.stop();
    // A missing nats.conf does not show that the store is that of an earlier server.
    if (node.natsServer.incarnation !== undefined && ((await this.#previousName()) ?? name) !== name)
      await this.retire();
    const supervisor = await startNatsServer(settings, plan, this.#runtime);
    const logins = await startLoginResponder(
      { config: this.#settings.config, node, masterKey },
      this.#runtime,
    );
    const recovery = await startJetStreamRecovery(
      { ...plan, config: settings.config, supervisor, membership },
      this.#runtime,
    );
    this.#running = { supervisor, logins, recovery, name, address, isSingle };
  }

  /** Throws if nats-server would refuse to run as this server of `config`. It changes nothing. */
  async requireAccepted(config: Config, server: Server): Promise<void> {
    const address = this.#running?.address ?? (await resolveHost(server.node.natsServer.host));
    await requireAcceptedConf({ ...this.#settings, config }, this.#planOf(server, address), this.#runtime);
  }

  /**
   * Stops the server and deletes its store. The store of a single server is kept: it may be the only copy.
   */
  async retire(): Promise<void> {
    await this.stop();
    await stopLeftoverServer(this.#directory, this.#runtime);
    const store = natsStoreOf(this.#directory);
    if (!existsSync(store) || isSingleServerStore(store)) return;
    // The streams go first: without the Raft state they would pass for those of a single server.
    await rm(join(store, 'jetstream', '$G'), { recursive: true, force: true });
    await rm(store, { recursive: true, force: true });
    this.#runtime.logger.info('deleted the store of a NATS server that has left the cluster', { store });
  }

  async stop(): Promise<void> {
    await this.#running?.recovery.stop();
    await this.#running?.logins.stop();
    await this.#running?.supervisor.stop();
    this.#running = undefined;
  }

  #planOf(server: Server, address: string): NatsServerPlan {
    return { ...server, address, directory: this.#directory, readLastMessages: this.#readLastMessages };
  }

  async #previousName(): Promise<string | undefined> {
    const conf = await ifExists(readFile(natsConfFile(this.#directory), 'utf8'));
    return /^server_name: (.*)$/m.exec(conf ?? '')?.[1];
  }
}

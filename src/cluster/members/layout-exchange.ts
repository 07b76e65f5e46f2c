// Passes the cluster record between nodes that cannot read it from the metadata.
//
// A node may have missed the change that says where the metadata is now, or that it must run a server for
// JetStream to have a quorum. It therefore connects directly to the NATS servers of other nodes and offers
// its record on `s3.layout.<node id>`. The owner of the server answers with its own, and both keep the newer
// one. That is safe because a node only ever holds records that were committed.
//
// The only member has no other server to connect to. It announces on its own server that it wants the record,
// and the nodes that are connected to it begin the exchange.
//
// Only the owner of a server answers on its subject, so a starting node also asks there for itself. Two
// servers of one name must never run: the others would drop the route to one, and the two would not meet.

import { connectBus, type Bus, type BusConnection, type BusOptions } from '../../net/bus/connection.ts';
import { jsonOrNull, PeerEndpoint, PeerNotice, plainText } from '../../net/bus/peer-endpoint.ts';
import type { PeerAddress } from '../../net/transport/transport.ts';
import { natsNodes, type NatsNode } from '../../contracts/config/config.ts';
import { clusterFields } from '../../contracts/cluster-record.ts';
import type { TypeOf } from '../../contracts/stored-fields.ts';
import { messageOf } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { METADATA_REQUEST_TIMEOUT_MS } from '../../base/core/limits.ts';
import { firstAnswer } from '../health/observe.ts';
import { natsServerName } from '../nats-server/nats-conf.ts';
import { greetingAt } from '../nats-server/port-probes.ts';
import { settledWithin } from '../../base/platform/clock.ts';
import { supervise } from '../../base/platform/task.ts';
import type { ClusterLayout } from '../layout/cluster-layout.ts';
import { joinHostPort } from '../../base/core/host-port.ts';

const ASKING_MS = 3_000;
/** After a power cut, the other servers still pass requests to the node for a while. */
const OWN_NODE_TIMEOUT_MS = 2_000;

/** Null stands for a node without a record. */
export const LAYOUT = new PeerEndpoint({
  subject: 's3.layout',
  request: jsonOrNull(clusterFields),
  reply: jsonOrNull(clusterFields),
  timeoutMs: METADATA_REQUEST_TIMEOUT_MS,
});

const LAYOUT_WANTED = new PeerNotice('s3.layout-wanted', plainText);

export class LayoutExchange {
  readonly #layout: ClusterLayout;
  readonly #login: BusOptions;
  #own: Bus | undefined;

  /** The servers of `login` are not used. */
  constructor(layout: ClusterLayout, login: BusOptions) {
    this.#layout = layout;
    this.#login = login;
  }

  /** Answers on the server of this node until `close`. */
  async serve({ id, natsServer }: NatsNode): Promise<void> {
    if (this.#own !== undefined) return;
    this.#own = await this.#connect(natsServer);
    LAYOUT.at(id).serve(this.#own.control, (offered) => {
      this.#adopt(offered);
      return this.#layout.record ?? null;
    });
  }

  /** Exchanges the record with every member that asks for it, for as long as `connection` is open. */
  answerMembersOn(connection: BusConnection): void {
    const exchange = async (member: NodeId): Promise<void> => {
      const theirs = await LAYOUT.at(member).askIfReachable(connection, this.#layout.record ?? null);
      this.#adopt(theirs ?? null);
    };
    LAYOUT_WANTED.listen(
      connection,
      (member) => supervise(exchange(member), this.#login.logger, 'passing on the cluster record'),
      this.#layout.self,
    );
  }

  async close(): Promise<void> {
    const own = this.#own;
    this.#own = undefined;
    await own?.close();
  }

  /** Resolves when a member has answered. If none does, it tries the machines that may be members by now. */
  askMembers(): Promise<void> {
    return settledWithin(this.#login.clock, ASKING_MS, this.#askMembers());
  }

  async #askMembers(): Promise<void> {
    const others = this.#layout.config.nodes.filter(({ id }) => id !== this.#layout.self);
    const isOnlyMember = others.every(({ natsServer }) => natsServer === undefined);
    if (isOnlyMember && this.#own?.control.connected === true)
      LAYOUT_WANTED.announce(this.#own.control, this.#layout.self, '');
    for (const isMember of [true, false]) {
      const nodes = others.filter(({ natsServer }) => (natsServer !== undefined) === isMember);
      if (await firstAnswer(nodes.map(({ id }) => this.exchangeWith(id)))) return;
    }
  }

  /**
   * Whether another process runs the NATS server of this node. Call it before `serve`. It asks the first
   * member that can be reached, and the address in the record if the node now has another one.
   */
  async findsOwnNode(): Promise<boolean> {
    const { config, record, self, node } = this.#layout;
    const members = natsNodes(config).filter(({ id }) => id !== self);
    const known = record?.machines.find(({ id }) => id === self);
    const former = known?.nats && { host: known.nats.host ?? known.host, port: known.nats.port };
    const hasMoved = former?.host !== node.natsServer?.host || former?.port !== node.natsServer?.port;
    let isFound = false;
    const ask = async (addresses: readonly PeerAddress[]): Promise<void> => {
      if ((await firstAnswer(addresses.map((one) => this.#findsOwnNodeAt(one)))) === true) isFound = true;
    };
    const asking = [
      ask(members.map(({ natsServer }) => natsServer)),
      ask(hasMoved && former ? [former] : []),
    ];
    await settledWithin(this.#login.clock, ASKING_MS, Promise.all(asking));
    return isFound;
  }

  /** Undefined if no server there accepts the login of this cluster. */
  async #findsOwnNodeAt(address: PeerAddress): Promise<boolean | undefined> {
    if ((await greetingAt(address.host, address.port)) === undefined) return undefined;
    const { self, record } = this.#layout;
    let bus: Bus | undefined;
    try {
      bus = await this.#connect(address);
      const theirs = await LAYOUT.at(self).askIfReachable(bus.control, null, OWN_NODE_TIMEOUT_MS);
      // Two clusters may have the same key.
      return theirs !== undefined && (theirs === null || theirs.id === (record?.id ?? theirs.id));
    } catch (error) {
      this.#login.logger.debug('a server could not be asked for this node', { reason: messageOf(error) });
      return undefined;
    } finally {
      await bus?.close();
    }
  }

  /** True if the node answered. One without a server in the record is tried on the port of the members. */
  async exchangeWith(id: NodeId): Promise<true | undefined> {
    const { nodes } = this.#layout.config;
    const node = nodes.find((other) => other.id === id);
    const port = nodes.find(({ natsServer }) => natsServer !== undefined)?.natsServer?.port;
    if (node === undefined || port === undefined) return undefined;
    const address = node.natsServer ?? { host: node.host, port };
    const greeting = await greetingAt(address.host, address.port);
    if (greeting?.serverName.startsWith(natsServerName({ id })) !== true) return undefined;
    let bus: Bus | undefined;
    try {
      bus = await this.#connect(address);
      this.#adopt(await LAYOUT.at(id).ask(bus.control, this.#layout.record ?? null));
      return true;
    } catch (error) {
      this.#login.logger.debug('a node did not exchange the cluster record', {
        peer: id,
        reason: messageOf(error),
      });
      return undefined;
    } finally {
      await bus?.close();
    }
  }

  #connect({ host, port }: PeerAddress): Promise<Bus> {
    return connectBus({
      ...this.#login,
      servers: [`nats://${joinHostPort({ host, port })}`],
      connectTimeoutMs: 0,
    });
  }

  #adopt(offered: TypeOf<typeof clusterFields> | null): void {
    if (offered !== null) this.#layout.adopt({ v: 1, ...offered });
  }
}

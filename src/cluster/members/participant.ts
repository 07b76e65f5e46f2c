// This node's part in a change of the metadata members that any node coordinates. It answers the requests of
// member-peers.ts, and keeps step with the other nodes during the restart that local-role.ts describes.

import type { BusConnection } from '../../net/bus/connection.ts';
import { natsNodes, storageNodes } from '../../contracts/config/config.ts';
import { present } from '../../base/core/assert.ts';
import { messageOf, PredastoreError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { RequestGate } from '../../s3/gateway/request-gate.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { acceptsConnections } from '../nats-server/port-probes.ts';
import type { Timer } from '../../base/platform/clock.ts';
import {
  MemberPeers,
  type PeerHandler,
  type PeerReply,
  type PeerRequest,
  type Phase,
  type ServerPorts,
} from './member-peers.ts';
import type { KeeperParts, ServerKeeper } from './server-keeper.ts';
import { RefusedConfiguration } from '../nats-server/server-program.ts';

export const PAUSE_DRAIN_MS = 5_000;
/** A pause ends by itself after this, because its coordinator may have died. */
const PAUSE_MS = 20_000;
const DIAL_MS = 10_000;
const HANDOVER_STEP_MS = 10_000;
/** A node that has not even connected to NATS this long after our own start has died. */
const PEERS_CONNECT_MS = 3_000;
const PEERS_RETURN_MS = 15_000;

interface ParticipantParts extends Pick<KeeperParts, 'layout' | 'directory' | 'runtime'> {
  readonly gate: RequestGate;
  readonly keeper: ServerKeeper;
}

interface Pause {
  readonly nodes: readonly number[];
  readonly release: () => void;
  readonly expiry: Timer;
}

export class Participant implements PeerHandler {
  phase: Phase = 'starting';
  /** What this node waits for as the coordinator. */
  waiting: string | undefined;
  /** Present while the metadata of the components is open. */
  metadata: MetadataPlane | undefined;
  readonly #parts: ParticipantParts;
  #link: { readonly connection: BusConnection; readonly peers: MemberPeers } | undefined;
  #pause: Pause | undefined;

  constructor(parts: ParticipantParts) {
    this.#parts = parts;
  }

  get natsDirectory(): string {
    return this.#parts.directory.nats;
  }

  get peers(): MemberPeers {
    return present(this.#link, 'the connection to NATS').peers;
  }

  /** Whether a change of the cluster record would reach this node through its view. */
  get isFollowingMetadata(): boolean {
    return this.phase !== 'starting' && this.metadata?.viewProblem === undefined;
  }

  serveOn(connection: BusConnection): void {
    const { layout, runtime } = this.#parts;
    this.#link = { connection, peers: new MemberPeers(connection, runtime.clock) };
    this.#link.peers.serve(layout.self, this);
  }

  async reaches(node: NodeId): Promise<boolean> {
    return (await this.#link?.peers.ask(node)) !== undefined;
  }

  async answer({ kind, ports, nodes = [] }: PeerRequest): Promise<Omit<PeerReply, 'phase'>> {
    switch (kind) {
      case 'state':
        return this.#state();
      case 'prepare':
        return { ports: await this.#prepare(present(ports, 'the ports to prepare')) };
      case 'dial':
        return this.#checkNewMember(present(ports, 'the ports to dial'));
      case 'pause':
        return this.#beginPause(nodes);
      case 'resume':
        this.#endPause();
        return {};
    }
  }

  /** Holds S3 requests during `restart`, and afterwards until the nodes that paused with us serve again. */
  async whileHolding(restart: () => Promise<void>): Promise<void> {
    const release = this.#parts.gate.hold();
    const paused = this.#others().filter((id) => this.#pause?.nodes.includes(id));
    this.#endPause();
    this.phase = 'stopping';
    try {
      await restart();
      if (this.peers.isClosed) return;
      await this.peers.until(paused, (phase) => phase !== undefined, PEERS_CONNECT_MS);
      await this.peers.until(paused, (phase) => phase === undefined || phase === 'serving', PEERS_RETURN_MS);
    } finally {
      release();
    }
  }

  /** Call it when nothing on this node commits any more, just before the metadata closes. */
  async leaveMetadata(): Promise<void> {
    const { metadata } = this;
    this.metadata = undefined;
    if (this.phase !== 'stopping' || metadata === undefined || !this.#isLeavingSingleServer()) return;
    const { layout, runtime } = this.#parts;
    this.phase = 'stopped';
    await this.peers.until(
      this.#others(),
      (phase) => phase !== 'serving' && phase !== 'stopping',
      HANDOVER_STEP_MS,
    );
    try {
      (await metadata.snapshot()).close();
    } catch (error) {
      runtime.logger.warn('the view could not be completed, and may be fetched from another node', {
        reason: messageOf(error),
      });
    }
    if (layout.record?.metadata?.carriedFrom?.node === layout.self)
      await this.peers.until(this.#others(), (phase) => phase !== 'stopped', HANDOVER_STEP_MS);
  }

  /** No record is lost in the carry-over, so the collection of orphans need not wait for an operator. */
  async acceptCarriedStream(): Promise<void> {
    const { layout, directory, runtime } = this.#parts;
    const carried = layout.record?.metadata?.carriedFrom?.stream;
    if (carried === undefined) return;
    const { MaintenanceState, NEXT_STREAM } = await import('../../objects/maintenance/maintenance-state.ts');
    const state = await MaintenanceState.open(directory.maintenanceFile, runtime.logger);
    if (state.notes.stream === carried) await state.update({ stream: NEXT_STREAM });
  }

  /** False after a cancelled step, when the other nodes go on serving and nothing is carried over. */
  #isLeavingSingleServer(): boolean {
    const connection = this.#link?.connection;
    const isOnSingleServer = connection?.connected === true && connection.nats.info?.cluster === undefined;
    return isOnSingleServer && natsNodes(this.#parts.layout.config).length > 1;
  }

  #others(): readonly NodeId[] {
    const { config, self } = this.#parts.layout;
    return storageNodes(config).flatMap(({ id }) => (id === self ? [] : id));
  }

  #state(): Omit<PeerReply, 'phase'> {
    const { waiting } = this;
    const problem = this.metadata?.viewProblem;
    return { ...(waiting !== undefined && { waiting }), ...(problem !== undefined && { problem }) };
  }

  /** A `[[db]]` entry for this node in its own file decides the ports. */
  async #prepare(proposed: ServerPorts): Promise<ServerPorts> {
    const { layout, keeper } = this.#parts;
    const own = layout.file.nodes.find(({ id }) => id === layout.self)?.natsServer;
    const { host, port, clusterPort } = own ?? { ...proposed, host: layout.node.host };
    const ports = { host, port, clusterPort };
    await keeper.prepare(ports, async () => {
      const members = natsNodes(layout.config);
      for (const { id } of members) {
        const reply = await this.peers.ask(id, { kind: 'dial', ports }, DIAL_MS);
        // One of several members may be down, and the new one may be its replacement.
        const problem = reply === undefined && members.length === 1 ? 'does not answer' : reply?.problem;
        if (problem !== undefined) throw new PredastoreError('peer-unreachable', `node ${id} ${problem}`);
      }
    });
    return host === layout.node.host ? { port, clusterPort } : ports;
  }

  async #checkNewMember(ports: ServerPorts): Promise<Omit<PeerReply, 'phase'>> {
    const { host = '' } = ports;
    const { keeper, layout, runtime } = this.#parts;
    try {
      await keeper.requireRouteAccepted({ ...ports, host });
    } catch (error) {
      const reason = messageOf(error);
      // A member with a full disk or without the program must not block its own replacement. Its server
      // keeps its routes until a later check passes. A single server has to restart, so it must be sure.
      if (error instanceof RefusedConfiguration || natsNodes(layout.config).length === 1)
        return { problem: `could not add a route to it: ${reason}` };
      runtime.logger.warn('the route to a new metadata member could not be checked', { reason });
    }
    return dial(ports);
  }

  async #beginPause(nodes: readonly number[]): Promise<Omit<PeerReply, 'phase'>> {
    const { layout, gate, keeper, runtime } = this.#parts;
    // The restart reads the key again, and the carry-over needs an intact view.
    await keeper.withClusterKey(() => Promise.resolve());
    if (layout.node.natsServer !== undefined && (await this.metadata?.status())?.isViewDamaged === true)
      throw new PredastoreError('metadata-corrupt', 'its metadata view is damaged');
    const release = gate.hold();
    this.#endPause();
    this.#pause = { nodes, release, expiry: runtime.clock.after(PAUSE_MS, () => this.#endPause()) };
    return { busy: !(await gate.drain(PAUSE_DRAIN_MS)) };
  }

  #endPause(): void {
    this.#pause?.expiry.cancel();
    this.#pause?.release();
    this.#pause = undefined;
  }
}

async function dial({ host = '', port, clusterPort }: ServerPorts): Promise<Omit<PeerReply, 'phase'>> {
  const ports = [port, clusterPort];
  const accepted = await Promise.all(ports.map((one) => acceptsConnections(host, one)));
  const blocked = ports.filter((_, index) => accepted[index] !== true);
  if (blocked.length === 0) return {};
  return {
    problem: `cannot connect to TCP port ${blocked.join(' and ')} of ${host}. Allow that in the firewall`,
  };
}

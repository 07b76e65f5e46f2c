// The shared connection to one node. It is established on first use and again after it was lost. Connecting
// has a timeout. node-link.ts decides what a failure means for the health of the node.
//
// Invariants:
//   C1. For each node there is at most one connection, and at most one connection attempt that callers wait
//       for.
//   C2. A connection that opens after its timeout is closed immediately.

import { PredastoreError, wrapError } from '../../../base/core/errors.ts';
import { PEER_OPEN_TIMEOUT_MS } from '../../../base/core/limits.ts';
import { within } from '../../../base/platform/clock.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { settled, supervise } from '../../../base/platform/task.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import type { LookUp, PeerAddress, PeerId, Transport } from '../../../net/transport/transport.ts';
import type { TransportConnection, TransportStream } from '../../../net/transport/transport.ts';

/** Shorter than any process restart. */
const RESTART_MS = 500;

/** A node's address, and the identity that it must prove. */
export interface NodeLocation {
  readonly address: PeerAddress;
  readonly peerId: PeerId;
}

export interface NodeConnectionSettings extends Pick<Runtime, 'clock' | 'logger'> {
  readonly node: NodeId;
  readonly transport: Transport;
  readonly resolve: (node: NodeId) => NodeLocation | undefined;
  /** Called when the connection is lost unexpectedly. */
  readonly onLost: (reason: Error) => void;
}

export class NodeConnection {
  readonly #settings: NodeConnectionSettings;
  #connection: TransportConnection | undefined;
  #dialling: Promise<TransportConnection> | undefined;
  /** Restarts the current connection attempt. */
  #dialAgain: (() => void) | undefined;
  #failDial: ((reason: Error) => void) | undefined;
  #lastReplyMs = -Infinity;
  #wasLost = false;
  #closed = false;

  constructor(settings: NodeConnectionSettings) {
    this.#settings = settings;
  }

  /** Whether a lost connection is being redialled, and the node has not announced a restart. */
  get isRedialled(): boolean {
    return this.#wasLost && this.#dialling !== undefined;
  }

  /** Makes sure that there is a connection. Rejects with `peer-unreachable` or `peer-rejected`. */
  async ready(): Promise<void> {
    if (this.#connection === undefined) await this.#connect();
  }

  get current(): TransportConnection | undefined {
    return this.#connection;
  }

  get lookUp(): LookUp | undefined {
    return this.#connection?.lookUp;
  }

  tryOpenStream(): TransportStream | undefined {
    return this.#connection?.tryOpenStream?.();
  }

  /** A fresh stream. A kept connection that turns out dead is replaced once. */
  async openStream(): Promise<TransportStream> {
    const kept = this.#connection;
    if (kept === undefined) return (await this.#connect()).openStream();
    try {
      return await kept.openStream();
    } catch (error) {
      if (this.#connection === kept) throw error;
      return (await this.#connect()).openStream();
    }
  }

  /** Closes the current connection and fails its streams. The next stream dials again. */
  drop(): void {
    const connection = this.#connection;
    this.#connection = undefined;
    if (connection !== undefined)
      supervise(connection.close(), this.#settings.logger, 'closing a connection');
  }

  /** The other end is alive. */
  recordReply(): void {
    this.#lastReplyMs = this.#settings.clock.monotonicMs();
  }

  /**
   * The node has just started. UDP does not signal that, so requests sent to its previous process would wait
   * until they time out.
   */
  returned(): void {
    this.#wasLost = false;
    if (this.#settings.clock.monotonicMs() - this.#lastReplyMs > RESTART_MS) this.drop();
    this.#dialAgain?.();
  }

  /** The node is stopping and will not answer a dial. */
  stopped(): void {
    this.#failDial?.(new PredastoreError('peer-unreachable', `node ${this.#settings.node} has stopped`));
  }

  async close(): Promise<void> {
    this.#closed = true;
    const connection = this.#connection;
    this.#connection = undefined;
    if (this.#dialling !== undefined) settled(this.#dialling, 'the caller that dialled sees the failure');
    await connection?.close();
  }

  #connect(): Promise<TransportConnection> {
    this.#dialling ??= this.#dial().finally(() => {
      this.#dialling = undefined;
    });
    return this.#dialling;
  }

  async #dial(): Promise<TransportConnection> {
    const { node, transport, resolve, clock } = this.#settings;
    if (this.#closed) throw new PredastoreError('cancelled', 'the shard client is closed');
    const location = resolve(node);
    if (location === undefined) throw new PredastoreError('peer-unreachable', `node ${node} has no address`);
    const connecting = transport.connect(location.address, location.peerId);
    const timeout = (): Error =>
      new PredastoreError('peer-unreachable', `timed out connecting to node ${node}`);
    const outdated = new Promise<undefined>((resolve, reject) => {
      this.#failDial = reject;
      this.#dialAgain = () => resolve(undefined);
    });
    try {
      const connection = await within(
        clock,
        PEER_OPEN_TIMEOUT_MS,
        Promise.race([connecting, outdated]),
        timeout,
      );
      if (connection !== undefined) return this.#keep(connection);
    } catch (error) {
      this.#closeWhenOpen(connecting);
      throw wrapError('peer-unreachable', `node ${node}`, error);
    }
    this.#closeWhenOpen(connecting);
    return this.#dial();
  }

  #closeWhenOpen(connecting: Promise<TransportConnection>): void {
    const closed = connecting.then((connection) => connection.close());
    settled(closed, 'the caller has been told that the connection did not open');
  }

  #keep(connection: TransportConnection): TransportConnection {
    if (this.#closed) throw new PredastoreError('cancelled', 'the shard client is closed');
    this.#connection = connection;
    this.#wasLost = false;
    this.recordReply();
    const watching = connection.closed.then((reason) => {
      if (this.#connection !== connection) return;
      this.#connection = undefined;
      this.#wasLost = true;
      this.#settings.onLost(reason);
    });
    supervise(watching, this.#settings.logger, 'watching a connection');
    return connection;
  }
}

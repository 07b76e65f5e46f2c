// Implements ShardClient. Operations on the local node are direct calls. Those on other nodes use the
// transport, through one link per node that is created on first use. The caller's `resolve` defines the
// cluster membership.

import { createShardClientMetrics, type ShardClientMetrics } from './operation-metrics.ts';
import { NodeLink } from './node-link.ts';
import { PeerLatency } from './peer-latency.ts';
import { RemotePeer } from './remote-peer.ts';
import type { ByteRange } from '../../../base/core/body.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import type { ShardKey } from '../../../base/core/shard-key.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { supervise } from '../../../base/platform/task.ts';
import type { Transport } from '../../../net/transport/transport.ts';
import type { NodeLocation } from './node-connection.ts';
import type {
  NodeCondition,
  ShardClient,
  ShardDescription,
  ShardGetOutcome,
  ShardPut,
  ShardUpload,
  ShardPeer,
} from '../shard-client.ts';

export type { NodeLocation } from './node-connection.ts';

export interface ShardClientOptions extends Runtime {
  readonly transport: Transport;
  /** The node of this process. */
  readonly self: NodeId;
  /**
   * The storage of this process (`ShardServer.local`); absent where a process has none. Its shards cost no
   * network.
   */
  readonly local?: ShardPeer;
  /** Returns a node's current location. It is called for every connection. */
  readonly resolve: (node: NodeId) => NodeLocation | undefined;
  /** Calls `listener` for every node that has just started. The returned function unsubscribes. */
  readonly onReturn?: (listener: (node: NodeId) => void) => () => void;
  /** Like `onReturn`, for every node that announces its shutdown. */
  readonly onShutdownNotice?: (listener: (node: NodeId) => void) => () => void;
}

interface RemoteNode {
  readonly link: NodeLink;
  readonly peer: RemotePeer;
}

class NodeShardClient implements ShardClient {
  readonly #options: ShardClientOptions;
  readonly #metrics: ShardClientMetrics;
  readonly #nodes = new Map<NodeId, RemoteNode>();
  readonly #paces = new Map<NodeId, PeerLatency>();
  readonly #unsubscribe: readonly ((() => void) | undefined)[];
  #closed = false;

  constructor(options: ShardClientOptions) {
    this.#options = options;
    this.#metrics = createShardClientMetrics(options.metrics);
    this.#unsubscribe = [
      options.onReturn?.((node) => this.#nodes.get(node)?.link.returned()),
      options.onShutdownNotice?.((node) => {
        if (node !== options.self && options.resolve(node) !== undefined) this.#remote(node).link.stopped();
      }),
    ];
  }

  put(node: NodeId, request: ShardPut): Promise<ShardUpload> {
    return this.#peer(node).put(request);
  }

  get(node: NodeId, key: ShardKey, range: ByteRange): Promise<ShardGetOutcome> {
    return this.#peer(node).get(key, range);
  }

  stat(node: NodeId, keys: readonly ShardKey[]): Promise<readonly boolean[]> {
    return this.#peer(node).stat(keys);
  }

  describe(node: NodeId, key: ShardKey): Promise<ShardDescription | undefined> {
    return this.#peer(node).describe(key);
  }

  remove(node: NodeId, keys: readonly ShardKey[]): Promise<number> {
    return this.#peer(node).remove(keys);
  }

  condition(node: NodeId): NodeCondition {
    if (this.isLocal(node)) return 'up';
    return this.#nodes.get(node)?.link.condition ?? 'up';
  }

  isRedialled(node: NodeId): boolean {
    return this.#nodes.get(node)?.link.isRedialled ?? false;
  }

  pace(node: NodeId): PeerLatency {
    let pace = this.#paces.get(node);
    if (pace === undefined) {
      pace = new PeerLatency();
      this.#paces.set(node, pace);
    }
    return pace;
  }

  stalled(node: NodeId): void {
    if (!this.isLocal(node)) this.#nodes.get(node)?.link.stalled();
  }

  isLocal(node: NodeId): boolean {
    return node === this.#options.self && this.#options.local !== undefined;
  }

  async close(): Promise<void> {
    this.#closed = true;
    for (const unsubscribe of this.#unsubscribe) unsubscribe?.();
    await Promise.all(Array.from(this.#nodes.values(), ({ link }) => link.close()));
  }

  #peer(node: NodeId): ShardPeer {
    const { local, self } = this.#options;
    if (node === self && local !== undefined) return local;
    return this.#remote(node).peer;
  }

  #remote(node: NodeId): RemoteNode {
    const known = this.#nodes.get(node);
    if (known !== undefined) return known;
    const link = new NodeLink({
      ...this.#options,
      node,
      onCondition: (condition) => this.#metrics.condition(node, condition),
    });
    // A link created after `close` rejects operations like all others, and never connects.
    if (this.#closed) supervise(link.close(), this.#options.logger, 'closing a link created after shutdown');
    this.#metrics.condition(node, 'up');
    const remote = { link, peer: new RemotePeer(link, this.#metrics.recorder(node)) };
    this.#nodes.set(node, remote);
    return remote;
  }
}

/** Creates the shard client of this process. Nothing is dialled before the first operation on a node. */
export function createShardClient(options: ShardClientOptions): ShardClient {
  return new NodeShardClient(options);
}

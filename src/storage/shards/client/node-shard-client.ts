// Implements ShardClient. Operations on the local node are direct calls. Those on other nodes use the
// transport, through one link per node that is created on first use. The caller's `resolve` defines the
// cluster membership.

import { createShardClientMetrics, type ShardClientMetrics } from './operation-metrics.ts';
import { writeQueueOf } from '../disk-progress.ts';
import { judgedDownload, judgedUpload, LOCAL_READ } from './local-waits.ts';
import { PeerJudge } from './peer-judge.ts';
import { NodeLink } from './node-link.ts';
import { PeerLatency } from './peer-latency.ts';
import { RemotePeer } from './remote-peer.ts';
import type { ByteRange } from '../../../base/core/body.ts';
import type { DiskChoice } from '../../../base/core/disk-kind.ts';
import { errorOf } from '../../../base/core/errors.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import { PEER_CHECK_MS, PEER_RECHECK_MS, PEER_RECHECKS_MAX } from '../../../base/core/limits.ts';
import type { MaybePromise } from '../../../base/core/maybe-promise.ts';
import { getOrCreate } from '../../../base/core/maps.ts';
import type { ShardKey, ShardOnDisks } from '../../../base/core/shard-key.ts';
import { lagFree, type TimeoutClock } from '../../../base/platform/clock.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { supervise } from '../../../base/platform/task.ts';
import type { Transport } from '../../../net/transport/transport.ts';
import type {
  AppendRequest,
  CommitReceipt,
  ShortRead,
  SmallShard,
} from '../../../base/core/shard-requests.ts';
import type { NodeLocation } from './node-connection.ts';
import type {
  LocalShards,
  NodeCondition,
  PeerJudgement,
  ShardClient,
  ShardDescription,
  ShardGetOutcome,
  ShardUpload,
  ShardPeer,
} from '../shard-client.ts';
import { tracedShards } from './traced-shard-client.ts';

export interface ShardClientOptions extends Runtime {
  readonly transport: Transport;
  /** The node of this process. */
  readonly self: NodeId;
  /**
   * The storage of this process (`ShardServer.local`); absent where a process has none. Its shards cost no
   * network.
   */
  readonly local?: LocalShards;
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

const RECHECK_POLL_MS = PEER_CHECK_MS / 2;

const UNUSED: PeerJudgement = {
  condition: 'up',
  fault: undefined,
  reason: undefined,
  sendBytesPerSecond: undefined,
  receiveBytesPerSecond: undefined,
};

class NodeShardClient implements ShardClient {
  readonly #options: ShardClientOptions;
  readonly #metrics: ShardClientMetrics;
  readonly #timeouts: TimeoutClock;
  readonly #localJudge: PeerJudge;
  readonly #nodes = new Map<NodeId, RemoteNode>();
  readonly #paces = {
    any: new Map<NodeId, PeerLatency>(),
    ssd: new Map<NodeId, PeerLatency>(),
    hdd: new Map<NodeId, PeerLatency>(),
  };
  readonly #unsubscribe: readonly ((() => void) | undefined)[];
  /** How many callers wait in `recheck`. */
  #rechecks = 0;
  #closed = false;

  constructor(options: ShardClientOptions) {
    this.#options = options;
    this.#metrics = createShardClientMetrics(options.metrics);
    this.#timeouts = lagFree(options.clock);
    const { clock, logger, self, local } = options;
    const ask = (): void => local && this.#localJudge.reported(local.report());
    this.#localJudge = new PeerJudge({ clock, logger, node: self, ask });
    this.#unsubscribe = [
      options.onReturn?.((node) => this.#nodes.get(node)?.link.returned()),
      options.onShutdownNotice?.((node) => {
        if (node !== options.self && options.resolve(node) !== undefined) this.#remote(node).link.stopped();
      }),
    ];
  }

  put(node: NodeId, request: AppendRequest): Promise<ShardUpload> {
    if (this.isLocal(node)) return judgedUpload(this.#localJudge, request, this.#peer(node).put(request));
    return this.#peer(node).put(request);
  }

  putSmall(node: NodeId, shard: SmallShard): Promise<CommitReceipt> {
    return this.#peer(node).putSmall(shard);
  }

  get(node: NodeId, key: ShardOnDisks, range: ByteRange): Promise<ShardGetOutcome> {
    if (this.isLocal(node)) return judgedDownload(this.#localJudge, this.#peer(node).get(key, range));
    return this.#peer(node).get(key, range);
  }

  read(
    node: NodeId,
    key: ShardOnDisks,
    range: ByteRange,
    onLate?: () => void,
  ): MaybePromise<Uint8Array | undefined> {
    const pace = this.pace(node, key);
    let read: MaybePromise<ShortRead | undefined>;
    try {
      read = this.#peer(node).read(key, range);
    } catch (error) {
      return Promise.reject(errorOf(error));
    }
    const { clock } = this.#options;
    const isLocal = this.isLocal(node);
    // As in `get`, the wait for a local disk does not count as latency.
    if (isLocal) pace.answered(0, clock.monotonicMs());
    if (!(read instanceof Promise)) return read?.bytes;
    const startedMs = this.#timeouts.monotonicMs();
    const late = onLate && this.#timeouts.after(isLocal ? pace.stallMs : pace.hedgeDelayMs, onLate);
    return (isLocal ? this.#localJudge.guard(LOCAL_READ, read) : read).then(
      (result) => {
        late?.cancel();
        if (!isLocal) pace.answered(this.#timeouts.monotonicMs() - startedMs, clock.monotonicMs());
        return result?.bytes;
      },
      (error: unknown) => {
        late?.cancel();
        throw error;
      },
    );
  }

  stat(node: NodeId, keys: readonly ShardKey[]): Promise<readonly boolean[]> {
    return this.#peer(node).stat(keys);
  }

  describe(node: NodeId, key: ShardKey): Promise<ShardDescription | undefined> {
    return this.#peer(node).describe(key);
  }

  keep(node: NodeId, shard: ShardOnDisks): Promise<boolean> {
    return this.#peer(node).keep(shard);
  }

  remove(node: NodeId, keys: readonly ShardKey[]): Promise<number> {
    return this.#peer(node).remove(keys);
  }

  query(node: NodeId, question: Uint8Array): Promise<Uint8Array> {
    return this.#remote(node).peer.query(question);
  }

  condition(node: NodeId): NodeCondition {
    if (this.isLocal(node)) return 'up';
    return this.#nodes.get(node)?.link.condition ?? 'up';
  }

  isRefused(node: NodeId): boolean {
    return this.#nodes.get(node)?.link.judge.breaker.refuses ?? false;
  }

  async recheck(nodes: readonly NodeId[]): Promise<void> {
    if (this.#rechecks >= PEER_RECHECKS_MAX) return;
    const links = nodes.flatMap((node) => this.#nodes.get(node)?.link ?? []);
    this.#rechecks += 1;
    try {
      for (let waitedMs = 0; waitedMs < PEER_RECHECK_MS && !this.#closed; waitedMs += RECHECK_POLL_MS) {
        const doubtful = links.filter(({ judge }) => judge.breaker.condition !== 'up');
        if (doubtful.length === 0) return;
        for (const link of doubtful) link.hurry();
        await this.#options.clock.sleep(RECHECK_POLL_MS);
      }
    } finally {
      this.#rechecks -= 1;
    }
  }

  connect(nodes: readonly NodeId[]): Promise<unknown> | undefined {
    const untried = nodes.filter((node) => !this.isLocal(node) && this.#remote(node).link.isUntried);
    if (untried.length === 0) return undefined;
    // The condition of each node has the outcome.
    return Promise.allSettled(untried.map((node) => this.#remote(node).link.ready()));
  }

  probe(node: NodeId): void {
    if (!this.isLocal(node)) this.#remote(node).link.probe();
  }

  isRedialled(node: NodeId): boolean {
    return this.#nodes.get(node)?.link.isRedialled ?? false;
  }

  pace(node: NodeId, disks?: DiskChoice): PeerLatency {
    const paces = this.#paces[disks?.diskKind ?? 'any'];
    return getOrCreate(paces, node, () => new PeerLatency());
  }

  judgement(node: NodeId): PeerJudgement {
    return this.#judgeOf(node)?.judgement ?? UNUSED;
  }

  hasHungDisk(node: NodeId, disks: DiskChoice): boolean {
    return this.#judgeOf(node)?.isHung(writeQueueOf(disks)) ?? false;
  }

  isLeftOut(node: NodeId, disks: DiskChoice, waitedMs: number): boolean {
    return this.#judgeOf(node)?.isLeftOut(writeQueueOf(disks), waitedMs) ?? false;
  }

  isLocal(node: NodeId): boolean {
    return node === this.#options.self && this.#options.local !== undefined;
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#localJudge.close();
    for (const unsubscribe of this.#unsubscribe) unsubscribe?.();
    await Promise.all(Array.from(this.#nodes.values(), ({ link }) => link.close()));
  }

  #judgeOf(node: NodeId): PeerJudge | undefined {
    return this.isLocal(node) ? this.#localJudge : this.#nodes.get(node)?.link.judge;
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
      timeouts: this.#timeouts,
      slowNodeRules: () => Array.from(this.#nodes.values(), (other) => other.link.judge.slowRule),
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
  const client = new NodeShardClient(options);
  return options.tracer === undefined ? client : tracedShards(options.tracer, client);
}

// A ShardClient whose nodes are maps: a controllable peer for the objects room. Nodes can be down, stall, break off in the
// middle of a read or a write, or forget a shard.

import { PredastoreError } from '../../src/base/core/errors.ts';
import type { ByteRange } from '../../src/base/core/body.ts';
import { nodeId, type NodeId } from '../../src/base/core/ids.ts';
import { shardKeyText, type ShardKey } from '../../src/base/core/shard-key.ts';
import { PeerLatency } from '../../src/storage/shards/client/peer-latency.ts';
import type { AppendRequest, CommitReceipt, SmallShard } from '../../src/base/core/shard-requests.ts';
import type {
  NodeCondition,
  ShardClient,
  ShardDescription,
  ShardGetOutcome,
  ShardUpload,
} from '../../src/storage/shards/shard-client.ts';

export interface NodeFaults {
  /** Refuses a shard only when its bytes arrive, as a remote node does. */
  readonly fullLater?: boolean;
  /** Calls fail at once, and the breaker knows. */
  down?: boolean;
  /** With `down`: the next probe would be answered. */
  isBack?: boolean;
  /** With `refuses`: the client has no connection, so a dial shows that the node is down. */
  unconnected?: boolean;
  /** Its connection was lost, but calls work. */
  redialled?: boolean;
  /** Calls fail at once, but the client does not know that beforehand. */
  refuses?: boolean;
  /** As with a failed disk, a read of a shard that the node lacks fails. */
  lacksDisk?: boolean;
  /** Writes and reads break off after this many bytes. */
  breaksAfterBytes?: number;
  /** Reads are not answered at all, for ever. */
  stallsGet?: boolean;
  /** Reads stop moving after this many bytes, for ever. */
  stallsReadAfterBytes?: number;
  /** Writes stop moving at once, for ever. */
  stallsWrites?: boolean;
  /** The commit never answers. */
  stallsCommit?: boolean;
  /** The commit is carried out, and its answer is lost. */
  losesAnswer?: boolean;
  /** Appends answer that the disk is full. */
  full?: boolean;
}

const never = (): Promise<never> => new Promise(() => {});
const CHUNK_BYTES = 50_000;

export class MemoryShards implements ShardClient {
  readonly stored = new Map<NodeId, Map<string, Buffer>>();
  readonly paces = new Map<NodeId, PeerLatency>();
  readonly faults = new Map<NodeId, NodeFaults>();
  readonly reads: { node: NodeId; index: number; range: ByteRange }[] = [];
  /** Downloads that were neither read to their end nor cancelled. */
  openDownloads = 0;
  /** How often a caller has waited for probes. */
  rechecks = 0;
  readonly #descriptions = new Map<string, ShardDescription>();
  readonly #local: NodeId;

  constructor(nodes: number, local = 1) {
    this.#local = nodeId(local);
    for (let id = 1; id <= nodes; id += 1) this.stored.set(nodeId(id), new Map());
  }

  fault(node: number, faults: NodeFaults): void {
    this.faults.set(nodeId(node), faults);
  }

  shardCount(): number {
    return [...this.stored.values()].reduce((sum, shards) => sum + shards.size, 0);
  }

  async put(node: NodeId, request: AppendRequest): Promise<ShardUpload> {
    const faults = this.#reach(node);
    if (faults.full === true) throw new PredastoreError('store-full', 'no room');
    const parts: Buffer[] = [];
    let length = 0;
    return {
      write: async (chunk) => {
        if (faults.stallsWrites === true) await never();
        if (faults.fullLater === true) throw new PredastoreError('store-full', 'no room');
        length += chunk.length;
        if (length > (faults.breaksAfterBytes ?? Infinity))
          throw new PredastoreError('peer-unreachable', 'died');
        parts.push(Buffer.from(chunk));
      },
      commit: async (record) => {
        if (faults.stallsCommit === true) await never();
        const bytes = Buffer.concat(parts);
        if (bytes.length !== request.lengthBytes) throw new PredastoreError('peer-protocol', 'wrong length');
        this.#shards(node).set(shardKeyText(request.key), bytes);
        const { lengthBytes, objectHash } = request;
        this.#descriptions.set(shardKeyText(request.key), { lengthBytes, objectHash, record });
        if (faults.losesAnswer === true) throw new PredastoreError('peer-unreachable', 'no answer');
        return { nearFull: false };
      },
      abort: () => {
        parts.length = 0;
      },
    };
  }

  async putSmall(node: NodeId, { bytes, record, ...request }: SmallShard): Promise<CommitReceipt> {
    const upload = await this.put(node, request);
    await upload.write(bytes);
    return upload.commit(record);
  }

  async get(node: NodeId, key: ShardKey, range: ByteRange): Promise<ShardGetOutcome> {
    const faults = this.#reach(node);
    this.reads.push({ node, index: key.index, range });
    if (faults.stallsGet === true) await never();
    const shard = this.#shards(node).get(shardKeyText(key));
    if (shard === undefined && faults.lacksDisk === true)
      throw new PredastoreError('store-failed', 'a disk is unavailable');
    if (shard === undefined) return { kind: 'absent' };
    this.openDownloads += 1;
    let open = true;
    const end = (): void => {
      if (open) this.openDownloads -= 1;
      open = false;
    };
    const bytes = (async function* () {
      for (let at = range.start; at < range.end; at += CHUNK_BYTES) {
        const done = at - range.start;
        if (done >= (faults.breaksAfterBytes ?? Infinity))
          throw new PredastoreError('peer-unreachable', 'died');
        if (done >= (faults.stallsReadAfterBytes ?? Infinity)) await never();
        yield shard.subarray(at, Math.min(range.end, at + CHUNK_BYTES));
      }
    })();
    return { kind: 'found', download: { lengthBytes: shard.length, bytes, cancel: end } };
  }

  async read(
    node: NodeId,
    key: ShardKey,
    range: ByteRange,
    onLate?: () => void,
  ): Promise<Uint8Array | undefined> {
    const { stallsGet, stallsReadAfterBytes } = this.faults.get(node) ?? {};
    if (onLate !== undefined && (stallsGet === true || stallsReadAfterBytes === 0)) setImmediate(onLate);
    const outcome = await this.get(node, key, range);
    if (outcome.kind === 'absent') return undefined;
    const parts: Uint8Array[] = [];
    try {
      for await (const part of outcome.download.bytes) parts.push(part);
    } finally {
      outcome.download.cancel();
    }
    return Buffer.concat(parts);
  }

  async stat(node: NodeId, keys: readonly ShardKey[]): Promise<readonly boolean[]> {
    this.#reach(node);
    return keys.map((key) => this.#shards(node).has(shardKeyText(key)));
  }

  async describe(node: NodeId, key: ShardKey): Promise<ShardDescription | undefined> {
    this.#reach(node);
    const name = shardKeyText(key);
    return this.#shards(node).has(name) ? this.#descriptions.get(name) : undefined;
  }

  /** These nodes know no kinds of disk. */
  async keep(node: NodeId, shard): Promise<boolean> {
    this.#reach(node);
    return shard.diskKind === undefined && this.#shards(node).has(shardKeyText(shard));
  }

  async remove(node: NodeId, keys: readonly ShardKey[]): Promise<number> {
    this.#reach(node);
    return keys.filter((key) => this.#shards(node).delete(shardKeyText(key))).length;
  }

  async query(): Promise<Uint8Array> {
    throw new PredastoreError('peer-protocol', 'this node answers no queries');
  }

  condition(node: NodeId): NodeCondition {
    return this.faults.get(node)?.down === true ? 'down' : 'up';
  }

  isRefused(node: NodeId): boolean {
    return this.faults.get(node)?.down === true;
  }

  async recheck(nodes: readonly NodeId[]): Promise<void> {
    const down = nodes.filter((node) => this.isRefused(node));
    if (down.length > 0) this.rechecks += 1;
    for (const node of down) if (this.faults.get(node)?.isBack === true) this.faults.delete(node);
  }

  connect(nodes: readonly NodeId[]): Promise<void> | undefined {
    const untried = nodes.filter((node) => this.faults.get(node)?.unconnected === true);
    if (untried.length === 0) return undefined;
    return Promise.resolve().then(() => untried.forEach((node) => this.faults.set(node, { down: true })));
  }

  /** The faults are known without a probe. */
  probe(): void {}

  isRedialled(node: NodeId): boolean {
    return this.faults.get(node)?.redialled === true;
  }

  pace(node: NodeId): PeerLatency {
    const pace = this.paces.get(node) ?? new PeerLatency();
    this.paces.set(node, pace);
    return pace;
  }

  judgement(node: NodeId) {
    const rates = { sendBytesPerSecond: undefined, receiveBytesPerSecond: undefined };
    return { condition: this.condition(node), fault: undefined, reason: undefined, ...rates };
  }

  hasHungDisk(): boolean {
    return false;
  }

  isLeftOut(node: NodeId, _disks, waitedMs: number): boolean {
    const { stallsWrites, stallsCommit } = this.faults.get(node) ?? {};
    return waitedMs > 0 && (stallsWrites === true || stallsCommit === true);
  }

  isLocal(node: NodeId): boolean {
    return node === this.#local;
  }

  async close(): Promise<void> {}

  #shards(node: NodeId): Map<string, Buffer> {
    const shards = this.stored.get(node);
    if (shards === undefined) throw new PredastoreError('peer-unreachable', `no node ${node}`);
    return shards;
  }

  #reach(node: NodeId): NodeFaults {
    const faults = this.faults.get(node) ?? {};
    if (faults.down === true || faults.refuses === true)
      throw new PredastoreError('peer-unreachable', `node ${node}`);
    return faults;
  }
}

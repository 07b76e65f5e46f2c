// The interface through which `objects/` transfers shards to and from nodes, addressed by node id.
//
// Every failure is a PredastoreError, such as `peer-unreachable`, `peer-stalled`, `store-full` or
// `shard-corrupt`. client/peer-judge.ts bounds the wait for a node that hangs, trickles bytes or crashes, so
// callers need no timeouts.

import type { ByteRange } from '../../base/core/body.ts';
import type { DiskChoice } from '../../base/core/disk-kind.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { MaybePromise } from '../../base/core/maybe-promise.ts';
import type { ShardKey, ShardOnDisks } from '../../base/core/shard-key.ts';
import type { AppendRequest, CommitReceipt, ShortRead, SmallShard } from '../../base/core/shard-requests.ts';
import type { PeerLatency } from './client/peer-latency.ts';
import type { ProgressReport } from './disk-progress.ts';

export interface ShardUpload {
  /**
   * Sends the next bytes, and resolves when there is room for more. Rejects if the peer fails.
   *
   * The caller keeps its reference to a `chunk` from `bodyBuffers`, and may give it back once the call has
   * resolved. It must never change those bytes, because the upload may keep a reference of its own (`share`)
   * instead of a copy. Other memory is copied, and may be reused once the call has resolved. Pooled chunks of
   * 256 KiB to 1 MiB cost least, and usually reach the node's store in the same pieces.
   */
  write(chunk: Uint8Array): Promise<void>;
  /** Sends the object record and ends the stream. Resolves when the shard is durable on the node. */
  commit(record: Uint8Array): Promise<CommitReceipt>;
  /**
   * Aborts the upload, so that nothing becomes visible. It is safe at any time, but does not undo a finished
   * commit.
   */
  abort(reason: Error): void;
}

export interface ShardDownload {
  /** Length of the whole shard. */
  readonly lengthBytes: number;
  /**
   * Yields exactly the requested range, or throws. Chunks have any length up to about 1 MiB, and the reader
   * must not change them. Each is valid until the next one is requested. To keep it longer without a copy,
   * the reader calls `bodyBuffers.share` before that, and `give` when it is done. A source therefore reuses
   * memory only through that pool.
   */
  readonly bytes: AsyncIterable<Uint8Array>;
  /** Stops the transfer; harmless at any time. */
  cancel(): void;
}

export type ShardGetOutcome =
  { readonly kind: 'found'; readonly download: ShardDownload } | { readonly kind: 'absent' };

/** What a node knows of a shard apart from its bytes. */
export interface ShardDescription {
  readonly lengthBytes: number;
  readonly objectHash: Uint8Array;
  /** The object record that was committed with the shard. */
  readonly record: Uint8Array;
}

/**
 * `down`: use the node only as a last resort. Calls fail immediately unless it is just `silent` or `slow`.
 * `suspect`: one operation at a time is admitted.
 */
export type NodeCondition = 'up' | 'suspect' | 'down';

/** client/peer-judge.ts defines these. */
export type PeerFault = 'unreachable' | 'silent' | 'stalled' | 'disk' | 'slow';

export interface PeerJudgement {
  readonly condition: NodeCondition;
  /** A node is `up` with the fault `disk`, and with `slow` while writes try it again. */
  readonly fault: PeerFault | undefined;
  /** The fault as a clause with figures. */
  readonly reason: string | undefined;
  /** The rates to and from the node during large transfers. Undefined if there were none lately. */
  readonly sendBytesPerSecond: number | undefined;
  readonly receiveBytesPerSecond: number | undefined;
  /** The part of their time in which those writes waited for this node. */
  readonly sendWaitingPercent?: number | undefined;
}

export interface ShardClient {
  put(node: NodeId, request: AppendRequest): Promise<ShardUpload>;
  /** Resolves when the shard is durable on the node. After a rejection the node may have it or not. */
  putSmall(node: NodeId, shard: SmallShard): Promise<CommitReceipt>;
  /**
   * `range` is in bytes of the shard and lies within it; a shorter shard is `shard-corrupt`. The kind of disk
   * is not sent. It decides how the latency or a stall of the read is counted.
   */
  get(node: NodeId, key: ShardOnDisks, range: ByteRange): Promise<ShardGetOutcome>;
  /**
   * Like `get`, for at most SHORT_READ_BYTES_MAX. The result is the range, which the caller may give to
   * `bodyBuffers`, or `undefined` if the shard is absent. It is synchronous for cached bytes of the local
   * node, but a failure is always a rejection. The call records its latency in `pace`.
   *
   * `onLate` is called when it is time to ask another node as well. The read continues.
   */
  read(
    node: NodeId,
    key: ShardOnDisks,
    range: ByteRange,
    onLate?: () => void,
  ): MaybePromise<Uint8Array | undefined>;
  /** Which of `keys` the node holds. */
  stat(node: NodeId, keys: readonly ShardKey[]): Promise<readonly boolean[]>;
  /** Length, object hash and sealed record of a shard; `undefined` when the node does not have it. */
  describe(node: NodeId, key: ShardKey): Promise<ShardDescription | undefined>;
  /**
   * Whether the node has the shard on a working disk of its kind, or without a kind on any disk. It deletes
   * copies on other kinds once it has verified that one, and rejects with `overloaded` while one of them is
   * on a held disk. Earlier releases refuse with `peer-protocol`.
   */
  keep(node: NodeId, shard: ShardOnDisks): Promise<boolean>;
  /** Deletes; absent shards do not matter. Resolves with how many existed. */
  remove(node: NodeId, keys: readonly ShardKey[]): Promise<number>;
  /**
   * Asks the `answerQuery` of a remote node's server, whose answer has at most 1 KiB. Earlier releases refuse
   * with `peer-protocol`. The metrics of shard operations leave queries out. If the node's listener has
   * published an answer to the question, that one may be returned instead.
   */
  query(node: NodeId, question: Uint8Array): Promise<Uint8Array>;
  condition(node: NodeId): NodeCondition;
  /**
   * Whether a call would fail at once: the node is unreachable, has stalled, or is `suspect` and already has
   * an operation.
   */
  isRefused(node: NodeId): boolean;
  /**
   * For a caller that would otherwise fail. The last probe of a refused node may be seconds old, so this
   * probes again those of `nodes` that are refused or `suspect`. It resolves when none is left, at the latest
   * after PEER_RECHECK_MS, and at once if PEER_RECHECKS_MAX callers wait already.
   */
  recheck(nodes: readonly NodeId[]): Promise<void>;
  /**
   * Dials those of `nodes` that count as up, but have no connection that would show an outage. It resolves
   * when each is connected or `down`. Undefined if there is no such node.
   */
  connect(nodes: readonly NodeId[]): Promise<unknown> | undefined;
  /** Finds out in the background whether a node is down, so that no request has to. */
  probe(node: NodeId): void;
  /**
   * Whether the node's lost connection is being redialled. Calls are admitted, and wait for the connection.
   */
  isRedialled(node: NodeId): boolean;
  /** The read latency of one kind of disk of a node. Readers record their samples in it. */
  pace(node: NodeId, disks?: DiskChoice): PeerLatency;
  judgement(node: NodeId): PeerJudgement;
  /** Whether the node last reported that a write to such disks hangs. Its other disks may work. */
  hasHungDisk(node: NodeId, disks: DiskChoice): boolean;
  /**
   * Whether a write that has waited `waitedMs` should go on without the node, provided that it reaches its
   * floor. That is so if the node is silent, counts as failed for being slow, or has a disk that hangs.
   */
  isLeftOut(node: NodeId, disks: DiskChoice, waitedMs: number): boolean;
  /** True for the node of this very process: its shards cost no network. */
  isLocal(node: NodeId): boolean;
  close(): Promise<void>;
}

/** The part that the read of a blob needs. */
export type ShardReads = Pick<ShardClient, 'get' | 'read' | 'condition' | 'pace' | 'isLocal'>;

/**
 * The shard operations of one node. remote-peer.ts implements them for a remote node, and
 * storage/stored-shards.ts for the local one. The wire protocol forwards calls from the first to the second.
 */
export interface ShardPeer {
  put(request: AppendRequest): Promise<ShardUpload>;
  putSmall(shard: SmallShard): Promise<CommitReceipt>;
  /** A range that reaches beyond the shard is `shard-corrupt`: the record and the disk disagree. */
  get(key: ShardOnDisks, range: ByteRange): Promise<ShardGetOutcome>;
  /** Like `get`, for at most SHORT_READ_BYTES_MAX. It may answer or throw synchronously. */
  read(key: ShardOnDisks, range: ByteRange): MaybePromise<ShortRead | undefined>;
  stat(keys: readonly ShardKey[]): Promise<readonly boolean[]>;
  describe(key: ShardKey): Promise<ShardDescription | undefined>;
  keep(shard: ShardOnDisks): Promise<boolean>;
  remove(keys: readonly ShardKey[]): Promise<number>;
}

export interface LocalShards extends ShardPeer {
  report(): ProgressReport;
}

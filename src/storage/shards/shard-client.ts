// The interface through which `objects/` transfers shards to and from nodes, addressed by node id.
//
// Every failure is a PredastoreError, such as `peer-unreachable`, `peer-stalled`, `store-full` or
// `shard-corrupt`. The limits in core/limits.ts bound the cost of a node that hangs, trickles bytes, violates
// the protocol or crashes.

import type { ByteRange } from '../../base/core/body.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { ShardKey } from '../../base/core/shard-key.ts';
import type { PeerLatency } from './client/peer-latency.ts';

export interface ShardPut {
  readonly key: ShardKey;
  readonly objectHash: Uint8Array;
  readonly lengthBytes: number;
  /**
   * A rebuilt shard takes the place of a damaged one. Only at a node's own storage: the wire does not carry
   * it.
   */
  readonly replaces?: true;
}

export interface ShardUpload {
  /**
   * Hands over the next bytes, which the caller may use again once this resolves: there is room for more.
   * Rejects when the peer fails.
   */
  write(chunk: Uint8Array): Promise<void>;
  /** Sends the object record and the end; resolves when the shard is durable over there. */
  commit(record: Uint8Array): Promise<{ readonly nearFull: boolean }>;
  /**
   * Gives the shard up; nothing of it becomes visible. Harmless at any time, but does not take a finished
   * commit back.
   */
  abort(reason: Error): void;
}

export interface ShardDownload {
  /** Length of the whole shard. */
  readonly lengthBytes: number;
  /**
   * Exactly the bytes of the range asked for, or a throw. A portion is the reader's until it asks for the
   * next one.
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
 * `down`: the circuit breaker is open and calls fail immediately. `suspect`: one operation at a time is
 * admitted.
 */
export type NodeCondition = 'up' | 'suspect' | 'down';

export interface ShardClient {
  put(node: NodeId, request: ShardPut): Promise<ShardUpload>;
  /** `range` is in bytes of the shard and lies within it; a shorter shard is `shard-corrupt`. */
  get(node: NodeId, key: ShardKey, range: ByteRange): Promise<ShardGetOutcome>;
  /** Which of `keys` the node holds. */
  stat(node: NodeId, keys: readonly ShardKey[]): Promise<readonly boolean[]>;
  /** Length, object hash and sealed record of a shard; `undefined` when the node does not have it. */
  describe(node: NodeId, key: ShardKey): Promise<ShardDescription | undefined>;
  /** Deletes; absent shards do not matter. Resolves with how many existed. */
  remove(node: NodeId, keys: readonly ShardKey[]): Promise<number>;
  condition(node: NodeId): NodeCondition;
  /** Its connection was lost and is being dialled again: calls are let through, and wait for that. */
  isRedialled(node: NodeId): boolean;
  /** The read latency of a node. Readers record their samples in it. */
  pace(node: NodeId): PeerLatency;
  /**
   * A write made no progress at a node within the bound of the caller: one step towards giving the node up.
   */
  stalled(node: NodeId): void;
  /** True for the node of this very process: its shards cost no network. */
  isLocal(node: NodeId): boolean;
  close(): Promise<void>;
}

/**
 * The shard operations of one node. remote-peer.ts implements them for a remote node, and
 * storage/stored-shards.ts for the local one. The wire protocol forwards calls from the first to the second.
 */
export interface ShardPeer {
  put(request: ShardPut): Promise<ShardUpload>;
  /** A range that reaches beyond the shard is `shard-corrupt`: the record and the disk disagree. */
  get(key: ShardKey, range: ByteRange): Promise<ShardGetOutcome>;
  stat(keys: readonly ShardKey[]): Promise<readonly boolean[]>;
  describe(key: ShardKey): Promise<ShardDescription | undefined>;
  remove(keys: readonly ShardKey[]): Promise<number>;
}

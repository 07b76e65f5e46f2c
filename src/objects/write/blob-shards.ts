// The shards of one blob that is being written: tracks their nodes, waits until enough of them are durable,
// and deletes them after a failure. write-blob.ts sends the bytes.
//
// Invariants:
//   1. A node that fails or stalls loses only its shard. The write succeeds as long as it reaches the write
//      floor (the minimum number of durable shards).
//   2. A write fails if one of its shards has no room, because repair could never complete it. That
//      includes a shard whose node is away and was full shortly before.
//   3. Load costs no shard. A write waits until the shard client leaves a node out, and fails with
//      `overloaded` if a node stays too busy and has no spare.
//   4. A narrowed write never fails with `store-full`, because the smaller shards of the whole code may fit.

import { hash } from 'node:crypto';
import { assert } from '../../base/core/assert.ts';
import { errorCodeOf, PredastoreError, type ErrorCode } from '../../base/core/errors.ts';
import { composeWriteId, type NodeId, type WriteId } from '../../base/core/ids.ts';
import { PEER_CHECK_MS } from '../../base/core/limits.ts';
import { lagFree, type Timer } from '../../base/platform/clock.ts';
import { settled } from '../../base/platform/task.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import type { AppendRequest, CommitReceipt } from '../../base/core/shard-requests.ts';
import { shardBytes, type BlobShape } from '../../storage/placement/stripes.ts';
import type { BlobContext } from '../object-context.ts';
import type { NewBlob, NodeChoice, Pool } from '../../storage/placement/pool.ts';
import { narrowingOf, type Narrowing } from '../../storage/placement/narrowed-layout.ts';
import { ShardTargets } from '../../storage/placement/shard-targets.ts';
import type { ShardOnNode } from '../../storage/placement/write-room.ts';

/** How long a write repeats a shard that a node is too busy to take. */
const BUSY_WAIT_MS = 3_000;

/** One shard on its way to a node. */
export interface ShardWrite {
  readonly index: number;
  readonly node: NodeId;
  readonly failure: Error | undefined;
  /** The shard is durable on its node. */
  readonly committed: boolean;
  /** Resolves when the shard is durable. It sets `failure` before it rejects. */
  commit(record: Uint8Array): Promise<CommitReceipt>;
  fail(reason: Error): void;
}

export interface BlobName {
  readonly bucket: string;
  readonly key: string;
  /** An id that was never used. Absent: a random one. */
  readonly writeId?: WriteId;
}

export class BlobShards<Write extends ShardWrite = ShardWrite> {
  readonly shape: BlobShape;
  readonly writeId: WriteId;
  /** The indices of the shards that hold bytes. The others are not stored. */
  readonly indices: readonly number[];
  readonly writes: Write[] = [];
  /** Why nodes did not take a shard. */
  readonly failures: Error[] = [];
  /** The write has failed on a full node, although others have room. */
  hasRoomElsewhere = false;
  readonly #context: BlobContext;
  /** That of the start of the write. The rules may change during the write. */
  readonly #layout: NewBlob['layout'];
  readonly #isNarrowed: boolean;
  /** The pool that chose the nodes. The epoch of a later one would hide the blob from rebalancing. */
  readonly #pool: Pool;
  /** SHA-256 of `bucket/key`: binds fragments to their object and places it on the ring. */
  readonly #objectHash: Buffer;
  readonly #targets: ShardTargets;
  readonly #choice: NodeChoice;
  /** Nodes that failed, but may have stored their shard. */
  readonly #replaced: Pick<ShardWrite, 'index' | 'node'>[] = [];
  /** The last node that had no room for each shard. */
  readonly #refusedBy: NodeId[] = [];
  /** Set once a shard has no room. */
  #refusal: Error | undefined;
  /** Set once a node was too busy for a shard, and no other took it. */
  #overload: Error | undefined;
  readonly #startedMs: number;

  constructor(context: BlobContext, blob: BlobName & NewBlob & Partial<Narrowing>, shape: BlobShape) {
    const { layout, isStrict = false, home = context.self, takers, avoided } = blob;
    const pool = context.ring.poolOf(layout);
    this.shape = shape;
    this.writeId =
      blob.writeId ?? composeWriteId(context.clock.nowMs(), context.self, context.random.bytes(8));
    this.#context = context;
    this.#startedMs = context.clock.monotonicMs();
    this.#layout = layout;
    this.#isNarrowed = takers !== undefined;
    this.#pool = pool;
    this.#objectHash = Buffer.from(hash('sha256', `${blob.bucket}/${blob.key}`), 'hex');
    this.indices = Array.from({ length: shape.k + shape.m }, (_, index) => index).filter(
      (index) => shardBytes(shape, index) > 0,
    );
    const takesCopy = layout.fullCopy === true && context.room?.hasRoom(home, pool) !== false;
    const steer = context.room?.steering(pool, shape.k + shape.m, shardBytes(shape, 0));
    const steerToTakers: NewBlob['steer'] =
      takers && ((order) => (steer?.(order) ?? order).filter((node) => takers.includes(node)));
    const wish = {
      layout,
      isStrict,
      avoided,
      steer: steerToTakers ?? steer,
      home: takesCopy ? home : undefined,
    };
    const choice = pool.choose(wish, this.#objectHash, this.indices, context.shards);
    if (choice === undefined)
      throw new PredastoreError('store-failed', 'no active node has a working disk of that kind');
    this.#choice = choice;
    this.#targets = new ShardTargets(pool, choice, this.indices);
  }

  get #nodes(): readonly NodeId[] {
    return this.#targets.nodes;
  }

  putOf(index: number): AppendRequest {
    const key = { writeId: this.writeId, index };
    const { diskKind } = this.#layout;
    return { key, objectHash: this.#objectHash, lengthBytes: shardBytes(this.shape, index), diskKind };
  }

  /** Every node that could hold a shard of this blob. */
  get candidates(): readonly NodeId[] {
    return this.#choice.order;
  }

  /** The nodes of the shards that hold bytes. */
  get chosenNodes(): readonly NodeId[] {
    return this.indices.map((index) => this.#targets.nodeOf(index));
  }

  /** Whether the write would miss its floor because the shard client refuses calls to some of its nodes. */
  get lacksNodes(): boolean {
    const isRefused = (index: number): boolean => this.#context.shards.isRefused(this.#targets.nodeOf(index));
    if (!this.indices.some(isRefused)) return false;
    const lost = this.indices.filter((index) => isRefused(index) || this.#choice.surplus.includes(index));
    return this.#nodes.length - lost.length < this.#layout.floor;
  }

  /** The layout with which the blob keeps its parity, if nodes that are away would cost it shards. */
  get narrowing(): Narrowing | undefined {
    return narrowingOf(
      { layout: this.#layout, pool: this.#pool, choice: this.#choice, storedShards: this.indices.length },
      (node) => this.#isAway(node),
    );
  }

  /** Whether every shard has a node that can take it. */
  get isFullyPlaced(): boolean {
    return this.#choice.surplus.length === 0 && !this.chosenNodes.some((node) => this.#isAway(node));
  }

  #isAway(node: NodeId): boolean {
    const { shards } = this.#context;
    return !this.#choice.isUp(node) || shards.isRefused(node) || shards.hasHungDisk(node, this.#layout);
  }

  /** Whether the shards leave every node far from full. */
  async hasPlentyOfRoom(): Promise<boolean> {
    const places = this.indices.map((index) => this.#placeOf(index));
    return (await this.#context.room?.hasPlenty(this.#pool, places)) ?? true;
  }

  /** The first node to try for a shard. Undefined if the write skips that node. */
  firstNode(index: number): NodeId | undefined {
    if (this.#choice.surplus.includes(index)) return undefined;
    const node = this.#targets.nodeOf(index);
    const { skipped } = this.#choice;
    return skipped.includes(node) || this.#leavesOut(node) ? this.#targets.leaveFailedNode(index) : node;
  }

  /** A node that is left out still gets its shard if the floor cannot be reached without it. */
  #leavesOut(node: NodeId): boolean {
    const { shards } = this.#context;
    if (!shards.isLeftOut(node, this.#layout, 0)) return false;
    const { nodes, isUp, surplus } = this.#choice;
    const doubtful = nodes.filter(
      (other, index) => this.indices.includes(index) && (!isUp(other) || surplus.includes(index)),
    );
    return nodes.length - doubtful.length >= this.#layout.floor;
  }

  /** Pauses, and resolves with true, if the node was only busy and should be asked again. */
  async waitIfBusy(node: NodeId, failure: unknown): Promise<boolean> {
    const { clock, shards } = this.#context;
    const waitedMs = clock.monotonicMs() - this.#startedMs;
    if (errorCodeOf(failure) !== 'overloaded' || waitedMs >= BUSY_WAIT_MS) return false;
    if (this.#choice.spares.length > this.failures.length) return false;
    if (shards.isLeftOut(node, this.#layout, waitedMs)) return false;
    await clock.sleep(PEER_CHECK_MS);
    return true;
  }

  /** A node whose disk hangs runs out of slots too, but that is not load. */
  #isLoad(node: NodeId, failure: Error | undefined): failure is Error {
    if (failure === undefined || errorCodeOf(failure) !== 'overloaded') return false;
    return !this.#context.shards.isLeftOut(node, this.#layout, Infinity);
  }

  /** The node to try after the last one has not taken the shard. */
  nextNode(index: number, failure: Error): NodeId | undefined {
    if (errorCodeOf(failure) !== 'store-full') {
      const node = this.#targets.nodeOf(index);
      const spare = this.#targets.leaveFailedNode(index);
      if (spare === undefined && this.#isLoad(node, failure)) this.#overload ??= failure;
      return spare;
    }
    const next = this.#leaveFullNode(index, failure);
    if (next === 'none') return undefined;
    return next === 'up' ? this.#targets.nodeOf(index) : this.#targets.leaveFailedNode(index);
  }

  /** Like `nextNode`, after a failure that leaves open whether the node has stored the shard. */
  replaceNode({ index, node }: Write, failure: Error): NodeId | undefined {
    const spare = this.nextNode(index, failure);
    if (spare === undefined) return undefined;
    this.#replaced.push({ index, node });
    this.failures.push(failure);
    return spare;
  }

  #leaveFullNode(index: number, failure: Error): ReturnType<ShardTargets['leaveFullNode']> {
    // A shard that found no other node comes here again, and its refusal is noted already.
    const node = this.#targets.nodeOf(index);
    if (this.#refusedBy[index] !== node) this.#context.room?.noteRefusal(this.#pool, this.#placeOf(index));
    this.#refusedBy[index] = node;
    const next = this.#targets.leaveFullNode(index);
    if (next === 'none') this.#refusal ??= failure;
    return next;
  }

  #placeOf(index: number): ShardOnNode {
    const node = this.#targets.nodeOf(index);
    const others = this.indices.filter(
      (other) => other !== index && this.#nodes[other] === node && this.#refusedBy[other] !== node,
    );
    return { node, shardBytes: shardBytes(this.shape, index), otherShards: others.length };
  }

  #requireRoomForRepair(): void {
    for (const index of this.#missing()) {
      const place = this.#placeOf(index);
      if (this.#context.room?.wasFull(this.#pool, place) === true)
        throw new PredastoreError('store-full', `node ${place.node} was full when it last answered`);
    }
  }

  /**
   * A remote node refuses a streamed shard only after its first bytes, which cannot be sent again. If other
   * nodes have room, the client gets a retryable error, and its next attempt avoids the full node.
   */
  #requireRoom(): void {
    let late: Error | undefined;
    for (const { index, node, failure } of this.writes) {
      if (failure === undefined || errorCodeOf(failure) !== 'store-full') continue;
      if (this.#nodes[index] === node && this.#leaveFullNode(index, failure) === 'up') late = failure;
    }
    const refusal = this.#refusal ?? late;
    if (refusal === undefined) return;
    this.hasRoomElsewhere =
      this.#refusal === undefined &&
      this.#context.room?.fits(this.#pool, this.#nodes.length, shardBytes(this.shape, 0)) === true;
    if (!this.hasRoomElsewhere && !this.#isNarrowed) throw refusal;
    throw new PredastoreError('shards-unavailable', 'a node has just run out of room; write again', refusal);
  }

  /**
   * Commits every shard, and resolves with whether a node is nearly full. The caller must check the floor
   * before and afterwards.
   */
  commit(record: Uint8Array): Promise<boolean> {
    return new Promise((resolve) => {
      let nearFull = false;
      const ended: boolean[] = [];
      const isAwaited = ({ index, failure }: Write): boolean =>
        ended[index] !== true && failure === undefined;
      const end = (): void => {
        if (this.writes.some(isAwaited)) return;
        watch.cancel();
        resolve(nearFull);
      };
      const watch = this.watch(isAwaited, end);
      const stored = ({ index }: Write, receipt: CommitReceipt): void => {
        this.#context.room?.noteStored(this.#pool, this.#placeOf(index));
        ended[index] = true;
        nearFull ||= receipt.nearFull;
        end();
      };
      for (const write of this.writes) write.commit(record).then((receipt) => stored(write, receipt), end);
    });
  }

  /**
   * Until it is cancelled, fails the awaited shards of nodes that are left out, provided that the other
   * shards reach the floor.
   */
  watch(isAwaited: (write: Write) => boolean, onFailed?: () => void): Timer {
    const { clock, shards } = this.#context;
    let waitedMs = 0;
    const check = (): void => {
      waitedMs += PEER_CHECK_MS;
      timer = lagFree(clock).after(PEER_CHECK_MS, check);
      const late = this.writes.filter(
        (write) => isAwaited(write) && shards.isLeftOut(write.node, this.#layout, waitedMs),
      );
      if (late.length === 0 || this.#nodes.length - this.#missing().length - late.length < this.#layout.floor)
        return;
      for (const write of late)
        write.fail(new PredastoreError('peer-stalled', `node ${write.node} was left out of the write`));
      onFailed?.();
    };
    let timer = lagFree(clock).after(PEER_CHECK_MS, check);
    return { cancel: () => timer.cancel() };
  }

  /** Requests the deletion of every shard that might be durable. */
  giveUp(reason: Error): void {
    for (const write of this.writes) write.fail(reason);
    // A commit may have reached the node although its answer did not reach us.
    for (const { index, node } of [...this.writes, ...this.#replaced]) {
      const keys = [{ writeId: this.writeId, index }];
      settled(this.#context.shards.remove(node, keys), 'orphan collection finds what this cannot reach');
    }
  }

  /**
   * Throws `store-full` if any shard has no room, and `overloaded` if load would cost one. Throws
   * `store-failed` only if the blob names a kind, and too few such disks work.
   */
  requireFloor(): void {
    this.#requireRoom();
    this.#requireRoomForRepair();
    for (const { node, failure } of this.writes) if (this.#isLoad(node, failure)) throw failure;
    if (this.#overload !== undefined) throw this.#overload;
    const { floor, diskKind } = this.#layout;
    const safe = this.#nodes.length - this.#missing().length;
    if (safe >= floor) return;
    const failures = [...this.failures, ...this.writes.flatMap((write) => write.failure ?? [])];
    const withCode = (code: ErrorCode): Error[] => failures.filter((error) => errorCodeOf(error) === code);
    const toSpare = this.#nodes.length - floor;
    const detail = `${safe} of ${this.#nodes.length} shards can be written, ${floor} are needed`;
    const withoutDisk = withCode('store-failed').length + this.#choice.surplus.length;
    if (diskKind !== undefined && withoutDisk > toSpare)
      throw new PredastoreError('store-failed', detail, failures[0]);
    const [busy] = withCode('overloaded');
    throw new PredastoreError(
      busy === undefined ? 'shards-unavailable' : 'overloaded',
      detail,
      busy ?? failures[0],
    );
  }

  /** Checks that `describe` claims no more than is stored, before the write is reported as complete. */
  assertDurable(): void {
    let durable = this.#nodes.length - this.indices.length;
    for (const { index, node, committed, failure } of this.writes) {
      if (failure !== undefined) continue;
      assert(committed, 'a shard is durable or is listed as missing');
      assert(this.#nodes[index] === node, 'a blob names the node that has stored its shard');
      durable += 1;
    }
    assert(durable >= this.#layout.floor, 'a complete write has reached the write floor');
  }

  describe(): BlobRecord {
    const missing = this.#missing();
    return {
      write: this.writeId,
      size: this.shape.sizeBytes,
      k: this.shape.k,
      m: this.shape.m,
      cell: this.shape.cellBytes,
      epoch: this.#pool.epoch,
      nodes: [...this.#nodes],
      ...(missing.length === 0 ? {} : { missing }),
      ...(this.#layout.fullCopy && { fullCopy: true }),
      ...(this.#layout.diskKind && { diskKind: this.#layout.diskKind }),
    };
  }

  /** Shards that hold bytes and have no write, or a failed one. */
  #missing(): number[] {
    return this.indices.filter(
      (index) => !this.writes.some((write) => write.index === index && write.failure === undefined),
    );
  }
}

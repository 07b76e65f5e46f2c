// Repairs a shard of this node: checks it, rebuilds it if it is absent or corrupt, and updates every record
// that lists it as missing. It also takes over shards from other nodes when the ring changes.
//
// Invariants:
//   1. A shard is rebuilt only while a record places it on this node. Unreferenced shards are left to the
//      reclaimer and the orphan collector.
//   2. A corrupt shard is kept until every byte of its replacement has been computed.
//   3. A record stops listing a shard as missing only after the shard was read back from this disk.
//   4. At most one rebuild of a shard runs at a time.
//   5. A move is not recorded if the orphan collector marked the copied shard for deletion in the meantime.
//   6. A move is recorded only while this node is active in the ring, and a rebuilt shard only while the node
//      has not left it. The removal of a node relies on that.

import { assert } from '../../base/core/assert.ts';
import { PredastoreError, errorCodeOf, messageOf } from '../../base/core/errors.ts';
import type { WriteId } from '../../base/core/ids.ts';
import { groupBy } from '../../base/core/maps.ts';
import { shardKeyText, type ShardKey } from '../../base/core/shard-key.ts';
import type { WriteWatch } from '../../metadata/records/commits.ts';
import { copyShard, rebuildShard, type OnWritten, type ShardRebuild } from '../repair/rebuild-shard.ts';
import { moved as movedBlob, type ShardMove } from '../../storage/placement/shard-moves.ts';
import { hasBytes } from '../../storage/placement/stripes.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import type { CounterMetric } from '../../base/platform/metrics.ts';
import { TimeSlice } from '../../base/platform/steps.ts';
import type { WorkOrder } from '../../base/scheduler/work.ts';
import { presenceOf } from '../../storage/shards/shard-presence.ts';
import { kindPhrase, usesSameDisks } from '../../storage/placement/blob-layout.ts';
import type { MaintenanceContext } from './maintenance-context.ts';
import { moveOrder, rebuildOrder } from './repair-order.ts';
import { rowStateOf } from './shard-state.ts';

/** `void`: no record names this shard as ours. */
export type ShardRepairOutcome = 'whole' | 'rebuilt' | 'void';

export interface ShardRepairRequest {
  readonly write: WriteId;
  readonly index: number;
  /** If true, every byte is read before the shard counts as intact. */
  readonly suspect: boolean;
  readonly onWritten?: OnWritten | undefined;
}

/** A shard that this node should have. */
export interface Repair {
  readonly write: WriteId;
  readonly index: number;
  /** The shard comes from another node, because the set of nodes changed. */
  readonly move?: ShardMove;
}

/** A repair whose shard is on this disk, and whose records do not say so yet. */
export interface StagedRepair {
  readonly write: WriteId;
  readonly outcome: ShardRepairOutcome;
  readonly isMove: boolean;
  /** Absent if no record needs to change. */
  readonly correct?: (blob: BlobRecord) => BlobRecord;
  readonly adoption?: { readonly blob: BlobRecord; readonly move: ShardMove; readonly watch: WriteWatch };
}

export interface ShardRepairTotals {
  readonly rebuilt: number;
  readonly rebuiltBytes: number;
  readonly failures: number;
  /** Shards taken over from other nodes. */
  readonly moved: number;
  readonly movedBytes: number;
}

type WantedShard = Pick<ShardRebuild, 'blob' | 'index' | 'onWritten'>;

export class ShardRepairer {
  readonly #context: MaintenanceContext;
  readonly #running = new Map<string, Promise<unknown>>();
  readonly #stopping: AbortSignal;
  readonly #outcomes: CounterMetric;
  readonly #bytes: CounterMetric;
  readonly #movedBytes: CounterMetric;
  #totals: ShardRepairTotals = { rebuilt: 0, rebuiltBytes: 0, failures: 0, moved: 0, movedBytes: 0 };

  constructor(context: MaintenanceContext, stopping: AbortSignal) {
    const { metrics } = context;
    this.#context = context;
    this.#stopping = stopping;
    this.#outcomes = metrics.counter(
      'predastore_repair_shards_total',
      'Shards of this node checked by repair, by outcome (rebuilt, whole, void, failed)',
      ['outcome'],
    );
    this.#movedBytes = metrics.counter(
      'predastore_rebalance_bytes_total',
      'Bytes of shards taken over from other nodes',
    );
    this.#bytes = metrics.counter('predastore_repair_bytes_total', 'Bytes of shards rebuilt');
  }

  get totals(): ShardRepairTotals {
    return this.#totals;
  }

  /**
   * Throws if the shard cannot be rebuilt. Most causes are temporary, such as a node that is down, so retry
   * later.
   */
  async repair(request: ShardRepairRequest): Promise<ShardRepairOutcome> {
    return this.#recordOne(await this.#stageRebuild(request));
  }

  /**
   * Takes a shard over from another node: copies it, or rebuilds it if that node lacks it, and then updates
   * every record. The other node's copy becomes an orphan.
   */
  async adopt(write: WriteId, move: ShardMove, onWritten?: OnWritten): Promise<ShardRepairOutcome> {
    return this.#recordOne(await this.#stageMove(write, move, onWritten));
  }

  /** The first half of `repair` or `adopt`. The result must be passed to `record`. */
  stage({ write, index, move }: Repair, onWritten?: OnWritten): Promise<StagedRepair> {
    return move === undefined
      ? this.#stageRebuild({ write, index, suspect: false, onWritten })
      : this.#stageMove(write, move, onWritten);
  }

  /**
   * Corrects the records of these repairs, with one commit for each record. Resolves with the repairs that
   * failed, and why.
   */
  async record(staged: readonly StagedRepair[]): Promise<ReadonlyMap<StagedRepair, unknown>> {
    const failures = new Map<StagedRepair, unknown>();
    const intact = (): readonly StagedRepair[] =>
      staged.filter((repair) => repair.correct !== undefined && !failures.has(repair));
    for (const repair of staged) {
      const obstacle = this.#obstacleTo(repair);
      if (obstacle !== undefined) failures.set(repair, new PredastoreError('metadata-unavailable', obstacle));
    }
    await this.#checkAdopted(intact(), failures);
    const sent = intact();
    const fail = (error: unknown): void => {
      for (const repair of sent) if (!failures.has(repair)) failures.set(repair, error);
    };
    const revised = await this.#revise(sent).catch(fail);
    for (const { adoption } of staged) adoption?.watch.end();
    // After a failure, some of the records may have been committed.
    if (revised !== 0 && sent.some(({ adoption }) => adoption !== undefined)) {
      await this.#context.metadata.blobs.catchUp().catch(fail);
      await this.#checkAdopted(sent, failures);
    }
    for (const repair of staged)
      if (!repair.isMove) this.#count(failures.has(repair) ? 'failed' : repair.outcome);
    return failures;
  }

  async #recordOne(staged: StagedRepair): Promise<ShardRepairOutcome> {
    const failures = await this.record([staged]);
    if (failures.has(staged)) throw failures.get(staged);
    return staged.outcome;
  }

  /** Why a repair must not be recorded; undefined if it may be. */
  #obstacleTo({ adoption, correct }: StagedRepair): string | undefined {
    const { objects, ring, self } = this.#context;
    if (correct === undefined) return undefined;
    if (adoption === undefined) return objects.ring.hasLeft?.(self) ? 'this node was removed' : undefined;
    if (ring.members.get(self)?.state !== 'active') return 'this node was drained or removed';
    return adoption.watch.isMarkedOrphan() ? 'the copied shard was collected' : undefined;
  }

  /** Resolves with the number of records that were changed. */
  async #revise(staged: readonly StagedRepair[]): Promise<number> {
    if (staged.length === 0) return 0;
    const byWrite = groupBy(staged, ({ write }) => write);
    const change = (blob: BlobRecord): BlobRecord =>
      (byWrite.get(blob.write) ?? []).reduce((result, { correct }) => correct?.(result) ?? result, blob);
    const obstacle = (): string | undefined =>
      staged.map((repair) => this.#obstacleTo(repair)).find((reason) => reason !== undefined);
    const condition = (): boolean => obstacle() === undefined;
    const { blobs } = this.#context.metadata;
    const { revised, contended } = await blobs.revise(new Set(byWrite.keys()), change, condition);
    if (contended === 0) return revised;
    throw new PredastoreError('metadata-unavailable', obstacle() ?? 'a record of the blob keeps changing');
  }

  /**
   * Copies absent shards again: a copy from an earlier attempt may have got an orphan mark before the watch
   * began, and been deleted since.
   */
  async #checkAdopted(staged: readonly StagedRepair[], failures: Map<StagedRepair, unknown>): Promise<void> {
    const slice = new TimeSlice();
    for (const repair of staged) {
      if (repair.adoption === undefined) continue;
      const { blob, move } = repair.adoption;
      if (!hasBytes(blob, move.index)) continue;
      await this.#takeIfAbsent(blob, move).catch((error: unknown) => failures.set(repair, error));
      if (slice.isOver) await slice.pause();
    }
  }

  async #stageMove(write: WriteId, move: ShardMove, onWritten?: OnWritten): Promise<StagedRepair> {
    const { metadata, ring } = this.#context;
    assert(move.to === this.#context.self, 'a node records only moves to itself');
    const blob = await this.#find(write, ({ nodes }) => nodes[move.index] === move.from);
    if (blob === undefined) return { write, outcome: 'void', isMove: true };
    const watch = metadata.objects.watchWrite(write);
    try {
      await this.#takeIfAbsent(blob, move, onWritten);
    } catch (error) {
      watch.end();
      throw error;
    }
    // The copy is on the kind of disk that the record named when the move began.
    const correct = (named: BlobRecord): BlobRecord =>
      usesSameDisks(named, blob) ? movedBlob(named, move, ring) : named;
    return { write, outcome: 'rebuilt', isMove: true, correct, adoption: { blob, move, watch } };
  }

  /** Runs `work` when no other work on the shard is running. */
  async #exclusively<T>(key: ShardKey, work: () => Promise<T>): Promise<T> {
    const name = shardKeyText(key);
    for (let other = this.#running.get(name); other !== undefined; other = this.#running.get(name))
      await Promise.allSettled([other]);
    const running = work().finally(() => this.#running.delete(name));
    this.#running.set(name, running);
    return running;
  }

  #takeIfAbsent(blob: BlobRecord, move: ShardMove, onWritten?: OnWritten): Promise<void> {
    const key = { writeId: blob.write, index: move.index };
    return this.#exclusively(key, async () => {
      if ((await rowStateOf(this.#context.store, key)) === 'stored') return;
      const order = moveOrder(blob, move, this.#context.ring);
      const shard = { blob, index: move.index, onWritten };
      const movedBytes = await this.#asJob(order, shard, (work) => this.#take(work, move.from));
      const { moved, movedBytes: before } = this.#totals;
      this.#totals = { ...this.#totals, moved: moved + 1, movedBytes: before + movedBytes };
      this.#movedBytes.add(movedBytes);
    });
  }

  /** Runs `transfer` when the scheduler admits it. */
  #asJob<T>(order: WorkOrder, shard: WantedShard, transfer: (work: ShardRebuild) => Promise<T>): Promise<T> {
    const { scheduler, self: target } = this.#context;
    const signal = this.#stopping;
    return scheduler.run({ ...order, signal }, (pace) => transfer({ ...shard, target, pace, signal }));
  }

  async #take(work: ShardRebuild, from: ShardMove['from']): Promise<number> {
    const { objects, logger } = this.#context;
    const { blob, index } = work;
    if (blob.missing?.includes(index) !== true) {
      try {
        const copied = await copyShard(objects, { ...work, from });
        if (copied !== undefined) return copied;
      } catch (error) {
        this.#stopping.throwIfAborted();
        // A rebuilt shard needs the same room.
        if (errorCodeOf(error) === 'store-full') throw error;
        const fields = { write: blob.write, index, from, reason: messageOf(error) };
        logger.info('a shard is rebuilt instead of copied', fields);
      }
    }
    return this.#rebuildOrCopy(work);
  }

  /** After a restore from backups of different times, a node that the record does not name may have it. */
  async #rebuildOrCopy(work: ShardRebuild): Promise<number> {
    const { objects, ring, self } = this.#context;
    try {
      return await rebuildShard(objects, work);
    } catch (error) {
      if (errorCodeOf(error) !== 'shards-unavailable') throw error;
      const key = { writeId: work.blob.write, index: work.index };
      for (const from of ring.members.keys()) {
        if (from === self || (await presenceOf(objects.shards, from, key)) !== 'stored') continue;
        const copied = await copyShard(objects, { ...work, from });
        if (copied !== undefined) return copied;
      }
      throw error;
    }
  }

  #count(outcome: ShardRepairOutcome | 'failed'): void {
    if (outcome === 'failed') this.#totals = { ...this.#totals, failures: this.#totals.failures + 1 };
    this.#outcomes.add(1, { outcome });
  }

  async #stageRebuild(request: ShardRepairRequest): Promise<StagedRepair> {
    try {
      return await this.#exclusively({ writeId: request.write, index: request.index }, () =>
        this.#makeWhole(request),
      );
    } catch (error) {
      this.#count('failed');
      throw error;
    }
  }

  async #makeWhole({ write, index, suspect, onWritten }: ShardRepairRequest): Promise<StagedRepair> {
    const isOurs = (blob: BlobRecord): boolean => blob.nodes[index] === this.#context.self;
    const blob = await this.#find(write, isOurs);
    if (blob === undefined || !hasBytes(blob, index)) return { write, outcome: 'void', isMove: false };
    const state = await this.#stateOf({ writeId: write, index }, suspect);
    if (state !== 'whole') await this.#rebuild({ blob, index, onWritten }, state);
    const correct = (named: BlobRecord): BlobRecord => (isOurs(named) ? withoutMissing(named, index) : named);
    return { write, outcome: state === 'whole' ? 'whole' : 'rebuilt', isMove: false, correct };
  }

  /**
   * A journal can be ahead of the local view, so only an up-to-date view can show that a blob is
   * unreferenced.
   */
  async #find(write: WriteId, matches: (blob: BlobRecord) => boolean): Promise<BlobRecord | undefined> {
    const { blobs } = this.#context.metadata;
    const known = await blobs.find(write, matches);
    if (known !== undefined) return known;
    await blobs.catchUp();
    return blobs.find(write, matches);
  }

  async #stateOf(
    key: { readonly writeId: WriteId; readonly index: number },
    suspect: boolean,
  ): Promise<'absent' | 'damaged' | 'whole'> {
    const { store, scheduler } = this.#context;
    if (!suspect) {
      const state = await rowStateOf(store, key);
      return state === 'stored' ? 'whole' : state;
    }
    return scheduler.run({ kind: 'rebuild', signal: this.#stopping }, async (take) => {
      const verdict = await store.verify(key);
      if (verdict.kind === 'whole') await take(verdict.stat.lengthBytes);
      return verdict.kind;
    });
  }

  async #rebuild(shard: WantedShard, state: 'absent' | 'damaged'): Promise<void> {
    const { blob, index } = shard;
    const { self, ring, logger } = this.#context;
    if (ring.members.has(self) && !ring.poolOf(blob).members.has(self))
      throw new PredastoreError(
        'store-failed',
        `this node has no disk${kindPhrase(blob)}, so the shard waits for a node that has a free one`,
      );
    const order = rebuildOrder(blob, index, ring);
    const rebuiltBytes = await this.#asJob(order, shard, (work) => this.#rebuildOrCopy(work));
    logger.info('a shard was rebuilt', { write: blob.write, index, bytes: rebuiltBytes, was: state });
    this.#bytes.add(rebuiltBytes);
    const { rebuilt, rebuiltBytes: before } = this.#totals;
    this.#totals = { ...this.#totals, rebuilt: rebuilt + 1, rebuiltBytes: before + rebuiltBytes };
  }
}

/** Removes `index` from the blob's missing shards. Returns the same object if it is not listed. */
function withoutMissing(blob: BlobRecord, index: number): BlobRecord {
  if (blob.missing?.includes(index) !== true) return blob;
  const { missing, ...rest } = blob;
  const left = missing.filter((other) => other !== index);
  return left.length === 0 ? rest : { ...rest, missing: left };
}

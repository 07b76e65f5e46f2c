// Checks every blob of the cluster for shards that this node should have but lacks, and rebuilds or fetches
// them. It drives a scan of the survey, so each sweep also renews the census.
//
// The sweep finds what the repair journal misses: entries dropped by a full journal, records that share a
// blob with a repaired one, and a disk that was replaced by an empty one. It also rebalances shards after the
// ring has changed, and spreads those that were written into one failure domain during an outage.
//
// Invariants:
//   1. The sweep reads a view that has caught up with the stream, and judges only this node's shards.
//   2. Memory use is one page of blobs and one batch of repairs, regardless of how much is lost.

import type { BlobRecord } from '../../contracts/records.ts';
import { sumOf } from '../../base/core/amounts.ts';
import { errorCodeOf, messageOf } from '../../base/core/errors.ts';
import type { WriteId } from '../../base/core/ids.ts';
import { hasBytes } from '../../storage/placement/stripes.ts';
import { isSpreading, type ShardMove } from '../../storage/placement/shard-moves.ts';
import type { GaugeMetric } from '../../base/platform/metrics.ts';
import type { Protection } from '../survey/census.ts';
import type { SurveyedBlob } from '../survey/survey.ts';
import type { MaintenanceContext } from './maintenance-context.ts';
import { RepairBatch, type BatchedRepair as Finding } from './repair-batch.ts';
import { moveOrder, rebuildOrder } from './repair-order.ts';
import type { ShardRepairer } from './shard-repairer.ts';
import { rowStateOf } from './shard-state.ts';
import type { ScanThrottle } from '../../base/scheduler/scan-throttle.ts';
import { compareOrder, isProtective } from '../../base/scheduler/work.ts';
import type { Remaining, WorkKind, WorkOrder } from '../../base/scheduler/work.ts';

export interface SweepReport {
  readonly running: boolean;
  /** Blobs checked in the current pass, or in the last one. */
  readonly blobs: number;
  readonly lost: number;
  readonly pending: number;
  /** Shards of nodes that have left the cluster, which this node has to rebuild. */
  readonly ofRemoved: number;
  readonly failed: number;
  /** Shards that this node has taken or is taking over from other nodes. */
  readonly moving: number;
  /** The approximate number of blobs that a pass checks. */
  readonly total: number;
  /** The estimated time until the pass ends; 0 if it has ended. */
  readonly etaMs: number;
  /** Milliseconds since 1970; 0: never. */
  readonly completedMs: number;
  /** Sweeps are numbered from 1 in each process; 0: none. */
  readonly startedPass: number;
  readonly completedPass: number;
  /** Shards that this node is known to lack: left by the last sweep, or found and not yet rebuilt. */
  readonly missing: number;
  /** Shards that this node is known to have to take from a crowded failure domain or disk. */
  readonly crowded: number;
  /** Missing or crowded shards that the last sweep, or the current one, could not store on a full disk. */
  readonly withoutRoom: number;
  /** How long the last sweep took without the time it waited for repairs. */
  readonly walkMs: number;
  /** As of the last completed sweep, or of a later scan. Undefined before the first sweep. */
  readonly protection: Protection | undefined;
}

const SWEPT_KINDS = ['rebuild', 'spreading', 'node-drain', 'rebalancing'] as const;

/** Crowded writes beyond this number are counted but not remembered. */
const CROWDED_WRITES_MAX = 10_000;

const NOTHING_FOUND = {
  blobs: 0,
  lost: 0,
  pending: 0,
  ofRemoved: 0,
  failed: 0,
  moving: 0,
  total: 0,
  etaMs: 0,
};

export class RepairSweep {
  readonly #context: MaintenanceContext;
  readonly #repairer: ShardRepairer;
  readonly #stopping: AbortSignal;
  readonly #workers: number;
  readonly #unhealthy: GaugeMetric;
  readonly #throttle: ScanThrottle;
  #startedMs = 0;
  #report: Omit<SweepReport, 'missing' | 'crowded' | 'withoutRoom' | 'protection'> = {
    ...NOTHING_FOUND,
    running: false,
    completedMs: 0,
    startedPass: 0,
    completedPass: 0,
    walkMs: 0,
  };
  /** The shards that the current sweep has found, and those of them that it has not stored yet. */
  #found = new Map<WorkKind, { all: number; left: number }>();
  /** Missing and crowded shards at the end of the last completed sweep. */
  #missingBefore = 0;
  #crowdedBefore = 0;
  /** Shards that a full disk refused in the current sweep, and in the last completed one. */
  #withoutRoomNow = 0;
  #withoutRoomBefore = 0;
  /** New blobs with a crowded shard for this node that no sweep has reached yet. */
  readonly #crowdedWrites = new Set<WriteId>();

  constructor(
    context: MaintenanceContext,
    repairer: ShardRepairer,
    limits: { stopping: AbortSignal; workers: number },
  ) {
    this.#context = context;
    this.#repairer = repairer;
    this.#stopping = limits.stopping;
    this.#throttle = context.scheduler.scanThrottle(limits.stopping);
    for (const kind of SWEPT_KINDS) context.scheduler.reportRemaining(kind, () => this.#remaining(kind));
    this.#workers = limits.workers;
    context.survey.onNewBlob = (blob, moves) => this.#noteNewBlob(blob, moves);
    this.#unhealthy = context.metrics.gauge(
      'predastore_repair_outstanding_shards',
      'Shards that this node should have and did not have at the end of the last sweep',
    );
  }

  get report(): SweepReport {
    const missing = Math.max(this.#missingBefore, this.#tally('rebuild').left);
    const crowded = Math.max(this.#crowdedBefore, this.#tally('spreading').left + this.#crowdedWrites.size);
    const withoutRoom = Math.max(this.#withoutRoomBefore, this.#withoutRoomNow);
    const protection = this.#report.completedPass > 0 ? this.#context.survey.protection : undefined;
    return { ...this.#report, missing, crowded, withoutRoom, protection };
  }

  #noteNewBlob(blob: BlobRecord, moves: readonly ShardMove[]): void {
    const { ring, self } = this.#context;
    if (!moves.some((move) => move.to === self && isSpreading(blob, move, ring))) return;
    if (this.#crowdedWrites.size < CROWDED_WRITES_MAX) this.#crowdedWrites.add(blob.write);
    else this.#tally('spreading').left += 1;
  }

  /** A caller is waiting for the next pass. */
  expedite(): void {
    this.#throttle.expedite();
  }

  /**
   * Sweeps again at once for the work that it has deferred. If equally urgent work defers it again, that work
   * keeps arriving, and the rest waits for the retry of repair-coverage.ts.
   */
  async pass(after?: WorkOrder): Promise<void> {
    const deferredFor = await this.#passOnce();
    if (deferredFor === undefined || (after !== undefined && compareOrder(deferredFor, after) <= 0)) return;
    this.expedite();
    await this.pass(deferredFor);
  }

  async #passOnce(): Promise<WorkOrder | undefined> {
    const { metadata, clock } = this.#context;
    const startedPass = this.#report.startedPass + 1;
    const total = metadata.blobs.count;
    this.#report = { ...this.#report, ...NOTHING_FOUND, running: true, startedPass, total, walkMs: 0 };
    this.#missingBefore = this.report.missing;
    this.#crowdedBefore = this.report.crowded;
    this.#found = new Map();
    this.#crowdedWrites.clear();
    this.#withoutRoomNow = 0;
    this.#startedMs = clock.monotonicMs();
    // A request that arrives during the catch-up concerns the next pass, so the throttle is reset before it.
    this.#throttle.beginScan();
    try {
      const deferredFor = await this.#sweep();
      if (this.#stopping.aborted) return undefined;
      this.#missingBefore = this.#tally('rebuild').left;
      this.#crowdedBefore = this.#tally('spreading').left;
      this.#withoutRoomBefore = this.#withoutRoomNow;
      this.#unhealthy.set(sumOf([...this.#found.values()], ({ left }) => left));
      this.#report = { ...this.#report, completedMs: clock.nowMs(), completedPass: startedPass };
      return deferredFor;
    } finally {
      this.#report = { ...this.#report, running: false, etaMs: 0 };
    }
  }

  async #sweep(): Promise<WorkOrder | undefined> {
    const { survey, clock } = this.#context;
    let waitedMs = 0;
    const batch = new RepairBatch({
      repairer: this.#repairer,
      workers: this.#workers,
      clock,
      stopping: this.#stopping,
      onDone: ({ order }) => (this.#tally(order.kind).left -= 1),
      onFailure: (finding, error) => this.#noteFailure(finding, error),
    });
    try {
      for await (const page of survey.scan()) {
        const findings = await this.#findingsOf(page);
        const foundMs = clock.monotonicMs();
        for (const tally of findings.map(({ order }) => this.#tally(order.kind))) {
          tally.all += 1;
          tally.left += 1;
        }
        for (const { write } of page) this.#crowdedWrites.delete(write);
        for (const finding of findings) await batch.add(finding);
        const hasRecorded = await batch.recordIfDue();
        waitedMs += clock.monotonicMs() - foundMs;
        this.#progress(page.length, waitedMs);
        await (findings.length > 0 || hasRecorded ? this.#throttle.found() : this.#throttle.rest());
        if (this.#stopping.aborted) break;
      }
    } finally {
      await batch.finish();
    }
    return batch.deferredFor;
  }

  #tally(kind: WorkKind): { all: number; left: number } {
    const tally = this.#found.get(kind) ?? { all: 0, left: 0 };
    this.#found.set(kind, tally);
    return tally;
  }

  /** Assumes that the blobs ahead need as much work as those behind, and that it goes on as fast. */
  #remaining(kind: WorkKind): Remaining | undefined {
    const { running, blobs, total } = this.#report;
    const { all, left } = this.#tally(kind);
    if (!running) return left === 0 ? undefined : { shards: left, obstacle: 'The next sweep tries again.' };
    const shards = left + Math.round((all * Math.max(0, total - blobs)) / Math.max(1, blobs, all));
    const tookMs = this.#context.clock.monotonicMs() - this.#startedMs;
    if (shards === 0) return undefined;
    return { shards, remainingMs: all > left ? (shards * tookMs) / (all - left) : undefined };
  }

  #progress(blobs: number, waitedMs: number): void {
    const seen = this.#report.blobs + blobs;
    const tookMs = this.#context.clock.monotonicMs() - this.#startedMs;
    const left = Math.max(0, this.#report.total - seen);
    this.#report = {
      ...this.#report,
      blobs: seen,
      etaMs: (tookMs / Math.max(1, seen)) * left,
      walkMs: tookMs - waitedMs,
    };
  }

  /** Returns the moves to this node. Every node computes the same moves and performs its own. */
  #movesTo({ variants, write, isOfLargeRecord }: SurveyedBlob): readonly Finding[] {
    const { ring, self } = this.#context;
    const findings = new Map<string, Finding>();
    for (const { blob, moves } of variants) {
      for (const move of moves.filter(({ to }) => to === self)) {
        const { index, from } = move;
        const order = moveOrder(blob, move, ring);
        findings.set(`${index} from ${from}`, { write, index, move, order, isOfLargeRecord });
      }
    }
    const found = [...findings.values()];
    if (found.length === 0) return found;
    const { moving, ofRemoved } = this.#report;
    const left = found.filter(({ move }) => move !== undefined && !ring.members.has(move.from)).length;
    this.#report = { ...this.#report, moving: moving + found.length, ofRemoved: ofRemoved + left };
    return found;
  }

  async #findingsOf(page: readonly SurveyedBlob[]): Promise<readonly Finding[]> {
    const { ring, self, store } = this.#context;
    const findings: Finding[] = [];
    for (const names of page) {
      const { write, variants, isOfLargeRecord } = names;
      findings.push(...this.#movesTo(names));
      const indices = new Map<number, BlobRecord>();
      const pending = new Set<number>();
      for (const { blob } of variants) {
        blob.nodes.forEach((node, index) => {
          if (node !== self || !hasBytes(blob, index)) return;
          indices.set(index, blob);
          if (blob.missing?.includes(index) === true) pending.add(index);
        });
      }
      for (const [index, blob] of indices) {
        if (pending.has(index)) {
          this.#report = { ...this.#report, pending: this.#report.pending + 1 };
          findings.push({ write, index, order: rebuildOrder(blob, index, ring), isOfLargeRecord });
        } else if ((await rowStateOf(store, { writeId: write, index })) !== 'stored') {
          this.#report = { ...this.#report, lost: this.#report.lost + 1 };
          findings.push({ write, index, order: rebuildOrder(blob, index, ring), isOfLargeRecord });
        }
      }
    }
    return findings;
  }

  #noteFailure({ write, index, order }: Finding, error: unknown): void {
    this.#report = { ...this.#report, failed: this.#report.failed + 1 };
    const fields = { write, index, code: errorCodeOf(error), reason: messageOf(error) };
    if (fields.code === 'store-full' && isProtective(order.kind)) this.#withoutRoomNow += 1;
    this.#context.logger.warn('a shard cannot be rebuilt yet; the next sweep tries again', fields, [
      'code',
      'reason',
    ]);
  }
}

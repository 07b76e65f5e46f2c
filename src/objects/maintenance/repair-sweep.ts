// Scans every blob of the cluster for shards that this node should have but lacks, and rebuilds or fetches
// them.
//
// The sweep finds what the repair journal misses: entries dropped by a full journal, records that share a
// blob with a repaired one, and a disk that was replaced by an empty one. It also rebalances shards after the
// ring has changed, and spreads those that were written into one failure domain during an outage.
//
// Invariants:
//   1. The sweep reads a view that has caught up with the stream, and judges only this node's shards.
//   2. Memory use is one page of blobs and one batch of repairs, regardless of how much is lost.

import type { BlobRecord } from '../../contracts/records.ts';
import { errorCodeOf, messageOf } from '../../base/core/errors.ts';
import type { WriteId } from '../../base/core/ids.ts';
import { shardBytes } from '../stripes.ts';
import { shapeOf } from '../read/read-plan.ts';
import { isSpreading, movesOf } from '../../storage/placement/shard-moves.ts';
import type { GaugeMetric } from '../../base/platform/metrics.ts';
import type { ReferencedBlob } from '../../metadata/metadata-store.ts';
import type { MaintenanceContext } from './maintenance-context.ts';
import { RepairBatch, type BatchedRepair } from './repair-batch.ts';
import { ProtectionCensus, type Protection } from './repair-census.ts';
import type { ShardRepairer } from './shard-repairer.ts';
import { rowStateOf } from './shard-state.ts';
import { ScanThrottle } from './scan-throttle.ts';

export interface SweepReport {
  readonly running: boolean;
  /** Blobs checked in the current pass, or in the last one. */
  readonly blobs: number;
  readonly lost: number;
  readonly pending: number;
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
  /** As of the last completed sweep; undefined before the first. */
  readonly protection: Protection | undefined;
}

interface Finding extends BatchedRepair {
  /** No member has the shard. False for one that only moves between members. */
  readonly isMissing: boolean;
  readonly isCrowded?: boolean;
}

/** Crowded writes beyond this number are counted but not remembered. */
const CROWDED_WRITES_MAX = 10_000;

const NOTHING_FOUND = { blobs: 0, lost: 0, pending: 0, failed: 0, moving: 0, total: 0, etaMs: 0 };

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
  /** The census of the current sweep, and that of the last completed one. */
  #census = new ProtectionCensus();
  #completedCensus: ProtectionCensus | undefined;
  /** Missing shards that the current sweep has found and not rebuilt. */
  #missingNow = 0;
  /** Missing shards at the end of the last completed sweep. */
  #missingBefore = 0;
  /** The same two counts for crowded shards. */
  #crowdedNow = 0;
  #crowdedBefore = 0;
  /** The same two counts for shards that a full disk refused. */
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
    this.#throttle = new ScanThrottle(context, limits.stopping);
    this.#workers = limits.workers;
    this.#unhealthy = context.metrics.gauge(
      'predastore_repair_outstanding_shards',
      'Shards that this node should have and did not have at the end of the last sweep',
    );
  }

  get report(): SweepReport {
    const missing = Math.max(this.#missingBefore, this.#missingNow);
    const crowded = Math.max(this.#crowdedBefore, this.#crowdedNow + this.#crowdedWrites.size);
    const withoutRoom = Math.max(this.#withoutRoomBefore, this.#withoutRoomNow);
    return { ...this.#report, missing, crowded, withoutRoom, protection: this.#completedCensus?.result };
  }

  /**
   * Counts a blob that no sweep has seen. The erasure code or the ring may change before the next sweep, or
   * may have changed since the write began.
   */
  noteNewBlob(blob: BlobRecord): void {
    const { ring, self } = this.#context;
    const moves = movesOf(blob, ring);
    for (const census of new Set([this.#census, this.#completedCensus])) census?.add(blob, ring, moves);
    if (!moves.some((move) => move.to === self && isSpreading(blob, move, ring))) return;
    if (this.#crowdedWrites.size < CROWDED_WRITES_MAX) this.#crowdedWrites.add(blob.write);
    else this.#crowdedNow += 1;
  }

  /** A caller is waiting for the next pass. */
  expedite(): void {
    this.#throttle.expedite();
  }

  async pass(): Promise<void> {
    const { metadata, clock } = this.#context;
    const startedPass = this.#report.startedPass + 1;
    const total = metadata.blobs.count;
    this.#report = { ...this.#report, ...NOTHING_FOUND, running: true, startedPass, total, walkMs: 0 };
    this.#missingBefore = this.report.missing;
    this.#missingNow = 0;
    this.#crowdedBefore = this.report.crowded;
    this.#crowdedNow = 0;
    this.#crowdedWrites.clear();
    this.#withoutRoomNow = 0;
    this.#startedMs = clock.monotonicMs();
    // A request that arrives during the catch-up concerns the next pass, so the throttle is reset before it.
    this.#throttle.beginScan();
    try {
      await metadata.blobs.catchUp();
      await this.#sweep();
      if (this.#stopping.aborted) return;
      this.#missingBefore = this.#missingNow;
      this.#crowdedBefore = this.#crowdedNow;
      this.#withoutRoomBefore = this.#withoutRoomNow;
      this.#unhealthy.set(this.#report.failed);
      this.#completedCensus = this.#census;
      this.#report = { ...this.#report, completedMs: clock.nowMs(), completedPass: startedPass };
    } finally {
      this.#report = { ...this.#report, running: false, etaMs: 0 };
    }
  }

  async #sweep(): Promise<void> {
    const { metadata, clock } = this.#context;
    const census = new ProtectionCensus();
    this.#census = census;
    let waitedMs = 0;
    const batch = new RepairBatch<Finding>({
      repairer: this.#repairer,
      workers: this.#workers,
      clock,
      stopping: this.#stopping,
      onDone: ({ isMissing, isCrowded = false }) => {
        this.#missingNow -= Number(isMissing);
        this.#crowdedNow -= Number(isCrowded);
      },
      onFailure: (finding, error) => this.#noteFailure(finding, error),
    });
    try {
      for (const page of metadata.blobs.pages()) {
        const findings = await this.#findingsOf(page, census);
        const foundMs = clock.monotonicMs();
        this.#missingNow += findings.filter(({ isMissing }) => isMissing).length;
        this.#crowdedNow += findings.filter(({ isCrowded }) => isCrowded).length;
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
  #movesTo({ blobs, write, isOfLargeRecord }: ReferencedBlob, census: ProtectionCensus): readonly Finding[] {
    const { ring, self } = this.#context;
    const findings = new Map<string, Finding>();
    // Records that share a blob disagree after a move that was interrupted, so each variant is checked.
    for (const blob of blobs) {
      const moves = movesOf(blob, ring);
      census.add(blob, ring, moves);
      for (const move of moves.filter(({ to }) => to === self)) {
        const { index, from } = move;
        const isGone = !ring.members.has(from) || blob.missing?.includes(index) === true;
        const isMissing = isGone && shardBytes(shapeOf(blob), index) > 0;
        const isCrowded = !isMissing && isSpreading(blob, move, ring);
        findings.set(`${index} from ${from}`, { write, index, move, isMissing, isCrowded, isOfLargeRecord });
      }
    }
    if (findings.size > 0) this.#report = { ...this.#report, moving: this.#report.moving + findings.size };
    return [...findings.values()];
  }

  async #findingsOf(page: readonly ReferencedBlob[], census: ProtectionCensus): Promise<readonly Finding[]> {
    const { self, store } = this.#context;
    const findings: Finding[] = [];
    for (const names of page) {
      const { write, blobs, isOfLargeRecord } = names;
      findings.push(...this.#movesTo(names, census));
      const indices = new Set<number>();
      const pending = new Set<number>();
      for (const blob of blobs) {
        blob.nodes.forEach((node, index) => {
          if (node !== self || shardBytes(shapeOf(blob), index) === 0) return;
          indices.add(index);
          if (blob.missing?.includes(index) === true) pending.add(index);
        });
      }
      for (const index of indices) {
        if (pending.has(index)) {
          this.#report = { ...this.#report, pending: this.#report.pending + 1 };
          findings.push({ write, index, isMissing: true, isOfLargeRecord });
        } else if ((await rowStateOf(store, { writeId: write, index })) !== 'stored') {
          this.#report = { ...this.#report, lost: this.#report.lost + 1 };
          findings.push({ write, index, isMissing: true, isOfLargeRecord });
        }
      }
    }
    return findings;
  }

  #noteFailure({ write, index, isMissing, isCrowded = false }: Finding, error: unknown): void {
    this.#report = { ...this.#report, failed: this.#report.failed + 1 };
    const fields = { write, index, code: errorCodeOf(error), reason: messageOf(error) };
    if (fields.code === 'store-full' && (isMissing || isCrowded)) this.#withoutRoomNow += 1;
    this.#context.logger.warn('a shard cannot be rebuilt yet; the next sweep tries again', fields);
  }
}

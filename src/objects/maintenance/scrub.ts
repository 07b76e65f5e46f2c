// Reads every shard of this node once in each period and authenticates every fragment. Each pass also
// verifies the metadata view, its mirrors and its backups.
//
// Scrubbing detects silent corruption in rarely read data while enough intact shards remain to repair it.
//
// Invariants:
//   1. A pass visits all shards in key order, and its checkpoint survives restarts.
//   2. A routine pass reads just fast enough to finish within the period, but at least at RATE_MIN. No pass
//      exceeds the configured maximum rate.
//   3. A corrupt shard is repaired immediately. If that fails, it is added to the repair journal.
//   4. Every shard is read after an operator's request. The requested pass replaces a routine one. It follows
//      another requested one, so that repeated requests cannot keep the last shards from being read.

import { errorCodeOf, messageOf } from '../../base/core/errors.ts';
import { parseWriteId } from '../../base/core/ids.ts';
import { shardKeyText, type ShardKey } from '../../base/core/shard-key.ts';
import type { CounterMetric, GaugeMetric } from '../../base/platform/metrics.ts';
import type { ShardVerdict } from '../../storage/segments/shard-store.ts';
import type { MaintenanceContext } from './maintenance-context.ts';
import type { ScrubCheckpoint } from './maintenance-state.ts';
import { Throttle } from '../../base/platform/throttle.ts';
import type { ShardRepairer } from './shard-repairer.ts';
import { isFutureStamp } from '../../base/core/time-stamps.ts';

const PAGE_KEYS = 64;
/** How much of a pass a crash may repeat. */
const SAVE_MS = 10_000;
/** The minimum rate. Spreading little data over the whole period would keep a disk from sleeping. */
const RATE_MIN = 1024 * 1024;
/** The cost of one seek, which is added to the size of each shard. */
const SHARD_COST_BYTES = 64 * 1024;
/** The rate is raised by this factor, so that a pass finishes shortly before its period ends. */
const RATE_MARGIN = 1.1;
const MS_PER_SECOND = 1000;

export interface ScrubLimits {
  readonly periodMs: number;
  readonly bytesPerSecondMax: number;
}

interface ScrubOptions {
  readonly limits: ScrubLimits;
  readonly stopping: AbortSignal;
  /** Resolves with the number of damaged metadata backups. */
  readonly scrubBackups?: () => Promise<number>;
}

export interface ScrubReport extends ScrubCheckpoint {
  readonly running: boolean;
  readonly shardsInStore: number;
  readonly bytesPerSecond: number;
  readonly periodMs: number;
}

export class Scrub {
  readonly #context: MaintenanceContext;
  readonly #repairer: ShardRepairer;
  readonly #limits: ScrubLimits;
  readonly #stopping: AbortSignal;
  readonly #scrubBackups: () => Promise<number>;
  readonly #pace: Throttle;
  readonly #bytes: CounterMetric;
  readonly #damaged: CounterMetric;
  readonly #completed: GaugeMetric;
  #note: ScrubCheckpoint;
  #running = false;
  #shardsInStore = 0;
  #savedMs = 0;
  /** True if an operator requested this pass, which then runs at the highest allowed rate. */
  #isExpedited = false;
  /** An operator has requested a pass that has not begun yet. */
  #isRequested = false;

  constructor(context: MaintenanceContext, repairer: ShardRepairer, options: ScrubOptions) {
    const { metrics, clock, state } = context;
    this.#context = context;
    this.#repairer = repairer;
    this.#limits = options.limits;
    this.#stopping = options.stopping;
    this.#scrubBackups = options.scrubBackups ?? (() => Promise.resolve(0));
    this.#pace = new Throttle(clock, options.limits.bytesPerSecondMax);
    this.#note = state.notes.scrub;
    this.#bytes = metrics.counter(
      'predastore_scrub_bytes_total',
      'Bytes of shards read and authenticated by scrubbing',
    );
    this.#damaged = metrics.counter(
      'predastore_scrub_damaged_total',
      'Shards, metadata mirrors and backups that scrubbing found damaged',
    );
    this.#completed = metrics.gauge(
      'predastore_scrub_completed_seconds',
      'When the last pass of scrubbing ended, in seconds since 1970; 0 before the first',
    );
    this.#completed.set(this.#note.completedMs / MS_PER_SECOND);
  }

  get report(): ScrubReport {
    return {
      ...this.#note,
      running: this.#running,
      shardsInStore: this.#shardsInStore,
      bytesPerSecond: this.#pace.bytesPerSecond,
      periodMs: this.#limits.periodMs,
    };
  }

  /** Requests a pass over all shards at the highest allowed rate. */
  expedite(): void {
    this.#isRequested = true;
    this.#pace.bytesPerSecond = this.#limits.bytesPerSecondMax;
  }

  /** The time until the next pass is due; 0 if a pass was interrupted, or ran while the clock was ahead. */
  restMs(): number {
    if (this.#note.after !== '' || this.#note.completedMs < this.#note.startedMs) return 0;
    const nowMs = this.#context.clock.nowMs();
    if (isFutureStamp(this.#note.startedMs, nowMs)) return 0;
    return Math.max(0, this.#note.startedMs + this.#limits.periodMs - nowMs);
  }

  /** Runs the passes that are due or were requested, and resumes an interrupted one. */
  async pass(): Promise<void> {
    if (this.restMs() > 0 && !this.#isRequested && !this.#isExpedited) return;
    this.#running = true;
    try {
      do await this.#onePass();
      while (this.#isRequested && !this.#stopping.aborted);
    } finally {
      this.#running = false;
      await this.#save();
    }
  }

  /** The current pass has to end without its result. */
  get #isOver(): boolean {
    return this.#stopping.aborted || (this.#isRequested && !this.#isExpedited);
  }

  async #onePass(): Promise<void> {
    const { clock, logger } = this.#context;
    if (this.#note.after === '' || (this.#isRequested && !this.#isExpedited)) await this.#begin();
    let keys = await this.#nextKeys();
    while (keys.length > 0 && !this.#isOver) {
      for (const key of keys) await this.#look(key);
      if (clock.monotonicMs() - this.#savedMs > SAVE_MS) await this.#save();
      keys = await this.#nextKeys();
    }
    if (!this.#isOver) await this.#scrubMirrors();
    if (!this.#isOver) this.#addDamaged(await this.#scrubBackups());
    if (this.#isOver) return;
    this.#isExpedited = false;
    this.#note = { ...this.#note, after: '', completedMs: clock.nowMs() };
    this.#completed.set(this.#note.completedMs / MS_PER_SECOND);
    const { shards, damaged } = this.#note;
    logger.info('scrub pass finished', { shards, damaged });
  }

  async #begin(): Promise<void> {
    const { clock, logger, metadata } = this.#context;
    this.#isExpedited ||= this.#isRequested;
    this.#isRequested = false;
    this.#note = { ...this.#note, after: '', startedMs: clock.nowMs(), shards: 0, damaged: 0 };
    logger.info('scrub pass started', { requested: this.#isExpedited });
    // After a crash, the node must not resume the pass that this one replaces.
    if (this.#isExpedited) await this.#save();
    await metadata.scrubView({ isRoutine: !this.#isExpedited });
  }

  async #scrubMirrors(): Promise<void> {
    this.#addDamaged((await this.#context.scrubMirrors?.(this.#stopping)) ?? 0);
  }

  #addDamaged(damaged: number): void {
    this.#damaged.add(damaged);
    this.#note = { ...this.#note, damaged: this.#note.damaged + damaged };
  }

  async #nextKeys(): Promise<readonly ShardKey[]> {
    const { store } = this.#context;
    const { liveBytes, shards } = await store.status();
    this.#shardsInStore = shards;
    const bytes = liveBytes + shards * SHARD_COST_BYTES;
    const due = (bytes * RATE_MARGIN * MS_PER_SECOND) / this.#limits.periodMs;
    if (!this.#isExpedited && !this.#isRequested) {
      this.#pace.bytesPerSecond = Math.min(this.#limits.bytesPerSecondMax, Math.max(RATE_MIN, due));
    }
    return store.keys(keyOf(this.#note.after), PAGE_KEYS);
  }

  async #look(key: ShardKey): Promise<void> {
    if (this.#isOver) return;
    const { scheduler, store } = this.#context;
    // It moves nothing, so it takes turns with the other work but none of its bytes.
    const job = await scheduler.admit({ kind: 'scrubbing', signal: this.#stopping });
    if (job === undefined) return;
    const verdict = await store.verify(key).finally(() => job.end());
    await this.#judge(key, verdict);
    const damaged = this.#note.damaged + (verdict.kind === 'damaged' ? 1 : 0);
    this.#note = { ...this.#note, after: shardKeyText(key), shards: this.#note.shards + 1, damaged };
    const bytes = verdict.kind === 'whole' ? verdict.stat.lengthBytes : 0;
    this.#bytes.add(bytes);
    await this.#pace.take(bytes + SHARD_COST_BYTES, this.#stopping);
  }

  async #judge({ writeId, index }: ShardKey, verdict: ShardVerdict): Promise<void> {
    if (verdict.kind !== 'damaged') return;
    const { logger, metadata, self } = this.#context;
    this.#damaged.add(1);
    logger.error('scrubbing found a damaged shard', { write: writeId, index, reason: verdict.reason });
    try {
      await this.#repairer.repair({ write: writeId, index, suspect: true });
    } catch (error) {
      logger.warn('a damaged shard cannot be repaired yet', {
        write: writeId,
        index,
        code: errorCodeOf(error),
      });
      const blob = await metadata.blobs.find(writeId, ({ nodes }) => nodes[index] === self);
      if (blob === undefined) return;
      await metadata.enqueueRepair({ v: 1, blob, damaged: [index] }).catch((reason: unknown) => {
        logger.error('cannot queue a damaged shard; the next scrub retries it', {
          reason: messageOf(reason),
        });
      });
    }
  }

  async #save(): Promise<void> {
    this.#savedMs = this.#context.clock.monotonicMs();
    try {
      await this.#context.state.update({ scrub: this.#note });
    } catch (error) {
      this.#context.logger.warn('the position of scrubbing cannot be saved', { reason: messageOf(error) });
    }
  }
}

/** Parses the output of `shardKeyText`. */
function keyOf(text: string): ShardKey | undefined {
  const [write = '', index = ''] = text.split('/');
  return text === '' ? undefined : { writeId: parseWriteId(write), index: Number(index) };
}

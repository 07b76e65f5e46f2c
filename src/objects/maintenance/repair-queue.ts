// Processes this node's entries in the repair journal as they arrive. A few workers long-poll the journal and
// pass each entry to shard-repairer.ts.
//
// Invariants:
//   1. A worker acknowledges an entry only when its shards are intact or no record references them. Otherwise
//      it returns the entry to the journal.
//   2. A failed entry is retried with exponential backoff up to POSTPONE_MAX_MS, and is never dropped
//      while a record references its blob.

import { setMaxListeners } from 'node:events';
import { errorCodeOf, messageOf } from '../../base/core/errors.ts';
import type { WriteId } from '../../base/core/ids.ts';
import { AT_ONCE, settled, supervise, Task } from '../../base/platform/task.ts';
import type { QueuedRepair } from '../../metadata/blobs/repair-journal.ts';
import type { MaintenanceContext } from './maintenance-context.ts';
import { LargeRecordRepair } from './large-record-repair.ts';
import type { ShardRepairer } from './shard-repairer.ts';
import { rowStateOf } from './shard-state.ts';

/** One wait at the journal. Each costs every NATS server two synced writes (work-queue.ts). */
const WAIT_MS = 10 * 60_000;
const RETRY_MS = 2_000;
const ALIVE_MS = 10_000;
/** The other shards are usually on nodes that are about to come back. */
const POSTPONE_MS = 2_000;
const POSTPONE_MAX_MS = 5 * 60_000;
/** Further postponed entries are not remembered, and wait for their delay even if their blob is deleted. */
const REMEMBERED_WRITES_MAX = 20_000;

interface Postponed {
  readonly queued: QueuedRepair;
  dueMs: number;
}

export class RepairQueue {
  readonly #context: MaintenanceContext;
  readonly #repairer: ShardRepairer;
  readonly #stopping: AbortSignal;
  readonly #postponedByWrite = new Map<WriteId, readonly Postponed[]>();
  /** Called when a shard that a reader or scrubbing has reported first fails to be rebuilt. */
  onDamage: (write: WriteId) => void = () => undefined;
  #completed = 0;
  #postponed = 0;

  constructor(context: MaintenanceContext, repairer: ShardRepairer, stopping: AbortSignal) {
    this.#context = context;
    this.#repairer = repairer;
    this.#stopping = stopping;
    // Each worker listens to it.
    setMaxListeners(0, stopping);
  }

  /** Entries of the journal since the start of the process. */
  get totals(): { readonly completed: number; readonly postponed: number } {
    return { completed: this.#completed, postponed: this.#postponed };
  }

  /** The writes with a reported shard that could not be rebuilt. */
  get damagedWrites(): readonly WriteId[] {
    return [...this.#postponedByWrite].flatMap(([write, entries]) => (entries.some(isDamage) ? write : []));
  }

  /** Removes the postponed entries of deleted blobs, which would count as pending for several minutes. */
  dropUnreferenced(): void {
    const { blobs } = this.#context.metadata;
    for (const [write, entries] of this.#postponedByWrite) {
      if (!blobs.complete || blobs.stateOf(write) === 'named') continue;
      for (const { queued } of entries) queued.done();
      this.#postponedByWrite.delete(write);
    }
  }

  /** Shortens the delay of the postponed entries, which count as pending until they are delivered again. */
  expedite(): void {
    const dueMs = this.#context.clock.monotonicMs() + POSTPONE_MS;
    for (const postponed of [...this.#postponedByWrite.values()].flat()) {
      if (postponed.dueMs <= dueMs) continue;
      postponed.queued.later(POSTPONE_MS);
      postponed.dueMs = dueMs;
    }
  }

  /** Runs `workers` until the signal fires. */
  async run(workers: number): Promise<void> {
    const records = new LargeRecordRepair(this.#context, this.#repairer, {
      workers,
      stopping: this.#stopping,
    });
    await Promise.all(Array.from({ length: workers }, () => this.#work(records))).finally(() =>
      records.close(),
    );
    // The next process cannot reach an entry before its delay has ended.
    this.expedite();
  }

  #work(records: LargeRecordRepair): Promise<void> {
    const { clock, logger, metadata } = this.#context;
    return new Task({
      name: 'repairing from the journal',
      clock,
      signal: this.#stopping,
      intervalMs: AT_ONCE,
      retryMs: RETRY_MS,
      step: async () => {
        const next = metadata.nextRepair(WAIT_MS);
        const queued = await this.#unlessStopping(next);
        // A worker that is told to stop does not wait for the journal. What is handed out meanwhile goes
        // back, for the next start.
        if (queued === undefined)
          settled(
            next.then((late) => late?.later(0)),
            'the journal hands it out again',
          );
        else await this.#process(queued, records);
      },
      onFailure: (reason, isStopping) => {
        if (!isStopping) logger.debug('the repair journal does not answer', { reason });
      },
    }).run();
  }

  async #process(queued: QueuedRepair, records: LargeRecordRepair): Promise<void> {
    const { logger, self, store } = this.#context;
    const { blob, damaged } = queued.entry;
    const indices = (damaged ?? blob.missing ?? []).filter((index) => blob.nodes[index] === self);
    const working = new AbortController();
    supervise(
      this.#extendDeadline(queued, working.signal),
      logger,
      'extending the deadline of a repair journal entry',
    );
    try {
      const isSettled = damaged === undefined && (await records.settle(blob.write));
      for (const index of indices) {
        if (isSettled && (await rowStateOf(store, { writeId: blob.write, index })) === 'stored') continue;
        await this.#repairer.repair({ write: blob.write, index, suspect: damaged !== undefined });
      }
      queued.done();
      this.#postponedByWrite.delete(blob.write);
      this.#completed += 1;
    } catch (error) {
      const delayMs = Math.min(POSTPONE_MAX_MS, POSTPONE_MS * 2 ** Math.min(queued.redeliveries, 16));
      queued.later(delayMs);
      this.#remember(queued, delayMs);
      this.#postponed += 1;
      const fields = { write: blob.write, delayMs, code: errorCodeOf(error), reason: messageOf(error) };
      logger.warn('a shard cannot be rebuilt yet', fields, ['code', 'reason']);
    } finally {
      working.abort();
    }
  }

  #remember(queued: QueuedRepair, delayMs: number): void {
    const { write } = queued.entry.blob;
    const known = this.#postponedByWrite.get(write) ?? [];
    if (known.length === 0 && this.#postponedByWrite.size >= REMEMBERED_WRITES_MAX) return;
    const nowMs = this.#context.clock.monotonicMs();
    const added = { queued, dueMs: nowMs + delayMs };
    // An entry that was due long ago has been delivered again since, and was recorded again.
    const waiting = known.filter(({ dueMs }) => dueMs + POSTPONE_MAX_MS > nowMs);
    this.#postponedByWrite.set(write, [...waiting, added]);
    if (isDamage(added) && !known.some(isDamage)) this.onDamage(write);
  }

  async #extendDeadline(queued: QueuedRepair, signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.#context.clock.sleep(ALIVE_MS, signal);
      if (signal.aborted) return;
      queued.alive();
    }
  }

  async #unlessStopping<T>(work: Promise<T>): Promise<T | undefined> {
    let stop: () => void = () => undefined;
    const stopped = new Promise<undefined>((resolve) => {
      stop = () => resolve(undefined);
      this.#stopping.addEventListener('abort', stop, { once: true });
    });
    try {
      return await Promise.race([work, stopped]);
    } finally {
      this.#stopping.removeEventListener('abort', stop);
    }
  }
}

function isDamage({ queued }: Postponed): boolean {
  return queued.entry.damaged !== undefined;
}

// Reads, postpones and removes entries of the reclaim queue, where unreferenced blobs wait for their
// grace period to end.
//
// blob-references.ts adds an entry in the transaction that removes the last reference, so a crash can neither
// lose an entry nor leave a wrong one.
//
// Invariants:
//   1. The queue never returns a blob that a record of the view references.
//   2. A row that cannot be decoded does not block other rows. Its blob stays on disk.

import type { BlobRecord } from '../../contracts/records.ts';
import { messageOf } from '../../base/core/errors.ts';
import { silentLogger, type Logger } from '../../base/platform/log.ts';
import { writeIdBytes } from '../../base/core/ids.ts';
import type { ViewEdit } from '../rows/view-store.ts';
import type { ViewTables } from '../rows/view-tables.ts';
import {
  hasUnreadable,
  queuedBlob,
  queuedMsOf,
  queueKey,
  queueRow,
  readReference,
  redatedKey,
  referenceIn,
} from './blob-references.ts';
import { nextTurn, type Clock } from '../../base/platform/clock.ts';
import { STAMP_AHEAD_MS_MAX } from '../../base/core/time-stamps.ts';

const PAGE_ENTRIES = 1_000;
const ID_PATTERN = /^[0-9a-f]{40}$/;
/** A smaller drift between the two clocks from one call to the next does not count as a jump. */
const TOLERANCE_MS = 1_000;

/**
 * A blob that no record names any more, as this node's view has it; its shards may go once the grace is over.
 */
export interface ReclaimEntry {
  readonly id: string;
  readonly blob: BlobRecord;
  readonly queuedMs: number;
}

/** The revision of the commit that removed the last reference to the blob. */
export function releasedAt({ id }: ReclaimEntry): number {
  return Number(Buffer.from(id, 'hex').readBigUInt64BE(8));
}

/** Reads up to `limit` entries in pages, and lets other work run between them. */
export async function inPages(
  limit: number,
  read: (limit: number, afterId: string | undefined) => readonly ReclaimEntry[],
): Promise<readonly ReclaimEntry[]> {
  const entries: ReclaimEntry[] = [];
  for (;;) {
    const page = read(Math.min(PAGE_ENTRIES, limit - entries.length), entries.at(-1)?.id);
    entries.push(...page);
    if (page.length < PAGE_ENTRIES || entries.length >= limit) return entries;
    await nextTurn();
  }
}

interface QueueView {
  readonly tables: ViewTables;
  update(edit: ViewEdit): Promise<void>;
}

export class ReclaimQueue {
  readonly #view: QueueView;
  readonly #logger: Logger;

  constructor(view: QueueView, logger: Logger) {
    this.#view = view;
    this.#logger = logger;
  }

  get length(): number {
    return this.#view.tables.reclaim.count;
  }

  /** The oldest entries that are dated at or before `beforeMs`, or from `futureMs` on. */
  dueEntries(beforeMs: number, limit: number, futureMs?: number, afterId?: string): readonly ReclaimEntry[] {
    const entries = this.#entriesOf(this.#rows(beforeMs, futureMs, afterId), limit, this.#logger);
    if (entries.length === 0 || !hasUnreadable(this.#view.tables.references)) return entries;
    this.#logger.error('nothing is reclaimed while an object record cannot be read', {
      ripe: entries.length,
    });
    return [];
  }

  /** The entries that follow the one with this id and are dated up to `nowMs`, whether due or not. */
  entriesAfter(id: string | undefined, nowMs: number, limit: number): readonly ReclaimEntry[] {
    // This runs every second. `dueEntries` reports the faulty rows.
    return this.#entriesOf(this.#rows(nowMs, undefined, id), limit, silentLogger);
  }

  #entriesOf(
    rows: Iterable<{ key: Buffer; value: Buffer }>,
    limit: number,
    logger: Logger,
  ): readonly ReclaimEntry[] {
    const { references } = this.#view.tables;
    const entries: ReclaimEntry[] = [];
    for (const { key, value } of rows) {
      if (entries.length >= limit) break;
      const blob = this.#readable(key, value, logger);
      if (blob === undefined) continue;
      const isNamed = readReference(references, blob.write).count > 0;
      if (isNamed) logger.error('a blob in use is queued for reclaim', { write: blob.write });
      else entries.push({ id: key.toString('hex'), blob, queuedMs: queuedMsOf(key) });
    }
    return entries;
  }

  /**
   * Removes entries permanently. A blob that has left the queue meanwhile is in use again, and keeps its
   * count.
   */
  remove(ids: readonly string[]): Promise<void> {
    return this.#replace(ids, () => undefined);
  }

  /** Gives entries a new date, which moves them to the end of the queue. They keep their revision. */
  postpone(ids: readonly string[], nowMs: number): Promise<void> {
    return this.#replace(ids, (key) => redatedKey(key, nowMs));
  }

  /** Moves each row to the key that `nextKey` returns, or removes it. */
  #replace(ids: readonly string[], nextKey: (key: Buffer) => Buffer | undefined): Promise<void> {
    const keys = ids.filter((id) => ID_PATTERN.test(id)).map((id) => Buffer.from(id, 'hex'));
    return this.#view.update(({ reclaim, references }) => {
      for (const key of keys) {
        const row = reclaim.get(key);
        const blob = row && this.#readable(key, row, this.#logger);
        reclaim.set(key, undefined);
        if (blob === undefined) continue;
        const { queued } = referenceIn(references.get(writeIdBytes(blob.write)));
        if (queued?.equals(key) !== true) continue;
        const next = nextKey(key);
        if (next !== undefined) reclaim.set(next, queueRow(blob));
        references.set(writeIdBytes(blob.write), next);
      }
      return undefined;
    });
  }

  *#rows(
    beforeMs: number,
    futureMs: number | undefined,
    afterId: string | undefined,
  ): Iterable<{ key: Buffer; value: Buffer }> {
    const { reclaim } = this.#view.tables;
    const start = afterId === undefined ? undefined : Buffer.from(`${afterId}00`, 'hex');
    const end = queueKey(beforeMs + 1, 0, 0);
    if (start === undefined || start.compare(end) < 0)
      yield* reclaim.getRange({ end, ...(start && { start }) });
    if (futureMs === undefined) return;
    const future = queueKey(futureMs, 0, 0);
    // A row with the highest date is never due.
    yield* reclaim.getRange({
      start: start !== undefined && start.compare(future) > 0 ? start : future,
      end: queueKey(Number.MAX_SAFE_INTEGER, 0, 0),
    });
  }

  #readable(key: Buffer, row: Buffer, logger: Logger): BlobRecord | undefined {
    try {
      return queuedBlob(row);
    } catch (error) {
      logger.error('unreadable row in the reclaim queue', {
        row: key.toString('hex'),
        reason: messageOf(error),
      });
      return undefined;
    }
  }
}

/**
 * Computes the cutoff time of the reclaim grace period, and protects it against jumps of the wall clock.
 *
 * Queue entries carry wall time, because they must survive a restart. A forward jump would expire all of them
 * at once. This class detects a jump by comparison with the monotonic clock, and lets no entry expire for one
 * grace period after it. The start of the process counts as a jump.
 *
 * Invariant: an entry waits at least one grace period on the monotonic clock, counted from when it was
 * queued, or from the start of the process if that is later.
 */
export class ReclaimClock {
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** Wall time minus monotonic time at the last call. */
  #offsetMs: number;
  /** The monotonic time of the last detected jump of the wall clock. */
  #setAtMs: number;

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
    this.#offsetMs = clock.nowMs() - clock.monotonicMs();
    this.#setAtMs = clock.monotonicMs();
  }

  /** How much longer an entry with this date has to wait. */
  graceLeftMs(queuedMs: number, graceMs: number): number {
    const waitedMs = Math.min(this.#clock.nowMs() - queuedMs, this.#clock.monotonicMs() - this.#setAtMs);
    return Math.max(0, graceMs - waitedMs);
  }

  /** Entries queued at or before this wall time have passed the grace period. Zero if none has. */
  graceCutoffMs(graceMs: number): number {
    const monotonicMs = this.#clock.monotonicMs();
    const offsetMs = this.#clock.nowMs() - monotonicMs;
    const byMs = Math.round(offsetMs - this.#offsetMs);
    if (Math.abs(byMs) > TOLERANCE_MS) {
      this.#setAtMs = monotonicMs;
      this.#logger.warn('the clock of this machine has jumped: reclaim pauses for one grace period', {
        byMs,
      });
    }
    this.#offsetMs = offsetMs;
    return monotonicMs - this.#setAtMs < graceMs ? 0 : monotonicMs + offsetMs - graceMs;
  }
}

/**
 * Entries that are dated from this time on were queued before the clock went back. They have passed the grace
 * period too, because there is a cutoff only one grace period after the last jump.
 */
export function futureCutoffMs(graceCutoffMs: number, graceMs: number): number | undefined {
  return graceCutoffMs === 0 ? undefined : graceCutoffMs + graceMs + STAMP_AHEAD_MS_MAX;
}

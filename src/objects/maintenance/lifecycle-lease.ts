// The lease that lets one node at a time apply lifecycle rules (lifecycle.ts). The lease record also holds a
// checkpoint, so that another node can resume an interrupted pass.
//
// Invariants:
//   1. The holder renews the lease at the first checkpoint after each RENEW_MS, and stops if that conflicts.
//   2. Overlapping holders do no harm, because every deletion is a compare-and-set.
//   3. A node does not start a pass if its clock differs from that of the metadata stream's leader by more
//      than CLOCK_DIFFERENCE_MAX_MS, because a wrong clock could expire every object.

import type {
  LifecyclePass,
  LifecyclePassEnd,
  LifecyclePosition,
  LifecycleRecord,
} from '../../contracts/records.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { KvLease } from '../../base/platform/kv-lease.ts';
import { CLOCK_DIFFERENCE_MAX_MS } from '../../base/core/limits.ts';
import type { LifecycleTable } from '../../metadata/tables/note-tables.ts';

/** How often the checkpoint is stored during a pass. */
const RENEW_MS = 5_000;
const LEASE_MS = 30_000;

export interface LeaseParts {
  readonly table: LifecycleTable;
  readonly clock: Clock;
  /** Names this process: node id, a dot, something random. */
  readonly holder: string;
}

/** The pass to run, derived from the record of the last pass. */
export type PlannedPass = Omit<LifecyclePass, 'started' | 'reached'>;

export type LeaseTaken =
  | { readonly kind: 'taken'; readonly pass: LifecyclePass }
  /** Another node is running a pass. */
  | { readonly kind: 'busy' }
  /** Nothing is due. */
  | { readonly kind: 'idle' }
  /** The clock of this node differs too much from that of the stream leader. */
  | { readonly kind: 'clock'; readonly differenceMs: number };

export class LifecycleLease {
  readonly #parts: LeaseParts;
  readonly #lease: KvLease<LifecycleRecord>;

  constructor(parts: LeaseParts) {
    this.#parts = parts;
    this.#lease = new KvLease(parts.table, parts.clock, LEASE_MS);
  }

  /** The record as last read or written. */
  get record(): LifecycleRecord | undefined {
    return this.#lease.record;
  }

  /** Takes the lease if a pass is due or unfinished, and no other node is working on it. */
  async take(plan: (ended: LifecyclePassEnd | undefined) => PlannedPass | undefined): Promise<LeaseTaken> {
    const { clock, holder } = this.#parts;
    const hasExpired = await this.#lease.poll();
    const { record } = this;
    if (record?.pass !== undefined && record.holder !== holder && !hasExpired) return { kind: 'busy' };
    const planned = plan(record?.ended);
    const started = new Date(clock.nowMs()).toISOString();
    const pass = record?.pass ?? (planned && { ...planned, started });
    if (pass === undefined) return { kind: 'idle' };
    if (!(await this.#write({ pass }))) return { kind: 'busy' };
    const differenceMs = await this.#clockDifferenceMs();
    if (Math.abs(differenceMs) <= CLOCK_DIFFERENCE_MAX_MS) return { kind: 'taken', pass };
    await this.#write({});
    return { kind: 'clock', differenceMs };
  }

  /** Stores the checkpoint if a renewal is due. Resolves with false if another node has the lease. */
  async keep(pass: LifecyclePass, reached: LifecyclePosition): Promise<boolean> {
    return this.#lease.ageMs < RENEW_MS || this.#write({ pass: { ...pass, reached } });
  }

  /** Records the end of the pass, which releases the lease. */
  async finish({ day, newest }: LifecyclePass): Promise<void> {
    await this.#write({ ended: { day, newest, at: new Date(this.#parts.clock.nowMs()).toISOString() } });
  }

  /** How far this node's clock is ahead of the stream leader that stored the last write. */
  async #clockDifferenceMs(): Promise<number> {
    const stored = await this.#parts.table.get();
    // If another node has written since, the next write conflicts.
    if (stored === undefined || stored.revision !== this.#lease.revision) return 0;
    return this.#parts.clock.nowMs() - stored.storedMs;
  }

  #write(fields: Pick<LifecycleRecord, 'pass' | 'ended'>): Promise<boolean> {
    const ended = this.record?.ended;
    return this.#lease.write({ ...(ended && { ended }), v: 1, holder: this.#parts.holder, ...fields });
  }
}

// The lease that lets one node at a time apply lifecycle rules (lifecycle.ts). The lease record also holds a
// checkpoint, so that another node can resume an interrupted pass.
//
// Invariants:
//   1. The holder renews the lease at the first checkpoint after each RENEW_MS, and stops if that conflicts.
//   2. Overlapping holders do no harm, because every deletion is a compare-and-set.

import type {
  LifecyclePass,
  LifecyclePassEnd,
  LifecyclePosition,
  LifecycleRecord,
} from '../../contracts/records.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { KvLease } from '../../base/platform/kv-lease.ts';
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
  | { readonly kind: 'idle' };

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
    return (await this.#write({ pass })) ? { kind: 'taken', pass } : { kind: 'busy' };
  }

  /** Stores the checkpoint if a renewal is due. Resolves with false if another node has the lease. */
  async keep(pass: LifecyclePass, reached: LifecyclePosition): Promise<boolean> {
    return this.#lease.ageMs < RENEW_MS || this.#write({ pass: { ...pass, reached } });
  }

  /** Records the end of the pass, which releases the lease. */
  async finish({ day, newest }: LifecyclePass): Promise<void> {
    await this.#write({ ended: { day, newest, at: new Date(this.#parts.clock.nowMs()).toISOString() } });
  }

  #write(fields: Pick<LifecycleRecord, 'pass' | 'ended'>): Promise<boolean> {
    const ended = this.record?.ended;
    return this.#lease.write({ ...(ended && { ended }), v: 1, holder: this.#parts.holder, ...fields });
  }
}

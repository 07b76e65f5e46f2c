// The kinds of background work, their order, and what the scheduler exchanges with those who do the work.

/** A lower number goes first. */
export const PRIORITIES = {
  rebuild: 1,
  'disk-rescue': 2,
  spreading: 2,
  'node-drain': 3,
  'disk-drain': 3,
  're-encoding': 4,
  conversion: 4,
  rebalancing: 4,
  'disk-balancing': 4,
  scrubbing: 5,
} as const;

export type WorkKind = keyof typeof PRIORITIES;

export const WORK_KINDS = Object.keys(PRIORITIES) as readonly WorkKind[];

export interface WorkOrder {
  readonly kind: WorkKind;
  /** Within one priority, a lower rank starts first. Default 0. */
  readonly rank?: number;
}

/** The description of one job: the copy of one shard or blob. */
export interface Work extends WorkOrder {
  /** The job counts as at least this many bytes, and pays them before it starts. */
  readonly bytesMin?: number;
  /**
   * A limit that the jobs of this priority share. If it is above the node's limit, it replaces that limit for
   * their bytes.
   */
  readonly bytesPerSecond?: number;
  /** The job frees space that is running out, so it does not yield to clients. */
  readonly isUrgent?: boolean;
  /** Ends every wait of the job. */
  readonly signal: AbortSignal;
}

/**
 * Resolves when `bytes` may be moved, or when the signal of the job fires. A loop that moves nothing, such as
 * a verification, calls it with 0, so that it can be paused. `waitedMs` is the time for which the job has
 * just waited for these bytes to arrive on open streams.
 */
export type TakeBytes = (bytes: number, waitedMs?: number) => Promise<void>;

export interface Job {
  /** One call at a time. Do not hold a lock that clients or other kinds of work need. */
  readonly take: TakeBytes;
  /** Must be called once, however the job ends. */
  end(): void;
}

/** What is left of one kind of work, as far as it is known. */
export interface Remaining {
  readonly shards?: number | undefined;
  readonly objects?: number | undefined;
  readonly bytes?: number | undefined;
  readonly remainingMs?: number | undefined;
  /** Why the work cannot go on, whatever the scheduler allows. */
  readonly obstacle?: string | undefined;
}

/** Negative if `one` goes before `other`. */
export function compareOrder(one: WorkOrder, other: WorkOrder): number {
  return PRIORITIES[one.kind] - PRIORITIES[other.kind] || (one.rank ?? 0) - (other.rank ?? 0);
}

/** Whether the data is less protected than its erasure code promises until this work is done. */
export function isProtective(kind: WorkKind): boolean {
  return PRIORITIES[kind] <= PRIORITIES.spreading;
}

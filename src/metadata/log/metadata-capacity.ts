// Monitors the storage capacity for metadata, warns operators, and refuses writes before JetStream is full.
//
// A full JetStream refuses every append, including read barriers and the note that truncation needs in order
// to free space (stream-truncation.ts). Clustered NATS servers with a full file store do not even elect a
// leader, so nothing can be purged or read. A reserve above the limit prevents that state.
//
// Invariants:
//   R1. New objects are accepted up to the limit. Changes to records may use part of the reserve, and
//       deletions almost all of it.
//   R2. Read barriers and the cluster's own bookkeeping records are never refused. They are small, and
//       while changes are refused, each barrier purges the older ones of its node.
//   R3. Growth that the view observes triggers an early check, so that no threshold is passed unnoticed
//       between two periodic checks.
//   R4. At the limit of the disks, edits are refused like new objects. Other changes and deletions never
//       are, because only they can free a disk.
//   R5. A commit that an operator makes to withdraw access is never refused. If R1 refuses a tenant's
//       commit for that purpose, it is charged to a small allowance instead. Tenants leave the end of the
//       reserve to the operators.

import { PredastoreError, messageOf } from '../../base/core/errors.ts';
import { METADATA_LOW_FRACTION as LOW, MIB } from '../../base/core/limits.ts';
import { CallScope } from '../../base/platform/call-scope.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { GaugeMetric } from '../../base/platform/metrics.ts';
import { supervise, Task } from '../../base/platform/task.ts';
import { Barrier } from './barrier.ts';

const LOOK_INTERVAL_MS = 10_000;
/** Hysteresis: the states "low" and "full" end this far below their thresholds. */
const SLACK = 0.01;
/**
 * How long the stream counts as full after it refused an append. Not every limit of external servers is
 * visible.
 */
const REFUSAL_MS = 30_000;
/** What a message takes in addition to its subject and payload: headers and frame. */
const MESSAGE_OVERHEAD_BYTES = 160;
const LOOK_AFTER_BYTES_MIN = 256 * 1024;
/** What the revocations of one allowance may commit through this node, until changes are accepted again. */
const ALLOWANCE_BYTES = MIB;
/** A small record is charged this much, because its subject also takes memory. */
const CHARGE_BYTES_MIN = 1024;

/**
 * What the space is needed for: a new record, a new version of a record, or a deletion. An `edit` is a
 * request for a change on which no deletion depends. The log checks its commit as a `change` too.
 */
export type CapacityUse = 'object' | 'edit' | 'change' | 'deletion';

/** Who withdraws access: an operator, or a tenant with the name of its allowance. */
export type Revoker = 'operator' | { readonly allowance: string };

/**
 * The fullness at which changes, deletions and the revocations of tenants are refused. At 1 the limit is
 * reached; at 2 the reserve is used up.
 */
const FULLNESS_MAX = { change: 1.6, deletion: 1.9, revocation: 1.95 } as const;

/** One storage limit, and the usage against it. */
export interface CapacityReading {
  /** What the limit applies to: a NATS server, our account, the stream, or the servers' disks or memory. */
  readonly of: 'server' | 'account' | 'stream' | 'disk' | 'memory';
  readonly usedBytes: number;
  /** New objects are refused at this usage. */
  readonly limitBytes: number;
  /** Every write is refused this far beyond the limit. */
  readonly reserveBytes: number;
}

export interface CapacityReport {
  /** The used fraction of the nearest limit. At 1, new objects are refused. */
  readonly usedFraction: number;
  readonly of: CapacityReading['of'] | 'unknown';
  /** Operators should be warned. */
  readonly isLow: boolean;
  /** New objects are refused. */
  readonly isFull: boolean;
}

export interface MetadataCapacityOptions extends Pick<Runtime, 'clock' | 'logger' | 'metrics'> {
  /** Reads every visible limit. The list is empty if none is known. */
  readonly read: () => Promise<readonly CapacityReading[]>;
}

/**
 * The reserve beyond a limit. For large limits it is a twentieth, so new objects stop at 95 % of what the
 * servers accept.
 */
export function reserveOf(limitBytes: number): number {
  return Math.ceil(Math.max(limitBytes / 20, Math.min(64 * MIB, limitBytes / 4)));
}

/** The reading of a limit at which everything is refused. */
export function readingOf(of: CapacityReading['of'], usedBytes: number, hardBytes: number): CapacityReading {
  const reserveBytes = reserveOf(hardBytes);
  return { of, usedBytes, limitBytes: hardBytes - reserveBytes, reserveBytes };
}

export class MetadataCapacity {
  readonly #options: MetadataCapacityOptions;
  readonly #gauge: GaugeMetric;
  readonly #looks = new Barrier<void>(() => this.#look());
  readonly #revoker = new CallScope<Revoker>();
  readonly #chargedBytes = new Map<string, number>();
  /** The reading that is nearest to its limit. */
  #nearest: CapacityReading | undefined;
  #task: Task | undefined;
  #fullness = 0;
  #isLow = false;
  #isFull = false;
  #areDisksFull = false;
  #isLeftToOperators = false;
  #refusedMs = -Infinity;
  #grownBytes = 0;
  #lookAfterBytes = LOOK_AFTER_BYTES_MIN;

  constructor(options: MetadataCapacityOptions) {
    this.#options = options;
    this.#gauge = options.metrics.gauge(
      'predastore_metadata_used_fraction',
      'Fraction of each metadata storage limit in use; at 1 new objects are refused (507)',
      ['limit'],
    );
  }

  /** The stream should be truncated further than usual. */
  get isLow(): boolean {
    return this.#isLow || this.isFull;
  }

  /** New objects are refused. */
  get isFull(): boolean {
    return this.#isFull || this.#wasRefused;
  }

  get report(): CapacityReport {
    const { of = 'unknown', usedBytes = 0, limitBytes = 1 } = this.#nearest ?? {};
    return {
      usedFraction: usedBytes / limitBytes,
      of,
      isLow: this.isLow,
      isFull: this.isFull,
    };
  }

  /** Whether the remaining space is reserved for other uses. */
  refuses(use: CapacityUse): boolean {
    if (use === 'object') return this.isFull;
    if (use === 'edit') return this.#areDisksFull || this.refuses('change');
    return this.#fullness >= FULLNESS_MAX[use] || (use === 'change' && this.#wasRefused);
  }

  /** Throws if `refuses(use)`. */
  require(use: CapacityUse): void {
    if (!this.refuses(use)) return;
    if (use === 'deletion')
      throw new PredastoreError('overloaded', 'deletions wait until the metadata stream has been truncated');
    throw new PredastoreError('metadata-full', 'there is no room for more metadata');
  }

  /** Runs an operation that withdraws access. The log checks its commits with `requireForRevocation`. */
  revoking<T>(revoker: Revoker, operation: () => Promise<T>): Promise<T> {
    return this.#revoker.run(revoker, operation);
  }

  /** Undefined unless the caller runs inside `revoking`. */
  get revoker(): Revoker | undefined {
    return this.#revoker.value;
  }

  /** Throws if R5 refuses a commit, and otherwise charges it. Omit `bytes` if it has been charged. */
  requireForRevocation(revoker: Revoker, use: 'change' | 'deletion', bytes?: number): void {
    if (revoker === 'operator' || !this.refuses(use)) return;
    const chargedBytes = this.#chargedBytes.get(revoker.allowance) ?? 0;
    if (this.#isLeftToOperators || (bytes !== undefined && chargedBytes >= ALLOWANCE_BYTES))
      throw new PredastoreError(
        'metadata-full',
        'there is no room for more metadata; an operator can still revoke access',
      );
    if (bytes !== undefined)
      this.#chargedBytes.set(revoker.allowance, chargedBytes + Math.max(bytes, CHARGE_BYTES_MIN));
  }

  /** Records that the stream refused a write for lack of space. */
  refused(reason: string): void {
    const { clock, logger } = this.#options;
    if (!this.#wasRefused)
      logger.error('JetStream has no room for metadata: new objects are refused', { reason });
    this.#refusedMs = clock.monotonicMs();
  }

  /** Records that the stream stored a message whose subject and payload have this size. */
  grown(bytes: number): void {
    this.#grownBytes += bytes + MESSAGE_OVERHEAD_BYTES;
    if (this.#grownBytes < this.#lookAfterBytes) return;
    this.#grownBytes = 0;
    supervise(this.look(), this.#options.logger, 'looking at the room for metadata');
  }

  /** Reads the limits now. If that fails, the previous readings stay in effect. */
  look(): Promise<void> {
    return this.#looks.pass();
  }

  /** Reads the limits periodically until `signal` fires. */
  run(signal: AbortSignal): Promise<void> {
    const schedule = { clock: this.#options.clock, signal, intervalMs: LOOK_INTERVAL_MS };
    this.#task = new Task({ ...schedule, name: 'measuring the space for metadata', step: () => this.look() });
    return this.#task.run();
  }

  get #wasRefused(): boolean {
    return this.#options.clock.monotonicMs() - this.#refusedMs < REFUSAL_MS;
  }

  async #look(): Promise<void> {
    const { read, logger } = this.#options;
    this.#grownBytes = 0;
    let readings: readonly CapacityReading[];
    try {
      readings = [...(await read())].sort((one, other) => fullnessOf(one) - fullnessOf(other));
    } catch (error) {
      this.#task?.noteFailure(messageOf(error));
      logger.debug('the room for metadata cannot be read', { reason: messageOf(error) });
      return;
    }
    // With several servers, the fullest comes last, so the gauge keeps its value.
    for (const { of, usedBytes, limitBytes } of readings)
      this.#gauge.set(usedBytes / limitBytes, { limit: of });
    this.#areDisksFull = readings.some((reading) => reading.of === 'disk' && fullnessOf(reading) >= 1);
    this.#nearest = readings.at(-1);
    this.#fullness = this.#nearest === undefined ? 0 : fullnessOf(this.#nearest);
    // No server refuses a write at the limit of the memory, so there the allowances are the only bound.
    this.#isLeftToOperators = readings.some(
      (reading) => reading.of !== 'memory' && fullnessOf(reading) >= FULLNESS_MAX.revocation,
    );
    if (!this.refuses('change')) this.#chargedBytes.clear();
    this.#lookAfterBytes = Math.max(LOOK_AFTER_BYTES_MIN, Math.min(...readings.map(bytesToNextMark)) / 2);
    this.#judge();
  }

  #judge(): void {
    const { logger } = this.#options;
    const isFull = this.#fullness >= (this.#isFull ? 1 - SLACK : 1);
    const isLow = this.#fullness >= (this.#isLow ? LOW - SLACK : LOW);
    const { of, usedBytes, limitBytes } = this.#nearest ?? {};
    const fields = { limit: of, usedBytes, limitBytes };
    if (isFull && !this.#isFull) logger.error('no room for more metadata: new objects are refused', fields);
    else if (isLow && !this.#isLow) logger.warn('little room is left for metadata', fields);
    else if (!isFull && this.#isFull) logger.warn('there is room for new objects again', fields);
    else if (!isLow && this.#isLow) logger.info('there is plenty of room for metadata again', fields);
    this.#isFull = isFull;
    this.#isLow = isLow;
  }
}

function fullnessOf({ usedBytes, limitBytes, reserveBytes }: CapacityReading): number {
  return usedBytes < limitBytes ? usedBytes / limitBytes : 1 + (usedBytes - limitBytes) / reserveBytes;
}

/** The bytes that can be added before the next warning or refusal threshold. */
function bytesToNextMark({ usedBytes, limitBytes, reserveBytes }: CapacityReading): number {
  const marks = [
    LOW * limitBytes,
    limitBytes,
    ...Object.values(FULLNESS_MAX).map((fullness) => limitBytes + (fullness - 1) * reserveBytes),
  ];
  const next = marks.find((mark) => mark > usedBytes);
  return next === undefined ? 0 : next - usedBytes;
}

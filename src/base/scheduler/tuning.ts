// The constants that decide how much background work delays clients. `scripts/bench/background-work.ts`
// measures their effect, and docs/reference/nodes.md states the main ones.

import { MIB } from '../core/limits.ts';

/** The time that some jobs may work, and whether they take turns. A job works between two grants. */
export interface Pace {
  /** They pause in proportion to their work, so that they work for this share of the time. */
  readonly share: number;
  /** One of them works at a time, so that a request waits behind at most one. */
  readonly isSerial: boolean;
  /**
   * Waiting for bytes counts as work only for the time that they need at COPY_BYTES_PER_SECOND. The rest is
   * due to a slow link, on which small requests overtake them anyway (send-window.ts).
   */
  readonly fillsSlowLinks?: boolean;
}

export const PACES = {
  /** Work that restores protection, while clients send small requests. */
  protective: { share: 0.5, isSerial: false, fillsSlowLinks: true },
  /** A drain, while clients send small requests. It copies single shards, which costs them little. */
  draining: { share: 0.4, isSerial: true },
  /** Other work, while clients send small requests. The steps of all nodes should seldom overlap. */
  yielding: { share: 0.1, isSerial: true },
  /** Other work, after the last small request. A guest's disk is idle between bursts. */
  cautious: { share: 1, isSerial: true },
  /** All work that a higher priority is ahead of. The share also applies to the byte budget. */
  outranked: { share: 0.05, isSerial: true },
} as const satisfies Record<string, Pace>;

/** Clients count as sending small requests for this long after the last one. */
export const CLIENTS_ACTIVE_MS = 5_000;
/** The pace stays `cautious` for this long. It is part of the meaning of `serves_small_requests`. */
export const CLIENTS_RECENT_MS = 30_000;
/**
 * A stream continues on other nodes while its job pauses. A step beside clients therefore counts at least
 * for the time that its bytes need at this rate, or at the node's limit if that is higher.
 */
export const COPY_BYTES_PER_SECOND = 64 * MIB;
/** A longer step waits for something, such as a frozen node. It counts as this long, and loses its turn. */
export const STEP_MS_MAX = 1_000;
/** A priority stays ahead of the lower ones for this long after its last progress. */
export const PROGRESS_MS = 2_000;
/** The age at which the reports of the other nodes are requested again, while there is work. */
export const PEER_REPORT_MS = 2_000;

/** The shares of the event loop that all scans of a node take together. */
export const SCAN_SHARES = {
  /** Scans that have just begun, that find work, or that a caller waits for. */
  fast: 0.5,
  fastBesideClients: 0.25,
  routine: 0.025,
  routineOnBusyCpus: 0.005,
} as const;

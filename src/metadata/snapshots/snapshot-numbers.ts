// Chooses snapshot numbers that no lost history has used. Clients keep these numbers, also inside the bucket
// names of snapshots, but the counter goes back with the metadata.
//
// A store that never went back counts from 1. After a change of history, numbers continue from the time of
// that change, counted in half seconds. Four bytes hold such numbers until about 2090.
//
// Invariant: those numbers do not run ahead of the clock, so the next change of history begins above them,
// whichever copy of the metadata it restores.

import { SNAPSHOT_NUMBER_MAX } from '../../contracts/snapshots.ts';
import type { History } from '../records/kinds.ts';

const EPOCH_MS = Date.UTC(2025, 0, 1);
const MS_PER_NUMBER = 500;
/** How many numbers lost snapshots are assumed to have had, if the time cannot tell. */
export const SKIPPED_NUMBERS = 100_000;
/** A clock that is decades ahead must not use up all numbers. */
const FLOOR_MAX = SNAPSHOT_NUMBER_MAX - 2 ** 27;
/** If a number is further ahead, a clock is or was wrong, and waiting would only stop all snapshots. */
const WAIT_MAX_MS = 5_000;

/** The highest number that any history may have used by that time. */
export function numberFloorAt(timeMs: number): number {
  if (timeMs < EPOCH_MS) return SKIPPED_NUMBERS;
  return Math.min(FLOOR_MAX, Math.floor((timeMs - EPOCH_MS) / MS_PER_NUMBER));
}

/** `last` is the highest number that the metadata knows. The new one may be used after `waitMs`. */
export function nextNumber(
  last: number,
  history: History | undefined,
  nowMs: number,
): { readonly number: number; readonly waitMs: number } {
  if (history === undefined) return { number: last + 1, waitMs: 0 };
  const number = Math.max(last, numberFloorAt(history.sinceMs)) + 1;
  const aheadMs = EPOCH_MS + number * MS_PER_NUMBER - nowMs;
  return { number, waitMs: aheadMs > WAIT_MAX_MS ? 0 : Math.max(0, aheadMs) };
}

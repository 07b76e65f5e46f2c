// Compares the clocks of the nodes on request, more closely than the finding `clock-wrong` does.
//
// A node reads its clock at some moment during a round trip, so each offset has an error of half the round
// trip. A result is `ok` or a problem only if it holds for the whole range of that error.

import type { Clock } from '../../base/platform/clock.ts';
import { failed, ok, unknown, warning, type Check } from './check.ts';

const SAMPLES = 3;
/** Timestamps of objects and logs from different nodes appear out of order. */
const OFFSET_WARNING_MS = 2_000;
/** Signed requests are refused at 15 minutes, and clients have offsets of their own. */
const OFFSET_FAILURE_MS = 5 * 60_000;
export const SYNCHRONIZE =
  'Synchronize the clocks with NTP, for example with `timedatectl set-ntp true` or chrony.';

/** How far a node's clock is ahead of the clock of this process. */
export interface ClockOffset {
  readonly offsetMs: number;
  readonly errorMs: number;
}

/** Keeps the fastest of a few round trips. `readClock` gives undefined if the node does not answer. */
export async function measureOffset(
  readClock: () => Promise<number | undefined>,
  clock: Pick<Clock, 'nowMs' | 'monotonicMs'>,
): Promise<ClockOffset | undefined> {
  let best: ClockOffset | undefined;
  for (let sample = 0; sample < SAMPLES; sample += 1) {
    const [sentMs, startMs] = [clock.nowMs(), clock.monotonicMs()];
    const theirsMs = await readClock();
    if (theirsMs === undefined) break;
    const errorMs = (clock.monotonicMs() - startMs) / 2;
    if (best === undefined || errorMs < best.errorMs)
      best = { offsetMs: theirsMs - sentMs - errorMs, errorMs };
  }
  return best;
}

/**
 * Compares one node with the median of all, so that neither one wrong node nor the operator's machine makes
 * the others look wrong.
 */
export function checkOffset(own: ClockOffset | undefined, all: readonly ClockOffset[]): Check {
  const sorted = all.toSorted((a, b) => a.offsetMs - b.offsetMs);
  // Of the two middle ones, take the one that agrees better with this machine.
  const [median] = sorted
    .slice((sorted.length - 1) >> 1, (sorted.length >> 1) + 1)
    .sort((a, b) => Math.abs(a.offsetMs) - Math.abs(b.offsetMs));
  if (own === undefined || median === undefined || all.length < 2)
    return unknown(
      'clock',
      'Its clock could not be compared with that of another node.',
      'Start or upgrade the nodes.',
    );
  if (own === median) return ok('clock', 'Its clock is the median of the cluster.');
  const offsetMs = own.offsetMs - median.offsetMs;
  const [distanceMs, errorMs] = [Math.abs(offsetMs), own.errorMs + median.errorMs];
  const seconds = (ms: number): string => (ms / 1000).toFixed(3);
  const detail = `Its clock is ${seconds(distanceMs)} s (± ${seconds(errorMs)}) ${offsetMs < 0 ? 'behind' : 'ahead of'} the median of the cluster.`;
  if (distanceMs + errorMs < OFFSET_WARNING_MS) return ok('clock', detail);
  if (distanceMs - errorMs >= OFFSET_FAILURE_MS) return failed('clock', detail, SYNCHRONIZE);
  if (distanceMs - errorMs >= OFFSET_WARNING_MS) return warning('clock', detail, SYNCHRONIZE);
  return unknown('clock', detail, 'The error of this measurement is too large. Repeat it under less load.');
}

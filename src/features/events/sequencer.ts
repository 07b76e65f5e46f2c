// Computes the `sequencer` of an event, by which receivers order the events of a key and find duplicates.
//
// It is the sequence of the commit. A recovery uses sequences again, so after a change of history its time in
// microseconds is added. The result exceeds every earlier one if the clock is right, and if the store has not
// lost a million commits for each second since the change before.
//
// Invariants:
//   1. It always has 16 hexadecimal digits, as the released schema demands. Until the year 2255 it is below
//      2^53, so a receiver may also parse it as an integer or a double.
//   2. A commit from before a recovery keeps its value when it is published again afterwards.

import type { History } from '../../metadata/records/kinds.ts';

const DIGITS = 16;
const MICROSECONDS_PER_MS = 1000n;

export function sequencerOf(sequence: number, history: History | undefined): string {
  const sinceMs = history === undefined ? 0 : startOf(sequence, history);
  const value = BigInt(sinceMs) * MICROSECONDS_PER_MS + BigInt(sequence);
  return value.toString(16).toUpperCase().padStart(DIGITS, '0');
}

/** When the history began that has this commit. Zero for the first one. */
function startOf(sequence: number, { sinceMs, upTo, earlierMs = sinceMs }: History): number {
  return sequence > upTo ? sinceMs : earlierMs;
}

// The trusted time and the deletion gate of a node whose clock is right.

import { systemClock } from '../../src/base/platform/clock.ts';
import { DeletionGate } from '../../src/objects/deletion-gate.ts';

export function timeOf(clock = systemClock) {
  return {
    latestMs: () => clock.nowMs(),
    earliestMs: () => clock.nowMs(),
    hasPassed: ({ atMs }) => atMs <= clock.nowMs(),
  };
}

export function openGate(clock = systemClock) {
  return new DeletionGate(timeOf(clock));
}

/** Holds every step, until the returned function is called. */
export function holdGate(gate) {
  let hold = { cause: 'test', reason: 'The metadata may be outdated.', remedy: 'Accept it.' };
  gate.holdWhile(() => hold);
  return () => void (hold = undefined);
}

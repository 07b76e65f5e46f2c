// Orders backups, views, mirrors and disk descriptions by how late they are in the history of the metadata.
//
// Each is later than what it records as superseded. In one stream the position decides, unless the disks show
// that the stream went back. Otherwise dates decide only between streams whose lineage is not recorded. Dates
// in the future never count.

import { isFutureStamp } from '../../base/core/time-stamps.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';

export interface HistoryState {
  readonly stream: string;
  readonly applied: number;
  /** When it was written, by a clock that may have been wrong. */
  readonly takenMs?: number;
  /** Earlier streams, and the `stateName` of states that were abandoned when its own stream went back. */
  readonly supersedes?: readonly string[] | undefined;
}

export function stateName({ stream, applied, takenMs = 0 }: HistoryState): string {
  return `${stream}, change ${applied} at ${takenMs}`;
}

/** Equal items keep their order. `disks`: the states in the descriptions of disks that are not held. */
export function latestFirst<T>(
  items: readonly T[],
  stateOf: (item: T) => HistoryState,
  nowMs: number,
  disks: readonly HistoryState[] = [],
): T[] {
  const states = items.map(stateOf);
  const names = new Set([
    ...states.flatMap(({ supersedes = [] }) => supersedes),
    ...abandoned(states, disks, nowMs).map(stateName),
  ]);
  const isSuperseded = (item: T): boolean =>
    names.has(stateOf(item).stream) || names.has(stateName(stateOf(item)));
  const earlier = items.filter(isSuperseded);
  // Two streams supersede each other if an archive has brought the first one back.
  if (earlier.length === items.length) return byPosition(items, stateOf, nowMs);
  const latest = items.filter((item) => !isSuperseded(item));
  return [...byPosition(latest, stateOf, nowMs), ...latestFirst(earlier, stateOf, nowMs)];
}

/**
 * A later date at an earlier position comes from a wrong clock, or from a stream that went back. Only in the
 * second case do the disks, although written later, end before the higher position.
 */
function abandoned(
  states: readonly HistoryState[],
  disks: readonly HistoryState[],
  nowMs: number,
): readonly HistoryState[] {
  const isOvertaken = (state: HistoryState, { stream, applied, takenMs = 0 }: HistoryState): boolean =>
    state.stream === stream &&
    state.applied > applied &&
    (state.takenMs ?? Infinity) < takenMs &&
    !isFutureStamp(takenMs, nowMs);
  return states.flatMap((later) => {
    const [end] = disks.filter(({ stream }) => stream === later.stream).sort((a, b) => b.applied - a.applied);
    if (end === undefined || end.applied < later.applied) return [];
    const overtaken = states.filter((state) => isOvertaken(state, later));
    return overtaken.some((state) => isOvertaken(state, end)) ? overtaken : [];
  });
}

function byPosition<T>(items: readonly T[], stateOf: (item: T) => HistoryState, nowMs: number): T[] {
  const plausible = (timeMs = 0): number => (isFutureStamp(timeMs, nowMs) ? 0 : timeMs || 0);
  const streams = new Map<string, { readonly applied: number; readonly timeMs: number }>();
  for (const { stream, applied, takenMs } of items.map(stateOf)) {
    const end = streams.get(stream) ?? { applied, timeMs: plausible(isoTimeMs(stream)) };
    const timeMs = Math.max(end.timeMs, plausible(takenMs));
    streams.set(stream, { applied: Math.max(end.applied, applied), timeMs });
  }
  const areDated = [...streams.values()].every(({ timeMs }) => timeMs > 0);
  const ranked = [...streams]
    .sort(([, a], [, b]) => (areDated ? b.timeMs - a.timeMs : 0) || b.applied - a.applied)
    .map(([stream]) => stream);
  return items.toSorted((one, other) => {
    const [a, b] = [stateOf(one), stateOf(other)];
    const byStream = ranked.indexOf(a.stream) - ranked.indexOf(b.stream);
    return byStream || b.applied - a.applied || plausible(b.takenMs) - plausible(a.takenMs);
  });
}

// Orders backups, views, mirrors and disk descriptions by how late they are in the history of the metadata.
//
// Each is later than what it records as superseded. In one stream the position decides. Dates decide only
// between streams whose lineage is not recorded, and never if they lie in the future.

import { isFutureStamp } from '../../base/core/time-stamps.ts';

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

/** Equal items keep their order. */
export function latestFirst<T>(items: readonly T[], stateOf: (item: T) => HistoryState, nowMs: number): T[] {
  const names = new Set(items.flatMap((item) => stateOf(item).supersedes ?? []));
  const isSuperseded = (item: T): boolean =>
    names.has(stateOf(item).stream) || names.has(stateName(stateOf(item)));
  const earlier = items.filter(isSuperseded);
  // Two streams supersede each other if an archive has brought the first one back.
  if (earlier.length === items.length) return byPosition(items, stateOf, nowMs);
  const latest = items.filter((item) => !isSuperseded(item));
  return [...byPosition(latest, stateOf, nowMs), ...latestFirst(earlier, stateOf, nowMs)];
}

function byPosition<T>(items: readonly T[], stateOf: (item: T) => HistoryState, nowMs: number): T[] {
  const plausible = (timeMs = 0): number => (isFutureStamp(timeMs, nowMs) ? 0 : timeMs || 0);
  const streams = new Map<string, { readonly applied: number; readonly timeMs: number }>();
  for (const { stream, applied, takenMs } of items.map(stateOf)) {
    const end = streams.get(stream) ?? { applied, timeMs: plausible(Date.parse(stream)) };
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

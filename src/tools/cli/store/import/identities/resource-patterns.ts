// Computes with the wildcard patterns of resources, which are written here without `arn:aws:s3:::`.

import { matchesWildcard } from '../../../../../base/core/wildcard.ts';

/** It also limits the depth of the recursion. */
const PATTERN_CHARACTERS_MAX = 1100;
const STEPS_MAX = 500_000;

export class TooComplex extends Error {
  override readonly name = 'TooComplex';
}

/** Limits the work for one identity, because the intersection of two policies can be huge. */
export class Effort {
  #steps = 0;

  /** Throws TooComplex. */
  spend(steps: number): void {
    this.#steps += steps;
    if (this.#steps > STEPS_MAX) throw new TooComplex();
  }
}

/**
 * The patterns of the buckets to which MinIO applies `pattern` in an action on a bucket. It compares the name
 * with a slash after it, so `photos/*` also names the bucket, and `*-logs` names none.
 */
export function bucketPatternsOf(pattern: string): readonly string[] {
  const slashAt = pattern.indexOf('/');
  if (slashAt >= 0) return /^\**$/.test(pattern.slice(slashAt + 1)) ? [pattern.slice(0, slashAt)] : [];
  if (!hasWildcard(pattern)) return [pattern];
  let end = pattern.length;
  while (pattern[end - 1] === '*') end -= 1;
  // The slash is matched by a last `*`, or else by the `?` in front of it.
  const byQuestionMark = pattern[end - 1] === '?' ? [pattern.slice(0, end - 1)] : [];
  return end < pattern.length ? [pattern, ...byQuestionMark] : byQuestionMark;
}

export function hasWildcard(pattern: string): boolean {
  return /[*?]/.test(pattern);
}

/** Whether `outer` matches all that `inner` matches. It may answer false in doubt. */
export function covers(outer: string, inner: string): boolean {
  if (outer === inner) return true;
  return !(outer.includes('?') && inner.includes('*')) && matchesWildcard(outer, inner);
}

/** Patterns that together match exactly the texts that both match. Throws TooComplex. */
export function intersection(a: string, b: string, effort: Effort): readonly string[] {
  if (Math.max(a.length, b.length) > PATTERN_CHARACTERS_MAX) throw new TooComplex();
  effort.spend(1 + ((a.length * b.length) >> 10));
  if (covers(a, b)) return [b];
  if (covers(b, a)) return [a];
  const known = new Map<number, readonly string[]>();
  const from = (i: number, j: number): readonly string[] => {
    const cell = i * (b.length + 1) + j;
    const found = known.get(cell) ?? [
      ...new Set(continuations(a[i], b[j], (di, dj) => from(i + di, j + dj))),
    ];
    effort.spend(1 + found.length);
    known.set(cell, found);
    return found;
  };
  const all = from(0, 0);
  effort.spend(all.length ** 2);
  return all.filter((one) => !all.some((other) => covers(other, one) && !covers(one, other)));
}

/** One step of the intersection, at the characters `x` and `y`. `rest` skips characters of each pattern. */
function continuations(
  x: string | undefined,
  y: string | undefined,
  rest: (skippedOfA: number, skippedOfB: number) => readonly string[],
): readonly string[] {
  const after = (first: string | undefined, ends: () => readonly string[]): readonly string[] =>
    first === undefined
      ? []
      : ends().map((end) => (first === '*' && end.startsWith('*') ? end : first + end));
  if (x === '*' && y === '*') return after('*', () => [...rest(1, 0), ...rest(0, 1)]);
  if (x === '*') return [...rest(1, 0), ...after(y, () => rest(0, 1))];
  if (y === '*') return [...rest(0, 1), ...after(x, () => rest(1, 0))];
  if (x === undefined || y === undefined) return x === y ? [''] : [];
  return after(commonCharacter(x, y), () => rest(1, 1));
}

function commonCharacter(x: string, y: string): string | undefined {
  if (x === '?') return y;
  return y === '?' || x === y ? x : undefined;
}

// Matches the wildcards of AWS policies: `*` is any run of characters, and `?` is one.
//
// Clients control the text, so the matcher uses neither regular expressions nor recursion. Its time is
// bounded by the product of the two lengths.

/** The UTF-16 code units of a pattern. The two wildcards are negative numbers. */
export type PatternUnits = readonly number[];
export const ANY_RUN = -1;
export const ANY_ONE = -2;

const ASTERISK = 0x2a;
const QUESTION_MARK = 0x3f;

/** If `wildcards` is false, `*` and `?` are literal characters. */
export function patternUnits(text: string, wildcards: boolean): PatternUnits {
  // `Array.from` with a length is much slower, and `matchesWildcard` comes here for every comparison.
  const units: number[] = [];
  for (let at = 0; at < text.length; at += 1) {
    const unit = text.charCodeAt(at);
    if (wildcards && unit === ASTERISK) units.push(ANY_RUN);
    else units.push(wildcards && unit === QUESTION_MARK ? ANY_ONE : unit);
  }
  return units;
}

/** The number of code units of the character at an index. An emoji has two. */
export function characterLength(text: string, at: number): number {
  return (text.codePointAt(at) ?? 0) > 0xffff ? 2 : 1;
}

/** Returns whether `text` as a whole matches. */
export function matchesUnits(pattern: PatternUnits, text: string): boolean {
  let p = 0;
  let t = 0;
  let starAt = -1;
  let resumeAt = 0;
  while (t < text.length) {
    const unit = pattern[p];
    if (unit === ANY_RUN) {
      starAt = p;
      resumeAt = t;
      p += 1;
    } else if (unit !== undefined && (unit === ANY_ONE || unit === text.charCodeAt(t))) {
      p += 1;
      t += unit === ANY_ONE ? characterLength(text, t) : 1;
    } else if (starAt >= 0) {
      p = starAt + 1;
      resumeAt += 1;
      t = resumeAt;
    } else {
      return false;
    }
  }
  while (pattern[p] === ANY_RUN) p += 1;
  return p === pattern.length;
}

/** Returns whether `text` as a whole matches `pattern`. Case matters: fold both first where it should not. */
export function matchesWildcard(pattern: string, text: string): boolean {
  return matchesUnits(patternUnits(pattern, true), text);
}

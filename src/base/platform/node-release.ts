// Warns about Node.js releases that encrypt slowly or have reached end of life.

import { DAY_MS } from './clock.ts';
import { isoTimeMs } from '../core/time-text.ts';

/** The last day with security fixes, as Node.js announces it. */
const LAST_DAYS: Readonly<Record<number, string>> = {
  20: '2026-04-30',
  21: '2024-06-01',
  22: '2027-04-30',
  23: '2025-06-01',
  24: '2028-04-30',
  25: '2026-06-01',
  26: '2029-04-30',
};
/** Each major with the range of minors in which a cipher or an HMAC costs two to five times as much. */
const SLOW: readonly (readonly [major: number, first: number, last: number])[] = [
  [24, 18, 21],
  [26, 1, 8],
];

/** Returns one line per warning. `version` has the form "24.18.0". */
export function warningsAboutNode(version: string, nowMs: number): readonly string[] {
  const [major = 0, minor = 0] = version.split('.').map(Number);
  const warnings: string[] = [];
  if (SLOW.some(([slow, first, last]) => major === slow && minor >= first && minor <= last)) {
    warnings.push(
      `Node.js ${version} encrypts shards at a third of the usual speed: upgrade to the latest ${major}, which is fast again`,
    );
  }
  const lastDay = LAST_DAYS[major];
  if (lastDay !== undefined && nowMs >= isoTimeMs(lastDay) + DAY_MS) {
    warnings.push(`Node.js ${major} has had no security fixes since ${lastDay}: run 24, newest patch`);
  }
  return warnings;
}

// Decides which fast-read options of a bucket apply to a key.

import { matchesUnits, patternUnits, type PatternUnits } from '../base/core/wildcard.ts';
import { getOrCreate } from '../base/core/maps.ts';
import type { BucketSettings, FastReads } from './bucket-settings.ts';

export type FastReadOption = 'writeOnce' | 'fullCopy';

/** Decoded bucket records are immutable, so their patterns are compiled once. */
const compiled = new WeakMap<FastReads, readonly PatternUnits[]>();

/** Returns whether the bucket stores any new keys as full copies. */
export function hasFullCopyRule(settings: BucketSettings | undefined): boolean {
  return settings?.fastReads?.rules.some(({ fullCopy }) => fullCopy === true) === true;
}

/** Returns whether a rule of the bucket turns `option` on for `key`. */
export function hasFastReadOption(
  settings: BucketSettings | undefined,
  option: FastReadOption,
  key: string,
): boolean {
  const fastReads = settings?.fastReads;
  if (fastReads === undefined) return false;
  const patterns = getOrCreate(compiled, fastReads, () =>
    fastReads.rules.map(({ keys }) => patternUnits(keys, true)),
  );
  return patterns.some((pattern, at) => fastReads.rules[at]?.[option] === true && matchesUnits(pattern, key));
}

// What a row of the table of going back in time is, and how its observations become an outcome.

import type { Store } from './store.ts';

/**
 * From what the store gets its metadata back:
 * - `files`: the whole data directories of an earlier time, so the later shards are lost too;
 * - `view`, `backup`: earlier metadata, to which the recovery adds what it finds in the shards;
 * - `shards`: nothing else;
 * - `current`: it has lost no metadata. Every row must then be `safe`.
 */
export type Source = 'files' | 'view' | 'backup' | 'shards' | 'current';

/**
 * - `safe`: the operator need not do anything.
 * - `held`: the report names what has returned, and it acts only after `recovery accept`.
 * - `reported`: a change is lost, and the report names the very object, key or upload.
 * - `undone`: the store has the saved state again. The report only says in general to repeat later changes.
 */
export type Expected = 'safe' | 'held' | 'reported' | 'undone';

/** A row yields each of these in turn, and continues when the store has passed that point. */
export const STAGES = ['saved', 'went back', 'accepted'] as const;

/** Its result is an `Expected`, or else says what is wrong. */
export type Steps = AsyncGenerator<(typeof STAGES)[number], string>;

export interface Row {
  /** The kinds of state for which it stands (test/contract/going-back.test.ts). */
  readonly covers: readonly string[];
  readonly expected: Expected;
  readonly except?: Partial<Record<Exclude<Source, 'current'>, Expected>>;
  readonly run: (store: Store, source: Source) => Steps;
}

export function expectedOf({ expected, except }: Row, source: Source): Expected {
  return source === 'current' ? 'safe' : (except?.[source] ?? expected);
}

export const safeUnless = (isWrong: boolean, fault: string): string => (isWrong ? fault : 'safe');

/** `words` must match within one paragraph, so that a title and a name belong together. */
export function reportedAs({ report }: Pick<Store, 'report'>, words: RegExp): string {
  const isNamed = report.split('\n\n').some((paragraph) => words.test(paragraph));
  return isNamed ? 'reported' : `the report lacks ${words}:\n${report}`;
}

/** For something that has returned, once the row has seen it wait for the acceptance. */
export function heldAs(store: Store, words: RegExp): string {
  const outcome = reportedAs(store, words);
  return outcome === 'reported' ? 'held' : outcome;
}

// Chooses the long test files that one run of CI includes. The choice depends only on the history and on the
// committed durations, never on the time that a run has taken.
//
// Invariant: consecutive turns run every long file, however much each change touches. A change of many
// commits skips turns, which come again in a later round.

import { basename } from 'node:path';
import { secondsOf, type Durations } from './durations.ts';
import type { Imports } from './imports.ts';

/** The README's commands, the loss of a node, and the recovery of the metadata. */
export const FIXED_FILES = [
  'test/cluster/manual/readme.test.ts',
  'test/cluster/s3/node-loss.test.ts',
  'test/cluster/recovery/recover.test.ts',
];
/** The sum of the durations of a share. Two workers need about half of it. */
const SHARE_SECONDS = 1_200;
/** The part of it that the changed files cannot take. */
const ROTATION_SECONDS = 400;

export interface ShareInput {
  /** All long files, sorted. */
  readonly files: readonly string[];
  readonly durations: Durations;
  readonly imports: Imports;
  /** The paths that differ from the base commit. */
  readonly changed: readonly string[];
  /** The position in the rotation. */
  readonly turn: number;
}

export type Reason = 'fixed' | 'changed' | 'changed area' | 'rotation';

export function chooseShare(input: ShareInput): ReadonlyMap<string, Reason> {
  const { files, durations, changed } = input;
  const share = new Map<string, Reason>(FIXED_FILES.map((file) => [file, 'fixed']));
  const addWhatFits = (candidates: readonly string[], reason: Reason): void => {
    for (const file of candidates)
      if (!share.has(file) && secondsOf([...share.keys(), file], durations) <= SHARE_SECONDS)
        share.set(file, reason);
  };
  const { due, next } = rotationOf(input);
  for (const file of due) share.set(file, 'rotation');
  const shortestFirst = files.toSorted((a, b) => secondsOf([a], durations) - secondsOf([b], durations));
  addWhatFits(
    shortestFirst.filter((file) => changed.includes(file)),
    'changed',
  );
  addWhatFits(ofChangedAreas(shortestFirst, input), 'changed area');
  addWhatFits(next, 'rotation');
  return share;
}

/** Lays the files end to end. A turn takes those that begin within its ROTATION_SECONDS. */
function rotationOf({ files, durations, turn }: ShareInput): { due: string[]; next: string[] } {
  const rotating = files.filter((file) => !FIXED_FILES.includes(file));
  const turnOf = (at: number): number =>
    Math.floor(secondsOf(rotating.slice(0, at), durations) / ROTATION_SECONDS);
  const current = turn % (turnOf(rotating.length - 1) + 1);
  return {
    due: rotating.filter((_, at) => turnOf(at) === current),
    next: [
      ...rotating.filter((_, at) => turnOf(at) > current),
      ...rotating.filter((_, at) => turnOf(at) < current),
    ],
  };
}

/**
 * An area is a folder below a layer of src/, such as `snapshots`. The tests that have its name in their path
 * come first, and then those that import a changed file.
 */
function ofChangedAreas(files: readonly string[], { changed, imports }: ShareInput): string[] {
  const sources = changed.filter((path) => path.startsWith('src/'));
  const areas = new Set(sources.flatMap((path) => path.split('/').slice(2, -1)));
  const namesOf = (file: string): string[] => [...file.split('/').slice(2, -1), basename(file, '.test.ts')];
  return [
    ...files.filter((file) => namesOf(file).some((name) => areas.has(name))),
    ...files.filter((file) => imports.get(file)?.some((imported) => changed.includes(imported))),
  ];
}

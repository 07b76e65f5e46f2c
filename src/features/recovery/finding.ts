// Shortens the lists of a recovery report to what a reply carries.

import type { ReplyOf } from '../../contracts/operations.ts';
import type { NamedKeys } from '../../objects/recovery/name-list.ts';

export type Finding = NonNullable<ReplyOf<'AdminRecovery'>['findings']>[number];

export const NAMES_MAX = 20;
const NAME_LENGTH_MAX = 2048;

/** Joins the lists into one finding, or into none if they are empty. */
export function findingOf(kind: string, ...lists: readonly (NamedKeys | undefined)[]): readonly Finding[] {
  const count = lists.reduce((sum, list) => sum + (list?.count ?? 0), 0);
  const names = lists.flatMap((list) => list?.names ?? []).slice(0, NAMES_MAX);
  return count === 0 ? [] : [{ kind, count, names: names.map((name) => name.slice(0, NAME_LENGTH_MAX)) }];
}

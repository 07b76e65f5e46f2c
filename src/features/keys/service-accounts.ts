// Tells the parent of an imported service account from its name. That is `PARENT=KEY`, cut to the length of a
// user's name, and no id of an imported key has that sign.
//
// Invariant: if the cut leaves several possible parents, each of them counts.

import { hash } from 'node:crypto';
import { USER_NAME_CHARACTERS_MAX } from '../../contracts/accounts.ts';
import { importedKeyOf } from '../../contracts/iam.ts';
import type { AccessKeyRecord } from '../../contracts/records.ts';

const SUFFIX_CHARACTERS = 8;

/** The name for the user of the key `id` if `name` is in use. */
export function suffixedName(name: string, id: string): string {
  const suffix = `=${hash('sha256', id, 'hex').slice(0, SUFFIX_CHARACTERS)}`;
  return name.slice(0, USER_NAME_CHARACTERS_MAX - suffix.length) + suffix;
}

/** `name` is that of the user for the key `id`, and `parent` is the id of another imported key. */
export function namesParent(name: string, id: string, parent: string): boolean {
  // This avoids hashing for most names.
  if (!name.startsWith(parent.slice(0, USER_NAME_CHARACTERS_MAX - SUFFIX_CHARACTERS - 1))) return false;
  const isFrom = (full: string): boolean =>
    name === full.slice(0, USER_NAME_CHARACTERS_MAX) || name === suffixedName(full, id);
  return isFrom(`${parent}=${id}`) && !isFrom(id);
}

/** `records` are those of the user's account. */
export function serviceAccountsOf(
  user: AccessKeyRecord,
  records: readonly AccessKeyRecord[],
): readonly AccessKeyRecord[] {
  const parent = importedKeyOf(user);
  if (parent === undefined) return [];
  return records.filter((one) => {
    const id = importedKeyOf(one);
    return id !== undefined && namesParent(one.importedAs ?? one.name, id, parent);
  });
}

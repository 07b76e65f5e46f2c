// Declares the part of an access key's record that binds a key that a tenant created to its user, and that
// names its creators (docs/internals/decisions/0049-user-keys.md).

import { assumedRoleFields } from './sessions.ts';
import { count, fields, list, text, that, type TypeOf } from './stored-fields.ts';

const unchecked = fields(
  {
    /** The id of the user's first key. For a role, a digest of the role and the person. */
    user: text,
    /** The id of the key or session with which the chain of creators begins. */
    root: text,
    /** The ids of the last keys and sessions in that chain. The last one created this key. */
    creators: list(text),
    /** How many creators came before those. */
    omitted: count,
  },
  {
    /** The first key has a record with this `created`. A later key with the same id is another user. */
    userCreated: text,
    /** The user is from CreateUser, and this creator is the last one that is not a key of that user. */
    grantedBy: text,
    /** The first key is in the configuration file, with the secret that this encrypted digest is of. */
    userSecret: text,
    /** The user is a person in a role. This is copied from the session that created its key. */
    role: assumedRoleFields,
    /** With `role`: when that session was issued. Written from cluster version 4 on. */
    issuedMs: count,
  },
);

/** Exactly one of `userCreated`, `userSecret` and `role` is set. */
export const keyDerivationFields = that(
  unchecked,
  ({ userCreated, userSecret, role }) =>
    [userCreated, userSecret, role].filter((field) => field !== undefined).length === 1,
);
export type KeyDerivation = TypeOf<typeof unchecked>;

interface Key {
  readonly id: string;
  readonly account: string;
  readonly created: string;
  readonly derived?: KeyDerivation;
}

/** Whether `first` is the record that holds the policy and expiry of `key`. */
export function isFirstKeyOf<First extends Key>(key: Key, first: First | undefined): first is First {
  if (first === undefined || key.derived === undefined) return false;
  const { user, userCreated } = key.derived;
  return user === first.id && userCreated === first.created && key.account === first.account;
}

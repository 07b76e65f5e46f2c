// Declares the form of account names, and the limits of the operations on accounts and users. A name is a
// label for an account id, and no access decision reads it.

export const ACCOUNTS_PER_PAGE_MAX = 1000;
export const USERS_PER_PAGE_MAX = 200;
export const USER_BUCKETS_MAX = 10;
/** For this long a repeated addition returns the secret of its key, because the first reply may be lost. */
export const SECRET_REPEAT_MINUTES = 10;
export const USER_NAME_CHARACTERS_MAX = 64;
/** Of an account. They do not count towards the limits on what its tenant creates. */
export const IMPORTED_USERS_MAX = 5000;
export const IMPORTED_POLICY_BYTES_MAX = 16_384;
/** With the policies that its account adds. Their sum must remain a policy that nodes can read. */
export const IMPORTED_USER_POLICIES_BYTES_MAX = 20_000;
export const IMPORTED_KEY_ID = '^[A-Za-z0-9._@+-]{3,128}$';
export const IMPORTED_SECRET_CHARACTERS_MAX = 128;

/** It begins with a letter, so that it cannot be mistaken for an id. */
export const ACCOUNT_NAME = '^[a-z][a-z0-9-]{0,62}$';
export const ACCOUNT_ID = '^[0-9]{12}$';
export const ACCOUNT_NAME_RULE =
  'An account name has up to 63 lower-case letters, digits and hyphens, begins with a letter, and is not "none".';

/** In a list of accounts on the command line, "none" is the empty list. */
export function isAccountName(text: string): boolean {
  return text !== 'none' && new RegExp(ACCOUNT_NAME).test(text);
}
/** The most buckets that a reply or a log line names for granting access to a user. */
export const NAMED_BUCKETS_MAX = 100;

// The names under which the view indexes KMS keys. An alias is unique within its account.

import type { KmsKeyRecord } from '../../contracts/records.ts';

/** A deleted key has none, so that its alias can be used again. */
export function aliasOf({ account, alias, state }: KmsKeyRecord): string | undefined {
  return alias === '' || state === 'deleted' ? undefined : aliasName(account, alias);
}

export function aliasName(account: string, alias: string): string {
  return `${account}/${alias}`;
}

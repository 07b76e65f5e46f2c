// Decides whether the buckets of an account are closed, whatever their policies and ACLs grant.

import type { ServiceParts } from '../handler.ts';

/**
 * Where Spinifex manages accounts, an account is open while Spinifex calls it active, or if it has never
 * had a record there and has keys in this store. Rejects if the record is needed and cannot be read.
 */
export async function isClosed(parts: ServiceParts, account: string): Promise<boolean> {
  if (parts.accountRemoval === undefined) return false;
  const identity = await parts.identities.identityOf(account, undefined);
  return identity === undefined || identity === 'suspended';
}

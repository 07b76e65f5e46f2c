// Judges a statement for a request whose address is not certain.
//
// Invariant: a further address can only take rights away. A Deny applies if it does at any address, and an
// Allow only if it does at all of them.

import type { Condition } from './condition.ts';
import { CANDIDATE_ADDRESSES, POSSIBLE_ADDRESSES, type RequestValues } from './pattern.ts';

export const SOURCE_IP = 'aws:sourceip';

export function readsAddress({ key, variables }: Condition): boolean {
  return key === SOURCE_IP || variables.includes(SOURCE_IP);
}

/**
 * Undefined if the request may have come from any address. The possible addresses of a NATS login do not
 * prove where it is, so an Allow applies to it only if it also applies without an address.
 */
export function appliesAtAddresses(
  effect: 'Allow' | 'Deny',
  values: RequestValues,
  appliesAt: (address: string | undefined) => boolean,
): boolean | undefined {
  const candidates = values(CANDIDATE_ADDRESSES);
  const addresses = [candidates ?? values(POSSIBLE_ADDRESSES) ?? []].flat();
  if (addresses.length === 0) return undefined;
  if (effect === 'Deny') return addresses.some(appliesAt);
  return addresses.every(appliesAt) && (candidates !== undefined || appliesAt(undefined));
}

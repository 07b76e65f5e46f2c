// Counts the document of a request against the node's memory budget, from before it is read until its reply
// is sent. The store admits and authorizes a request only after the gateway has parsed its document.

import type { ServerResponse } from 'node:http';
import { KIB, MIB } from '../../base/core/limits.ts';
import type { MaybePromise } from '../../base/core/maybe-promise.ts';

/** Costs no more than its connection. A policy is shorter, so a full budget prevents no revocation. */
const UNCOUNTED_BYTES_MAX = 32 * KIB;
/** DeleteObjects repeats a quote in a key as six bytes, which exist as text and as a buffer. */
const MEMORY_PER_BYTE = 16;
/** The limit on keys bounds the reply, so a longer document adds little. */
const MEMORY_BYTES_MAX = 64 * MIB;

export type Release = () => void;

/** Throws `overloaded` if the budget has no room. The account is undefined for an anonymous caller. */
export type MemoryReserver = (accountId: string | undefined, bytes: number) => MaybePromise<Release>;

export function memoryOfDocument(lengthBytes: number): number {
  return lengthBytes <= UNCOUNTED_BYTES_MAX ? 0 : Math.min(lengthBytes * MEMORY_PER_BYTE, MEMORY_BYTES_MAX);
}

/** Rejects with `overloaded` if the budget has no room. */
export async function reserveIn(
  budget: MemoryReserver | undefined,
  accountId: string | undefined,
  bytes: number,
): Promise<readonly Release[]> {
  return bytes > 0 && budget !== undefined ? [await budget(accountId, bytes)] : [];
}

/** A reply stays in memory until its client has read it. */
export function releaseAfterReply(response: ServerResponse, reservations: readonly Release[]): void {
  for (const release of reservations) {
    if (response.destroyed) release();
    else response.once('close', release);
  }
}

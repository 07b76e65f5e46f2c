// Helpers for LMDB commits, shared by the shard index and the metadata view: options that bound the cost of a
// commit, and handling of a failed one. lmdb-js reports the cause of a failure in a second rejected promise,
// which would terminate the process if it were left unhandled.

import { settled } from './task.ts';

/**
 * Options of lmdb-js that its types lack: how many free pages a writer keeps at hand. It sorts each into a
 * list, at a cost that grows with the list. With its own 50 000, a commit took 170 ms in place of 10 once a
 * long reader had left that many behind.
 */
export const FREE_PAGE_CACHE_OPTIONS = { maxFreeSpaceToLoad: 8_000, maxFreeSpaceToRetain: 16_000 };

/** The outcome of `work`, a promise of lmdb-js. */
export async function lmdbCommit<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    settled(causeOfCommit(error), 'the commit itself was rejected too');
    throw error;
  }
}

/** Rejects with why a commit failed, as soon as that is known; resolves for other errors. */
export async function causeOfCommit(error: unknown): Promise<void> {
  if (typeof error === 'object' && error !== null && 'commitError' in error) await error.commitError;
}

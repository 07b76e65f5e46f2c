// Helpers for LMDB commits, shared by the shard index and the metadata view: options that bound the cost of a
// commit, and handling of a failed one. lmdb-js reports the cause of a failure in a second rejected promise,
// which would terminate the process if it were left unhandled.

import { settled } from './task.ts';

/**
 * Options that the types of lmdb-js lack: how many free pages a writer caches. It inserts each into a sorted
 * list, at a cost that grows with the list. With the default of 50 000, a commit took 170 ms instead of 10
 * after a long reader had left that many free pages.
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

/** Rejects with the cause of a failed commit as soon as it is known. Resolves for other errors. */
export async function causeOfCommit(error: unknown): Promise<void> {
  if (typeof error === 'object' && error !== null && 'commitError' in error) await error.commitError;
}

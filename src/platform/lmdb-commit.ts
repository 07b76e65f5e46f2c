// What commits of LMDB need, for index and view alike: a bound on their cost, and somebody who hears both rejections of a failed one. The
// library gives the cause as a second rejected promise, which would end the process if it were not handled.

import { settled } from './supervise.ts';

/**
 * Options of lmdb-js that its types lack: how many free pages a writer keeps at hand. It sorts each into a list, at a cost that grows with the
 * list. With its own 50 000, a commit took 170 ms in place of 10 once a long reader had left that many behind.
 */
export const FREE_PAGES_AT_HAND = { maxFreeSpaceToLoad: 8_000, maxFreeSpaceToRetain: 16_000 };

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

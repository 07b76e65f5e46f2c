// Handles both rejections of a failed LMDB commit: the library gives the cause as a second rejected promise,
// which would end the process if it were not handled.

import { settled } from './supervise.ts';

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

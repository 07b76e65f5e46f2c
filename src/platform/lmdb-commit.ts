// Handles both rejections of a failed LMDB commit: the library gives the cause as a second rejected promise,
// which would end the process if it were not handled.

import { settled } from './supervise.ts';

/** The outcome of `work`, a promise of lmdb-js. */
export async function lmdbCommit<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (typeof error === 'object' && error !== null && 'commitError' in error) {
      settled(Promise.resolve(error.commitError), 'the commit itself was rejected too');
    }
    throw error;
  }
}

/** Tells why a commit failed, as soon as that is known; nothing of other errors. */
export function causeOfCommit(error: unknown, tell: (cause: unknown) => void): void {
  if (typeof error === 'object' && error !== null && 'commitError' in error)
    Promise.resolve(error.commitError).catch(tell);
}

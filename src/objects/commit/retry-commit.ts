// Retries a commit that lost a race, with backoff and a limited number of attempts.

import { ContentionError } from '../../base/core/errors.ts';
import { unconditional } from '../conditions.ts';
import { backoffMs } from '../../base/platform/random.ts';
import type { ObjectContext } from '../object-context.ts';
import type { Conditions } from '../object-store.ts';

/** Maximum attempts of a conditional commit while concurrent writes change the object. */
const COMMIT_TRIES_MAX = 5;
/** Maximum attempts of an unconditional commit: this many writers of one key may race. */
const UNCONDITIONAL_TRIES_MAX = 64;
const RETRY_BASE_MS = 2;
const RETRY_MAX_MS = 100;

/**
 * Repeats a commit until its outcome is not `raced`. A conditional commit gets a few attempts, and an
 * unconditional one gets many, with increasing delays.
 */
export async function retryWhileRaced<T extends { readonly kind: string }>(
  context: ObjectContext,
  conditions: Conditions,
  attempt: () => Promise<T | { readonly kind: 'raced' }>,
): Promise<T | { readonly kind: 'conflict' }> {
  const isConditional = !unconditional(conditions);
  const triesMax = isConditional ? COMMIT_TRIES_MAX : UNCONDITIONAL_TRIES_MAX;
  for (let tries = 0; tries < triesMax; tries += 1) {
    const ending = await attempt();
    if (ending.kind !== 'raced') return ending as T;
    await context.clock.sleep(backoffMs(context.random, tries, RETRY_BASE_MS, RETRY_MAX_MS));
  }
  if (isConditional) return { kind: 'conflict' };
  throw new ContentionError('the object');
}

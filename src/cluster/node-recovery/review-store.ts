// Decides whether a stopped node keeps the store of its NATS server.
//
// Invariant: a store whose metadata stream still loads is moved aside only on the operator's word, or while
// another node serves.

import { existsSync } from 'node:fs';
import { findStoreDamage } from '../nats-server/store-damage.ts';
import { discardStream, holdsStream } from './discard-stream.ts';
import type { Review } from './review.ts';

export async function reviewStore(
  { directory, options, runtime, found, steps, losses }: Review,
  { isServed, needsRebuild }: { readonly isServed: boolean; readonly needsRebuild: boolean },
): Promise<void> {
  if (!existsSync(directory.nats)) return;
  const damage = await findStoreDamage(directory.nats, runtime.clock);
  if (damage !== undefined) found.push(`a damaged NATS store (${damage.reason})`);
  const isReplaced = damage !== undefined && (isServed || damage.stopsMetadata);
  if (isReplaced && !isServed)
    losses.push(
      'what only this NATS store has: undelivered events, and changes other than uploads and appends that have reached no view',
    );
  if (isReplaced || options.rebuilds)
    steps.push({ text: `move ${directory.nats} aside`, run: () => discardStream(directory, runtime) });
  else if (needsRebuild && holdsStream(directory))
    found.push('a metadata stream, which is used if it still has every record');
}

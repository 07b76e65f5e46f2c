// Decides whether a stopped node keeps the store of its NATS server.
//
// Invariant: a store whose metadata stream still loads is moved aside only on the operator's word, or while
// another node serves.

import { existsSync } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { natsStoreOf } from '../nats-server/nats-conf.ts';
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
  if (isReplaced || (await isRuledOut(directory.nats, options)))
    steps.push({ text: `move ${directory.nats} aside`, run: () => discardStream(directory, runtime) });
  else if (needsRebuild && holdsStream(directory))
    found.push('a metadata stream, which is used if it still has every record');
}

/** A server that has waited in vain for its first election has stored how many votes it needs. */
async function isRuledOut(nats: string, { rebuilds, without }: Review['options']): Promise<boolean> {
  return rebuilds || (without.length > 0 && (await awaitsFirstElection(natsStoreOf(nats))));
}

/** Whether the store is that of a cluster member, and has no stream, Raft snapshot or Raft entry. */
async function awaitsFirstElection(store: string): Promise<boolean> {
  if (!existsSync(join(store, 'jetstream', '$SYS', '_js_', '_meta_', 'peers.idx'))) return false;
  for (const name of await readdir(store, { recursive: true })) {
    if (/\/(?:streams|snapshots)\//.test(name)) return false;
    if (name.endsWith('.blk') && (await stat(join(store, name))).size > 0) return false;
  }
  return true;
}

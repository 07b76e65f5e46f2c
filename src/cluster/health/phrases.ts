// Phrases that the health verdict shares with other messages, and their singular and plural forms.

export { counted } from '../../base/core/amounts.ts';

export const MEMBERS_CHANGING = 'The metadata members are changing.';

export function nodeList(ids: readonly number[]): string {
  return `${ids.length === 1 ? 'node' : 'nodes'} ${ids.join(', ')}`;
}

/** The problem of re-encoding while only narrowed blobs wait, and only for nodes. It needs no operator. */
export const WIDENING_WAITS =
  'Objects with fewer data shards have all their parity, and get the whole code when every node is back.';

/** The problem of a metadata replica that is behind, but has not stopped. */
export const REPLICA_BEHIND = 'its replica is not up to date';

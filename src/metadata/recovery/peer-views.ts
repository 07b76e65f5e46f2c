// Lets a starting node ask the other nodes what they have stored.
//
// A missing stream does not prove that a cluster is new, and an existing one may come from a backup. Every
// node answers on `s3.stored.<node id>` from the moment its view is open until its connection closes, also
// while it waits or is fenced.

import type { BusConnection } from '../../net/bus/connection.ts';
import { json, PeerEndpoint, plainText, type Subscription } from '../../net/bus/peer-endpoint.ts';
import { count, fields, flag, text, type TypeOf } from '../../contracts/stored-fields.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { METADATA_REQUEST_TIMEOUT_MS } from '../../base/core/limits.ts';
import { recoveryFields } from './provisional-recovery.ts';

const storedFields = fields(
  {
    stream: text,
    applied: count,
    holdsShards: flag,
    /** Corruption was found in its view, so no other node can fetch that view. */
    isDamaged: flag,
  },
  // A release before 0.9.0 may lack any of these, and its answer must be understood to refuse it.
  {
    /** When the stream stored the change `applied`. */
    appliedMs: count,
    /** A `NodeState`. It is text so that a later release can add states. */
    state: text,
    /** Its data directory is the one that it last served from, and not a copy. */
    isOriginal: flag,
    /** The stream that its stream was restored from. */
    continues: text,
    /** How long the process has had its view open. */
    openForMs: count,
    /** `predastore recover` has prepared this start. */
    isRecovered: flag,
    /** It restores the stream in this start, and so marks the recovery itself. */
    isRestoring: flag,
    /** The mark of a provisional recovery that only this node has (node/migrations/recovery-mark.ts). */
    mark: recoveryFields,
  },
);

const STORED = new PeerEndpoint({
  subject: 's3.stored',
  request: plainText,
  reply: json(storedFields),
  timeoutMs: METADATA_REQUEST_TIMEOUT_MS,
});

export type StoredData = TypeOf<typeof storedFields>;

/** `serving`: the node has passed the check of rollback-check.ts. `behind` and `waiting`: it has not. */
export type NodeState = 'starting' | 'waiting' | 'behind' | 'serving' | 'fenced';

export function answerPeers(connection: BusConnection, self: NodeId, stored: () => StoredData): Subscription {
  return STORED.at(self).serve(connection, stored);
}

/** Undefined if the node does not answer. */
export function askPeer(connection: BusConnection, node: NodeId): Promise<StoredData | undefined> {
  return STORED.at(node).askIfReachable(connection, '');
}

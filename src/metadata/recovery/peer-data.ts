// Lets a node ask the other nodes what they have stored before it creates the metadata stream.
//
// A missing stream does not prove that a cluster is new. Every node answers on `s3.stored.<node id>` from the
// moment its view is open, also while it waits for the stream.

import type { BusConnection } from '../../bus/connection.ts';
import { checked, count, fields, flag, text } from '../../contracts/stored-fields.ts';
import { isPredastoreError } from '../../core/errors.ts';
import type { NodeId } from '../../core/ids.ts';
import { METADATA_REQUEST_TIMEOUT_MS } from '../../core/limits.ts';
import type { ViewOrigin } from './stream-succession.ts';

const storedData = fields({ stream: text, applied: count, holdsShards: flag, isDamaged: flag }, {});
const subjectOf = (node: NodeId): string => `s3.stored.${node}`;

export interface Peer {
  readonly id: NodeId;
  /** A new cluster is not created before this node has answered. */
  readonly isRequired: boolean;
}

export interface StoredData extends ViewOrigin {
  readonly holdsShards: boolean;
  /** Corruption was found in its view, so no other node can fetch that view. */
  readonly isDamaged: boolean;
}

export interface PeerAnswer extends Peer {
  /** Undefined if the node did not answer. */
  readonly stored: StoredData | undefined;
}

/** Answers the other nodes until the connection closes. */
export function answerPeers(connection: BusConnection, self: NodeId, stored: () => StoredData): void {
  connection.subscribe(subjectOf(self), {
    onMessage: (message) => message.respond(JSON.stringify(stored())),
  });
}

export function askPeers(connection: BusConnection, peers: readonly Peer[]): Promise<readonly PeerAnswer[]> {
  return Promise.all(peers.map(async (peer) => ({ ...peer, stored: await askPeer(connection, peer.id) })));
}

async function askPeer(connection: BusConnection, node: NodeId): Promise<StoredData | undefined> {
  try {
    const answer = await connection.ask(subjectOf(node), '', METADATA_REQUEST_TIMEOUT_MS);
    return checked(storedData, JSON.parse(answer.toString('utf8')), `answer of node ${node}`);
  } catch (error) {
    if (isPredastoreError(error) && error.code === 'peer-unreachable') return undefined;
    throw error;
  }
}

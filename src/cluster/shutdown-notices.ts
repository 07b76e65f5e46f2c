// Announces the shutdown of a node over NATS. UDP gives peers no sign that a node is gone, so they would
// redial it and delay every write meanwhile.
//
// The notice is only a hint. A lost notice costs that delay, and a probe corrects the effect of a late one.

import type { BusConnection } from '../net/bus/connection.ts';
import { PeerNotice, plainText } from '../net/bus/peer-endpoint.ts';
import type { NodeId } from '../base/core/ids.ts';

const SHUTDOWN = new PeerNotice('s3.farewell', plainText);

export function announceShutdown(connection: BusConnection, self: NodeId): void {
  SHUTDOWN.announce(connection, self, '');
}

/** The returned function unsubscribes. */
export function onShutdownNotice(connection: BusConnection, listener: (node: NodeId) => void): () => void {
  const subscription = SHUTDOWN.listen(connection, (node) => listener(node));
  return () => subscription.unsubscribe();
}

// Announces the shutdown of a node over NATS. UDP gives peers no sign that a node is gone, so they would
// redial it and delay every write meanwhile.
//
// The notice is only a hint. A lost notice costs that delay, and a probe corrects the effect of a late one.

import type { BusConnection } from '../net/bus/connection.ts';
import { nodeId, type NodeId } from '../base/core/ids.ts';

/** Only nodes may publish there. */
const FAREWELL = 's3.farewell.';

export function announceShutdown(connection: BusConnection, self: NodeId): void {
  connection.publish(`${FAREWELL}${self}`, '');
}

/** The returned function ends it. */
export function onShutdownNotice(connection: BusConnection, listener: (node: NodeId) => void): () => void {
  const subscription = connection.subscribe(`${FAREWELL}*`, {
    onMessage: ({ subject }) => listener(nodeId(Number(subject.slice(FAREWELL.length)))),
  });
  return () => subscription.unsubscribe();
}

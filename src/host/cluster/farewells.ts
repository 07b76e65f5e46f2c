// A node that stops says so. UDP tells nobody that it is gone: the others would dial it, and hold up every write meanwhile.
//
// A farewell is a hint. One that is lost costs that wait, and a probe corrects one that comes late.

import type { BusConnection } from '../../bus/connection.ts';
import { nodeId, type NodeId } from '../../core/ids.ts';

/** Nobody but nodes may publish there. */
const FAREWELL = 's3.farewell.';

export function sayFarewell(connection: BusConnection, self: NodeId): void {
  connection.publish(`${FAREWELL}${self}`, '');
}

/** The returned function ends it. */
export function onFarewell(connection: BusConnection, listener: (node: NodeId) => void): () => void {
  const subscription = connection.subscribe(`${FAREWELL}*`, {
    onMessage: ({ subject }) => listener(nodeId(Number(subject.slice(FAREWELL.length)))),
  });
  return () => subscription.unsubscribe();
}

// Names the NATS servers that are slow just now, so that consumers and leader proofs can avoid them.
//
// metadata/log/pace/ maintains the set. It is listed under the node's connection, so every reader of a stream
// finds it without any wiring. It is only a preference: a slow server answers late, but correctly.

import { getOrCreate } from '../../../base/core/maps.ts';
import type { BusConnection } from '../connection.ts';

type Connection = Pick<BusConnection, 'subscribe'>;

const sets = new WeakMap<Connection, Set<string>>();

export function slowServersOf(connection: Connection): Set<string> {
  return getOrCreate(sets, connection, () => new Set());
}

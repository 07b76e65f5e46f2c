// Keeps a connection able to reconnect after the clock of the machine was set back.
//
// The client library spaces its attempts to reach a server by the wall clock. If the last attempt seems to
// lie in the future, it makes no other until that time, which may be hours or days away.

import { NatsConnectionImpl, type NatsConnection } from '@nats-io/transport-node';

import { assert } from '../../base/core/assert.ts';
import { systemClock } from '../../base/platform/clock.ts';

/** The library has no option for this. It selects a server just before it compares the times. */
export function forgetFutureAttempts(nats: NatsConnection): void {
  assert(nats instanceof NatsConnectionImpl, 'the library has made the connection');
  const { servers } = nats.protocol;
  const select = servers.selectServer.bind(servers);
  servers.selectServer = () => {
    const server = select();
    if (server !== undefined && server.lastConnect > systemClock.nowMs()) server.lastConnect = 0;
    return server;
  };
}

// Reports a login that floods to the processes that run the NATS servers, which disconnect it
// (nats-server/logins/connected-logins.ts), and to the nodes, which drop what it has already sent.

import type { Subscription } from '@nats-io/transport-node';
import type { BusConnection } from '../connection.ts';
import { parseObject, textOf } from '../rpc/envelope.ts';
import type { Flood } from './floods.ts';

const SUBJECT = 's3.logins.flood';
const VERSION = 1;

export function reportFlood(connection: BusConnection, flood: Flood): void {
  connection.publish(SUBJECT, JSON.stringify({ v: VERSION, ...flood }));
}

export function onFloodReport(connection: BusConnection, listener: (flood: Flood) => void): Subscription {
  return connection.subscribe(SUBJECT, {
    onMessage: ({ data }) => {
      const { v, user, account, reason } = parseObject(textOf(data)) ?? {};
      if (v === VERSION && typeof user === 'string' && typeof account === 'string')
        listener({ user, account, reason: String(reason) });
    },
  });
}

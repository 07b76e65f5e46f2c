// Probes the ports of NATS servers without logging in, and explains a cluster that cannot form because its
// route ports are blocked.

import { connect } from 'node:net';
import { CHANGED_ADDRESS_REMEDY } from '../../contracts/config/address.ts';
import type { NatsNode } from '../../contracts/config/config.ts';
import { joinHostPort } from '../../base/core/host-port.ts';

const PROBE_TIMEOUT_MS = 1_000;
const CONNECT_TIMEOUT_MS = 2_000;
const INFO_BYTES_MAX = 64 * 1024;

export interface Greeting {
  readonly serverName: string;
  readonly isClustered: boolean;
}

/** What the NATS server at this address says to a new client; undefined if no NATS server answers. */
export function greetingAt(host: string, port: number): Promise<Greeting | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ host, port });
    let received = '';
    const finish = (greeting?: Greeting): void => {
      socket.destroy();
      resolve(greeting);
    };
    socket.setTimeout(PROBE_TIMEOUT_MS, () => finish());
    socket.once('error', () => finish());
    socket.once('close', () => finish());
    socket.on('data', (chunk) => {
      received += chunk.toString('latin1');
      const end = received.indexOf('\r\n');
      if (end >= 0) finish(parseGreeting(received.slice(0, end)));
      else if (received.length > INFO_BYTES_MAX) finish();
    });
  });
}

function parseGreeting(line: string): Greeting | undefined {
  const serverName = /"server_name":"([^"]*)"/.exec(line)?.[1];
  return serverName === undefined ? undefined : { serverName, isClustered: line.includes('"cluster":"') };
}

export function acceptsConnections(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port });
    const finish = (isAccepted: boolean): void => {
      socket.destroy();
      resolve(isAccepted);
    };
    socket.setTimeout(CONNECT_TIMEOUT_MS, () => finish(false));
    socket.once('error', () => finish(false));
    socket.once('connect', () => finish(true));
  });
}

/** Names the peers whose port does not answer, with the remedy; undefined if all answer. */
export async function describeBlockedRoutes(
  peers: readonly NatsNode[],
  kind: 'route' | 'client' = 'route',
): Promise<string | undefined> {
  const probed = await Promise.all(
    peers.map(async ({ id, natsServer }) => {
      const [host, port] = [natsServer.host, kind === 'route' ? natsServer.clusterPort : natsServer.port];
      return (await acceptsConnections(host, port)) ? [] : [`node ${id} at ${joinHostPort({ host, port })}`];
    }),
  );
  const blocked = probed.flat();
  if (blocked.length === 0) return undefined;
  return (
    `the NATS ${kind} port does not answer on ${blocked.join(', ')}. ` +
    `Start those nodes, or allow TCP to that port in the firewall. ${CHANGED_ADDRESS_REMEDY}`
  );
}

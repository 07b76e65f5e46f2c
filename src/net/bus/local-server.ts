// Finds the NATS server on this machine. A caller and a node are near only if both use it.

import { once } from 'node:events';
import { connect } from 'node:net';
import { networkInterfaces } from 'node:os';
import { PredastoreError } from '../../base/core/errors.ts';
import { isLoopback } from '../../base/core/ip-range.ts';
import type { Logger } from '../../base/platform/log.ts';
import { joinHostPort } from '../../base/core/host-port.ts';

const DEFAULT_PORT = '4222';
const GREETING_TIMEOUT_MS = 1_200;

/** Host names are not resolved. */
export function localServerFirst(servers: readonly string[], logger: Logger): { firstServer?: string } {
  if (servers.length < 2) return {};
  try {
    const own = Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address));
    const [firstServer, another] = servers.filter((url) => {
      const host = url.replace(/^\w+:\/\/|:\d+$|[[\]]/g, '');
      return isLoopback(host) || own.includes(host);
    });
    return firstServer === undefined || another !== undefined ? {} : { firstServer };
  } catch (error) {
    logger.warn('the addresses of this machine cannot be listed, so any NATS server is used', { error });
    return {};
  }
}

export function addressOf(server: string): URL {
  const address = new URL(server.replace(/^(\w+:\/\/)?/, 'nats://'));
  address.port ||= DEFAULT_PORT;
  return address;
}

/** Reads how a server introduces itself, which needs no login. It does not keep the process alive. */
export async function greetingAt({ hostname, port }: URL): Promise<{ id: string; name: string }> {
  const socket = connect({ host: hostname.replace(/[[\]]/g, ''), port: Number(port) }).unref();
  try {
    const greeting = String(await once(socket, 'data', { signal: AbortSignal.timeout(GREETING_TIMEOUT_MS) }));
    const [id, name] = [
      /"server_id":"(\w+)"/.exec(greeting)?.[1],
      /"server_name":"([^"]+)"/.exec(greeting)?.[1],
    ];
    if (id === undefined || name === undefined)
      throw new PredastoreError(
        'peer-protocol',
        `${joinHostPort({ host: hostname, port })} is not a NATS server`,
      );
    return { id, name };
  } finally {
    socket.destroy();
  }
}

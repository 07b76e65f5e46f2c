// Resolves the name of a node. A name can have IPv4 and IPv6 addresses, in an order that differs between
// programs and machines. So every listener of a node binds the address that `resolveHost` chooses, and
// a connection or a probe tries all of `resolveAll`.

import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { createServer, isIP, isIPv4 } from 'node:net';
import { assert } from '../core/assert.ts';

/** Every address of `host`, in the order of the system. Rejects like `dns.lookup` if there is none. */
export async function resolveAll(host: string): Promise<readonly [string, ...string[]]> {
  if (isIP(host) !== 0) return [host];
  const [first, ...others] = new Set((await lookup(host, { all: true })).map(({ address }) => address));
  assert(first !== undefined, 'a lookup that succeeds finds an address');
  return [first, ...others];
}

/**
 * The address at which this machine listens for `host`: the first that it has, and IPv4 before IPv6, as
 * nats-server chooses. If it has none of them, the result is an address that the listener fails to bind.
 */
export async function resolveHost(host: string): Promise<string> {
  const addresses = await resolveAll(host);
  if (addresses.length === 1) return addresses[0];
  const ordered = addresses.toSorted((a, b) => Number(isIPv4(b)) - Number(isIPv4(a)));
  for (const address of ordered) if (await isOwnAddress(address)) return address;
  return addresses.find((address) => isIPv4(address)) ?? addresses[0];
}

/**
 * Where all listeners but those of NATS bind: at `resolveHost`, and before that at the first address of the
 * system if that is another one. Programs that try only the first address connect there.
 */
export async function listeningAddresses(host: string): Promise<readonly [string, ...string[]]> {
  const [[first], chosen] = await Promise.all([resolveAll(host), resolveHost(host)]);
  return first !== chosen && (await isOwnAddress(first)) ? [first, chosen] : [chosen];
}

async function isOwnAddress(address: string): Promise<boolean> {
  const server = createServer().listen({ host: address, port: 0, exclusive: true });
  const [bound] = await Promise.allSettled([once(server, 'listening')]);
  server.close();
  return bound.status === 'fulfilled';
}

// Chooses the address of the first node when the operator names none.

import { readFile } from 'node:fs/promises';
import { networkInterfaces, type NetworkInterfaceInfo } from 'node:os';
import { ifExists } from '../../../base/platform/if-exists.ts';

const LINK_LOCAL = /^(169\.254\.|fe[89ab])/i;
/** The columns of /proc/net/route. */
const [DESTINATION, METRIC, MASK] = [1, 6, 7];
const ANY = '00000000';

type Interfaces = NodeJS.Dict<readonly Pick<NetworkInterfaceInfo, 'address' | 'family' | 'internal'>[]>;

export async function machineAddress(): Promise<string> {
  const routes = await ifExists(readFile('/proc/net/route', 'utf8'), ['EACCES']);
  return chooseAddress(networkInterfaces(), routes ?? '');
}

/** Prefers IPv4, and the interface of the default route. A machine without a network gets 127.0.0.1. */
export function chooseAddress(interfaces: Interfaces, routeTable: string): string {
  const [preferred] = routeTable
    .split('\n')
    .map((line) => line.trim().split(/\s+/))
    .filter((columns) => columns[DESTINATION] === ANY && columns[MASK] === ANY)
    .sort((a, b) => Number(a[METRIC]) - Number(b[METRIC]))
    .map(([name]) => name);
  const names = [...(preferred === undefined ? [] : [preferred]), ...Object.keys(interfaces)];
  const usable = names
    .flatMap((name) => interfaces[name] ?? [])
    .filter(({ address, internal }) => !internal && !LINK_LOCAL.test(address));
  return (usable.find(({ family }) => family === 'IPv4') ?? usable[0])?.address ?? '127.0.0.1';
}

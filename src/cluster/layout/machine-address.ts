// Lists the addresses of this machine, and chooses that of the first node when the operator names none.

import { readFileSync } from 'node:fs';
import { networkInterfaces, type NetworkInterfaceInfo } from 'node:os';
import { systemCodeOf, undefinedOn } from '../../base/core/errors.ts';

const LINK_LOCAL = /^(169\.254\.|fe[89ab])/i;
/** The columns of /proc/net/route. */
const [DESTINATION, METRIC, MASK] = [1, 6, 7];
const ANY = '00000000';

type Entry = Pick<NetworkInterfaceInfo, 'address' | 'family' | 'internal' | 'cidr'>;

export interface MachineAddress extends Entry {
  /** Other machines can connect to it. */
  readonly isUsable: boolean;
  readonly hasDefaultRoute: boolean;
}

/** Those of the interface with the default route come first. */
export function machineAddresses(
  interfaces: NodeJS.Dict<readonly Entry[]> = networkInterfaces(),
  routeTable = readRouteTable(),
): readonly MachineAddress[] {
  const [preferred] = routeTable
    .split('\n')
    .map((line) => line.trim().split(/\s+/))
    .filter((columns) => columns[DESTINATION] === ANY && columns[MASK] === ANY)
    .sort((a, b) => Number(a[METRIC]) - Number(b[METRIC]))
    .map(([name]) => name);
  return Object.entries(interfaces)
    .flatMap(([name, entries = []]) =>
      entries.map((entry) => ({
        ...entry,
        isUsable: !entry.internal && !LINK_LOCAL.test(entry.address),
        hasDefaultRoute: name === preferred,
      })),
    )
    .sort((a, b) => Number(b.hasDefaultRoute) - Number(a.hasDefaultRoute));
}

/** Prefers IPv4, and the interface of the default route. A machine without a network gets 127.0.0.1. */
export function chooseAddress(addresses = machineAddresses()): string {
  const usable = addresses.filter(({ isUsable }) => isUsable);
  return (usable.find(({ family }) => family === 'IPv4') ?? usable[0])?.address ?? '127.0.0.1';
}

/** Whether other machines can connect to this one in that family. */
export function hasNetwork(family: Entry['family']): boolean {
  return machineAddresses().some((entry) => entry.isUsable && entry.family === family);
}

function readRouteTable(): string {
  const isHidden = (error: unknown): boolean => ['ENOENT', 'EACCES'].includes(systemCodeOf(error) ?? '');
  return undefinedOn(isHidden, () => readFileSync('/proc/net/route', 'utf8')) ?? '';
}

// Lists the addresses of this machine, and chooses that of the first node when the operator names none.

import { readFileSync } from 'node:fs';
import { networkInterfaces, type NetworkInterfaceInfo } from 'node:os';
import { systemCodeOf, undefinedOn } from '../../base/core/errors.ts';
import { canonicalHost } from '../../contracts/config/address.ts';
import { parseIpRange } from '../../base/core/ip-range.ts';

const LINK_LOCAL = /^(169\.254\.|fe[89ab])/i;
/** The columns of /proc/net/route. */
const [DESTINATION, METRIC, MASK] = [1, 6, 7];
const ANY = '00000000';
/** The columns of /proc/net/ipv6_route. */
const [PREFIX_BITS_6, METRIC_6, INTERFACE_6] = [1, 5, 9];
/** The column of /proc/net/if_inet6, and its flag for an address that the kernel replaces (RFC 8981). */
const [FLAGS_6, TEMPORARY] = [4, 0x01];

type Entry = Pick<NetworkInterfaceInfo, 'address' | 'family' | 'internal' | 'cidr'>;

export interface MachineAddress extends Entry {
  /** Other machines can connect to it, and it is not temporary. */
  readonly isUsable: boolean;
  readonly hasDefaultRoute: boolean;
}

/** Those of the interface with the default route come first. */
export function machineAddresses(
  interfaces: NodeJS.Dict<readonly Entry[]> = networkInterfaces(),
  routeTable = readTable('route'),
  ipv6 = { routes: readTable('ipv6_route'), addresses: readTable('if_inet6') },
): readonly MachineAddress[] {
  const ofIpv4 = rowsOf(routeTable)
    .filter((columns) => columns[DESTINATION] === ANY && columns[MASK] === ANY)
    .sort((a, b) => Number(a[METRIC]) - Number(b[METRIC]))
    .map(([name]) => name);
  const ofIpv6 = rowsOf(ipv6.routes)
    .filter((columns) => columns[PREFIX_BITS_6] === '00' && columns[INTERFACE_6] !== 'lo')
    .sort((a, b) => Number(`0x${a[METRIC_6]}`) - Number(`0x${b[METRIC_6]}`))
    .map((columns) => columns[INTERFACE_6]);
  const [preferred] = [...ofIpv4, ...ofIpv6];
  const temporary = rowsOf(ipv6.addresses)
    .filter((columns) => (Number(`0x${columns[FLAGS_6]}`) & TEMPORARY) !== 0)
    .map(([digits = '']) => canonicalHost(digits.replace(/.{4}(?!$)/g, '$&:')));
  return Object.entries(interfaces)
    .flatMap(([name, entries = []]) =>
      entries.map((entry) => ({
        ...entry,
        isUsable: !entry.internal && !LINK_LOCAL.test(entry.address) && !temporary.includes(entry.address),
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

/** Connections come from a temporary address if there is one. Returns a lasting one of its subnet. */
export function lastingAddress(source: string, addresses = machineAddresses()): string {
  const own = addresses.find(({ address }) => address === source);
  if (own === undefined || own.isUsable || own.family !== 'IPv6') return source;
  const subnet = parseIpRange(own.cidr ?? '');
  return addresses.find(({ address, isUsable }) => isUsable && subnet?.contains(address))?.address ?? source;
}

function rowsOf(table: string): readonly (readonly string[])[] {
  return table.split('\n').map((line) => line.trim().split(/\s+/));
}

function readTable(name: string): string {
  const isHidden = (error: unknown): boolean => ['ENOENT', 'EACCES'].includes(systemCodeOf(error) ?? '');
  return undefinedOn(isHidden, () => readFileSync(`/proc/net/${name}`, 'utf8')) ?? '';
}

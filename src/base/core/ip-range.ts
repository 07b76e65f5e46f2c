// Parses IPv4 and IPv6 ranges in CIDR notation and matches addresses against them.
//
// Invariant: an IPv4-mapped address or range counts as IPv4, however it is spelled. No other IPv6 range
// contains an IPv4 address, not even `::/0`.

import { BlockList, isIP, isIPv4, isIPv6 } from 'node:net';

/** As a socket reports it. */
const MAPPED_DOTTED = /^::ffff:(\d+\.\d+\.\d+\.\d+)$/i;
const MAPPED = /^::ffff:[\da-f]+:[\da-f]+$/;
const MAPPED_PREFIX_BITS = 96;

export interface IpRange {
  readonly prefixBits: number;
  readonly version: 4 | 6;
  contains(address: string): boolean;
}

/** Reads `192.0.2.0/24`, `2001:db8::/32` or a single address; undefined for anything else. */
export function parseIpRange(text: string): IpRange | undefined {
  const [address = '', bitsText, ...rest] = text.split('/');
  const version = isIPv4(address) ? 4 : isIPv6(address) ? 6 : undefined;
  if (version === undefined || rest.length > 0) return undefined;
  const bitsMax = version === 4 ? 32 : 128;
  const prefixBits = bitsText === undefined ? bitsMax : /^\d{1,3}$/.test(bitsText) ? Number(bitsText) : -1;
  if (prefixBits < 0 || prefixBits > bitsMax) return undefined;
  return rangeOf(address, prefixBits, version);
}

function rangeOf(address: string, prefixBits: number, version: 4 | 6): IpRange {
  if (prefixBits >= MAPPED_PREFIX_BITS && isIPv4(plainAddress(address)))
    return rangeOf(plainAddress(address), prefixBits - MAPPED_PREFIX_BITS, 4);
  const family = version === 4 ? 'ipv4' : 'ipv6';
  const list = new BlockList();
  list.addSubnet(address, prefixBits, family);
  // The list ignores zones. Another interface may have a neighbour with the same link-local address.
  const zone = zoneOf(address);
  return {
    prefixBits,
    version,
    contains: (candidate) => {
      const plain = plainAddress(candidate);
      const isInZone = zone === undefined || zone === (zoneOf(plain) ?? zone);
      return isIP(plain) === version && isInZone && list.check(plain, family);
    },
  };
}

/** `eth0` of `fe80::1%eth0`. */
function zoneOf(address: string): string | undefined {
  return address.split('%')[1];
}

/**
 * The one spelling of an address: `192.0.2.1` for an IPv4-mapped one, such as `::ffff:c000:201`, and the
 * short form in lower case for IPv6. Any other text stays as it is.
 */
export function plainAddress(address: string): string {
  if (!address.includes(':')) return address;
  const dotted = MAPPED_DOTTED.exec(address)?.[1];
  if (dotted !== undefined) return dotted;
  const [bare = '', zone] = address.split('%');
  if (!/^[\da-f:.]+$/i.test(bare) || !URL.canParse(`http://[${bare}]`)) return address;
  const short = new URL(`http://[${bare}]`).hostname.slice(1, -1);
  if (MAPPED.test(short)) return embeddedIpv4(short);
  return zone === undefined ? short : `${short}%${zone}`;
}

/** The last 32 bits of an IPv6 address in its short form, as an IPv4 address. */
export function embeddedIpv4(address: string): string {
  const groups = address.split(':').slice(-2);
  const numbers = groups.map((group) => Number.parseInt(`0${group}`, 16));
  return numbers.flatMap((number) => [number >> 8, number & 0xff]).join('.');
}

/** Whether traffic to this address stays on this machine. */
export function isLoopback(host: string): boolean {
  const plain = plainAddress(host);
  return plain === 'localhost' || plain === '::1' || (isIPv4(plain) && plain.startsWith('127.'));
}

// Keeps the requests to a tenant's OIDC provider away from the networks around a node. The tenant chooses the
// issuer, its DNS records and the URLs in its discovery document.
//
// Invariant: the addresses that are checked are those to which the socket connects, so a name cannot resolve
// differently for the check and for the request.
// Source: https://www.iana.org/assignments/iana-ipv4-special-registry and iana-ipv6-special-registry.

import type { LookupAddress } from 'node:dns';
import { lookup } from 'node:dns/promises';
import { isIP, isIPv4, type LookupFunction } from 'node:net';
import { PredastoreError } from '../../base/core/errors.ts';
import { embeddedIpv4, parseIpRange, plainAddress, type IpRange } from '../../base/core/ip-range.ts';
import { machineAddresses, type MachineAddress } from '../../cluster/layout/machine-address.ts';

const rangesOf = (...lines: readonly string[]): readonly IpRange[] =>
  lines.flatMap((line) => line.split(' ')).flatMap((range) => parseIpRange(range) ?? []);

const GLOBAL_IPV6 = rangesOf('2000::/3');
/** A network without IPv4 reaches IPv4 hosts at these addresses (RFC 6052). */
const NAT64 = rangesOf('64:ff9b::/96');
/** The size of an IPv6 subnet. An address from DHCPv6, or that of a pod, often has a longer prefix. */
const SUBNET_BITS = 64;
/** The IPv6 ranges include the tunnels that carry an IPv4 address. */
const SPECIAL = rangesOf(
  '0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 169.254.0.0/16 172.16.0.0/12 192.0.0.0/24 192.0.2.0/24',
  '192.88.99.0/24 192.168.0.0/16 198.18.0.0/15 198.51.100.0/24 203.0.113.0/24 224.0.0.0/3',
  '2001::/23 2001:db8::/32 2002::/16 3fff::/20',
);

/** @internal */
export function isPublicAddress(address: string): boolean {
  const isIn = (ranges: readonly IpRange[]): boolean => ranges.some((range) => range.contains(address));
  if (isIn(NAT64)) return isPublicAddress(embeddedIpv4(plainAddress(address)));
  return (isIPv4(address) || isIn(GLOBAL_IPV6)) && !isIn(SPECIAL);
}

/**
 * The addresses of a host that a request may use: none unless all are public. With IPv6, internal hosts have
 * public addresses too, so those in the subnets of this machine are left out.
 *
 * @internal
 */
export function permittedAddresses<Entry extends Pick<LookupAddress, 'address'>>(
  found: readonly Entry[],
  ofMachine: () => readonly Pick<MachineAddress, 'family' | 'cidr'>[] = machineAddresses,
): Entry[] {
  if (!found.every(({ address }) => isPublicAddress(address))) return [];
  if (found.every(({ address }) => isIPv4(address))) return [...found];
  const subnets = ofMachine().flatMap(({ family, cidr }) => {
    if (family !== 'IPv6' || cidr === null) return [];
    return rangesOf(cidr.replace(/\d+$/, (bits) => String(Math.min(Number(bits), SUBNET_BITS))));
  });
  return found.filter(({ address }) => !subnets.some((subnet) => subnet.contains(address)));
}

/**
 * The options of a request that reaches only public addresses, unless the operator has listed its host.
 * Throws if the URL itself has another address, because sockets look up only names.
 */
export function publicOnly(url: URL, internalHosts: readonly string[]): { readonly lookup?: LookupFunction } {
  if (isListed(url, internalHosts)) return {};
  const literal = url.hostname.replace(/^\[|\]$/g, '');
  if (isIP(literal) !== 0 && permittedAddresses([{ address: literal }]).length === 0) throw notPublic(url);
  return {
    lookup: (name, options, done) => {
      const answer = (permitted: LookupAddress[]): void => {
        const [first] = permitted;
        if (first === undefined) done(notPublic(url), []);
        else if (options.all === true) done(null, permitted);
        else done(null, first.address, first.family);
      };
      lookup(name, { ...options, all: true })
        .then((found) => permittedAddresses(found))
        // A failed lookup gets the same message, so that a tenant learns no internal names.
        .then(answer, (error: unknown) => done(notPublic(url, error), []));
    },
  };
}

/** Whether the operator has listed the host of a URL with `http://`, which allows requests without TLS. */
export function isListedAsPlain(address: string, internalHosts: readonly string[]): boolean {
  if (!address.startsWith('http://') || !URL.canParse(address)) return false;
  const url = new URL(address);
  return url.username + url.password === '' && isListed(url, internalHosts);
}

function isListed({ origin }: URL, internalHosts: readonly string[]): boolean {
  return internalHosts
    .map((host) => (host.startsWith('http://') ? host : `https://${host}`))
    .some((listed) => URL.canParse(listed) && new URL(listed).origin === origin);
}

function notPublic({ host }: URL, cause?: unknown): PredastoreError {
  return new PredastoreError(
    'peer-unreachable',
    `${host} has no public address. An operator can list it in [s3] internal_oidc_hosts, or add the provider with predastore oidc add.`,
    cause,
  );
}

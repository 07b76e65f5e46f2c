// Validates and classifies the host addresses in the configuration: listen addresses, and addresses that
// other nodes connect to.

import { isIP, isIPv4, SocketAddress } from 'node:net';
import type { Check } from './schema.ts';
import { plainAddress } from '../../base/core/ip-range.ts';

const HOST_NAME =
  /^(?=.{1,253}$)[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?(\.[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?)*$/;
const LOOKS_LIKE_IPV4 = /^[0-9.]+$/;
const ENDPOINT_EXAMPLE = 'Write it like "https://s3.example.org" or "http://10.0.0.7:9000".';
export const PORT = { min: 1, max: 65_535 };
/** For every message about an address that is missing or does not answer. It ends without a full stop. */
export const CHANGED_ADDRESS_REMEDY =
  'If addresses have changed, run "predastore node set-addresses ID=ADDRESS,..." on each machine';

export function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || (isIP(host) === 6 && /^[0:]+$/.test(host));
}

function isMulticastOrBroadcast(host: string): boolean {
  if (isIPv4(host)) return Number(host.split('.')[0]) >= 224;
  return isIP(host) === 6 && /^ff/i.test(host);
}

function isHost(host: string): boolean {
  if (isIP(host) !== 0) return true;
  return HOST_NAME.test(host) && !LOOKS_LIKE_IPV4.test(host);
}

/** An address to listen on; it may be a wildcard. */
export const listenHost: Check = (host) => {
  if (!isHost(host))
    return [`"${host}" is not an IP address or host name`, 'Write it without port and brackets.'];
  if (!isMulticastOrBroadcast(host)) return undefined;
  return [`"${host}" is a multicast address`, 'Name an address of this machine.'];
};

/** An address that other nodes connect to; it must name one machine. */
export const dialHost: Check = (host) =>
  isWildcard(host)
    ? [`"${host}" is a wildcard address`, 'Use the address that other nodes connect to.']
    : listenHost(host);

/** An address that an operator gives a node. */
export const nodeHost: Check = (host) =>
  dialHost(host) ??
  (/^fe[89ab].:|%/i.test(host)
    ? [`"${host}" is valid only on one link`, 'Use a global or a unique local IPv6 address, or a name.']
    : undefined);

/** An IPv6 address has many spellings. Hosts are compared as text, so a node gets that of the system. */
export function canonicalHost(host: string): string {
  return isIP(host) === 6 ? plainAddress(new SocketAddress({ address: host, family: 'ipv6' }).address) : host;
}

/** The host of a valid URL, without the brackets of an IPv6 address. */
export function hostOfUrl(url: string): string {
  return new URL(url).hostname.replaceAll(/[[\]]/g, '');
}

/** The URL of an S3 endpoint. The message does not repeat a value that may hold a password. */
export const endpointUrl: Check = (url) => {
  if (/^https?:\/\/[\w.:[\]-]+\/?$/.test(url) && URL.canParse(url)) return dialEndpoint(hostOfUrl(url));
  return ['is not an http or https URL without a path or a login', ENDPOINT_EXAMPLE];
};

function dialEndpoint(host: string): ReturnType<Check> {
  const [problem] = dialHost(host) ?? [];
  return problem === undefined ? undefined : [problem, ENDPOINT_EXAMPLE];
}

// Determines the client address of a request and whether it used TLS.
//
// Both come from the socket or, behind a reverse proxy, from X-Forwarded-For and X-Forwarded-Proto or
// Forwarded (RFC 7239). Clients can forge these headers, so only values from configured trusted proxies
// replace those of the socket. On a connection from a VPC endpoint they never count.
//
// Invariant: a reported address that is not believed is not ignored either. It becomes a candidate, and
// policies judge every candidate, so a forged header can only take rights away.

import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import { TLSSocket } from 'node:tls';
import type { Authentication } from '../../auth/sigv4.ts';
import { trimmed } from '../../base/core/text.ts';
import { parseIpRange, plainAddress, type IpRange } from '../../base/core/ip-range.ts';
import type { AddressDoubt, RequestOrigin, VpcEndpoint } from '../../base/core/request-origin.ts';
import { getOrCreate } from '../../base/core/maps.ts';
import { receivedText } from './header-text.ts';
import { heldMsOf } from './request-gate.ts';

export interface Sender {
  /** Absent if it is unknown, because no trusted proxy reports it. */
  readonly address?: string;
  readonly doubt?: AddressDoubt;
  readonly secure: boolean;
  /** For example `1.3`. Absent behind a proxy, which does not report it. */
  readonly tlsVersion?: string;
  readonly endpoint?: VpcEndpoint;
}

/** A proxy's report of how it received the request. */
interface Hop {
  readonly address: string | undefined;
  readonly protocol: string | undefined;
}

/** What one kind of header says about the client. */
interface Report {
  /** The first address that is no trusted proxy. */
  readonly address: string | undefined;
  readonly secure: boolean;
  /** The addresses that this one has reported in turn. */
  readonly beyond: readonly (string | undefined)[];
}

/** Each candidate costs an evaluation of the policies. With more, the address counts as unknown. */
const CANDIDATES_MAX = 8;

export type SenderResolver = (request: IncomingMessage) => Sender;

/**
 * Proxies whose ranges contain clients too, as the range of all pods does. A firewall lets only the proxies
 * reach the plain port. Such an address is therefore trusted only as the peer of a connection to that port,
 * and neither on another port nor where a header names it.
 */
export interface PortProxies {
  readonly port: number;
  readonly trusted: readonly string[];
}

/** Trusts the proxies in `trusted`, a list of addresses and CIDR ranges, on every port. */
export function senderResolver(trusted: readonly string[], ofPort?: PortProxies): SenderResolver {
  const ranges = rangesOf(trusted);
  const portRanges = rangesOf(ofPort?.trusted ?? []);
  return ({ socket, headers }) => {
    const nearest = neighbour(socket);
    if (nearest.endpoint !== undefined || !hasReport(headers)) return nearest;
    const isTrusted =
      isIn(ranges, nearest.address) ||
      (!nearest.secure && isIn(portRanges, nearest.address) && socket.localPort === ofPort?.port);
    const chains = [hopsOfList(headers, nearest.address), hopsOfForwarded(headers.forwarded)];
    // This header does not show who has set it, so it is never believed.
    const real = listOf(headers['x-real-ip']).map(addressOf);
    if (!isTrusted) {
      const beyond = [...chains.flat().map(({ address }) => address), ...real];
      return withDoubt(nearest, [ownReport(nearest, beyond)]);
    }
    const reports = chains.filter((hops) => hops.length > 0).map((hops) => furthestOf(hops, ranges, nearest));
    const others = real.filter((address) => !isIn(ranges, address));
    return withDoubt(senderOf(reports, nearest), reports.length > 0 ? reports : [ownReport(nearest)], others);
  };
}

function hasReport(headers: IncomingHttpHeaders): boolean {
  const list = headers['x-forwarded-for'] ?? headers['x-forwarded-proto'];
  return (list ?? headers.forwarded ?? headers['x-real-ip']) !== undefined;
}

function ownReport({ address, secure }: Sender, beyond: Report['beyond'] = []): Report {
  return { address, secure, beyond };
}

/** A proxy sets one kind of header and may pass on the other from the client, so both must agree. */
function senderOf([first, other = first]: readonly Report[], nearest: Sender): Sender {
  if (first === undefined) return nearest;
  const { address, secure } = first;
  if (address !== other?.address || secure !== other?.secure) return { secure: false };
  return address === undefined ? { secure } : { address, secure };
}

/** Adds the candidates, unless the sender's address is the only one. */
function withDoubt(sender: Sender, reports: readonly Report[], others: Report['beyond'] = []): Sender {
  const all = new Set([...reports.flatMap(({ address, beyond }) => [address, ...beyond]), ...others]);
  if (all.size === 1 && sender.address !== undefined) return sender;
  const known = [...all].filter((address) => address !== undefined);
  const candidates = known.length < all.size || known.length > CANDIDATES_MAX ? [] : known;
  const proxy = reports.find(({ address, beyond }) => beyond.some((other) => other !== address))?.address;
  return { doubt: proxy === undefined ? { candidates } : { candidates, unlistedProxy: proxy }, ...sender };
}

/** Whether one of the `trusted` proxies has passed a request on. Its machine may have clients of its own. */
export function isFromProxy({ socket, headers }: IncomingMessage, trusted: readonly string[]): boolean {
  const { address, endpoint } = neighbour(socket);
  const report = headers['x-forwarded-for'] ?? headers['x-forwarded-proto'] ?? headers.forwarded;
  return report !== undefined && endpoint === undefined && isIn(rangesOf(trusted), address);
}

function rangesOf(trusted: readonly string[]): readonly IpRange[] {
  return trusted.map(parseIpRange).filter((range) => range !== undefined);
}

/** Caches the peer of each socket, which is the same for all of its requests. */
const neighbours = new WeakMap<IncomingMessage['socket'], Sender>();

/** Records that every request on a socket comes from the guest at `address`, through a VPC endpoint. */
export function recordEndpoint(socket: TLSSocket, address: string, endpoint: VpcEndpoint): void {
  neighbours.set(socket, { ...senderAt(socket), address, endpoint });
}

function neighbour(socket: IncomingMessage['socket']): Sender {
  return getOrCreate(neighbours, socket, () => senderAt(socket));
}

function senderAt(socket: IncomingMessage['socket']): Sender {
  const { remoteAddress } = socket;
  const address = remoteAddress === undefined ? {} : { address: plainAddress(remoteAddress) };
  // The native core has terminated TLS for this socket.
  if ('tlsVersion' in socket) return { secure: true, tlsVersion: String(socket.tlsVersion), ...address };
  if (!(socket instanceof TLSSocket)) return { secure: false, ...address };
  const protocol = socket.getProtocol();
  return { secure: true, ...address, ...(protocol !== null && { tlsVersion: protocol.replace('TLSv', '') }) };
}

function isIn(ranges: readonly IpRange[], address: string | undefined): boolean {
  return address !== undefined && ranges.some((range) => range.contains(address));
}

/** Follows the proxies, the nearest first, as far as they are trusted. */
function furthestOf(hops: readonly Hop[], ranges: readonly IpRange[], nearest: Sender): Report {
  let { secure } = nearest;
  for (const [at, { address, protocol }] of hops.entries()) {
    if (protocol !== undefined) secure = protocol === 'https';
    if (!isIn(ranges, address))
      return { address, secure, beyond: hops.slice(at + 1).map((hop) => hop.address) };
  }
  return { address: hops.at(-1)?.address, secure, beyond: [] };
}

/**
 * Each proxy appends to X-Forwarded-For. X-Forwarded-Proto is also appended to, or has one value from the
 * first proxy.
 */
function hopsOfList(headers: IncomingHttpHeaders, nearest: string | undefined): readonly Hop[] {
  const addresses = listOf(headers['x-forwarded-for']).map(addressOf);
  const protocols = listOf(headers['x-forwarded-proto']);
  if (addresses.length === 0 && protocols.length > 0) addresses.push(nearest);
  return addresses.map((address, at) => ({
    address,
    protocol: (protocols[at] ?? protocols.at(-1))?.toLowerCase(),
  }));
}

/** The nearest first. */
function listOf(header: string | string[] | undefined): string[] {
  const text = trimmed(header?.toString() ?? '');
  return text === '' ? [] : text.split(',').map(trimmed).reverse();
}

const FORWARDED_PAIR = /(?:^|[; \t])(for|proto)=("[^"]*"|[^; \t]*)/gi;

function hopsOfForwarded(header: string | undefined): readonly Hop[] {
  return listOf(header).map((element) => {
    const pairs = new Map(
      [...element.matchAll(FORWARDED_PAIR)].map(([, name = '', value = '']) => [
        name.toLowerCase(),
        value.replaceAll('"', ''),
      ]),
    );
    return { address: addressOf(pairs.get('for') ?? ''), protocol: pairs.get('proto')?.toLowerCase() };
  });
}

/**
 * `192.0.2.1`, `192.0.2.1:4711`, `2001:db8::1`, `[2001:db8::1]:4711`; undefined for anything else, such as
 * `unknown`.
 */
function addressOf(text: string): string | undefined {
  const bare = /^\[([^\]]*)\](?::\d+)?$/.exec(text)?.[1] ?? text.replace(/^([\d.]+):\d+$/, '$1');
  return isIP(bare) === 0 ? undefined : plainAddress(bare);
}

/**
 * Describes how a request arrived, for policy conditions. The store trusts it because it comes from a
 * gateway.
 */
export function requestOriginOf(
  request: IncomingMessage,
  { address, doubt, secure, tlsVersion, endpoint }: Sender,
  authentication: Authentication,
  nowMs: number,
): RequestOrigin {
  const { 'user-agent': userAgent, referer } = request.headers;
  const heldMs = heldMsOf(request);
  return {
    secure,
    contentSha256: authentication.payload,
    ...(address === undefined ? {} : { sourceIp: address }),
    ...(doubt === undefined ? {} : { doubt }),
    ...(tlsVersion === undefined ? {} : { tlsVersion }),
    ...(endpoint === undefined ? {} : { endpoint }),
    ...(heldMs === 0 ? {} : { heldMs }),
    ...(userAgent === undefined ? {} : { userAgent: receivedText(userAgent) }),
    ...(referer === undefined ? {} : { referer: receivedText(referer) }),
    ...(authentication.kind === 'signed'
      ? {
          authType: authentication.presigned ? 'REST-QUERY-STRING' : 'REST-HEADER',
          signatureAgeMs: nowMs - heldMs - authentication.signedAtMs,
          ...(authentication.version === 2 ? { signatureVersion: 'AWS' as const } : {}),
        }
      : {}),
  };
}

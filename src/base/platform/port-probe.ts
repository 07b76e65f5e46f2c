// Finds out whether a TCP or QUIC port answers. A probe needs no credentials, so it works while the cluster
// is down. It shows that packets travel both ways, and does not prove who answers.

import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { connect, createServer, isIPv6, type Socket as TcpSocket } from 'node:net';
import { messageOf, systemCodeOf } from '../core/errors.ts';
import { lagFree, type Timer } from './clock.ts';
import type { Runtime } from './runtime.ts';
import { joinHostPort } from '../core/host-port.ts';
import { resolveAll, resolveHost } from './host-addresses.ts';

const PROBE_TIMEOUT_MS = 3_000;
/** A full link drops packets. This allows several attempts in the second for which a status waits. */
const RESEND_MS = 300;
const CONNECTIONS_MAX = 3;
/** A QUIC server ignores shorter first datagrams. */
const QUIC_DATAGRAM_BYTES = 1200;
const CONNECTION_ID_BYTES = 8;
const NO_ROUTE: ReadonlySet<string | undefined> = new Set([
  'EHOSTUNREACH',
  'ENETUNREACH',
  'ETIMEDOUT',
  'EPERM',
  // An IPv6 firewall that rejects, and routes of the types `prohibit` and `blackhole`.
  'EACCES',
  'EINVAL',
]);
const NO_NAME: ReadonlySet<string | undefined> = new Set(['ENOTFOUND', 'EAI_AGAIN']);

export interface Port {
  readonly host: string;
  readonly port: number;
  readonly protocol: 'tcp' | 'udp';
}

export type ProbeResult =
  | { readonly kind: 'open' | 'refused' | 'silent' | 'unresolved' }
  /** This machine could not send the probe. */
  | { readonly kind: 'error'; readonly reason: string };

export type ProbeRuntime = Pick<Runtime, 'clock' | 'random'>;

type Finish = (result: ProbeResult) => void;

export function portText({ host, port, protocol }: Port): string {
  return `${joinHostPort({ host, port })}/${protocol}`;
}

/** Tries every address of a name, and resolves with the best result. */
export function probePort(target: Port, runtime: ProbeRuntime): Promise<ProbeResult> {
  return new Promise((resolve) => {
    const ended = new AbortController();
    const results = new Map<string, ProbeResult>();
    const finish: Finish = (result) => {
      timer.cancel();
      ended.abort();
      resolve(result);
    };
    const finishWithBest = (): void => finish(bestOf([...results.values()]));
    const timer = lagFree(runtime.clock).after(PROBE_TIMEOUT_MS, () =>
      finish(bestOf([...results.values(), { kind: 'silent' }])),
    );
    resolveAll(target.host)
      .then((addresses) => {
        if (ended.signal.aborted) return;
        const probe = target.protocol === 'tcp' ? probeTcp : probeQuic;
        for (const address of addresses) {
          const close = probe(address, target.port, runtime, (result) => {
            results.set(address, result);
            if (result.kind === 'open' || results.size === addresses.length) finishWithBest();
          });
          ended.signal.addEventListener('abort', close);
        }
      })
      .catch((error: unknown) => finish(resultOf(error)));
  });
}

/** A refusal outranks silence, because it shows that packets reach the machine. */
function bestOf(results: readonly ProbeResult[]): ProbeResult {
  const rank = ({ kind }: ProbeResult): number => ['open', 'refused', 'silent', 'error'].indexOf(kind);
  return results.reduce((best, result) => (rank(result) < rank(best) ? result : best));
}

/** The kernel repeats a lost SYN only after a second, so further connections are opened until then. */
function probeTcp(host: string, port: number, { clock }: ProbeRuntime, finish: Finish): () => void {
  const sockets: TcpSocket[] = [];
  let redial: Timer | undefined;
  const dial = (): void => {
    const socket = connect({ host, port }, () => finish({ kind: 'open' }));
    socket.on('error', (error) => finish(resultOf(error)));
    if (sockets.push(socket) < CONNECTIONS_MAX) redial = lagFree(clock).after(RESEND_MS, dial);
  };
  dial();
  return () => {
    redial?.cancel();
    for (const socket of sockets) socket.destroy();
  };
}

/** Offers a reserved QUIC version, which a server answers with a Version Negotiation packet (RFC 9000, 6). */
function probeQuic(
  address: string,
  port: number,
  { clock, random }: ProbeRuntime,
  finish: Finish,
): () => void {
  const id = random.bytes(CONNECTION_ID_BYTES);
  const packet = Buffer.alloc(QUIC_DATAGRAM_BYTES);
  packet.set([0xc0, 0x1a, 0x2a, 0x3a, 0x4a, id.length, ...id, id.length, ...id]);
  const socket = createSocket(isIPv6(address) ? 'udp6' : 'udp4');
  let resend: Timer | undefined;
  const send = (): void => {
    socket.send(packet, (error) => {
      if (error !== null) finish(resultOf(error));
    });
    resend = clock.after(RESEND_MS, send);
  };
  socket.on('error', (error) => finish(resultOf(error)));
  socket.on('message', (reply) => {
    if (reply.includes(Buffer.from(id)) && reply.readUInt32BE(1) === 0) finish({ kind: 'open' });
  });
  socket.once('connect', send).connect(port, address);
  return () => {
    resend?.cancel();
    socket.close();
  };
}

/** Answers probes in the place of a server that does not run yet. Undefined if the port cannot be bound. */
export async function answerProbes({
  host,
  port,
  protocol,
}: Port): Promise<{ close(): Promise<void> } | undefined> {
  const [resolved] = await Promise.allSettled([resolveHost(host)]);
  if (resolved.status === 'rejected') return undefined;
  const listener =
    protocol === 'tcp'
      ? createServer((socket) => socket.destroy()).listen({ host: resolved.value, port, exclusive: true })
      : quicResponder(resolved.value, port);
  const close = (): Promise<void> => new Promise((resolve) => listener.close(() => resolve()));
  const [bound] = await Promise.allSettled([once(listener, 'listening')]);
  if (bound.status === 'fulfilled') return { close };
  await close();
  return undefined;
}

/** Returns the connection ids of a probe in a Version Negotiation packet, which is shorter than the probe. */
function quicResponder(address: string, port: number): Socket {
  const socket = createSocket(isIPv6(address) ? 'udp6' : 'udp4');
  socket.on('message', (packet, from) => {
    if (packet.length < QUIC_DATAGRAM_BYTES || from.port === 0) return;
    const ids = packet.subarray(5, 7 + 2 * CONNECTION_ID_BYTES);
    // A reply that cannot be sent leaves the probe unanswered, which is the correct result.
    socket.send(
      Buffer.from([0x80, 0, 0, 0, 0, ...ids, 0, 0, 0, 1]),
      from.port,
      from.address,
      () => undefined,
    );
  });
  return socket.bind({ address, port, exclusive: true });
}

function resultOf(error: unknown): ProbeResult {
  const code = systemCodeOf(error);
  if (code === 'ECONNREFUSED' || code === 'ECONNRESET') return { kind: 'refused' };
  if (NO_ROUTE.has(code)) return { kind: 'silent' };
  return NO_NAME.has(code) ? { kind: 'unresolved' } : { kind: 'error', reason: messageOf(error) };
}

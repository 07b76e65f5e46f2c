// Connections to another site: QUIC if the site answers it, otherwise HTTPS. Both carry the same requests.
//
//   1. A Predastore listens for QUIC on the UDP port with the number of its S3 port. That port is probed, so
//      it needs no configuration.
//   2. Without an answer HTTPS is used. A probe cannot tell a closed port from an outage, so it is repeated
//      for as long as there are requests.
//   3. Once QUIC answers, slow HTTPS requests are aborted, and the replicator repeats them. On a lossy link,
//      one part can take minutes over TCP.

import { readFile } from 'node:fs/promises';
import { Agent as HttpAgent } from 'node:http';
import { Agent } from 'node:https';
import type { Duplex } from 'node:stream';
import type { SiteConfig } from '../../contracts/config/config.ts';
import { errorOf, messageOf } from '../../base/core/errors.ts';
import { nativeCore, type NativeCore } from '../../base/native/addon.ts';
import { settledWithin, type Clock, type Timer } from '../../base/platform/clock.ts';
import type { Logger } from '../../base/platform/log.ts';
import { supervise } from '../../base/platform/task.ts';
import { trustedAuthorities } from '../../base/platform/trusted-authorities.ts';
import { HttpQuicClient } from '../../net/transport/quic/http-over-quic.ts';

const SOCKETS = { keepAlive: true, maxSockets: 16 };
/** A handshake over a satellite link takes a second. */
const HANDSHAKE_TIMEOUT_MS = 10_000;
/** Requests wait this long for the handshake, and then use HTTPS. */
const HANDSHAKE_WAIT_MS = 2_000;
const PROBE_PAUSE_MS = 5_000;
/** How long HTTPS requests may continue after QUIC has answered. */
const HTTPS_GRACE_MS = 5_000;

export interface SiteTransport {
  readonly name: 'quic' | 'https' | 'http';
  readonly agent: HttpAgent;
}

export class SiteTransports {
  readonly #site: SiteConfig;
  readonly #endpoint: URL;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #tcp: SiteTransport;
  /** Whether the CA certificates must be read before the next HTTPS request. */
  #isCaStale = true;
  #quicClient: HttpQuicClient | undefined;
  #quic: SiteTransport | undefined;
  #probe: Promise<void> | undefined;
  /** Present for a while after a failed probe. */
  #pause: Timer | undefined;
  /** Whether requests wait for a probe. After a failed one they do not, unless HTTPS has failed too. */
  #expectsQuic = true;
  #isClosed = false;

  constructor(site: SiteConfig, clock: Clock, logger: Logger) {
    this.#site = site;
    this.#endpoint = new URL(site.endpoint);
    this.#clock = clock;
    this.#logger = logger;
    this.#tcp =
      this.#endpoint.protocol === 'http:'
        ? { name: 'http', agent: new HttpAgent(SOCKETS) }
        : { name: 'https', agent: new Agent(SOCKETS) };
  }

  /** Returns the transport for the next request. */
  async choose(): Promise<SiteTransport> {
    if (this.#expectsQuic || this.#pause === undefined) this.#startProbe();
    if (this.#expectsQuic && this.#probe !== undefined)
      await settledWithin(this.#clock, HANDSHAKE_WAIT_MS, this.#probe);
    if (this.#quic !== undefined) return this.#quic;
    if (this.#isCaStale) await this.#reloadCa();
    return this.#tcp;
  }

  /** Reports that a request got no response. */
  reportFailure({ name }: SiteTransport): void {
    if (name === 'quic') return;
    this.#expectsQuic = true;
    this.#isCaStale = true;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#pause?.cancel();
    this.#tcp.agent.destroy();
    this.#quic?.agent.destroy();
    await this.#quicClient?.close();
  }

  #startProbe(): void {
    if (nativeCore === null || this.#tcp.name === 'http' || this.#site.quicPort === 0) return;
    if (this.#quic === undefined)
      this.#probe ??= this.#probeQuic(nativeCore).finally(() => (this.#probe = undefined));
  }

  #pauseProbes(): void {
    this.#pause?.cancel();
    if (this.#isClosed) return;
    this.#pause = this.#clock.after(PROBE_PAUSE_MS, () => {
      this.#pause = undefined;
      const hasRequests = Object.keys(this.#tcp.agent.sockets).length > 0;
      if (hasRequests) this.#startProbe();
    });
  }

  /** Never rejects. */
  async #probeQuic(core: NativeCore): Promise<void> {
    try {
      const quicClient = await this.#openQuicClient(core);
      this.#quicClient = quicClient;
      const { lost } = await quicClient.connect(HANDSHAKE_TIMEOUT_MS);
      const transport = { name: 'quic', agent: new QuicAgent(quicClient) } as const;
      this.#quic = transport;
      this.#expectsQuic = true;
      const grace = this.#clock.after(HTTPS_GRACE_MS, () => this.#tcp.agent.destroy());
      const end = lost.then(() => {
        grace.cancel();
        transport.agent.destroy();
        this.#quic = undefined;
        return quicClient.close();
      });
      supervise(end, this.#logger, 'the end of a connection to a site');
    } catch (error) {
      this.#expectsQuic = false;
      const { name: site } = this.#site;
      this.#logger.debug('a site does not answer over QUIC', { site, reason: messageOf(error) });
      await this.#quicClient?.close();
      this.#pauseProbes();
    }
  }

  async #openQuicClient(core: NativeCore): Promise<HttpQuicClient> {
    const { port, hostname } = this.#endpoint;
    return HttpQuicClient.open(core, {
      host: hostname.replace(/^\[|\]$/g, ''),
      port: this.#site.quicPort ?? Number(port === '' ? 443 : port),
      authorities: await this.#authorities(),
      clock: this.#clock,
    });
  }

  /** After a failure, the site may have been rebuilt with a new CA. */
  async #reloadCa(): Promise<void> {
    const { agent } = this.#tcp;
    if (agent instanceof Agent) agent.options.ca = await this.#authorities();
    this.#isCaStale = false;
  }

  #authorities(): Promise<string> {
    const { ca, caFile } = this.#site;
    if (ca !== undefined) return Promise.resolve(ca);
    return caFile === undefined ? trustedAuthorities() : readFile(caFile, 'utf8');
  }
}

/** An HTTP agent whose sockets are QUIC streams. */
class QuicAgent extends HttpAgent {
  readonly #quicClient: HttpQuicClient;

  constructor(quicClient: HttpQuicClient) {
    super(SOCKETS);
    this.#quicClient = quicClient;
  }

  override createConnection(
    _options: unknown,
    done?: (error: Error | null, socket: Duplex) => void,
  ): undefined {
    this.#quicClient.openSocket().then(
      (socket) => done?.(null, socket),
      (error: unknown) => done?.(errorOf(error), undefined as never),
    );
  }
}

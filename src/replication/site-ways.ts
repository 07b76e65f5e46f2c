// Connections to another site: QUIC if the site answers it, otherwise HTTPS. Both carry the same requests.
//
//   1. A Predastore listens for QUIC on the UDP port with the number of its S3 port. That port is probed, so
//      it needs no configuration.
//   2. Without an answer HTTPS is used, and QUIC is probed again later. If HTTPS fails too, the link was
//      down, and QUIC is probed at once.

import { readFile } from 'node:fs/promises';
import { Agent as PlainAgent, request as plainRequest } from 'node:http';
import { Agent, request } from 'node:https';
import type { Duplex } from 'node:stream';
import type { SiteConfig } from '../config/config.ts';
import { errorOf, messageOf } from '../core/errors.ts';
import { nativeCore, type NativeCore } from '../native/addon.ts';
import { settledWithin, type Clock } from '../platform/clock.ts';
import type { Logger } from '../platform/log.ts';
import { supervise } from '../platform/supervise.ts';
import { trustedAuthorities } from '../platform/trusted-authorities.ts';
import { HttpQuicClient } from '../transport/quic/http-over-quic.ts';

const SOCKETS = { keepAlive: true, maxSockets: 16 };
/** A satellite needs a second to greet back. */
const GREETING_LIMIT_MS = 10_000;
/** So long requests wait for it; then they take HTTPS. */
const PATIENCE_MS = 2_000;
const TRY_AGAIN_MS = 300_000;

export interface Way {
  readonly name: 'quic' | 'https' | 'http';
  readonly request: typeof plainRequest;
  readonly agent: PlainAgent;
}

export class SiteWays {
  readonly #site: SiteConfig;
  readonly #endpoint: URL;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #tcp: Way;
  /** Whether the authorities of HTTPS have to be read. */
  #isDoubted = true;
  #visitor: HttpQuicClient | undefined;
  #quic: Way | undefined;
  #greeting: Promise<void> | undefined;
  #restsUntilMs = -Infinity;

  constructor(site: SiteConfig, clock: Clock, log: Logger) {
    this.#site = site;
    this.#endpoint = new URL(site.endpoint);
    this.#clock = clock;
    this.#log = log;
    this.#tcp =
      this.#endpoint.protocol === 'http:'
        ? { name: 'http', request: plainRequest, agent: new PlainAgent(SOCKETS) }
        : { name: 'https', request, agent: new Agent(SOCKETS) };
  }

  /** For the next request. */
  async choose(): Promise<Way> {
    if (this.#quic === undefined && nativeCore !== null && this.#mayGreet) {
      this.#greeting ??= this.#greet(nativeCore).finally(() => (this.#greeting = undefined));
      await settledWithin(this.#clock, PATIENCE_MS, this.#greeting);
    }
    if (this.#quic !== undefined) return this.#quic;
    if (this.#isDoubted) await this.#trustAnew();
    return this.#tcp;
  }

  /** A request got no answer. */
  broke({ name }: Way): void {
    if (name === 'quic') return;
    this.#restsUntilMs = -Infinity;
    this.#isDoubted = true;
  }

  async close(): Promise<void> {
    this.#tcp.agent.destroy();
    this.#quic?.agent.destroy();
    await this.#visitor?.close();
  }

  get #mayGreet(): boolean {
    return (
      this.#endpoint.protocol === 'https:' &&
      this.#site.quicPort !== 0 &&
      this.#clock.monotonicMs() >= this.#restsUntilMs
    );
  }

  /** Never rejects. */
  async #greet(core: NativeCore): Promise<void> {
    try {
      const visitor = await this.#openVisitor(core);
      this.#visitor = visitor;
      const { lost } = await visitor.connect(GREETING_LIMIT_MS);
      const way = { name: 'quic', request: plainRequest, agent: new QuicAgent(visitor) } as const;
      this.#quic = way;
      const end = lost.then(() => {
        way.agent.destroy();
        this.#quic = undefined;
        return visitor.close();
      });
      supervise(end, this.#log, 'the end of a connection to a site');
    } catch (error) {
      this.#restsUntilMs = this.#clock.monotonicMs() + TRY_AGAIN_MS;
      const { name: site } = this.#site;
      this.#log.debug('a site does not answer over QUIC', { site, reason: messageOf(error) });
      await this.#visitor?.close();
    }
  }

  async #openVisitor(core: NativeCore): Promise<HttpQuicClient> {
    const { port, hostname } = this.#endpoint;
    return HttpQuicClient.open(core, {
      host: hostname.replace(/^\[|\]$/g, ''),
      port: this.#site.quicPort ?? Number(port === '' ? 443 : port),
      authorities: await this.#authorities(),
      clock: this.#clock,
    });
  }

  /** After a break the site may be another one, made anew with an authority of its own. */
  async #trustAnew(): Promise<void> {
    const { agent } = this.#tcp;
    if (agent instanceof Agent) agent.options.ca = await this.#authorities();
    this.#isDoubted = false;
  }

  #authorities(): Promise<string> {
    const { ca, caFile } = this.#site;
    if (ca !== undefined) return Promise.resolve(ca);
    return caFile === undefined ? trustedAuthorities() : readFile(caFile, 'utf8');
  }
}

/** Its connections are streams. */
class QuicAgent extends PlainAgent {
  readonly #visitor: HttpQuicClient;

  constructor(visitor: HttpQuicClient) {
    super(SOCKETS);
    this.#visitor = visitor;
  }

  override createConnection(
    _options: unknown,
    done?: (error: Error | null, socket: Duplex) => void,
  ): undefined {
    this.#visitor.openSocket().then(
      (socket) => done?.(null, socket),
      (error: unknown) => done?.(errorOf(error), undefined as never),
    );
  }
}

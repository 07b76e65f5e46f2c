// A gateway on a free loopback port in front of a FakeStore, and a bare HTTP/1.1 client for what no SDK would send.

import { connect, type Socket } from 'node:net';
import { ConfiguredCredentials } from '../../src/auth/credentials.ts';
import { createGateway, type GatewayOptions } from '../../src/s3/gateway/gateway.ts';
import type { Listener, ListenOptions } from '../../src/s3/gateway/listener.ts';
import type { RequestGate } from '../../src/s3/gateway/request-gate.ts';
import { systemClock } from '../../src/base/platform/clock.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { noMetrics } from '../../src/base/platform/metrics.ts';
import { systemRandom } from '../../src/base/platform/random.ts';
import { FakeStore } from './fake-store.ts';
import { ACCESS_KEY, ACCOUNT, REGION, SECRET_KEY } from './test-signer.ts';

export interface TestGateway {
  readonly store: FakeStore;
  readonly port: number;
  readonly endpoint: string;
  readonly listener: Listener;
  close(): Promise<void>;
}

export async function startGateway(
  options: Partial<GatewayOptions> = {},
  listen: Partial<ListenOptions> = {},
  gate?: RequestGate,
): Promise<TestGateway> {
  const store = new FakeStore(REGION);
  const gateway = createGateway(
    {
      client: store,
      credentials: new ConfiguredCredentials([
        { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY, accountId: ACCOUNT, displayName: 'tests' },
      ]),
      region: REGION,
      domains: ['s3.test.example'],
      clock: systemClock,
      random: systemRandom,
      logger: silentLogger,
      metrics: noMetrics,
      exposeMetrics: false,
      signatureV2: 'presigned',
      ...options,
    },
    gate,
  );
  const listener = await gateway.listen({ host: '127.0.0.1', port: 0, ...listen });
  return {
    store,
    port: listener.port,
    endpoint: `${listen.tls === undefined ? 'http' : 'https'}://127.0.0.1:${listener.port}`,
    listener,
    close: () => listener.close(500),
  };
}

export interface RawReply {
  readonly status: number;
  readonly reason: string;
  /** Lower-case names. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** One TCP connection that speaks HTTP/1.1 literally. */
export class RawConnection {
  readonly socket: Socket;
  #received = Buffer.alloc(0);
  #wake: (() => void) | undefined;
  closed = false;

  private constructor(socket: Socket) {
    this.socket = socket;
    socket.on('data', (chunk) => {
      this.#received = Buffer.concat([this.#received, chunk]);
      this.#wake?.();
    });
    socket.on('error', () => undefined);
    socket.on('close', () => {
      this.closed = true;
      this.#wake?.();
    });
  }

  static open(port: number): Promise<RawConnection> {
    return new Promise((resolve, reject) => {
      const socket = connect(port, '127.0.0.1', () => resolve(new RawConnection(socket)));
      socket.once('error', reject);
    });
  }

  send(bytes: string | Uint8Array): void {
    this.socket.write(typeof bytes === 'string' ? Buffer.from(bytes, 'latin1') : bytes);
  }

  /** The next reply. `bodiless` for replies to HEAD. */
  async reply(bodiless = false): Promise<RawReply> {
    const headEnd = await this.#until(() => this.#received.indexOf('\r\n\r\n'));
    const head = this.#received.toString('latin1', 0, headEnd).split('\r\n');
    const status = Number(head[0]?.split(' ')[1]);
    const headers = Object.fromEntries(
      head.slice(1).map((line) => {
        const colon = line.indexOf(':');
        return [line.slice(0, colon).toLowerCase(), line.slice(colon + 1).trim()];
      }),
    );
    const length = bodiless || status === 100 ? 0 : Number(headers['content-length'] ?? 0);
    const end = headEnd + 4 + length;
    await this.#until(() => (this.#received.length >= end ? end : -1));
    const body = this.#received.toString('utf8', headEnd + 4, end);
    this.#received = this.#received.subarray(end);
    return { status, reason: head[0].slice('HTTP/1.1 200 '.length), headers, body };
  }

  /** Waits until the other side has hung up. */
  async end(): Promise<void> {
    while (!this.closed) await this.#news();
  }

  get unread(): string {
    return this.#received.toString('latin1');
  }

  close(): void {
    this.socket.destroy();
  }

  async #until(found: () => number): Promise<number> {
    for (;;) {
      const at = found();
      if (at >= 0) return at;
      if (this.closed) throw new Error(`connection closed, unread: ${this.unread.slice(0, 200)}`);
      await this.#news();
    }
  }

  #news(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }
}

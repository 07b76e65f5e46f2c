// Detects that the NATS server of a connection has gone silent without closing its socket, and reconnects.
//
// An unanswered ping alone proves little, because it or its answer may wait behind body data. Any received
// byte therefore counts as an answer. A server that sends nothing is left early only if it does not greet a
// new TCP connection either, and if there is another server to go to.
//
// The watchdog counts ticks instead of reading the time, so a pause of this process is not blamed on the
// server. It uses the system clock, because it judges a real socket.

import { connect } from 'node:net';
import type { NatsConnection } from '@nats-io/transport-node';
import { systemClock, untilTickMs, lagFree } from '../../base/platform/clock.ts';
import { settled } from '../../base/platform/task.ts';
import type { CurrentSocket } from './body/chunk-wire.ts';
import { Sweep } from './sweep.ts';

const TICK_MS = 500;
/** What happens after how many ticks without a received byte. */
const SILENT_TICKS = { ping: 2, dial: 4, reconnect: 24 } as const;
const GREETING_TIMEOUT_MS = 1_200;

export class ServerWatchdog {
  readonly #nats: NatsConnection;
  readonly #current: CurrentSocket;
  readonly #isConnected: () => boolean;
  readonly #onSilent: () => void;
  #bytesRead = 0;
  #silentTicks = 0;

  /** It runs until the connection is closed. `onSilent` is called before each reconnection that it starts. */
  constructor(
    nats: NatsConnection,
    current: CurrentSocket,
    isConnected: () => boolean,
    onSilent: () => void,
  ) {
    this.#nats = nats;
    this.#current = current;
    this.#isConnected = isConnected;
    this.#onSilent = onSilent;
    const untilNextMs = (): number => untilTickMs(systemClock, TICK_MS);
    new Sweep(systemClock, untilNextMs, () => this.#tick()).start();
  }

  #tick(): boolean {
    if (this.#nats.isClosed()) return false;
    this.#silentTicks = this.#isSilent() ? this.#silentTicks + 1 : 0;
    this.#bytesRead = this.#current.socket?.bytesRead ?? 0;
    if (this.#silentTicks === SILENT_TICKS.ping) settled(this.#ping(), 'the connection reports its own loss');
    if (this.#silentTicks === SILENT_TICKS.dial) this.#dial();
    if (this.#silentTicks === SILENT_TICKS.reconnect) this.#leave();
    return true;
  }

  #isSilent(): boolean {
    const { socket } = this.#current;
    return this.#isConnected() && (socket?.bytesRead ?? 0) === this.#bytesRead && socket?.isPaused() !== true;
  }

  /** The answer also counts if the socket is unknown, because the process has a transport of its own. */
  async #ping(): Promise<void> {
    await this.#nats.flush();
    this.#silentTicks = 0;
  }

  #dial(): void {
    const { remoteAddress: host, remotePort: port } = this.#current.socket ?? {};
    if (host === undefined || port === undefined || !this.#current.greetsFirst) return;
    if (this.#nats.getServers().length < 2) return;
    const socket = connect({ host, port }).unref();
    const end = (hasAnswered: boolean): void => {
      timer.cancel();
      socket.destroy();
      if (!hasAnswered && this.#silentTicks >= SILENT_TICKS.dial && this.#isSilent()) this.#leave();
    };
    const timer = lagFree(systemClock).after(GREETING_TIMEOUT_MS, () => end(false));
    socket.once('data', () => end(true));
    socket.on('error', () => end(false));
  }

  #leave(): void {
    this.#silentTicks = 0;
    this.#onSilent();
    this.moveOn();
  }

  /** Reconnects, to another server if there is one. */
  moveOn(): void {
    // The library would try the same server first, and wait for the timeout of that attempt.
    if (this.#nats.getServers().length > 1) this.#current.skipOnce = this.#current.address;
    settled(this.#nats.reconnect(), 'a connection that is closing needs no other server');
  }
}

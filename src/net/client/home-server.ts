// Returns a client to the NATS server on its machine, which it leaves at every restart of that server. The
// near node can be used only through it. go/home.go is the same algorithm.
//
// Invariants:
//   1. The client moves only after a ready node beside that server has answered through the current one. It
//      therefore never returns to a server that is cut off.
//   2. It moves between calls, and new calls wait meanwhile. Only long polls are interrupted and repeated.

import { settled } from '../../base/platform/task.ts';
import type { Bus } from '../bus/connection.ts';
import { addressOf, greetingAt } from '../bus/local-server.ts';
import type { NodeLocator } from './node-locator.ts';

const RETURN_PAUSE_MS = 5_000;
const MOVE_TIMEOUT_MS = 3_000;

export class HomeServer {
  readonly #servers: readonly [string, ...string[]];
  readonly #bus: Bus;
  readonly #locator: NodeLocator;
  readonly #isIdle: () => boolean;
  #checkAtMs = -Infinity;
  #ready: { readonly name: string; readonly untilMs: number } | undefined;
  #moving: Promise<unknown> | undefined;

  /** The first of `servers` is on this machine. */
  constructor(
    servers: readonly [string, ...string[]],
    bus: Bus,
    locator: NodeLocator,
    isIdle: () => boolean,
  ) {
    this.#servers = servers;
    this.#bus = bus;
    this.#locator = locator;
    this.#isIdle = isIdle;
  }

  /** Looks for that node, if that is due. `subject` is the general one of a call. */
  check(subject: string): void {
    const { clock } = this.#bus;
    if (clock.monotonicMs() < this.#checkAtMs) return;
    this.#checkAtMs = Infinity;
    const pause = (): void => void (this.#checkAtMs = clock.monotonicMs() + RETURN_PAUSE_MS);
    settled(this.#look(subject).finally(pause), 'the client keeps its server until the next attempt');
  }

  /** Call it before each call, which has to wait for the result. It never rejects. */
  moveIfDue(): Promise<unknown> | undefined {
    const ready = this.#ready;
    if (ready === undefined || this.#bus.clock.monotonicMs() > ready.untilMs || !this.#isIdle())
      return this.#moving;
    this.#ready = undefined;
    const away = this.#bus.connectionsOutside((name) => name === ready.name);
    const moves = away.map(async (connection) => {
      connection.nats.setServers([...this.#servers]);
      await connection.reconnect(MOVE_TIMEOUT_MS);
    });
    // The calls report a connection that stays down.
    this.#moving = Promise.allSettled(moves).then(() => (this.#moving = undefined));
    return this.#moving;
  }

  async #look(subject: string): Promise<void> {
    const { clock, control } = this.#bus;
    const address = addressOf(this.#servers[0]);
    if (!control.connected || addressOf(control.nats.getServer()).host === address.host) return;
    const { id, name } = await greetingAt(address);
    if ((await this.#locator.findNear(subject, id)) !== undefined)
      this.#ready = { name, untilMs: clock.monotonicMs() + RETURN_PAUSE_MS };
  }
}

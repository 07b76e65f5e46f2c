// Tracks the logins on this node's NATS server, limits their number, and disconnects those that are no
// longer valid or whose traffic harms others. NATS itself checks credentials only when a client connects.
//
// Invariants:
//   1. Every login is checked again CHECK_INTERVAL_MS after the previous round has ended. Without logins
//      nothing runs.
//   2. A login that no node has confirmed for UNCONFIRMED_MAX_MS is disconnected.
//   3. A login is forgotten only when the server no longer lists its connection.
//   4. A backlog on a route is attributed only to an account whose traffic explains half of its growth.
//   5. A login's address is listed from before its admission until CLOSED_ADDRESS_MS after it has closed.

import type { AuthCallout, ConnectionId, ConnectionState } from '../../../net/bus/logins/auth-callout.ts';
import { SenderTotals, type Flood, type Sender } from '../../../net/bus/logins/floods.ts';
import {
  CHECKS_PER_REQUEST_MAX,
  type LoginCheck,
  type LoginVerdict,
} from '../../../net/bus/logins/login-checks.ts';
import { messageOf } from '../../../base/core/errors.ts';
import type { Clock } from '../../../base/platform/clock.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { DONE, Task, type RetryingTaskName } from '../../../base/platform/task.ts';
import { RouteBacklogs, type RoutedServer } from './route-backlogs.ts';

const CHECK_INTERVAL_MS = 2_000;
const ROUTE_CHECK_INTERVAL_MS = 500;
const UNCONFIRMED_MAX_MS = 15_000;
/** For each server. A client that streams bodies has two connections. */
const CONNECTIONS_PER_ACCOUNT_MAX = 512;
const CONNECTIONS_MAX = 8_192;
/** For each connection: an inbox and the events of every bucket that a grant can name, with room to spare. */
const SUBSCRIPTIONS_MAX = 1_024;
/** Above this, the server delays every node that publishes to the connection. */
const UNREAD_BYTES_MAX = 48 * 1024 * 1024;
const UNREAD_BYTES_PER_ACCOUNT_MAX = 256 * 1024 * 1024;
/** Doubles with each further lockout of the account. */
const FIRST_LOCKOUT_MS = 5_000;
const LOCKOUT_MAX_MS = 320_000;
const LOCKOUT_MEMORY_MS = 600_000;
/** A request can still wait in a node's queue after its connection has closed. */
const CLOSED_ADDRESS_MS = 60_000;

export interface ConnectedLoginsParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly server: Pick<AuthCallout, 'listConnections' | 'disconnect'> & RoutedServer;
  /** Has every server, including this one, call `lockOut`. */
  readonly report: (flood: Flood) => void;
  readonly check: (logins: readonly LoginCheck[]) => Promise<readonly LoginVerdict[]>;
}

interface Login extends Sender {
  readonly connection: ConnectionId;
  readonly check: LoginCheck;
  confirmedMs: number;
  /** From the latest listing. */
  state?: ConnectionState;
  isDisconnected?: true;
}

interface ClosedLogin extends Pick<LoginCheck, 'user' | 'address'> {
  readonly closedMs: number;
}

type Traffic = Readonly<Record<'sent' | 'received', SenderTotals>>;

export class ConnectedLogins {
  readonly #parts: ConnectedLoginsParts;
  readonly #logins = new Map<string, Login>();
  /** Oldest first. The limit on the rate of logins bounds their number. */
  #closed: readonly ClosedLogin[] = [];
  readonly #lockouts: Lockouts;
  readonly #routes: RouteBacklogs;
  /** The periodic checks that are scheduled or running. */
  readonly #repeating = new Set<string>();
  readonly #stopping = new AbortController();

  constructor(parts: ConnectedLoginsParts) {
    this.#parts = parts;
    this.#lockouts = new Lockouts(parts.clock);
    this.#routes = new RouteBacklogs(parts.server);
  }

  /** Returns the reason if the login must be refused. */
  add(connection: ConnectionId, account: string, check: LoginCheck): string | undefined {
    // A second CONNECT could keep the subscriptions of the first under other credentials.
    if (this.#logins.has(keyOf(connection))) return 'the connection has logged in already';
    if (this.#logins.size >= CONNECTIONS_MAX)
      return `this server already has ${CONNECTIONS_MAX} connections of access keys`;
    const own = [...this.#logins.values()].filter((login) => login.account === account);
    if (own.length >= CONNECTIONS_PER_ACCOUNT_MAX)
      return `account ${account} already has ${CONNECTIONS_PER_ACCOUNT_MAX} connections to this server`;
    const confirmedMs = this.#parts.clock.monotonicMs();
    this.#logins.set(keyOf(connection), { connection, user: check.user, account, check, confirmedMs });
    this.#repeat('checking the connected NATS logins', CHECK_INTERVAL_MS, (task) => this.#checkAll(task));
    this.#repeat('checking the NATS routes', ROUTE_CHECK_INTERVAL_MS, (task) => this.#checkRoutes(task));
    return undefined;
  }

  /** The addresses from which requests of the key can have come; undefined if one of them is not known. */
  addressesOf(user: string): readonly string[] | undefined {
    const logins = [...[...this.#logins.values()].map(({ check }) => check), ...this.#recentlyClosed()];
    const addresses = [...new Set(logins.filter((one) => one.user === user).map(({ address }) => address))];
    return addresses.every((address) => address !== undefined) ? addresses : undefined;
  }

  #recentlyClosed(): readonly ClosedLogin[] {
    const oldestMs = this.#parts.clock.monotonicMs() - CLOSED_ADDRESS_MS;
    return this.#closed.filter(({ closedMs }) => closedMs > oldestMs);
  }

  lockOut({ user, account, reason }: Flood): void {
    const logins = [...this.#logins.values()];
    // A node that has not checked a request of the key yet cannot name its account.
    this.#lockouts.add(logins.find((login) => login.user === user) ?? { user, account });
    for (const login of logins)
      if (login.isDisconnected !== true && this.isLockedOut(login)) this.#disconnect(login, reason);
  }

  isLockedOut(sender: Sender): boolean {
    return this.#lockouts.covers(sender);
  }

  stop(): void {
    this.#stopping.abort();
  }

  /** Repeats `check` until no login is left. */
  #repeat(name: RetryingTaskName, everyMs: number, check: (task: Task) => Promise<void>): void {
    if (this.#repeating.has(name)) return;
    this.#repeating.add(name);
    const { clock, logger } = this.#parts;
    const step = async (task: Task): Promise<number> => {
      await check(task);
      if (this.#logins.size > 0) return everyMs;
      this.#repeating.delete(name);
      return DONE;
    };
    const onFailure = (reason: string): void => logger.error(`${name} failed`, { reason });
    new Task({ name, clock, signal: this.#stopping.signal, everyMs, step, onFailure }).start(logger);
  }

  async #checkRoutes(task: Task): Promise<void> {
    try {
      const growth = await this.#routes.read();
      if (growth.sent === 0 && growth.received === 0) return;
      const traffic = await this.#readConnections();
      for (const direction of ['sent', 'received'] as const) {
        const sender = growth[direction] > 0 ? traffic[direction].largest(growth[direction] / 2) : undefined;
        this.#report(sender, `its account ${direction} more than NATS could pass on`);
      }
    } catch (error) {
      task.noteFailure(messageOf(error));
      // `#checkAll` warns if the server does not answer.
      this.#parts.logger.debug('could not check the NATS routes', { reason: messageOf(error) });
    }
  }

  #report(sender: Sender | undefined, reason: string): void {
    if (sender !== undefined) this.#parts.report({ user: sender.user, account: sender.account, reason });
  }

  async #checkAll(task: Task): Promise<void> {
    const { clock, logger } = this.#parts;
    const warn = (error: unknown): void => {
      task.noteFailure(messageOf(error));
      if (!this.#stopping.signal.aborted)
        logger.warn('could not check the connected NATS logins', { reason: messageOf(error) });
    };
    await this.#readConnections().catch(warn);
    try {
      await this.#confirm();
    } catch (error) {
      warn(error);
      for (const login of this.#logins.values())
        if (clock.monotonicMs() - login.confirmedMs >= UNCONFIRMED_MAX_MS)
          this.#disconnect(login, 'no node confirms that it is still valid');
    }
  }

  /** Forgets closed connections and enforces the limits. Returns the traffic since the previous call. */
  async #readConnections(): Promise<Traffic> {
    const known = [...this.#logins.values()];
    const stateOf = await this.#parts.server.listConnections();
    const [sent, received, unread] = [new SenderTotals(), new SenderTotals(), new SenderTotals()];
    const closed = [...this.#recentlyClosed()];
    this.#closed = closed;
    for (const login of known) {
      const state = stateOf(login.connection);
      if (state === undefined) {
        this.#logins.delete(keyOf(login.connection));
        closed.push({
          user: login.user,
          address: login.check.address,
          closedMs: this.#parts.clock.monotonicMs(),
        });
        continue;
      }
      sent.add(login, state.sent - (login.state?.sent ?? 0));
      received.add(login, state.received - (login.state?.received ?? 0));
      unread.add(login, state.unread);
      login.state = state;
      if (state.subscriptions > SUBSCRIPTIONS_MAX)
        this.#disconnect(login, `it has more than ${SUBSCRIPTIONS_MAX} subscriptions`);
      if (state.unread > UNREAD_BYTES_MAX) this.#report(login, 'it does not read its messages');
    }
    this.#report(unread.largest(UNREAD_BYTES_PER_ACCOUNT_MAX), 'its account does not read its messages');
    return { sent, received };
  }

  /** The longest unconfirmed go first, so that a round that fails halfway does not skip the same ones. */
  async #confirm(): Promise<void> {
    const waiting = [...this.#logins.values()].sort((a, b) => a.confirmedMs - b.confirmedMs);
    while (waiting.length > 0 && !this.#stopping.signal.aborted) {
      const batch = waiting.splice(0, CHECKS_PER_REQUEST_MAX);
      const askedMs = this.#parts.clock.monotonicMs();
      const verdicts = await this.#parts.check(batch.map(({ check }) => check));
      for (const [index, login] of batch.entries()) {
        const verdict = verdicts[index];
        if (verdict !== undefined && 'refusal' in verdict) this.#disconnect(login, verdict.refusal);
        else login.confirmedMs = askedMs;
      }
    }
  }

  #disconnect(login: Login, reason: string): void {
    if (this.#stopping.signal.aborted) return;
    const { connection, account, user } = login;
    login.isDisconnected = true;
    this.#parts.logger.info('disconnected a NATS login', { accessKeyId: user, account, reason });
    this.#parts.server.disconnect(connection);
  }
}

function keyOf({ server, cid }: ConnectionId): string {
  return `${server} ${cid}`;
}

interface Lockout {
  /** Undefined if it covers the account. */
  user: string | undefined;
  readonly lengthMs: number;
  readonly untilMs: number;
}

/**
 * Remembers the senders that were disconnected for their traffic, so that they cannot continue at once.
 *
 * A lockout covers one access key. It covers the whole account once a second key is reported during it,
 * because a tenant can create any number of keys and sessions.
 */
class Lockouts {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #byAccount = new Map<string, Lockout>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Several nodes report the same flood, so a report during a lockout does not lengthen it. */
  add({ user, account }: Sender): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [other, { untilMs }] of this.#byAccount)
      if (nowMs > untilMs + LOCKOUT_MEMORY_MS) this.#byAccount.delete(other);
    const last = this.#byAccount.get(account);
    if (last === undefined || nowMs >= last.untilMs) {
      const lengthMs = last === undefined ? FIRST_LOCKOUT_MS : Math.min(2 * last.lengthMs, LOCKOUT_MAX_MS);
      this.#byAccount.set(account, { user, lengthMs, untilMs: nowMs + lengthMs });
    } else if (last.user !== user) {
      last.user = undefined;
    }
  }

  covers({ user, account }: Sender): boolean {
    const lockout = this.#byAccount.get(account);
    return (
      lockout !== undefined && this.#clock.monotonicMs() < lockout.untilMs && (lockout.user ?? user) === user
    );
  }
}

// Tracks the logins on this node's NATS server, limits their number, and disconnects those that are no
// longer valid. NATS itself checks credentials only when a client connects.
//
// Invariants:
//   1. Every login is checked again CHECK_INTERVAL_MS after the previous round has ended. Without logins
//      nothing runs.
//   2. A login that no node has confirmed for UNCONFIRMED_MAX_MS is disconnected.
//   3. A login is forgotten only when the server no longer lists its connection.

import type { AuthCallout, ConnectionId } from '../../bus/logins/auth-callout.ts';
import { CHECKS_PER_REQUEST_MAX, type LoginCheck, type LoginVerdict } from '../../bus/logins/login-checks.ts';
import { messageOf } from '../../core/errors.ts';
import type { Clock, Timer } from '../../platform/clock.ts';
import type { Logger } from '../../platform/log.ts';
import { supervise } from '../../platform/supervise.ts';

const CHECK_INTERVAL_MS = 2_000;
const UNCONFIRMED_MAX_MS = 15_000;
/** For each server. A client that streams bodies has two connections. */
const CONNECTIONS_PER_ACCOUNT_MAX = 512;
const CONNECTIONS_MAX = 8_192;
/** For each connection: an inbox and the events of every bucket that a grant can name, with room to spare. */
const SUBSCRIPTIONS_MAX = 1_024;

export interface ConnectedLoginsParts {
  readonly server: Pick<AuthCallout, 'listConnections' | 'disconnect'>;
  readonly check: (logins: readonly LoginCheck[]) => Promise<readonly LoginVerdict[]>;
  readonly clock: Clock;
  readonly log: Logger;
}

interface Login {
  readonly connection: ConnectionId;
  readonly account: string;
  readonly check: LoginCheck;
  confirmedMs: number;
}

export class ConnectedLogins {
  readonly #parts: ConnectedLoginsParts;
  readonly #logins = new Map<string, Login>();
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(parts: ConnectedLoginsParts) {
    this.#parts = parts;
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
    this.#logins.set(keyOf(connection), { connection, account, check, confirmedMs });
    this.#schedule();
    return undefined;
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #schedule(): void {
    if (this.#isStopped || this.#logins.size === 0) return;
    const { clock, log } = this.#parts;
    this.#timer ??= clock.after(CHECK_INTERVAL_MS, () => {
      const round = this.#checkAll().finally(() => {
        this.#timer = undefined;
        this.#schedule();
      });
      supervise(round, log, 'checking the connected NATS logins');
    });
  }

  async #checkAll(): Promise<void> {
    const { clock, log } = this.#parts;
    const warn = (error: unknown): void => {
      if (!this.#isStopped)
        log.warn('could not check the connected NATS logins', { reason: messageOf(error) });
    };
    await this.#forgetClosed().catch(warn);
    try {
      await this.#confirm();
    } catch (error) {
      warn(error);
      for (const login of this.#logins.values())
        if (clock.monotonicMs() - login.confirmedMs >= UNCONFIRMED_MAX_MS)
          this.#disconnect(login, 'no node confirms that it is still valid');
    }
  }

  async #forgetClosed(): Promise<void> {
    const known = [...this.#logins.values()];
    const subscriptionsOf = await this.#parts.server.listConnections();
    for (const login of known) {
      const subscriptions = subscriptionsOf(login.connection);
      if (subscriptions === undefined) this.#logins.delete(keyOf(login.connection));
      else if (subscriptions > SUBSCRIPTIONS_MAX)
        this.#disconnect(login, `it has more than ${SUBSCRIPTIONS_MAX} subscriptions`);
    }
  }

  /** The longest unconfirmed go first, so that a round that fails halfway does not skip the same ones. */
  async #confirm(): Promise<void> {
    const waiting = [...this.#logins.values()].sort((a, b) => a.confirmedMs - b.confirmedMs);
    while (waiting.length > 0 && !this.#isStopped) {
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

  #disconnect({ connection, account, check }: Login, reason: string): void {
    if (this.#isStopped) return;
    this.#parts.log.info('disconnected a NATS login', { accessKeyId: check.user, account, reason });
    this.#parts.server.disconnect(connection);
  }
}

function keyOf({ server, cid }: ConnectionId): string {
  return `${server} ${cid}`;
}

// Finds the login that sends faster than a node reads, and reports it to the processes that run the NATS
// servers, which disconnect it (nats-server/logins/lockouts.ts).
//
// A server answers a ping after everything that it has queued for the connection. What arrives between a
// ping and its pong was therefore waiting at the same time. A client that awaits its replies never has more
// waiting than it has requests in flight, however fast it is.
//
// Other tenants' requests wait behind a backlog, so the node gets through it quickly: it refuses the requests
// of an account that has many waiting, and drops those of a reported login.

import type { Subscription } from '@nats-io/transport-node';
import type { Clock } from '../../../base/platform/clock.ts';
import type { BusConnection } from '../connection.ts';
import { parseObject, textOf } from '../rpc/envelope.ts';

const SUBJECT = 's3.logins.flood';
const VERSION = 1;
const MIB = 1024 * 1024;
/** For one account. The server closes a connection for which 64 MiB wait. */
const WAITING_BYTES_MAX = 16 * MIB;
/** Small messages cost a node more than their size suggests. */
const MESSAGE_BYTES_MIN = 1024;
/** The limit on the requests that one account has waiting at the same time. */
const SERVED_MESSAGES_MAX = 1024;
/** A node sends at most one ping for this much traffic. */
const PING_AFTER_BYTES = MIB / 8;
/** The backlog of a reported login has ended after a silence this long. It is shorter than a lockout. */
const SILENCE_MS = 2_000;

export interface Sender {
  /** The access key id. */
  readonly user: string;
  readonly account: string;
}

export interface Flood extends Sender {
  readonly reason: string;
}

export function reportFlood(connection: BusConnection, flood: Flood): void {
  connection.publish(SUBJECT, JSON.stringify({ v: VERSION, ...flood }));
}

export function onFloodReport(connection: BusConnection, listener: (flood: Flood) => void): Subscription {
  return connection.subscribe(SUBJECT, {
    onMessage: ({ data }) => {
      const { v, user, account, reason } = parseObject(textOf(data)) ?? {};
      if (v === VERSION && typeof user === 'string' && typeof account === 'string')
        listener({ user, account, reason: String(reason) });
    },
  });
}

/** Sums amounts by account, and attributes each sum to the access key that contributed most. */
export class SenderTotals {
  readonly #byUser = new Map<string, number>();
  readonly #byAccount = new Map<string, { top: Sender; bytes: number }>();

  /** Returns the sum of the sender's account. */
  add(sender: Sender, bytes: number): number {
    const own = (this.#byUser.get(sender.user) ?? 0) + bytes;
    const total = this.#byAccount.get(sender.account) ?? { top: sender, bytes: 0 };
    this.#byUser.set(sender.user, own);
    this.#byAccount.set(sender.account, total);
    if (own > (this.#byUser.get(total.top.user) ?? 0)) total.top = sender;
    total.bytes += bytes;
    return total.bytes;
  }

  /** The main sender of the account with the largest sum, unless that is below `bytesMin`. */
  largest(bytesMin: number): Sender | undefined {
    const [first] = [...this.#byAccount.values()].sort((a, b) => b.bytes - a.bytes);
    return first !== undefined && first.bytes >= bytesMin ? first.top : undefined;
  }
}

export type Treatment = 'serve' | 'refuse' | 'drop';

/** Measures the backlog of one connection of a node. */
export class BacklogMeter {
  readonly #ping: () => Promise<void>;
  readonly #report: (flood: Flood) => void;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** For each reported access key, when it was reported or last seen. */
  readonly #dropped = new Map<string, number>();
  readonly #messages = new Map<string, number>();
  #waiting = new SenderTotals();
  #bytesSincePong = 0;
  #isPinging = false;

  constructor(ping: () => Promise<void>, report: (flood: Flood) => void, clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
    this.#ping = ping;
    this.#report = report;
  }

  count(sender: Sender, messageBytes: number): Treatment {
    this.#measure(sender, Math.max(messageBytes, MESSAGE_BYTES_MIN));
    const seenMs = this.#dropped.get(sender.user);
    if (seenMs !== undefined && this.#clock.monotonicMs() - seenMs < SILENCE_MS) {
      this.#dropped.set(sender.user, this.#clock.monotonicMs());
      return 'drop';
    }
    return (this.#messages.get(sender.account) ?? 0) > SERVED_MESSAGES_MAX ? 'refuse' : 'serve';
  }

  dropBacklogOf({ user }: Sender): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [other, seenMs] of this.#dropped)
      if (nowMs - seenMs >= SILENCE_MS) this.#dropped.delete(other);
    this.#dropped.set(user, nowMs);
  }

  #measure(sender: Sender, bytes: number): void {
    this.#bytesSincePong += bytes;
    if (this.#bytesSincePong < PING_AFTER_BYTES) return;
    if (!this.#isPinging) this.#startPing();
    this.#messages.set(sender.account, (this.#messages.get(sender.account) ?? 0) + 1);
    if (this.#waiting.add(sender, bytes) <= WAITING_BYTES_MAX) return;
    const { user, account } = this.#waiting.largest(0) ?? sender;
    this.#waiting = new SenderTotals();
    const reason = `its account had more than ${WAITING_BYTES_MAX / MIB} MiB of messages waiting for one node`;
    this.#report({ user, account, reason });
  }

  #startPing(): void {
    this.#isPinging = true;
    this.#ping().then(
      () => {
        this.#isPinging = false;
        this.#bytesSincePong = 0;
        this.#messages.clear();
        this.#waiting = new SenderTotals();
      },
      // The sums are kept, because the server may have closed the connection for its backlog.
      () => {
        this.#isPinging = false;
        this.#messages.clear();
      },
    );
  }
}

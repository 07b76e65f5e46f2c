// Attributes the traffic of logins to their senders, and remembers which senders were reported for flooding
// (flood-reports.ts), so that a node drops what they have already sent.

import type { Clock } from '../../../base/platform/clock.ts';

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

/** What the queues of one node (login-queues.ts) know about senders. */
export class FloodGuard {
  readonly senderOf: (login: string) => Sender;
  readonly #publish: (flood: Flood) => void;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** For each reported access key, when it was reported and last seen. */
  readonly #dropped = new Map<string, { readonly reportedMs: number; seenMs: number }>();

  constructor(
    senderOf: (login: string) => Sender,
    publish: (flood: Flood) => void,
    clock: Pick<Clock, 'monotonicMs'>,
  ) {
    this.senderOf = senderOf;
    this.#publish = publish;
    this.#clock = clock;
  }

  report(flood: Flood): void {
    this.dropBacklogOf(flood);
    this.#publish(flood);
  }

  dropBacklogOf({ user }: Sender): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [other, { seenMs }] of this.#dropped)
      if (nowMs - seenMs >= SILENCE_MS) this.#dropped.delete(other);
    this.#dropped.set(user, { reportedMs: nowMs, seenMs: nowMs });
  }

  /** A report can be lost, so it is repeated for as long as the sender's messages arrive. */
  drops(sender: Sender): boolean {
    const dropped = this.#dropped.get(sender.user);
    if (dropped === undefined) return false;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - dropped.seenMs >= SILENCE_MS) return false;
    dropped.seenMs = nowMs;
    if (nowMs - dropped.reportedMs >= SILENCE_MS)
      this.report({ ...sender, reason: 'it kept sending after it was reported' });
    return true;
  }
}

// Elects the one node that delivers to webhooks, and runs its dispatch sessions while it holds the lease.
//
// The lease is separate from that of the event publisher, so a large backlog never delays the publisher. A
// cluster without webhooks sends no request for it.
//
// That node keeps an index of the backlog in memory, which takes 26 MiB for 100,000 events. After a failover,
// the next node reads the backlog in order, so a long one delays all webhooks by some seconds.
//
// No status makes the node give up an event, because receivers answer 400 or 401 to a wrong secret too. Old
// secrets sign until an operator removes them, because an expiry would cause the gap that rotation is meant
// to avoid.

import type { LeaderLease } from '../../cluster/election/leader-lease.ts';
import { untilTickMs } from '../../base/platform/clock.ts';
import { Task, warnOfFailure, type RetryingTaskName, type TaskOptions } from '../../base/platform/task.ts';
import { DispatchSession, type SessionParts } from './dispatch-session.ts';

/** The key of the lease in the KV bucket `s3_events`. */
export const DISPATCHER_LEASE = 'webhooks';
const IDLE_POLL_MS = 2_000;
const AFTER_FAILURE_MS = 1_000;
/** The backlog stream is the dispatcher's checkpoint, so its lease carries none. */
const NO_POSITION = { active: true, sequence: 0 } as const;

export interface DispatcherParts extends SessionParts {
  readonly lease: LeaderLease;
}

export class WebhookDispatcher {
  readonly #parts: DispatcherParts;
  readonly #stopping = new AbortController();
  #task: Task | undefined;
  #hasSeenWebhook = false;

  constructor(parts: DispatcherParts) {
    this.#parts = parts;
  }

  start(): void {
    const { signal } = this.#stopping;
    this.#task = this.#taskOf('holding the webhook lease', signal, (task) => this.#lead(task, signal));
    this.#task.start(this.#parts.logger);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#task?.stop();
  }

  async #lead(task: Task, signal: AbortSignal): Promise<number | undefined> {
    const { clock, lease, logger } = this.#parts;
    this.#hasSeenWebhook ||= !this.#isIdle();
    if (!this.#hasSeenWebhook) return untilTickMs(clock, IDLE_POLL_MS);
    if ((await task.whenChosen(lease.take(signal, () => this.#isIdle()))) === undefined) return undefined;
    const term = new AbortController();
    const renewing = lease
      .renew('webhook dispatcher', () => (this.#isIdle() ? undefined : NO_POSITION), { signal, logger })
      .finally(() => term.abort());
    const deliver = (): Promise<void> => new DispatchSession(this.#parts).run(term.signal);
    await this.#taskOf('delivering to webhooks', term.signal, deliver).run();
    await renewing;
    return undefined;
  }

  #isIdle(): boolean {
    return this.#parts.table.list().length === 0;
  }

  #taskOf(name: RetryingTaskName, signal: AbortSignal, step: TaskOptions['step']): Task {
    const { clock, logger } = this.#parts;
    const onFailure = warnOfFailure(logger, 'delivering to webhooks was interrupted');
    return new Task({ name, clock, signal, step, intervalMs: AFTER_FAILURE_MS, onFailure });
  }
}

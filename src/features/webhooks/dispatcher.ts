// Elects the one node that delivers to webhooks, and runs its dispatch sessions while it holds the lease.
//
// The lease is separate from that of the event publisher, so a large backlog never delays the publisher. A
// cluster without webhooks sends no request for it.

import { messageOf } from '../../base/core/errors.ts';
import { LEASE_RENEW_MS, type LeaderLease } from '../events/leader-lease.ts';
import { untilTickMs } from '../../base/platform/clock.ts';
import { Task, type TaskOptions } from '../../base/platform/task.ts';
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
    const { clock, lease } = this.#parts;
    this.#hasSeenWebhook ||= !this.#isIdle();
    if (!this.#hasSeenWebhook) return untilTickMs(clock, IDLE_POLL_MS);
    if ((await task.whenChosen(lease.take(signal, () => this.#isIdle()))) === undefined) return undefined;
    const term = new AbortController();
    const renewing = this.#renew(signal).finally(() => term.abort());
    const deliver = (): Promise<void> => new DispatchSession(this.#parts).run(term.signal);
    await this.#taskOf('delivering to webhooks', term.signal, deliver).run();
    await renewing;
    return undefined;
  }

  #isIdle(): boolean {
    return this.#parts.table.list().length === 0;
  }

  /** Resolves when the lease is lost or no longer needed. */
  async #renew(signal: AbortSignal): Promise<void> {
    const { clock, lease, logger } = this.#parts;
    for (;;) {
      await clock.sleep(LEASE_RENEW_MS, signal);
      if (signal.aborted || this.#isIdle()) return;
      try {
        if (!(await lease.hold(NO_POSITION))) return;
      } catch (error) {
        logger.warn('the lease of the webhook dispatcher was not renewed', { reason: messageOf(error) });
      }
    }
  }

  #taskOf(name: string, signal: AbortSignal, step: TaskOptions['step']): Task {
    const { clock, logger } = this.#parts;
    const onFailure = (reason: string, isStopping: boolean): void => {
      if (!isStopping) logger.warn('delivering to webhooks was interrupted', { reason });
    };
    return new Task({ name, clock, signal, step, intervalMs: AFTER_FAILURE_MS, onFailure });
  }
}

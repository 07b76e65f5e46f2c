// Elects the one node that delivers to webhooks, and runs its dispatch sessions while it holds the lease.
//
// The lease is separate from that of the event publisher, so a large backlog never delays the publisher. A
// cluster without webhooks sends no request for it.

import { messageOf } from '../../base/core/errors.ts';
import { LEASE_RENEW_MS, type LeaderLease } from '../events/leader-lease.ts';
import { untilTickMs } from '../../base/platform/clock.ts';
import { supervise } from '../../base/platform/task.ts';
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
  #running: Promise<void> = Promise.resolve();

  constructor(parts: DispatcherParts) {
    this.#parts = parts;
  }

  start(): void {
    this.#running = this.#run(this.#stopping.signal);
    supervise(this.#running, this.#parts.logger, 'delivering to webhooks');
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { clock, lease } = this.#parts;
    while (!signal.aborted && this.#isIdle()) await clock.sleep(untilTickMs(clock, IDLE_POLL_MS), signal);
    await this.#repeat(signal, async () => {
      if ((await lease.take(signal, () => this.#isIdle())) === undefined) return;
      const term = new AbortController();
      const renewing = this.#renew(signal).finally(() => term.abort());
      await this.#repeat(term.signal, () => new DispatchSession(this.#parts).run(term.signal));
      await renewing;
    });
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

  async #repeat(signal: AbortSignal, work: () => Promise<void>): Promise<void> {
    const { clock, logger } = this.#parts;
    const interrupted = (error: unknown): void => {
      if (!signal.aborted)
        logger.warn('delivering to webhooks was interrupted', { reason: messageOf(error) });
    };
    while (!signal.aborted) {
      await work().catch(interrupted);
      await clock.sleep(AFTER_FAILURE_MS, signal);
    }
  }
}

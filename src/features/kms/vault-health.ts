// Tracks whether this node can use Vault, from periodic checks of the server and of the login, and from the
// outcome of real requests.

import { messageOf } from '../../base/core/errors.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { GaugeMetric } from '../../base/platform/metrics.ts';
import { Task } from '../../base/platform/task.ts';
import type { VaultServer } from './vault-server.ts';

const CHECK_INTERVAL_MS = 15_000;
/** Vault writes each check of the login to its audit log. */
const ACCESS_INTERVAL_MS = 60_000;
/** A failed request counts for this long unless another one succeeds. */
const FAILURE_EXPIRY_MS = 5 * 60_000;

export interface VaultHealthParts extends Pick<Runtime, 'clock' | 'logger' | 'metrics'> {
  readonly server: Pick<VaultServer, 'checkHealth'>;
  /** Tries the login, and reports to `recordSuccess` or `recordFailure` if it makes a request for a key. */
  readonly tryAccess: (isFailing: boolean) => Promise<void>;
}

export class VaultHealth {
  readonly #parts: VaultHealthParts;
  readonly #stopping = new AbortController();
  readonly #gauge: GaugeMetric;
  #hasObserved = false;
  #accessTriedMs = -Infinity;
  #checkProblem: string | undefined;
  #failure: { readonly reason: string; readonly untilMs: number } | undefined;
  #logged: string | undefined;

  constructor(parts: VaultHealthParts) {
    this.#parts = parts;
    this.#gauge = parts.metrics.gauge(
      'predastore_vault_up',
      '1 if this node last found Vault reachable and unsealed, and its login valid',
    );
  }

  /** Why Vault cannot be used; undefined if it could when this node last looked. */
  get problem(): string | undefined {
    if (!this.#hasObserved) return 'it has not been checked yet';
    return this.#checkProblem ?? this.#recentFailure();
  }

  start(): void {
    const { clock, logger } = this.#parts;
    const schedule = { clock, signal: this.#stopping.signal, intervalMs: CHECK_INTERVAL_MS };
    new Task({ ...schedule, name: 'checking Vault', step: (task) => this.#check(task) }).start(logger);
  }

  stop(): void {
    this.#stopping.abort();
  }

  recordSuccess(): void {
    this.#checkProblem = this.#failure = undefined;
    this.#publish();
  }

  recordFailure(error: unknown): void {
    this.#failure = {
      reason: messageOf(error),
      untilMs: this.#parts.clock.monotonicMs() + FAILURE_EXPIRY_MS,
    };
    this.#publish();
  }

  #recentFailure(): string | undefined {
    const { reason, untilMs = -Infinity } = this.#failure ?? {};
    return this.#parts.clock.monotonicMs() < untilMs ? reason : undefined;
  }

  async #check(task: Task): Promise<void> {
    const problem = await this.#parts.server.checkHealth();
    const hasReturned = problem === undefined && this.#checkProblem !== undefined;
    // The outage that made requests fail is over.
    if (hasReturned) this.#failure = undefined;
    this.#checkProblem = problem;
    if (problem === undefined) await this.#tryAccessIfDue(hasReturned);
    this.#publish();
    if (this.problem !== undefined) task.noteFailure(this.problem);
  }

  async #tryAccessIfDue(hasReturned: boolean): Promise<void> {
    const nowMs = this.#parts.clock.monotonicMs();
    const isFailing = this.#recentFailure() !== undefined;
    if (!isFailing && !hasReturned && nowMs - this.#accessTriedMs < ACCESS_INTERVAL_MS) return;
    this.#accessTriedMs = nowMs;
    await this.#parts.tryAccess(isFailing);
  }

  #publish(): void {
    this.#hasObserved = true;
    const { problem } = this;
    this.#gauge.set(Number(problem === undefined));
    if (problem === this.#logged) return;
    this.#logged = problem;
    if (problem === undefined) this.#parts.logger.info('Vault is available again');
    else this.#parts.logger.warn('Vault is unavailable', { reason: problem });
  }
}

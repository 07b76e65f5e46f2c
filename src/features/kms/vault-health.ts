// Tracks whether this node can use Vault, from a periodic health check and from the outcome of real requests.

import { messageOf } from '../../base/core/errors.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { GaugeMetric } from '../../base/platform/metrics.ts';
import { Task } from '../../base/platform/task.ts';
import type { VaultServer } from './vault-server.ts';

const CHECK_INTERVAL_MS = 15_000;
/** A failed request counts for this long unless another one succeeds. */
const FAILURE_EXPIRY_MS = 5 * 60_000;

export interface VaultHealthParts extends Pick<Runtime, 'clock' | 'logger' | 'metrics'> {
  readonly server: Pick<VaultServer, 'checkHealth'>;
}

export class VaultHealth {
  readonly #parts: VaultHealthParts;
  readonly #stopping = new AbortController();
  readonly #gauge: GaugeMetric;
  #hasObserved = false;
  #checkProblem: string | undefined;
  #failure: { readonly reason: string; readonly untilMs: number } | undefined;
  #logged: string | undefined;

  constructor(parts: VaultHealthParts) {
    this.#parts = parts;
    this.#gauge = parts.metrics.gauge(
      'predastore_vault_up',
      '1 if this node last found Vault reachable and unsealed',
    );
  }

  /** Why Vault cannot be used; undefined if it could when this node last looked. */
  get problem(): string | undefined {
    if (!this.#hasObserved) return 'it has not been checked yet';
    const isRecent = this.#failure !== undefined && this.#parts.clock.monotonicMs() < this.#failure.untilMs;
    return this.#checkProblem ?? (isRecent ? this.#failure?.reason : undefined);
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

  async #check(task: Task): Promise<void> {
    const problem = await this.#parts.server.checkHealth();
    if (problem !== undefined) task.noteFailure(problem);
    // The outage that made requests fail is over.
    else if (this.#checkProblem !== undefined) this.#failure = undefined;
    this.#checkProblem = problem;
    this.#publish();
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

// Elects the one node of the cluster that replicates, through a lease.
//
//   1. The records say what is pending. Nothing else has to survive a failover, so a new leader begins with a
//      scan.
//   2. A version counts as replicated only when the destination has confirmed it. After any interruption it
//      is sent again under the same version id.
//   3. The lease holds the last completed request for a verification, so the next leader repeats an
//      unfinished one.

import { LEASE_RENEW_MS, type LeaderLease } from '../../cluster/election/leader-lease.ts';
import { untilTickMs } from '../../base/platform/clock.ts';
import { AT_ONCE, DONE, Task } from '../../base/platform/task.ts';
import { LeaderTerm, type LeaderTermParts } from './leader-term.ts';
import type { StatusReport } from './status/status-report.ts';

const AFTER_FAILURE_MS = 1_000;
const SITES_POLL_MS = 1_000;

export interface ReplicatorParts extends LeaderTermParts {
  readonly lease: Pick<LeaderLease, 'take' | 'hold'>;
  readonly report: StatusReport;
}

export class Replicator {
  readonly #parts: ReplicatorParts;
  readonly #stopping = new AbortController();
  #term: LeaderTerm | undefined;
  #hasRules = false;
  #task: Task | undefined;

  constructor(parts: ReplicatorParts) {
    this.#parts = parts;
  }

  /** Present while this node is the leader. */
  get term(): LeaderTerm | undefined {
    return this.#term?.signal.aborted === false ? this.#term : undefined;
  }

  start(): void {
    this.#findRules();
    const { clock, logger } = this.#parts;
    this.#task = new Task({
      name: 'replication',
      clock,
      signal: this.#stopping.signal,
      step: (task) => this.#step(task),
      retryMs: AFTER_FAILURE_MS,
      onFailure: (reason) => logger.warn('replication was interrupted', { reason }),
    }).start(logger);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#term?.abort();
    await this.#task?.stop();
  }

  /** Rules whose sites were all removed still need a leader, who counts their versions as excluded. */
  #findRules(): void {
    const { buckets, clock, logger } = this.#parts;
    new Task({
      name: 'reading the replication rules',
      clock,
      signal: this.#stopping.signal,
      step: async () => {
        const all = await buckets.list();
        this.#hasRules = all.some(({ record }) => record.settings?.replication !== undefined);
        return DONE;
      },
      retryMs: LEASE_RENEW_MS,
      onFailure: (reason) => logger.debug('the replication rules cannot be read yet', { reason }),
    }).start(logger);
  }

  async #step(task: Task): Promise<number> {
    const { clock, lease, sites, report } = this.#parts;
    const current = await sites.refresh();
    // A cluster that does not replicate holds no lease.
    if (current.length === 0 && !this.#hasRules) return untilTickMs(clock, SITES_POLL_MS);
    report.follow(current);
    const position = await task.whenChosen(lease.take(this.#stopping.signal));
    if (position !== undefined) await this.#lead(position.sequence);
    return AT_ONCE;
  }

  async #lead(verifiedRequest: number): Promise<void> {
    const { lease, report, clock } = this.#parts;
    await report.restore();
    if (this.#stopping.signal.aborted) return;
    const term = new LeaderTerm(this.#parts, verifiedRequest);
    this.#term = term;
    try {
      while (!term.signal.aborted && (await lease.hold({ active: true, sequence: term.verifiedRequest }))) {
        await term.refresh();
        await report.publish(term);
        await clock.sleep(LEASE_RENEW_MS, term.signal);
      }
    } finally {
      report.follow();
      await term.close();
    }
  }
}

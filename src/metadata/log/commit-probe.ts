// Finds out whether the metadata stream stores what this node sends, also while no client writes.
//
// A stream that has stopped after a write error still answers queries, so only an append shows that it works.
// The probe appends a barrier message if the stream has been idle, or if a commit of this node has failed.
// The replicas store that message too, which gives replica-watch.ts something to observe.
//
// Invariants:
//   1. A problem is reported only after FAILURES_MAX operations in a row have run into their deadline, which
//      takes longer than an election. Any acknowledged commit or probe ends it.
//   2. A stream that is merely full has no problem, because a barrier needs no space (metadata-log.ts).

import { messageOf } from '../../base/core/errors.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { Task } from '../../base/platform/task.ts';
import type { MetadataLog } from './metadata-log.ts';
import type { StreamTrust } from './stream-trust.ts';
import type { ViewFeed } from './view-feed.ts';

const LOOK_INTERVAL_MS = 1_000;
/** Every message restarts this time on all nodes, so an idle cluster of any size stores few probes. */
const IDLE_MS = 15_000;
const IDLE_JITTER_MS = 5_000;
const FAILURES_MAX = 2;

export interface CommitProbeParts extends Pick<Runtime, 'clock' | 'logger' | 'random'> {
  readonly log: Pick<MetadataLog, 'probe' | 'committedTo' | 'failedCommits'>;
  readonly feed: Pick<ViewFeed, 'position'>;
  readonly trust: Pick<StreamTrust, 'fenced'>;
}

export class CommitProbe {
  readonly #parts: CommitProbeParts;
  #seen: { readonly position: number; readonly committedTo: number; readonly failedCommits: number };
  #dueMs = 0;
  #failures = 0;
  #reason = '';

  constructor(parts: CommitProbeParts) {
    this.#parts = parts;
    this.#seen = { position: parts.feed.position, committedTo: 0, failedCommits: 0 };
    this.#postpone();
  }

  /** Why the commits of this node fail; undefined if the stream stores them. */
  get problem(): string | undefined {
    const hasCommitted = this.#parts.log.committedTo > this.#seen.committedTo;
    return this.#failures >= FAILURES_MAX && !hasCommitted ? this.#reason : undefined;
  }

  /** Probes until `signal` fires. */
  run(signal: AbortSignal): Promise<void> {
    return new Task({
      name: 'probing metadata commits',
      clock: this.#parts.clock,
      signal,
      everyMs: LOOK_INTERVAL_MS,
      sharedTickMs: LOOK_INTERVAL_MS,
      step: (task) => this.#look(task, signal),
    }).run();
  }

  async #look(task: Task, signal: AbortSignal): Promise<void> {
    const { log, trust, clock, logger } = this.#parts;
    this.#observe();
    if (trust.fenced || (this.#failures === 0 && clock.monotonicMs() < this.#dueMs)) return;
    try {
      await log.probe();
      this.#succeed();
    } catch (error) {
      if (signal.aborted) return;
      this.#reason = messageOf(error);
      this.#failures += 1;
      task.noteFailure(this.#reason);
      if (this.#failures === FAILURES_MAX)
        logger.error('metadata commits fail: this node is not ready', { reason: this.#reason });
    }
  }

  #observe(): void {
    const { log, feed } = this.#parts;
    const before = this.#seen;
    this.#seen = { position: feed.position, committedTo: log.committedTo, failedCommits: log.failedCommits };
    if (feed.position !== before.position) this.#postpone();
    if (log.committedTo > before.committedTo) this.#succeed();
    // Concurrent commits fail together, so they count once.
    else if (log.failedCommits > before.failedCommits) this.#failures = Math.max(this.#failures, 1);
  }

  #succeed(): void {
    if (this.#failures >= FAILURES_MAX) this.#parts.logger.info('metadata commits succeed again');
    this.#failures = 0;
    this.#postpone();
  }

  #postpone(): void {
    const { clock, random } = this.#parts;
    this.#dueMs = clock.monotonicMs() + IDLE_MS + random.fraction() * IDLE_JITTER_MS;
  }
}

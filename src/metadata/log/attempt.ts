// Retries one operation on the metadata stream with backoff until its deadline (METADATA_RETRY_TIMEOUT_MS).

import type { AppendOutcome } from '../../net/bus/jetstream/stream-client.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { METADATA_RETRY_TIMEOUT_MS, METADATA_REQUEST_TIMEOUT_MS } from '../../base/core/limits.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { backoffMs } from '../../base/platform/random.ts';
import type { MetadataCapacity } from './metadata-capacity.ts';

const RETRY_BASE_MS = 20;
/** A leader election takes most of the time until the deadline, and a longer backoff would miss its end. */
const RETRY_MAX_MS = 250;

interface AttemptOptions extends Pick<Runtime, 'clock' | 'logger' | 'random'> {
  readonly room: Pick<MetadataCapacity, 'refused'>;
  readonly operation: string;
  /** The time after which a try counts as lost. Default: METADATA_REQUEST_TIMEOUT_MS. */
  readonly lostAfterMs?: (() => number) | undefined;
  readonly retry: () => void;
  readonly closing: AbortSignal;
}

export class Attempt {
  readonly #options: AttemptOptions;
  readonly #deadlineMs: number;
  readonly #wallDeadlineMs: number;
  /** Whether an attempt went unanswered, so that it may still be stored. */
  isUnsure = false;
  #tries = 0;

  /** `startMs` is on the monotonic clock. */
  constructor(options: AttemptOptions, startMs = options.clock.monotonicMs()) {
    this.#options = options;
    this.#deadlineMs = startMs + METADATA_RETRY_TIMEOUT_MS;
    this.#wallDeadlineMs = options.clock.nowMs() + METADATA_RETRY_TIMEOUT_MS;
  }

  /** How long the next try may take. */
  timeoutMs(): number {
    const { clock, lostAfterMs = () => METADATA_REQUEST_TIMEOUT_MS } = this.#options;
    const leftMs = this.#deadlineMs - clock.monotonicMs();
    // Both clocks count: after a suspend the stream has forgotten the message id, and would store a retry
    // twice.
    return Math.min(lostAfterMs(), leftMs, this.#wallDeadlineMs - clock.nowMs());
  }

  /**
   * Backs off after a failed commit. If the stream is full, only deletions and possibly stored commits are
   * retried.
   */
  async commitAgain(
    { kind, reason }: Exclude<AppendOutcome, { readonly kind: 'stored' | 'conflict' }>,
    commits: readonly { readonly record: Uint8Array | undefined }[],
  ): Promise<void> {
    if (kind === 'full') {
      this.#options.room.refused(reason);
      if (!this.isUnsure && commits.every(({ record }) => record !== undefined))
        throw new PredastoreError('metadata-full', `there is no room for more metadata: ${reason}`);
    } else this.isUnsure = true;
    await this.again(reason);
  }

  /** Waits a little before the next try; throws once the deadline has passed. */
  async again(reason: string): Promise<void> {
    const { clock, random, logger, operation, retry, closing } = this.#options;
    retry();
    await clock.sleep(backoffMs(random, this.#tries, RETRY_BASE_MS, RETRY_MAX_MS), closing);
    this.#tries += 1;
    if (closing.aborted)
      throw new PredastoreError('store-closed', `metadata ${operation}: the node is closing`);
    if (this.timeoutMs() > 0) return;
    logger.error('metadata is unavailable', { operation, tries: this.#tries, reason });
    throw new PredastoreError('metadata-unavailable', `metadata ${operation} timed out: ${reason}`);
  }
}

// Compares the digest of this node's view with those of the other members at the same stream position.
//
// Checksums show that a view holds what its node wrote. Only a comparison shows that the node wrote the right
// thing: it may have missed messages, or followed another history of the stream.
//
// Invariants:
//   1. A view that differs from a majority is marked as diverged. It stops serving, and the healer replaces
//      it.
//   2. A view is handed to another node only if it was compared since it was opened, and no other digest had
//      as many votes.

import { count, fields } from '../../contracts/stored-fields.ts';
import { messageOf, PredastoreError } from '../../base/core/errors.ts';
import type { CounterMetric, Metrics } from '../../base/platform/metrics.ts';
import { Task } from '../../base/platform/task.ts';
import { Barrier } from '../log/barrier.ts';
import type { MetadataLog } from '../log/metadata-log.ts';
import { ViewPoll, type PollParts } from './view-poll.ts';

const INTERVAL_MS = 30_000;
/** Without a quorum the comparison is repeated sooner, because the other nodes may just be starting. */
const FIRST_RETRY_MS = 1_000;
/** A busy node may be too late for one comparison. */
const CONFIRMATIONS_MAX = 3;

/**
 * `agreed`: a majority has this digest. `leading`: no digest has a majority, but this one has the most votes.
 * `contested`: another digest has at least as many.
 */
type Standing = 'agreed' | 'leading' | 'contested';

export interface ComparisonParts extends PollParts {
  readonly log: Pick<MetadataLog, 'extent'>;
  readonly metrics: Metrics;
}

export class ViewComparison {
  readonly #parts: ComparisonParts;
  readonly #poll: ViewPoll<object, number>;
  readonly #rounds = new Barrier<number | undefined>(() => this.#compare());
  readonly #outcomes: CounterMetric;
  #last: { readonly generation: number; readonly position: number; readonly standing: Standing } | undefined;

  constructor(parts: ComparisonParts) {
    this.#parts = parts;
    this.#poll = new ViewPoll(parts, {
      subject: 's3.digest',
      question: fields({}, {}),
      answer: count,
      answerOf: (_question, position) => parts.view.digestAt(position),
    });
    this.#outcomes = parts.metrics.counter(
      'predastore_metadata_view_comparisons_total',
      'Comparisons of the local metadata view with the views of the other nodes',
      ['outcome'],
    );
  }

  /**
   * Compares now. Returns a position at which a majority has equal views on disk, or undefined if there is no
   * majority.
   */
  compare(): Promise<number | undefined> {
    return this.#rounds.pass();
  }

  /** Compares now. Throws `metadata-unavailable` unless a majority of the members has this node's digest. */
  async confirmOwnView(): Promise<void> {
    const { view, self } = this.#parts;
    // The only member has no peer to replace a corrupt row from. It must stay able to delete that record.
    if (view.corruption !== undefined && view.decoded.nodes().every(({ id }) => id === self)) {
      view.throwIfUnusable();
      return;
    }
    for (let tries = 0; tries < CONFIRMATIONS_MAX; tries += 1) {
      const position = (await this.compare()) ?? Infinity;
      if (this.standing === 'agreed' && (this.#last?.position ?? 0) >= position) return;
    }
    throw new PredastoreError(
      'metadata-unavailable',
      "a majority of the nodes must be up and confirm this node's metadata view",
    );
  }

  /** Whether this node may hand its view to another one. */
  async allowsTransfer(): Promise<boolean> {
    const { view } = this.#parts;
    const isSound = (): boolean => view.fence === '' && view.damage === undefined;
    const isConfirmed = (): boolean => this.standing === 'agreed' || this.standing === 'leading';
    if (isSound() && !isConfirmed()) await this.compare();
    return isSound() && isConfirmed();
  }

  /** Compares periodically until `signal` fires. */
  run(signal: AbortSignal): Promise<void> {
    const { view, clock } = this.#parts;
    let pauseMs = FIRST_RETRY_MS;
    const step = async (task: Task): Promise<number> => {
      if (view.fence === '') await this.compareQuietly(task);
      pauseMs = this.standing === 'agreed' ? INTERVAL_MS : Math.min(INTERVAL_MS, 2 * pauseMs);
      return pauseMs;
    };
    return new Task({
      name: 'comparing the metadata views',
      clock,
      signal,
      firstAfterMs: pauseMs,
      step,
    }).run();
  }

  /** For callers that go on without a result. */
  async compareQuietly(task?: Task): Promise<void> {
    try {
      await this.compare();
    } catch (error) {
      task?.noteFailure(messageOf(error));
      this.#parts.logger.debug('Could not compare the metadata views', { reason: messageOf(error) });
    }
  }

  close(): void {
    this.#poll.close();
  }

  get standing(): Standing | undefined {
    return this.#last?.generation === this.#parts.view.generation ? this.#last.standing : undefined;
  }

  async #compare(): Promise<number | undefined> {
    const { view, log, logger } = this.#parts;
    const { generation } = view;
    const position = await log.extent();
    const { own, answers, quorum } = await this.#poll.ask(
      position,
      {},
      (digests, needed) => mostVotes(digests) >= needed,
    );
    const hasQuorum = mostVotes(answers) >= quorum;
    if (own !== undefined && generation === view.generation) {
      const votes = answers.filter((digest) => digest === own).length;
      const rivalVotes = mostVotes(answers.filter((digest) => digest !== own));
      const standing = standingOf(votes, rivalVotes, quorum);
      const fields = { position, votes, rivalVotes, quorum };
      if (rivalVotes >= quorum) {
        logger.error('The metadata view differs from that of the majority. This node stops serving.', fields);
        await view.markDiverged(`It differs from the majority of the nodes at revision ${position}`);
      } else if (standing === 'contested' && this.standing !== standing) {
        logger.error('The metadata views differ, and none has a majority (docs/guide/recovery.md).', fields);
      }
      this.#last = { generation, position, standing };
      this.#outcomes.add(1, { outcome: rivalVotes >= quorum ? 'diverged' : standing });
    }
    return hasQuorum ? position : undefined;
  }
}

function standingOf(votes: number, rivalVotes: number, quorum: number): Standing {
  if (votes >= quorum) return 'agreed';
  return rivalVotes === 0 || votes > rivalVotes ? 'leading' : 'contested';
}

/** The number of votes for the most frequent digest. */
function mostVotes(digests: readonly number[]): number {
  const votes = new Map<number, number>();
  for (const digest of digests) votes.set(digest, (votes.get(digest) ?? 0) + 1);
  return Math.max(0, ...votes.values());
}

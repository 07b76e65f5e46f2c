// Queries the extent of the metadata stream, that is, its last sequence. A linearizable read waits until the
// local view has reached the extent.
//
// Invariants:
//   1. An answer counts only if a quorum follows the answering leader at that moment
//      (bus/jetstream/leader-proof.ts), and if it is not behind the local view. Without that proof the node
//      appends a barrier message instead, unless `believesLeader` is set.
//   2. An answer that was given while the leader's Raft log did not grow stays valid until that log grows.
//      Until then, only the quorum is queried.

import type { Leadership, LeaderProof } from '../../net/bus/jetstream/leader-proof.ts';
import type { ExtentOutcome, StreamClient } from '../../net/bus/jetstream/stream-client.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { CounterMetric } from '../../base/platform/metrics.ts';
import type { Attempt } from './attempt.ts';
import { Barrier } from './barrier.ts';
import type { StreamTrust } from './stream-trust.ts';

/**
 * From this many waiters on, a query is delayed so that more can share it. It costs as much CPU as a small
 * read.
 */
const CROWD = 4;
const GATHER_MS = 1;
/**
 * If even the fastest answer takes this long, the cause is network latency and not load, so queries may
 * overlap.
 */
const FAR_MS = 4;
const QUESTIONS_AT_ONCE = 4;
/** The minimum latency is multiplied by this with each answer, so that it adapts when routes change. */
const FORGETTING = 1.001;

export interface ExtentOptions extends Pick<Runtime, 'clock' | 'metrics'> {
  readonly client: Pick<StreamClient, 'extent'>;
  readonly trust: Pick<StreamTrust, 'applied' | 'pictures'>;
  /** Proves which server leads the stream; absent if that cannot be queried. */
  readonly leadership?: Pick<LeaderProof, 'ask'> | undefined;
  /**
   * Without `leadership`, accepts the leader's answer unproven: there is one server, or the operator chose
   * this.
   */
  readonly believesLeader?: boolean;
}

/** Supplied by MetadataLog: its retries, its check for a closed or fenced node, and its barrier message. */
export interface ExtentRetryHooks {
  readonly begin: () => Attempt;
  readonly refuse: () => void;
  /** Appends a barrier message. It replaces the query if the leader's answer cannot be proven. */
  readonly mark: () => Promise<number>;
}

type Extent = Extract<ExtentOutcome, { readonly kind: 'extent' }>;

export class StreamExtent {
  readonly #options: ExtentOptions;
  readonly #tries: ExtentRetryHooks;
  readonly #barrier: Barrier;
  readonly #contradictions: CounterMetric;
  #quickestMs: number | undefined;
  #underWay = 0;
  /** The stream's leader at the last query. */
  #led: (Partial<Leadership> & { readonly group: string }) | undefined;
  /** The last sequence that the stream reported between two proofs in which the leader's log did not grow. */
  #still: (Leadership & { readonly group: string; readonly lastSequence: number }) | undefined;

  constructor(options: ExtentOptions, tries: ExtentRetryHooks) {
    const { clock, leadership, believesLeader } = options;
    this.#options = options;
    this.#tries = tries;
    this.#barrier = new Barrier(
      () => (leadership !== undefined || believesLeader === true ? this.#askTimed() : tries.mark()),
      (waiting) => (waiting < CROWD ? undefined : clock.sleep(GATHER_MS)),
      () => this.#headStart(),
    );
    this.#contradictions = options.metrics.counter(
      'predastore_metadata_contradictions_total',
      'Answers of the stream leader that were older than the local view',
    );
  }

  /**
   * Resolves with a sequence that covers every commit acknowledged on any node before the call. Concurrent
   * callers share one query.
   */
  ask(): Promise<number> {
    return this.#barrier.pass();
  }

  /** Resolves when the next query may start although others are in flight. */
  #headStart(): Promise<void> | undefined {
    const quickestMs = this.#quickestMs ?? 0;
    if (quickestMs < FAR_MS || this.#underWay > QUESTIONS_AT_ONCE) return undefined;
    return this.#options.clock.sleep(Math.round(quickestMs / QUESTIONS_AT_ONCE));
  }

  async #askTimed(): Promise<number> {
    const { clock } = this.#options;
    const askedMs = clock.monotonicMs();
    this.#underWay += 1;
    try {
      const extent = await this.#ask();
      this.#quickestMs = Math.min(clock.monotonicMs() - askedMs, FORGETTING * (this.#quickestMs ?? Infinity));
      return extent;
    } finally {
      this.#underWay -= 1;
    }
  }

  async #ask(): Promise<number> {
    const attempt = this.#tries.begin();
    const still = await this.#askStill();
    if (still !== undefined) return still;
    for (let rounds = 1; ; rounds += 1) {
      this.#tries.refuse();
      const answer = await this.#askLeader(attempt.timeoutMs());
      if (typeof answer === 'number') return answer;
      // The first query, and the first one after an election, only identify the leader.
      if (answer.isFinal || rounds > 2) await attempt.again(answer.reason);
    }
  }

  /** Resolves with the stream's last sequence, or with the reason why it is unknown. */
  async #askLeader(
    timeoutMs: number,
  ): Promise<number | { readonly reason: string; readonly isFinal: boolean }> {
    const { client, trust, leadership } = this.#options;
    const appliedBefore = trust.applied;
    const before = this.#led;
    const [extent, now] = await Promise.all([
      client.extent(timeoutMs),
      before && leadership?.ask(before.group),
    ]);
    if (extent.kind === 'unanswered') return { reason: extent.reason, isFinal: true };
    this.#led = { group: extent.group, ...now };
    // The server that answers led in this term before it was asked, and a quorum is in no later one.
    const isProven = leadership === undefined || (isSameTerm(before, now) && now.leader === extent.leader);
    if (!isProven)
      return { reason: 'no quorum follows the leader that answers for the metadata stream', isFinal: false };
    if (trust.pictures(extent.created) && extent.lastSequence >= appliedBefore) {
      this.#still = stillOf(extent, before, now);
      return extent.lastSequence;
    }
    this.#contradictions.add(1);
    return { reason: 'the leader of the metadata stream is behind the view of this node', isFinal: true };
  }

  /** Resolves with the cached last sequence, or with undefined if the log may have grown since. */
  async #askStill(): Promise<number | undefined> {
    const { trust, leadership } = this.#options;
    const still = this.#still;
    if (still === undefined || trust.applied > still.lastSequence) return undefined;
    this.#tries.refuse();
    const now = await leadership?.ask(still.group);
    this.#led = { group: still.group, ...now };
    if (isSameLog(still, now)) return still.lastSequence;
    this.#still = undefined;
    return undefined;
  }
}

function isSameTerm(before: Partial<Leadership> | undefined, now: Leadership | undefined): now is Leadership {
  return now !== undefined && before?.leader === now.leader && before.term === now.term;
}

/** A leader's log only grows, so an equal end means that nothing was appended in between. */
function isSameLog(before: Partial<Leadership> | undefined, now: Leadership | undefined): now is Leadership {
  return isSameTerm(before, now) && before?.logEnd === now.logEnd;
}

/** The answer can be reused only if the leader had applied its whole log before the query. */
function stillOf(
  { group, lastSequence }: Extent,
  before: Partial<Leadership> | undefined,
  now: Leadership | undefined,
): (Leadership & { readonly group: string; readonly lastSequence: number }) | undefined {
  return before?.isApplied === true && isSameLog(before, now) ? { group, lastSequence, ...now } : undefined;
}

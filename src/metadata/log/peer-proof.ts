// Proves that the view has everything that any node has disclosed, by asking all other members for their
// highest sequence (disclosures.ts). That costs far less than the leader proof of stream-extent.ts.
//
// Invariants:
//   P1. A round counts only if every member has answered for the same stream, the view has reached all the
//       answers, and the members are still the same. Otherwise the leader is asked.
//   P2. The leader is also asked periodically while reads arrive. Without a recent answer from it there are
//       no rounds, so a node still notices a lost quorum and a replaced stream.
//   P3. After a round that failed or was late there are none for a while, and none until its requests have
//       ended. A silent member therefore delays one round, and not every read.
//   P4. The published answer is the one that `answer` would give. It is replaced synchronously with whatever
//       it depends on, so it stays right however long the JavaScript thread is blocked.
//
// A question is UTF-8: the creation time of the stream, a space, and the `startedAt` of the member. Only that
// process answers, because a connection may still lead to an earlier one. An answer is a sequence (u64).

import { lagFree, type TimeoutClock } from '../../base/platform/clock.ts';
import { messageOf, PredastoreError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { CounterMetric } from '../../base/platform/metrics.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { settled, supervise } from '../../base/platform/task.ts';
import type { View } from '../view/view.ts';
import { Barrier } from './barrier.ts';
import { UNAIDED_MS, type Disclosures, type Roster } from './disclosures.ts';
import type { ViewFeed } from './view-feed.ts';

/**
 * A round counts only if a leader proof that began less than this long ago has passed. It outlasts two
 * batches on a slow disk, during each of which the leader does not answer. The rest allows for clock drift.
 */
const LEADER_PROOF_AGE_MS_MAX = 0.75 * UNAIDED_MS;
const RENEW_AFTER_MS = 250;
/** With more members, a round costs as much as the leader proof. */
const OTHERS_MAX = 4;
const LATE_MS = 100;
const REST_MS = 1_000;
/**
 * If this many rounds in a row take this long, the cause is distance and not load. The leader proof is then
 * faster: it needs only the nearest quorum, and its queries overlap.
 */
const FAR_ROUNDS = 256;
const FAR_MS = 4;
const ANSWER_BYTES = 8;

/** Sends a question to the `answer` method of another node. It must settle within a bounded time. */
export type PeerQuery = (node: NodeId, question: Uint8Array) => Promise<Uint8Array>;

/** The one question that this node answers now, and its answer. */
interface CurrentAnswer {
  readonly question: Uint8Array;
  readonly answer: Uint8Array;
}

export interface PeerProofParts extends Pick<Runtime, 'clock' | 'logger' | 'metrics'> {
  readonly view: Pick<View, 'decoded' | 'stream' | 'fence' | 'unusable' | 'onTrustChange'>;
  readonly feed: Pick<ViewFeed, 'delivered'>;
  readonly disclosures: Disclosures;
  readonly connection: { readonly connected: boolean };
}

const questionOf = ({ stream }: Pick<View, 'stream'>, startedAt: string): string => `${stream} ${startedAt}`;

export class PeerProof {
  /** Absent until the node can reach the others. */
  query: PeerQuery | undefined;
  readonly #parts: PeerProofParts;
  readonly #askLeader: () => Promise<number>;
  readonly #barrier = new Barrier(() => this.#round());
  readonly #timeouts: TimeoutClock;
  readonly #rounds: CounterMetric;
  /** When the last leader proof that has passed began. The monotonic clock stops during a suspend. */
  #ledMs = -Infinity;
  #ledWallMs = -Infinity;
  #isRenewing = false;
  #restsUntilMs = -Infinity;
  #openQueries = 0;
  #isResting = false;
  #farRounds = 0;

  constructor(parts: PeerProofParts, askLeader: () => Promise<number>) {
    this.#parts = parts;
    this.#askLeader = askLeader;
    this.#timeouts = lagFree(parts.clock);
    this.#rounds = parts.metrics.counter(
      'predastore_metadata_peer_proofs_total',
      'Read barriers that asked the other members. After the outcome failed, the stream leader was asked',
      ['outcome'],
    );
  }

  /** Resolves with a sequence that covers everything that any node has disclosed before the call. */
  ask(): Promise<number> {
    const { clock, disclosures } = this.#parts;
    if (!disclosures.hasJoined) return this.#askLeader();
    const nowMs = clock.monotonicMs();
    const ageMs = Math.max(nowMs - this.#ledMs, Math.abs(clock.nowMs() - this.#ledWallMs));
    if (ageMs >= LEADER_PROOF_AGE_MS_MAX || !this.#isPossible(nowMs)) return this.#lead();
    if (ageMs >= RENEW_AFTER_MS && !this.#isRenewing)
      supervise(this.#renew(), this.#parts.logger, 'renewing the leader proof');
    return this.#barrier.pass();
  }

  /** Answers the question of another member. */
  answer(question: Uint8Array): Uint8Array {
    const current = this.#currentAnswer();
    if (current === undefined || Buffer.compare(current.question, question) !== 0)
      throw new PredastoreError('metadata-unavailable', 'this node does not serve that metadata stream now');
    return current.answer;
  }

  /** Passes the answer to `publish`, now and whenever it changes. Undefined means that `answer` refuses. */
  publishTo(publish: (published: CurrentAnswer | undefined) => void): void {
    const { disclosures, view } = this.#parts;
    const update = (): void => publish(this.#currentAnswer());
    disclosures.onChange = update;
    view.onTrustChange = update;
    update();
  }

  #currentAnswer(): CurrentAnswer | undefined {
    const { disclosures, view } = this.#parts;
    const { startedAt } = disclosures;
    if (startedAt === undefined || !this.#isViewTrusted) return undefined;
    const answer = Buffer.allocUnsafe(ANSWER_BYTES);
    answer.writeBigUInt64BE(BigInt(disclosures.highest));
    return { question: Buffer.from(questionOf(view, startedAt)), answer };
  }

  /**
   * Leases also need a view that keeps up with the stream. A proof does not: a view that is stalled or being
   * replaced discloses nothing above `highest`, and a round waits until the view has reached its answers.
   */
  get #isViewTrusted(): boolean {
    const { view } = this.#parts;
    return view.fence === '' && view.unusable === undefined;
  }

  #isPossible(nowMs: number): boolean {
    const { disclosures, connection } = this.#parts;
    if (this.#isResting && (this.#openQueries > 0 || nowMs < this.#restsUntilMs)) return false;
    this.#isResting = false;
    const { others, answering, isAsked } = disclosures.roster;
    if (!isAsked || others.length > OTHERS_MAX || answering.length < others.length) return false;
    return this.#isViewTrusted && connection.connected;
  }

  async #lead(): Promise<number> {
    const { clock, disclosures } = this.#parts;
    const [beganMs, beganWallMs] = [clock.monotonicMs(), clock.nowMs()];
    const extent = await this.#askLeader();
    disclosures.note(extent);
    if (beganMs > this.#ledMs) [this.#ledMs, this.#ledWallMs] = [beganMs, beganWallMs];
    return extent;
  }

  async #renew(): Promise<void> {
    this.#isRenewing = true;
    try {
      await this.#lead();
    } catch (error) {
      // Reads now ask the leader themselves, and report the failure to their clients.
      this.#parts.logger.debug('the leader proof was not renewed', { reason: messageOf(error) });
    } finally {
      this.#isRenewing = false;
    }
  }

  #round(): Promise<number> {
    const { clock, disclosures, feed } = this.#parts;
    const { query } = this;
    if (query === undefined || !this.#isPossible(clock.monotonicMs())) return this.#lead();
    const { roster, highest } = disclosures;
    if (roster.others.length === 0 && feed.delivered.has(highest)) {
      this.#rounds.add(1, { outcome: 'passed' });
      return Promise.resolve(highest);
    }
    return new Promise((resolve) => {
      let isOver = false;
      const end = (sequence: number | undefined): void => {
        if (isOver) return;
        isOver = true;
        timer.cancel();
        const isProven = sequence !== undefined && roster === disclosures.roster;
        this.#rounds.add(1, { outcome: isProven ? 'passed' : 'failed' });
        if (sequence === undefined) this.#rest();
        resolve(isProven ? sequence : this.#lead());
      };
      const timer = this.#timeouts.after(LATE_MS, () => end(undefined));
      this.#collect(query, roster, end);
    });
  }

  /** Calls `end` with the highest answer once the view has reached it, and with undefined on any failure. */
  #collect(query: PeerQuery, { others }: Roster, end: (sequence: number | undefined) => void): void {
    const { clock, view, disclosures, feed } = this.#parts;
    const beganMs = clock.monotonicMs();
    let { highest } = disclosures;
    let missing = others.length;
    const reach = (): void => {
      if (feed.delivered.has(highest)) {
        end(highest);
        return;
      }
      const reaching = feed.delivered.reached(highest, LATE_MS);
      settled(
        reaching.then((isReached) => end(isReached ? highest : undefined)),
        'the timer ends the round',
      );
    };
    const onFailure = (): void => {
      this.#openQueries -= 1;
      end(undefined);
    };
    const onAnswer = (answer: Uint8Array): void => {
      if (answer.length !== ANSWER_BYTES) {
        onFailure();
        return;
      }
      this.#openQueries -= 1;
      const sequence = new DataView(answer.buffer, answer.byteOffset).getBigUint64(0);
      highest = Math.max(highest, Number(sequence));
      missing -= 1;
      if (missing > 0) return;
      this.#noteDuration(clock.monotonicMs() - beganMs);
      reach();
    };
    this.#openQueries += others.length;
    for (const { id, startedAt } of others)
      query(id, Buffer.from(questionOf(view, startedAt))).then(onAnswer, onFailure);
    if (others.length === 0) reach();
  }

  #noteDuration(durationMs: number): void {
    this.#farRounds = durationMs < FAR_MS ? 0 : this.#farRounds + 1;
    if (this.#farRounds >= FAR_ROUNDS) this.#rest();
  }

  #rest(): void {
    this.#isResting = true;
    this.#restsUntilMs = this.#parts.clock.monotonicMs() + REST_MS;
  }
}

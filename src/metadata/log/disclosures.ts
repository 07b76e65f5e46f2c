// Keeps the highest stream sequence that this process may have disclosed, and ensures that every peer proof
// (peer-proof.ts) finds it. docs/internals/decisions/0009-reads-from-the-view.md has the argument.
//
// Invariants:
//   D1. `highest` covers the view, this node's commits and events, and all that an earlier process disclosed.
//   D2. Readers ask the members whose record has the capability POSITIONS. A process is such a member only
//       while that record is the one that it has registered.
//   D3. Any other process discloses a sequence only after the view of such a member has it, or after every
//       reader must have heard of it from the leader. A node gets the capability in the same way.

import { POSITIONS_CAPABILITY } from '../../contracts/cluster-version.ts';
import type { NodeRecord } from '../../contracts/records.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { settled } from '../../base/platform/task.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { View } from '../view/view.ts';
import type { ViewFeed } from './view-feed.ts';

/**
 * After this time, a read on any node finds an earlier commit without the help of this process. Nodes of all
 * releases wait this long, so it bounds the age of a leader proof (peer-proof.ts).
 */
export const UNAIDED_MS = 2_000;
const POLL_MS = 20;

export interface DisclosuresParts extends Pick<Runtime, 'clock'> {
  readonly view: Pick<View, 'decoded' | 'unusable'>;
  readonly feed: Pick<ViewFeed, 'position' | 'delivered' | 'followers'>;
  /** Whether a node answers that its view has `sequence`. */
  readonly hasReached: (node: NodeId, sequence: number) => Promise<boolean>;
}

/** Identifies one process of a node. */
export type Incarnation = Pick<NodeRecord, 'id' | 'peerId' | 'startedAt'>;

/** The members as of the local view. The object is replaced whenever they may have changed. */
export interface Roster {
  readonly others: readonly Incarnation[];
  /** Those of `others` that answer with their position. */
  readonly answering: readonly NodeId[];
  /** Whether readers with this roster ask this process. */
  readonly isAsked: boolean;
  /** Whether another process, such as a clone, has registered with this node's id. */
  readonly isReplaced: boolean;
}

export class Disclosures {
  /** Called synchronously after `highest` or `startedAt` has changed, and so before any disclosure. */
  onChange: (() => void) | undefined;
  readonly #parts: DisclosuresParts;
  #highest = 0;
  /** Every reader finds the sequences up to this one, whether or not it asks this process. */
  #handedOver = 0;
  #own: Incarnation | undefined;
  #roster: Roster | undefined;

  constructor(parts: DisclosuresParts) {
    this.#parts = parts;
    this.note(parts.feed.position);
    // A replaced view may be behind its predecessor, so the position of the feed is not enough.
    parts.feed.followers.add({
      onBatch: ({ applied }) => this.note(applied),
      onReplaced: () => {
        this.note(parts.feed.position);
        this.noteMemberChange();
      },
    });
  }

  get highest(): number {
    return this.#highest;
  }

  /** False while the node starts, and in processes that serve no requests. */
  get hasJoined(): boolean {
    return this.#own !== undefined;
  }

  /** When this process started; undefined until it has joined. */
  get startedAt(): string | undefined {
    return this.#own?.startedAt;
  }

  get roster(): Roster {
    return (this.#roster ??= rosterOf(this.#parts.view.decoded.nodes(), this.#own));
  }

  /** Whether the view is usable and has everything up to `sequence`. */
  isReadableAt(sequence: number): boolean {
    const { feed, view } = this.#parts;
    return feed.delivered.has(sequence) && view.unusable === undefined;
  }

  note(sequence: number): void {
    if (sequence <= this.#highest) return;
    this.#highest = sequence;
    this.onChange?.();
  }

  noteMemberChange(): void {
    this.#roster = undefined;
  }

  /**
   * Called after `own` has registered, which is a commit and so covers what earlier processes disclosed.
   * `announce` adds the capability to its record. `hasReplaced` says that an earlier process of this node may
   * still serve reads.
   */
  async join(own: Incarnation, announce: () => Promise<void>, hasReplaced = false): Promise<void> {
    this.#own = own;
    this.onChange?.();
    this.noteMemberChange();
    if (this.roster.isAsked) return;
    await this.#handOver(this.#highest, hasReplaced);
    await announce();
  }

  /** Resolves when the present content of the view may be disclosed. Returns undefined if it may now. */
  ofView(): Promise<void> | undefined {
    return this.hasJoined && !this.roster.isAsked ? this.#handOver(this.#highest) : undefined;
  }

  /** Like `ofView`, for consecutive messages that the view may not have yet. Never rejects. */
  ofMessages(first: number, last = first): Promise<void> | undefined {
    this.note(last);
    if (!this.hasJoined) return undefined;
    // The messages before them show whether this node was still a member.
    return this.#parts.feed.delivered.has(first - 1) ? this.ofView() : this.#afterReaching(first - 1);
  }

  async #afterReaching(sequence: number): Promise<void> {
    const { feed, clock } = this.#parts;
    const endMs = clock.monotonicMs() + UNAIDED_MS;
    // The wait is refused when too many callers are waiting, and ends early when the node closes.
    const isReached = await feed.delivered.reached(sequence, UNAIDED_MS).catch(() => false);
    await (isReached ? this.ofView() : clock.sleep(Math.max(0, endMs - clock.monotonicMs())));
  }

  /** `hasClone`: another process of this node may read without asking any member, so time must pass. */
  async #handOver(sequence: number, hasClone = this.roster.isReplaced): Promise<void> {
    const { clock, hasReached } = this.#parts;
    const endMs = clock.monotonicMs() + UNAIDED_MS;
    const { answering } = this.roster;
    const asking = new Set<NodeId>();
    const confirmed = new AbortController();
    const ask = async (node: NodeId): Promise<void> => {
      asking.add(node);
      if (await hasReached(node, sequence)) confirmed.abort();
      asking.delete(node);
    };
    const isNeeded = (): boolean => this.#handedOver < sequence && !confirmed.signal.aborted;
    while ((answering.length > 0 || hasClone) && isNeeded() && clock.monotonicMs() < endMs) {
      for (const node of answering)
        if (!asking.has(node)) settled(ask(node), 'a node whose answer is malformed is not asked again');
      await clock.sleep(POLL_MS, confirmed.signal);
    }
    this.#handedOver = Math.max(this.#handedOver, sequence);
  }
}

function rosterOf(members: readonly NodeRecord[], own: Incarnation | undefined): Roster {
  const isOwn = ({ id, peerId, startedAt }: NodeRecord): boolean =>
    id === own?.id && peerId === own.peerId && startedAt === own.startedAt;
  const answers = ({ capabilities }: NodeRecord): boolean =>
    capabilities?.includes(POSITIONS_CAPABILITY) === true;
  const others = members.filter(({ id }) => id !== own?.id);
  return {
    others,
    answering: others.filter(answers).map(({ id }) => id),
    isAsked: members.some((member) => isOwn(member) && answers(member)),
    isReplaced: members.some((member) => member.id === own?.id && !isOwn(member)),
  };
}

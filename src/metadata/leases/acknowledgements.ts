// Lets the members tell each other which changes their leased reads include, so that a delay can end before
// its timeout (docs/internals/decisions/0033-read-leases.md).
//
// Invariants:
//   1. After a process has acknowledged a position, it begins no leased read on a view that is behind that
//      position, even if its view is replaced by an older one.
//   2. A process uses leases only while its view has the member record that this process wrote. A node that
//      is not a member at some position therefore has either a later view, or a lease from before it left.
//   3. A process that was removed, or whose node has started again, may still have such a lease. So nothing
//      is confirmed for the longest possible lease after the members have changed or the view was replaced.
//   4. An acknowledgement counts only for the stream and the process that it names.

import type { BusConnection } from '../../net/bus/connection.ts';
import { json, PeerNotice, type Subscription } from '../../net/bus/peer-endpoint.ts';
import type { TailPosition } from '../../net/bus/jetstream/stream-tail.ts';
import { FAST_READ_LIMITS } from '../../contracts/fast-read-limits.ts';
import { count, fields, text, type TypeOf } from '../../contracts/stored-fields.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { RevisionWaiters } from '../log/revision-waiters.ts';
import type { View } from '../view/view.ts';
import { delayMsFor } from './delays.ts';

const acknowledgement = fields({ stream: text, startedAt: text, position: count }, {});
type Acknowledgement = TypeOf<typeof acknowledgement>;

const NOTICE = new PeerNotice('s3.applied', json(acknowledgement));
/** Less than every sequence. */
const NOTHING = -1;

export interface AcknowledgementParts extends Pick<Runtime, 'clock'> {
  readonly self: NodeId;
  readonly connection: Pick<BusConnection, 'publish' | 'subscribe'>;
  readonly view: Pick<View, 'decoded' | 'stream'>;
  /** The `startedAt` with which this process has registered; undefined before that. */
  readonly startedAt: () => string | undefined;
  /** False while the view is fenced, damaged or being replaced. */
  readonly isViewSound: () => boolean;
}

export class Acknowledgements {
  readonly #parts: AcknowledgementParts;
  readonly #waiters: RevisionWaiters;
  readonly #subscription: Subscription;
  /** The last acknowledgement of each other node. */
  readonly #received = new Map<number, Acknowledgement>();
  /** The `startedAt` of each member. */
  #members = new Map<number, string>();
  #membersSettledMs = Infinity;
  /** The position of the view; NOTHING if it may lack the record of a member. */
  #completeTo = NOTHING;
  #acknowledged = NOTHING;
  #confirmed = NOTHING;

  constructor(parts: AcknowledgementParts) {
    this.#parts = parts;
    this.#waiters = new RevisionWaiters(parts.clock, NOTHING);
    const receive = (sender: NodeId, received: Acknowledgement): void => {
      this.#received.set(sender, received);
      this.#confirm();
    };
    this.#subscription = NOTICE.listen(parts.connection, receive, parts.self);
  }

  /** No node begins a leased read that lacks a change up to this sequence. */
  get confirmed(): number {
    return this.#confirmed;
  }

  /** True once `sequence` is confirmed; false after `limitMs`, or if too many callers are waiting. */
  reached(sequence: number, limitMs: number): Promise<boolean> {
    return this.#waiters.reached(sequence, limitMs).catch(() => false);
  }

  /** Whether this process may begin a leased read on a view at `position`. */
  permitsLease(position: number): boolean {
    return position >= this.#acknowledged && this.#ownStart() !== undefined;
  }

  noteNewView(): void {
    this.#completeTo = NOTHING;
    this.#confirmed = NOTHING;
    this.#waiters.advance(NOTHING);
    this.#members = this.#readMembers();
    this.#awaitFormerMembers();
  }

  /** Called when a batch has written or removed the record of the node. */
  noteMember(id: number): void {
    const before = this.#members.get(id);
    this.#members = this.#readMembers();
    // The stream may have skipped the registration of a node that is now removed.
    if (before === undefined || before !== this.#members.get(id)) this.#awaitFormerMembers();
  }

  /** Called for every batch, after `noteMember`. The other nodes are told only if the batch made a delay. */
  notePosition({ applied, safe }: TailPosition, hasDelays: boolean): void {
    const { connection, self, view } = this.#parts;
    this.#completeTo = safe < applied ? NOTHING : applied;
    const startedAt = hasDelays ? this.#ownStart() : undefined;
    if (startedAt === undefined) return;
    this.#acknowledged = Math.max(this.#acknowledged, applied);
    NOTICE.announce(connection, self, { stream: view.stream, startedAt, position: applied });
    this.#confirm();
  }

  close(): void {
    this.#subscription.unsubscribe();
  }

  #confirm(): void {
    const { self, view, clock, isViewSound } = this.#parts;
    let position = Math.min(this.#acknowledged, this.#completeTo);
    for (const [id, startedAt] of this.#members) {
      if (id === self) continue;
      const received = this.#received.get(id);
      if (received?.startedAt !== startedAt || received.stream !== view.stream) return;
      position = Math.min(position, received.position);
    }
    if (position <= this.#confirmed || clock.monotonicMs() < this.#membersSettledMs || !isViewSound()) return;
    this.#confirmed = position;
    this.#waiters.advance(position);
  }

  /** Undefined unless the view has the member record of this process. */
  #ownStart(): string | undefined {
    const startedAt = this.#parts.startedAt();
    return this.#members.get(this.#parts.self) === startedAt ? startedAt : undefined;
  }

  #readMembers(): Map<number, string> {
    return new Map(this.#parts.view.decoded.nodes().map(({ id, startedAt }) => [id, startedAt]));
  }

  #awaitFormerMembers(): void {
    this.#membersSettledMs = this.#parts.clock.monotonicMs() + delayMsFor(FAST_READ_LIMITS.leaseMsMax);
    for (const id of this.#received.keys()) if (!this.#members.has(id)) this.#received.delete(id);
  }
}

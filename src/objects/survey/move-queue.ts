// Holds the records that have blobs for one destination, up to a limit.

import type { WantedLayout } from '../../storage/placement/wanted-layout.ts';
import type { Amount } from './census.ts';

export class MoveQueue {
  readonly destination: WantedLayout;
  /** Its blobs have less parity than the destination. */
  readonly raisesParity: boolean;
  /** What has to move of each record, by subject. */
  readonly records = new Map<string, Amount>();
  /** The records that no pass has been given yet. */
  readonly untried = new Set<string>();
  readonly total = { objects: 0, bytes: 0 };
  /** The fewest node failures that any of its blobs has tolerated since the queue was last empty. */
  nodeFailures = Infinity;
  /** The number of scans that had begun when a record was last left out. Undefined: the queue has all. */
  overflowedAt: number | undefined;

  constructor(destination: WantedLayout, raisesParity: boolean) {
    this.destination = destination;
    this.raisesParity = raisesParity;
  }

  get hasWork(): boolean {
    return this.records.size > 0 || this.overflowedAt !== undefined;
  }

  /** Call it before the blob is added or left out. */
  noteTolerance(nodeFailures: number): void {
    this.nodeFailures = this.hasWork ? Math.min(this.nodeFailures, nodeFailures) : nodeFailures;
  }

  add(subject: string, amount: Amount): void {
    this.records.set(subject, amount);
    this.untried.add(subject);
    this.#count(amount, 1);
  }

  delete(subject: string): void {
    const amount = this.records.get(subject);
    if (amount !== undefined) this.#count(amount, -1);
    this.records.delete(subject);
    this.untried.delete(subject);
  }

  /** The untried records, or all. */
  take(all: boolean): readonly string[] {
    const subjects = [...(all ? this.records.keys() : this.untried)];
    this.untried.clear();
    return subjects;
  }

  #count({ objects, bytes }: Amount, sign: number): void {
    this.total.objects += sign * objects;
    this.total.bytes += sign * bytes;
  }
}

// Holds the records that have blobs for one destination, and estimates those that exceed its limit.

import type { Amount } from './code-census.ts';
import type { WantedLayout } from '../../storage/placement/wanted-layout.ts';

const NOTHING: Amount = { objects: 0, bytes: 0 };

export class MoveQueue {
  readonly destination: WantedLayout;
  /** Its blobs have less parity than the destination. */
  readonly raisesParity: boolean;
  /** The fewest node failures that any of its blobs has tolerated since the queue was last empty. */
  nodeFailures = Infinity;
  readonly #recordsMax: number;
  /** What has to move of each record, by subject. */
  readonly #records = new Map<string, Amount>();
  /** The records that no pass has been given yet. */
  readonly #untried = new Set<string>();
  #queued = NOTHING;
  /** What did not fit. Only a scan can find these records. */
  #excess: Amount | undefined;
  /** The same, as far as the running scan has counted it. */
  #recounted: Amount | undefined;

  constructor(destination: WantedLayout, raisesParity: boolean, recordsMax: number) {
    this.raisesParity = raisesParity;
    this.destination = destination;
    this.#recordsMax = recordsMax;
  }

  get hasExcess(): boolean {
    return (this.#excess ?? this.#recounted) !== undefined;
  }

  get hasWork(): boolean {
    return this.#records.size > 0 || this.hasExcess;
  }

  get hasUntried(): boolean {
    return this.#untried.size > 0;
  }

  get subjects(): readonly string[] {
    return [...this.#records.keys()];
  }

  get remaining(): Amount {
    const { objects, bytes } = plus(this.#queued, this.#excess ?? this.#recounted ?? NOTHING);
    return { objects: Math.max(Number(this.hasWork), Math.round(objects)), bytes };
  }

  has(subject: string): boolean {
    return this.#records.has(subject);
  }

  add(subject: string, amount: Amount, nodeFailures: number, isScanning: boolean): void {
    this.nodeFailures = this.hasWork ? Math.min(this.nodeFailures, nodeFailures) : nodeFailures;
    if (this.#records.size < this.#recordsMax) {
      this.#records.set(subject, amount);
      this.#untried.add(subject);
      this.#queued = plus(this.#queued, amount);
    } else if (isScanning) this.#recounted = plus(this.#recounted ?? NOTHING, amount);
    else this.#excess = plus(this.#excess ?? NOTHING, amount);
  }

  delete(subject: string): void {
    const amount = this.#records.get(subject);
    if (amount === undefined) return;
    this.#records.delete(subject);
    this.#untried.delete(subject);
    this.#queued = plus(this.#queued, amount, -1);
  }

  /** A blob that did not fit has been moved or deleted. */
  reduceExcess(amount: Amount): void {
    this.#excess &&= plus(this.#excess, amount, -1);
    this.#recounted &&= plus(this.#recounted, amount, -1);
  }

  endScan(): void {
    this.#excess = this.#recounted;
    this.#recounted = undefined;
  }

  /** The untried records, or all. */
  take(all: boolean): readonly string[] {
    const subjects = [...(all ? this.#records.keys() : this.#untried)];
    this.#untried.clear();
    return subjects;
  }
}

function plus(one: Amount, other: Amount, sign = 1): Amount {
  return {
    objects: Math.max(0, one.objects + sign * other.objects),
    bytes: Math.max(0, one.bytes + sign * other.bytes),
  };
}

// Holds the blobs that have to move to one destination, and estimates those that exceed its limit.

import type { BlobRecord } from '../../contracts/records.ts';
import type { WriteId } from '../../base/core/ids.ts';
import type { Amount } from './code-census.ts';
import type { Destination } from './destinations.ts';

/** A blob counts as its share of the object that decides its class. */
interface QueuedBlob extends Amount {
  readonly blob: BlobRecord;
  readonly subject: string;
}

const NOTHING: Amount = { objects: 0, bytes: 0 };

export class MoveQueue {
  readonly destination: Destination;
  readonly #blobsMax: number;
  readonly #blobs = new Map<WriteId, QueuedBlob>();
  /** The blobs that no pass has been given yet. */
  readonly #untried = new Set<WriteId>();
  #queued = NOTHING;
  /** What did not fit. Only a scan can find these blobs. */
  #excess: Amount | undefined;
  /** The same, as far as the running scan has counted it. */
  #recounted: Amount | undefined;

  constructor(destination: Destination, blobsMax: number) {
    this.destination = destination;
    this.#blobsMax = blobsMax;
  }

  get hasExcess(): boolean {
    return (this.#excess ?? this.#recounted) !== undefined;
  }

  get hasWork(): boolean {
    return this.#blobs.size > 0 || this.hasExcess;
  }

  get hasUntried(): boolean {
    return this.#untried.size > 0;
  }

  get blobs(): readonly BlobRecord[] {
    return [...this.#blobs.values()].map(({ blob }) => blob);
  }

  get remaining(): Amount {
    const { objects, bytes } = plus(this.#queued, this.#excess ?? this.#recounted ?? NOTHING);
    return { objects: Math.max(Number(this.hasWork), Math.round(objects)), bytes };
  }

  has(write: WriteId): boolean {
    return this.#blobs.has(write);
  }

  add(write: WriteId, blob: QueuedBlob, isScanning: boolean): void {
    if (this.#blobs.size < this.#blobsMax) {
      this.#blobs.set(write, blob);
      this.#untried.add(write);
      this.#queued = plus(this.#queued, blob);
    } else if (isScanning) this.#recounted = plus(this.#recounted ?? NOTHING, blob);
    else this.#excess = plus(this.#excess ?? NOTHING, blob);
  }

  delete(write: WriteId): void {
    const blob = this.#blobs.get(write);
    if (blob === undefined) return;
    this.#blobs.delete(write);
    this.#untried.delete(write);
    this.#queued = plus(this.#queued, blob, -1);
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

  /** The records of the untried blobs, or of all. */
  take(all: boolean): readonly string[] {
    const writes = [...(all ? this.#blobs.keys() : this.#untried)];
    this.#untried.clear();
    return writes.flatMap((write) => this.#blobs.get(write)?.subject ?? []);
  }
}

function plus(one: Amount, other: Amount, sign = 1): Amount {
  return {
    objects: Math.max(0, one.objects + sign * other.objects),
    bytes: Math.max(0, one.bytes + sign * other.bytes),
  };
}

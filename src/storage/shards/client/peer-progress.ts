// The evidence that a node works: the bytes that it has sent or acknowledged, and its own reports. Bytes that
// our buffers took are no evidence. Callers supply all times.

import { SHARD_PROGRESS_BYTES } from '../../../base/core/limits.ts';
import { DISK_QUEUES, type DiskQueue, type ProgressReport } from '../disk-progress.ts';
import type { Progress } from '../../../net/transport/transport.ts';

const RATE_HALF_LIFE_MS = 5_000;
const RATE_VALID_MS = 30_000;
const RATED_MS_MIN = 2_000;

/** The rate of one direction while large transfers are open, and how much of that time they wait. */
class BusyRate {
  #bytes = 0;
  #busyMs = 0;
  #waitedMs = 0;
  #sampledMs = -Infinity;

  add(bytes: number, open: readonly { readonly isWaiting: boolean }[], forMs: number, nowMs: number): void {
    if (open.length === 0) return;
    const kept = 0.5 ** ((nowMs - this.#sampledMs) / RATE_HALF_LIFE_MS);
    this.#bytes = kept * this.#bytes + bytes;
    this.#busyMs = kept * this.#busyMs + forMs;
    this.#waitedMs =
      kept * this.#waitedMs + (forMs * open.filter(({ isWaiting }) => isWaiting).length) / open.length;
    this.#sampledMs = nowMs;
  }

  bytesPerSecond(nowMs: number): number | undefined {
    return this.#isValid(nowMs) ? Math.round((1000 * this.#bytes) / this.#busyMs) : undefined;
  }

  waitingPercent(nowMs: number): number | undefined {
    return this.#isValid(nowMs) ? Math.round((100 * this.#waitedMs) / this.#busyMs) : undefined;
  }

  #isValid(nowMs: number): boolean {
    return nowMs - this.#sampledMs <= RATE_VALID_MS && this.#busyMs >= RATED_MS_MIN;
  }
}

export class PeerProgress {
  readonly sending = new BusyRate();
  readonly receiving = new BusyRate();
  /** The growth of the counters before the last `poll`. */
  acknowledgedBytes = 0;
  receivedBytes = 0;
  report: ProgressReport | undefined;
  #traffic: Readonly<Progress> | undefined;
  #acknowledgedTotal = 0;
  #receivedTotal = 0;
  #movedBytes = 0;
  #movedMs = -Infinity;
  readonly #queuedMs = { read: -Infinity, write: -Infinity, hardDiskWrite: -Infinity };

  get hungQueue(): DiskQueue | undefined {
    return DISK_QUEUES.find((queue) => this.isHung(queue));
  }

  isHung(queue: DiskQueue): boolean {
    return this.report?.queues[queue] === 'hung';
  }

  /** When the node last showed that an operation may only be waiting for its turn. */
  lastMs(queue: DiskQueue | undefined): number {
    return queue === undefined ? this.#movedMs : Math.max(this.#movedMs, this.#queuedMs[queue]);
  }

  /** Returns whether anything has arrived since the last call. */
  poll(traffic: Readonly<Progress> | undefined, nowMs: number): boolean {
    if (traffic !== this.#traffic) this.#acknowledgedTotal = this.#receivedTotal = 0;
    this.#traffic = traffic;
    this.acknowledgedBytes = (traffic?.acknowledgedBytes ?? 0) - this.#acknowledgedTotal;
    this.receivedBytes = (traffic?.receivedBytes ?? 0) - this.#receivedTotal;
    this.#acknowledgedTotal += this.acknowledgedBytes;
    this.#receivedTotal += this.receivedBytes;
    const bytes = this.acknowledgedBytes + this.receivedBytes;
    this.moved(bytes, nowMs);
    return bytes > 0;
  }

  reported(report: ProgressReport, nowMs: number): void {
    this.report = report;
    for (const queue of DISK_QUEUES) if (report.queues[queue] === 'long') this.#queuedMs[queue] = nowMs;
  }

  moved(bytes: number, nowMs: number): void {
    this.#movedBytes += bytes;
    if (this.#movedBytes < SHARD_PROGRESS_BYTES) return;
    this.#movedBytes = 0;
    this.#movedMs = nowMs;
  }
}

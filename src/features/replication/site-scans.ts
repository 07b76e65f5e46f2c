// Runs the scans that fill the backlog of one site: at most one for each bucket, and independently of each
// other.

import { messageOf } from '../../base/core/errors.ts';
import type { Runtime } from '../../base/platform/runtime.ts';

const LATER_MS = 60_000;
const AFTER_FAILURE_MS = 5_000;

export interface ScanScope {
  readonly verify: boolean;
  /** The scan begins after this key; absent: at the first key. */
  readonly after?: string;
}

export interface SiteScansParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly scan: (bucketId: string, scope: ScanScope) => Promise<void>;
}

interface Request extends ScanScope {
  readonly delayMs: number;
}

interface BucketScans {
  /** The scan that begins when the running one has ended. */
  next: Request | undefined;
  isVerifying: boolean;
  /** Ends the delay before `next`. */
  wake: AbortController;
  done: Promise<void>;
}

export class SiteScans {
  readonly #parts: SiteScansParts;
  readonly #buckets = new Map<string, BucketScans>();
  #isClosed = false;

  constructor(parts: SiteScansParts) {
    this.#parts = parts;
  }

  get isVerifying(): boolean {
    return [...this.#buckets.values()].some(({ isVerifying, next }) => isVerifying || next?.verify === true);
  }

  /** Requests that arrive before the scan begins are merged into one. */
  request(bucketId: string, scope: ScanScope, when: 'now' | 'later'): void {
    if (this.#isClosed) return;
    const request = { ...scope, delayMs: when === 'now' ? 0 : LATER_MS };
    const known = this.#buckets.get(bucketId);
    if (known !== undefined) {
      known.next = merged(known.next, request);
      if (when === 'now') known.wake.abort();
      return;
    }
    const scans = { next: request, isVerifying: false, wake: new AbortController(), done: Promise.resolve() };
    this.#buckets.set(bucketId, scans);
    scans.done = this.#run(bucketId, scans);
  }

  /** Begins no further scan, and waits for the running ones. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const { wake } of this.#buckets.values()) wake.abort();
    await Promise.all([...this.#buckets.values()].map(({ done }) => done));
  }

  async #run(bucketId: string, scans: BucketScans): Promise<void> {
    while (scans.next !== undefined && !this.#isClosed) {
      scans.wake = new AbortController();
      if (scans.next.delayMs > 0) await this.#parts.clock.sleep(scans.next.delayMs, scans.wake.signal);
      await this.#scan(bucketId, scans);
    }
    this.#buckets.delete(bucketId);
  }

  async #scan(bucketId: string, scans: BucketScans): Promise<void> {
    const request = scans.next;
    if (this.#isClosed || request === undefined) return;
    scans.next = undefined;
    scans.isVerifying = request.verify;
    try {
      await this.#parts.scan(bucketId, request);
    } catch (error) {
      this.#parts.logger.warn('a replication scan failed and will be repeated', { reason: messageOf(error) });
      scans.next = merged(scans.next, { ...request, delayMs: AFTER_FAILURE_MS });
    }
    scans.isVerifying = false;
  }
}

/** In the order of scans, which is that of UTF-8. */
export function earlierKey(one: string, other: string): string {
  return Buffer.from(one).compare(Buffer.from(other)) <= 0 ? one : other;
}

function merged(known: Request | undefined, request: Request): Request {
  if (known === undefined) return request;
  const after = earlierKey(known.after ?? '', request.after ?? '');
  return { after, verify: known.verify || request.verify, delayMs: Math.min(known.delayMs, request.delayMs) };
}

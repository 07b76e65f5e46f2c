// Counts what the lifecycle rules of all buckets would move into a class now, if it were applied. It runs the
// scan of a lifecycle pass against a store that only counts.

import { settledWithin } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { Throttle } from '../../base/platform/throttle.ts';
import { calendarOf } from '../../objects/expiry.ts';
import { BucketWalk, type WalkParts } from '../../objects/maintenance/lifecycle-bucket.ts';
import { hasTransitionTo, transitionTargets } from '../../objects/transitions.ts';
import type { FeatureContext } from '../feature.ts';

/** How long a request waits for a count. */
const WAIT_MS = 3_000;
/** A count that took longer than that stays valid for this many times its duration. */
const REUSE_FACTOR = 20;

export interface Amount {
  readonly objects: number;
  readonly bytes: number;
}

interface Count {
  readonly amount: Promise<Amount>;
  /** On the monotonic clock; undefined while the count runs. */
  validUntilMs?: number;
}

type Parts = Pick<FeatureContext, 'config' | 'metadata' | 'objects'> & Pick<Runtime, 'clock'>;

export class TransitionPreview {
  readonly #parts: Parts;
  readonly #counts = new Map<string, Count>();
  readonly #stopping = new AbortController();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Undefined while the count is still running. */
  async into(name: string): Promise<Amount | undefined> {
    const { clock } = this.#parts;
    const known = this.#counts.get(name);
    const isValid = known !== undefined && clock.monotonicMs() < (known.validUntilMs ?? Infinity);
    const count = isValid ? known : this.#start(name);
    await settledWithin(clock, WAIT_MS, count.amount);
    return count.validUntilMs === undefined ? undefined : count.amount;
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.allSettled([...this.#counts.values()].map(({ amount }) => amount));
  }

  #start(name: string): Count {
    const { clock } = this.#parts;
    const startedMs = clock.monotonicMs();
    const count: Count = {
      amount: this.#count(name).then(
        (amount) => {
          const tookMs = clock.monotonicMs() - startedMs;
          count.validUntilMs = tookMs < WAIT_MS ? 0 : startedMs + REUSE_FACTOR * tookMs;
          return amount;
        },
        (error: unknown) => {
          count.validUntilMs = 0;
          throw error;
        },
      ),
    };
    this.#counts.set(name, count);
    return count;
  }

  async #count(name: string): Promise<Amount> {
    const { config, metadata } = this.#parts;
    const amount = { objects: 0, bytes: 0 };
    if (!config.maintenance.lifecycle.enabled) return amount;
    const parts = this.#walkParts(name, amount);
    for (const { record } of await metadata.buckets.list()) {
      if (record.settings?.lifecycle?.Rules.some((rule) => hasTransitionTo(rule, [name])) !== true) continue;
      await new BucketWalk(parts, record).run(undefined, () => Promise.resolve(true));
      this.#stopping.signal.throwIfAborted();
    }
    return amount;
  }

  #walkParts(name: string, amount: { objects: number; bytes: number }): WalkParts {
    const { config, metadata, objects, clock } = this.#parts;
    const absent = (): Promise<{ kind: 'no-such-bucket' }> => Promise.resolve({ kind: 'no-such-bucket' });
    return {
      objects: {
        listVersions: (request) => objects.listVersions(request),
        remove: () => Promise.resolve({ kind: 'removed' }),
        transition: ({ storageClass, version }) => {
          if (storageClass === name) {
            amount.objects += 1;
            amount.bytes += version.record.size;
          }
          return Promise.resolve(true);
        },
      },
      multipart: { listUploads: absent, abort: () => Promise.reject(new Error('no upload is listed')) },
      current: (bucket) => metadata.viewedBucket(bucket),
      targets: () => [...transitionTargets(config.storageClasses), name],
      calendar: calendarOf(config.maintenance.lifecycle),
      pace: new Throttle(clock, Infinity),
      clock,
      stopping: this.#stopping.signal,
      requestId: () => '',
      examined: () => undefined,
      ended: () => undefined,
    };
  }
}

// Finds the buckets with versions whose KMS key an operator has disabled or removed. Those versions are not
// lost, so no discard removes them, but another site or an import must not count them as copies.
//
// The view is searched only while there is such a key, and only when a site or an import asks.

import { getOrCreate } from '../../../base/core/maps.ts';
import { settledWithin } from '../../../base/platform/clock.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { supervise } from '../../../base/platform/task.ts';
import type { Scheduler } from '../../../base/scheduler/scheduler.ts';
import type { ObjectRecord } from '../../../contracts/records.ts';
import type { KmsKeyTable } from '../../../metadata/tables/key-tables.ts';
import { keyIdOf } from '../../../metadata/view/key-use.ts';
import type { NodeLosses } from './loss-reports.ts';

const SEARCH_WAIT_MS = 1_000;
const REST_MS_MIN = 10_000;
/** Multiples of the time that a search took. Only writes in progress can add versions under such a key. */
const REST_FACTOR = { found: 10, nothing: 100 };
const UNKNOWN: NodeLosses = { isComplete: false, buckets: {} };

export interface UnusableKeysParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly keys: Pick<KmsKeyTable, 'get' | 'unordered' | 'revisionOf' | 'versionUses'>;
  readonly scheduler: Pick<Scheduler, 'beginFastScan'>;
}

/** By the id of each key, a text that is the same on every node, and changes with the key. */
type Keys = ReadonlyMap<string, string>;

export class UnusableKeys {
  readonly #parts: UnusableKeysParts;
  readonly #stopping = new AbortController();
  #last: { readonly keys: string; readonly found: NodeLosses; readonly dueMs: number } | undefined;
  #searching: Promise<void> | undefined;

  constructor(parts: UnusableKeysParts) {
    this.#parts = parts;
  }

  stop(): void {
    this.#stopping.abort();
  }

  /** Whether a version needs such a key. A key without a record is a loss (missing-secrets.ts). */
  encrypt({ kms, size }: Pick<ObjectRecord, 'kms' | 'size'>): boolean {
    const key = kms && this.#parts.keys.get(keyIdOf(kms.key));
    return size > 0 && key !== undefined && key.state !== 'enabled';
  }

  /** The result is incomplete until a search for the present keys has ended. */
  async count(): Promise<NodeLosses> {
    const { keys: table, clock, logger } = this.#parts;
    const unusable = table.unordered().filter(({ state }) => state !== 'enabled');
    if (unusable.length === 0) return { isComplete: true, buckets: {} };
    const keys = new Map(unusable.map(({ id }) => [id, `${id} ${table.revisionOf(id)}`]));
    const name = textOf(keys.values());
    const isDue = this.#last?.keys !== name || clock.monotonicMs() >= this.#last.dueMs;
    if (isDue && this.#searching === undefined) {
      this.#searching = this.#search(keys).finally(() => (this.#searching = undefined));
      supervise(this.#searching, logger, 'the search for versions under unusable KMS keys');
    }
    if (this.#searching !== undefined && this.#last?.keys !== name)
      await settledWithin(clock, SEARCH_WAIT_MS, this.#searching);
    return this.#last?.keys === name ? this.#last.found : UNKNOWN;
  }

  async #search(keys: Keys): Promise<void> {
    const { keys: table, scheduler, clock } = this.#parts;
    const { signal } = this.#stopping;
    const startMs = clock.monotonicMs();
    const throttle = scheduler.beginFastScan(signal);
    const byBucket = new Map<string, Set<string>>();
    for (const page of table.versionUses()) {
      for (const { bucketId, kms } of page) {
        const key = keys.get(keyIdOf(kms.key));
        if (key !== undefined) getOrCreate(byBucket, bucketId, () => new Set()).add(key);
      }
      await throttle.rest();
      if (signal.aborted) return;
    }
    const buckets = Object.fromEntries([...byBucket].map(([id, used]) => [id, textOf(used)]));
    const endMs = clock.monotonicMs();
    const restMs = REST_FACTOR[byBucket.size > 0 ? 'found' : 'nothing'] * (endMs - startMs);
    const dueMs = endMs + Math.max(REST_MS_MIN, restMs);
    this.#last = { keys: textOf(keys.values()), found: { isComplete: true, buckets }, dueMs };
  }
}

function textOf(keys: Iterable<string>): string {
  return [...keys].sort().join();
}

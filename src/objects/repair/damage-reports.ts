// Adds shards that a read found missing or corrupt to the repair journal of the node that should hold them.
//
// Only the node's own answer ("absent", "corrupt") counts. An unreachable node is not reported.
//
// Invariant: this node reports a shard at most once per REPORT_INTERVAL_MS, and remembers at most REPORTS_MAX
// reports.

import { LRUCache } from 'lru-cache';
import { errorCodeOf, messageOf } from '../../base/core/errors.ts';
import { shardKeyText } from '../../base/core/shard-key.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import type { MetadataStore } from '../../metadata/metadata-store.ts';
import type { Runtime } from '../../base/platform/runtime.ts';

const REPORT_INTERVAL_MS = 60_000;
const REPORTS_MAX = 10_000;

export interface DamageReportParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly metadata: Pick<MetadataStore, 'enqueueRepair'>;
}

export class DamageReports {
  readonly #parts: DamageReportParts;
  readonly #reportedMs = new LRUCache<string, number>({ max: REPORTS_MAX });

  constructor(parts: DamageReportParts) {
    this.#parts = parts;
  }

  /** Asks the node of a shard to check it. Never throws and never waits. */
  report(blob: BlobRecord, index: number): void {
    const { clock, logger, metadata } = this.#parts;
    const name = shardKeyText({ writeId: blob.write, index });
    const nowMs = clock.monotonicMs();
    if (nowMs - (this.#reportedMs.get(name) ?? -Infinity) < REPORT_INTERVAL_MS) return;
    this.#reportedMs.set(name, nowMs);
    metadata.enqueueRepair({ v: 1, blob, damaged: [index] }).catch((error: unknown) => {
      const fields = { write: blob.write, index, code: errorCodeOf(error), reason: messageOf(error) };
      logger.warn('failed to queue the repair of a damaged shard; scrubbing will find it', fields);
    });
  }
}

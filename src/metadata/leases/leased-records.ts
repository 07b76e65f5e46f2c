// Finds the records that this node may serve without a read barrier: the current versions of keys with
// leases, while its read lease is unexpired (docs/internals/decisions/0033-read-leases.md).

import type { ObjectRecord } from '../../contracts/records.ts';
import type { CounterMetric, Metrics } from '../../base/platform/metrics.ts';
import type { Versioned } from '../records/commits.ts';
import type { ViewFeed } from '../log/view-feed.ts';
import { versionName } from '../subjects.ts';
import type { ObjectTable } from '../tables/object-table.ts';
import type { View } from '../view/view.ts';
import type { Acknowledgements } from './acknowledgements.ts';
import { leaseMsFor } from '../tables/cluster-lease.ts';
import { ReadLease, type ReadLeaseParts } from './read-lease.ts';

export interface LeasedRecordsParts extends ReadLeaseParts {
  readonly view: Pick<View, 'decoded'>;
  readonly feed: Pick<ViewFeed, 'start'>;
  readonly objects: Pick<ObjectTable, 'peek'>;
  /** False while the view is fenced, damaged or being replaced. */
  readonly isViewSound: () => boolean;
  readonly acknowledgements: Pick<Acknowledgements, 'permitsLease'>;
  readonly metrics: Metrics;
}

export interface LeasedRecord extends Versioned<ObjectRecord> {
  /**
   * Called when the reply is ready. False if the record or its bucket has changed in the view meanwhile: the
   * request may then have been authorized for another object, and must be repeated.
   */
  confirm(): boolean;
}

export class LeasedRecords {
  readonly #parts: LeasedRecordsParts;
  readonly #lease: ReadLease;
  readonly #reads: CounterMetric;

  constructor(parts: LeasedRecordsParts) {
    this.#parts = parts;
    this.#lease = new ReadLease(parts);
    this.#reads = parts.metrics.counter(
      'predastore_leased_reads_total',
      'Reads that were answered under a read lease, without a read barrier',
    );
  }

  /** Undefined: the read needs a barrier. That is always so for an absent key and an archived version. */
  find(bucketName: string, key: string, version?: string): LeasedRecord | undefined {
    const { view, objects } = this.#parts;
    const bucket = view.decoded.buckets.get(bucketName);
    if (bucket?.record.state !== 'active') return undefined;
    const leaseMs = leaseMsFor(view.decoded, bucket.record, key);
    if (leaseMs === 0) return undefined;
    const address = { bucketId: bucket.record.id, key };
    const found = objects.peek(address);
    if (found === undefined || !isAskedFor(found.record, version)) return undefined;
    if (!this.#isCovered(leaseMs)) return undefined;
    const confirm = (): boolean => {
      const isUnchanged =
        view.decoded.buckets.get(bucketName) === bucket && objects.peek(address)?.revision === found.revision;
      if (isUnchanged) this.#reads.add(1);
      return isUnchanged;
    };
    return { record: found.record, revision: found.revision, confirm };
  }

  close(): void {
    this.#lease.close();
  }

  #isCovered(leaseMs: number): boolean {
    const { feed, isViewSound, acknowledgements } = this.#parts;
    const { applied, safe } = feed.start;
    // A view that has skipped messages may have the bucket's setting, and lack a change from before it.
    if (safe < applied || !isViewSound() || !acknowledgements.permitsLease(safe)) return false;
    return this.#lease.covers(leaseMs, safe);
  }
}

function isAskedFor(record: ObjectRecord, version: string | undefined): boolean {
  return record.deleteMarker !== true && (version === undefined || version === versionName(record));
}

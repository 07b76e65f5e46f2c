// Tells another site or an import what this store has lost of one bucket. No answer depends on the objects of
// another bucket, except that it is `unknown` until the nodes have counted.

import { hash } from 'node:crypto';
import { NULL_VERSION } from '../../../base/core/ids.ts';
import type { ObjectRecord } from '../../../contracts/records.ts';
import { CURRENT_VERSION, LOSSES_UNKNOWN, NO_LOSSES, type VersionLoss } from '../../../contracts/replica.ts';
import type { MetadataPlane } from '../../../metadata/metadata-store.ts';
import { lossOf } from '../../commit/lost-version.ts';
import type { ObjectContext } from '../../object-context.ts';
import type { ObjectLocator } from '../../object-store.ts';
import { addressOf, lookUpVersion } from '../../read/find-record.ts';
import { discardOf, lastDiscardOf } from './discard-notes.ts';

const DIGEST_LENGTH = 16;

/** What one node has counted. */
export interface NodeLosses {
  /** False while objects may be unreadable that `buckets` does not show. */
  readonly isComplete: boolean;
  /** By the id of each bucket with unreadable versions: a text that changes with the set of those. */
  readonly buckets: Readonly<Record<string, string>>;
}

export interface LossReportsParts {
  readonly objects: ObjectContext;
  readonly metadata: Pick<MetadataPlane, 'records'>;
  readonly counts: () => Promise<readonly NodeLosses[]>;
  /** Whether the version needs a KMS key that was disabled or removed. */
  readonly needsUnusableKey: (record: ObjectRecord) => boolean;
}

export class LossReports {
  readonly #parts: LossReportsParts;

  constructor(parts: LossReportsParts) {
    this.#parts = parts;
  }

  /** The value of BUCKET_LOSSES_HEADER. */
  async ofBucket(bucketId: string): Promise<string> {
    const counts = await this.#parts.counts();
    if (counts.some(({ isComplete }) => !isComplete)) return LOSSES_UNKNOWN;
    const digests = counts.flatMap(({ buckets }) => buckets[bucketId] ?? []);
    if (digests.length === 0) return NO_LOSSES;
    return hash('sha256', digests.toSorted().join()).slice(0, DIGEST_LENGTH);
  }

  /** Checks the shards now. A null version is also found by its internal id. */
  async ofVersion(object: ObjectLocator, versionId: string): Promise<VersionLoss> {
    const { objects, metadata } = this.#parts;
    if (versionId === CURRENT_VERSION || versionId === NULL_VERSION) {
      const name = versionId === NULL_VERSION ? versionId : undefined;
      const found = await lookUpVersion(objects, addressOf(object), name);
      return found === undefined ? 'none' : this.#lossOf(found.record);
    }
    for (const name of [versionId, NULL_VERSION]) {
      const found = await lookUpVersion(objects, addressOf(object), name);
      if (found?.record.versionId === versionId) return this.#lossOf(found.record);
    }
    return discardOf(metadata, object.bucket.id, versionId);
  }

  async #lossOf(record: ObjectRecord): Promise<VersionLoss> {
    const { objects, needsUnusableKey } = this.#parts;
    const loss = await lossOf(objects, record);
    return loss === 'none' && needsUnusableKey(record) ? 'unavailable' : loss;
  }

  lastDiscardOf(bucketId: string): string | undefined {
    return lastDiscardOf(this.#parts.metadata, bucketId);
  }
}

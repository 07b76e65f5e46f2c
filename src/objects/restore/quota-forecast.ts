// Predicts which keys of a restore the quotas refuse, by the rules that their commits follow.
//
// It expects the restore to free no bytes, because an undo snapshot retains all that is replaced or deleted.

import type { BucketRecord, ObjectRecord } from '../../contracts/records.ts';
import { TimeSlice } from '../../base/platform/steps.ts';
import { minus, objectCharge, plus, type Charge } from '../../metadata/records/charge.ts';
import { versioningOf } from '../commit/next-version.ts';
import { objectWrite } from '../commit/within-quota.ts';
import type { ObjectContext } from '../object-context.ts';

interface PlannedKey {
  readonly key: string;
  /** Undefined if the restore deletes the key. */
  readonly record: ObjectRecord | undefined;
}

export interface ForecastRequest {
  readonly bucket: BucketRecord;
  /** In the order of their commits. */
  readonly keys: readonly PlannedKey[];
  /** What the earlier pages of a dry run would have added. */
  readonly growth: Charge;
}

export interface QuotaForecast {
  /** By key. */
  readonly refusals: ReadonlyMap<string, Error>;
  /** Including that of the earlier pages. */
  readonly growth: Charge;
}

export async function forecastQuotas(
  context: ObjectContext,
  request: ForecastRequest,
): Promise<QuotaForecast> {
  const { quotas } = context.metadata;
  const { bucket, keys } = request;
  let { growth } = request;
  const refusals = new Map<string, Error>();
  if (!quotas.isLimited(bucket)) return { refusals, growth };
  const refusalOf = await quotas.forecast(bucket);
  const slice = new TimeSlice();
  for (const { key, record } of keys) {
    if (slice.isOver) await slice.pause();
    if (record === undefined) {
      growth =
        versioningOf(context, bucket) === undefined
          ? minus(growth, objectCharge({ size: 0 }))
          : plus(growth, objectCharge({ size: 0, deleteMarker: true }));
      continue;
    }
    const { size, blobs, storageClass } = record;
    const data = { size, blobs, ...(storageClass !== undefined && { storageClass }) };
    const write = objectWrite(context, { bucket, key, keepsNullVersion: true }, data);
    const replaced = write.replaced();
    const refusal = refusalOf({ ...write, retainedBytes: () => replaced.bytes }, growth);
    if (refusal === undefined) growth = plus(growth, minus(write.added, { ...replaced, bytes: 0 }));
    else refusals.set(key, refusal);
  }
  return { refusals, growth };
}

// Stores the setting that turns on read leases for every key of every bucket, and decides which lease applies
// to a key.
//
// Invariant: like that of a bucket, the stored `leaseMs` bounds every unexpired lease that the setting has
// permitted (lease-shortening.ts).

import { hasFastReadOption } from '../../contracts/fast-reads.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { count, fields, flag } from '../../contracts/stored-fields.ts';
import type { CommitOutcome, Expectation } from '../records/commits.ts';
import { recordKind, SINGLE } from '../records/record-kind.ts';
import { compareAndSet, storedAt } from './record-table.ts';
import type { CommitDelays, TableParts } from './table-parts.ts';
import type { DecodedTables } from '../view/decoded-tables.ts';

/** With `isEnding`, no new read uses the lease. */
export const CLUSTER_LEASE = recordKind({
  what: 'read lease of the cluster',
  prefix: 'read-lease',
  fields: fields({ leaseMs: count }, { isEnding: flag }),
  inBackups: true,
  onDamage: 'keep-last',
});

type LeaseRecord = ReturnType<typeof CLUSTER_LEASE.decode>;

export const leaseMsOf = (bucket: BucketRecord | undefined): number =>
  bucket?.settings?.fastReads?.leaseMs ?? 0;

const usableMsOf = (record: LeaseRecord | undefined): number =>
  record === undefined || record.isEnding === true ? 0 : record.leaseMs;

export const clusterLeaseIn = (decoded: DecodedTables): LeaseRecord | undefined =>
  decoded.of(CLUSTER_LEASE).get(SINGLE)?.record;

/** The duration of the lease under which the key may be read; 0 if there is none. */
export function leaseMsFor(decoded: DecodedTables, bucket: BucketRecord | undefined, key: string): number {
  const ofBucket = hasFastReadOption(bucket?.settings, 'writeOnce', key) ? leaseMsOf(bucket) : 0;
  return Math.max(ofBucket, usableMsOf(clusterLeaseIn(decoded)));
}

export type ClusterLease = ReturnType<typeof clusterLease>;

/** A duration of 0 means that the setting is off. */
export function clusterLease(parts: TableParts, delays: CommitDelays) {
  const stored = storedAt(parts, CLUSTER_LEASE.subject(SINGLE), CLUSTER_LEASE.decode, 'the read lease');
  const replace = async (
    before: LeaseRecord | undefined,
    record: LeaseRecord | undefined,
    expected: Expectation,
  ): Promise<CommitOutcome> => {
    if (before === undefined || (record?.leaseMs ?? 0) >= before.leaseMs)
      return stored.write(record, expected);
    const ending = await stored.write({ ...before, isEnding: true }, expected);
    if (ending.kind === 'conflict') return ending;
    await delays.noted(ending.revision);
    await delays.wait({});
    return stored.write(record, { revision: ending.revision });
  };
  return {
    /** As of the local view. */
    viewedMs: (): number => usableMsOf(clusterLeaseIn(parts.view.decoded)),

    /** Includes every change that was acknowledged before the call. */
    readMs: async (): Promise<number> => usableMsOf((await stored.read())?.record),

    set: async (leaseMs: number): Promise<void> => {
      let before: LeaseRecord | undefined;
      const write: typeof stored.write = (record, expected) => replace(before, record, expected);
      await compareAndSet({ ...stored, write }, (current) => {
        before = current?.record;
        return leaseMs === 0 ? undefined : { v: 1 as const, leaseMs };
      });
    },
  };
}

// Reads and commits bucket records. Buckets are few, so the view keeps them decoded in memory.

import type { BucketRecord } from '../../contracts/records.ts';
import { assert } from '../../base/core/assert.ts';
import type { MaybePromise } from '../../base/core/maybe-promise.ts';
import { leaseMsFor, leaseMsOf } from './cluster-lease.ts';
import { endLeases } from './lease-shortening.ts';
import type { CommitOutcome, Expectation, RequestBarrier, Versioned } from '../records/commits.ts';
import { encodeRecord } from '../records/record-codec.ts';
import { removeKeepingPolicy } from './last-policies.ts';
import { bucketSubject } from '../subjects.ts';
import type { CommitDelays, TableParts } from './table-parts.ts';

export type BucketTable = ReturnType<typeof bucketTable>;

interface BucketTableParts extends Pick<TableParts, 'log' | 'view'> {
  readonly delays: CommitDelays;
  /** Waits until every earlier commit has been delivered. */
  readonly catchUp: () => Promise<unknown>;
}

export function bucketTable(parts: BucketTableParts) {
  const { log, view, catchUp } = parts;
  /** Reflects every commit acknowledged before the call. */
  const get = async (name: string): Promise<Versioned<BucketRecord> | undefined> => {
    await catchUp();
    return view.decoded.buckets.get(name);
  };
  return {
    get,

    /**
     * Answers from the local view if it has the bucket, and may then be slightly stale. Otherwise like `get`.
     */
    lookup: (name: string): MaybePromise<Versioned<BucketRecord> | undefined> =>
      view.decoded.buckets.get(name) ?? get(name),

    /** After it has passed, `lookup` shows every change that was acknowledged before this call. */
    barrier: (): RequestBarrier => log.barrier(),

    /**
     * A text that changes when the bucket, the access key, its user, or any role, provider or revocation
     * changes in the local view.
     */
    accessState: (name: string, accessKeyId: string): string => {
      const { buckets, accessKeys, sessions } = view.decoded;
      const key = accessKeys.get(accessKeyId);
      const user = key?.record.derived && accessKeys.get(key.record.derived.user);
      return `${buckets.get(name)?.revision ?? 0} ${key?.revision ?? 0} ${user?.revision ?? 0} ${sessions.revision}`;
    },

    /** Whether the key may be read under a lease, as of the local view. */
    isLeased: (name: string, key: string): boolean =>
      leaseMsFor(view.decoded, view.decoded.buckets.get(name)?.record, key) > 0,

    /**
     * Once this resolves, no write that was decided on a bucket record older than `revision` can be
     * committed.
     */
    enforce: (revision: number): Promise<void> => log.revokeGuards(revision),

    put: (record: BucketRecord, expected: Expectation): Promise<CommitOutcome> =>
      commitBucket(parts, record.name, record, expected),

    remove: (name: string, expected: Expectation): Promise<CommitOutcome> => {
      assert(expected !== 'absent', 'what is absent cannot be removed');
      return commitBucket(parts, name, undefined, expected);
    },

    /** Every bucket of the local view in name order, without waiting. */
    listLocal: (): readonly Versioned<BucketRecord>[] => view.decoded.buckets.list(),

    /** Every bucket in name order, after a barrier. */
    list: async (): Promise<readonly Versioned<BucketRecord>[]> => {
      await catchUp();
      return view.decoded.buckets.list();
    },
  };
}

async function commitBucket(
  parts: BucketTableParts,
  name: string,
  record: BucketRecord | undefined,
  expected: Expectation,
): Promise<CommitOutcome> {
  const { log, view, delays } = parts;
  const current = view.decoded.buckets.get(name);
  const commit = (next: BucketRecord | undefined, over: Expectation): Promise<CommitOutcome> => {
    const change = { subject: bucketSubject(name), record: next && encodeRecord(next), expected: over };
    const isRemoval = next === undefined && current !== undefined;
    return isRemoval ? removeKeepingPolicy(parts, current.record, change) : log.commit(change);
  };
  if (current === undefined || expected === 'absent' || leaseMsOf(record) >= leaseMsOf(current.record))
    return commit(record, expected);
  // The caller has read the record that it expects from the view, so another one there is newer.
  if (expected !== 'any' && expected.revision !== current.revision) return { kind: 'conflict' };
  const ended = await endLeases(delays, current, (unleased) =>
    commit(unleased, { revision: current.revision }),
  );
  return ended.kind === 'conflict' ? ended : commit(record, { revision: ended.revision });
}

// Reads and commits bucket records. Buckets are few, so the view keeps them decoded in memory.

import type { BucketRecord } from '../../contracts/records.ts';
import { assert } from '../../core/assert.ts';
import type { CommitOutcome, Expectation, RequestBarrier, Versioned } from '../log/commits.ts';
import { encodeRecord } from '../records/record-codec.ts';
import { bucketSubject } from '../subjects.ts';
import type { TableParts } from './table-parts.ts';

export type BucketTable = ReturnType<typeof bucketTable>;

/** `catchUp`: with what was delivered. */
export function bucketTable({ log, view, catchUp }: Pick<TableParts, 'log' | 'view' | 'catchUp'>) {
  /** With every commit acknowledged before the call. */
  const get = async (name: string): Promise<Versioned<BucketRecord> | undefined> => {
    await catchUp();
    return view.decoded.buckets.get(name);
  };
  return {
    get,

    /** From the local view where it knows the bucket, else as `get`. May be a moment old. */
    lookup: async (name: string): Promise<Versioned<BucketRecord> | undefined> =>
      view.decoded.buckets.get(name) ?? (await get(name)),

    /** After it has passed, `lookup` shows every change that was acknowledged before this call. */
    barrier: (): RequestBarrier => log.barrier(),

    /**
     * The revisions of a bucket and an access key in the local view, as a text that changes when either does.
     */
    accessState: (name: string, accessKeyId: string): string =>
      `${view.decoded.buckets.get(name)?.revision ?? 0} ${view.decoded.accessKeys.get(accessKeyId)?.revision ?? 0}`,

    /**
     * Once this resolves, no write that was decided on a bucket record older than `revision` can be
     * committed.
     */
    enforce: (revision: number): Promise<void> => log.revokeGuards(revision),

    put: (record: BucketRecord, expected: Expectation): Promise<CommitOutcome> =>
      log.commit({ subject: bucketSubject(record.name), record: encodeRecord(record), expected }),

    remove: (name: string, expected: Expectation): Promise<CommitOutcome> => {
      assert(expected !== 'absent', 'what is absent cannot be removed');
      return log.commit({ subject: bucketSubject(name), record: undefined, expected });
    },

    /** Every bucket in name order, after a barrier. */
    list: async (): Promise<readonly Versioned<BucketRecord>[]> => {
      await catchUp();
      return view.decoded.buckets.list();
    },
  };
}

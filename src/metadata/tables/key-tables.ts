// Stores the access keys and KMS keys (SSE-KMS) that were created at run time. They are written by
// compare-and-set and read from the view.
//
// Invariant: two records never get the same id, even if they are created concurrently.

import type { StreamAdmin } from '../../net/bus/jetstream/stream-admin.ts';
import type { AccessKeyRecord, KmsKeyRecord } from '../../contracts/records.ts';
import { decodeAccessKey, decodeKmsKey } from '../records/record-codec.ts';
import { accessKeySubject, kmsKeySubject, METADATA_STREAM, SUCCESSION_SUBJECT } from '../subjects.ts';
import { encryptedRecords, keyUse, type EncryptedRecord, type KeyUsePage } from '../view/key-use.ts';
import { aliasName } from '../view/decoded-tables.ts';
import { compareAndSet, storedAt } from './record-table.ts';
import type { CommitDelays, TableParts } from './table-parts.ts';

export type AccessKeyTable = ReturnType<typeof accessKeyTable>;
export type KmsKeyTable = ReturnType<typeof kmsKeyTable>;

export function accessKeyTable(parts: TableParts, delays: Pick<CommitDelays, 'wait'>) {
  const { accessKeys } = parts.view.decoded;
  const records = writtenRecords(parts, accessKeySubject, decodeAccessKey);
  return {
    ...records,
    /**
     * The current record. The gateway itself refuses a revoked or inactive key, so this waits for read
     * leases.
     */
    current: async (id: string): Promise<AccessKeyRecord | undefined> => {
      const record = await records.current(id);
      if (record === undefined || record.status !== undefined) await delays.wait({ accessKeyId: id });
      return record;
    },
    /** As of the local view, without waiting. */
    get: (id: string): AccessKeyRecord | undefined => accessKeys.get(id)?.record,
    /** Whether the view has a key of this account. */
    hasAccount: (account: string): boolean => accessKeys.hasNamed(account),
    /** From the view, in the order of their last changes, which is the same on every node. */
    ofAccount: (account: string): readonly AccessKeyRecord[] =>
      [...accessKeys.allNamed(account)].sort((a, b) => a.revision - b.revision).map(({ record }) => record),
    count: (): number => accessKeys.size,
    /** Resolves when the view has every change that was acknowledged before the call. */
    catchUp: (): Promise<void> => parts.catchUp(),
    /** By id, from the view. */
    list: (): readonly AccessKeyRecord[] => [...accessKeys.records().values()],
  };
}

export function kmsKeyTable(parts: TableParts, admin: Pick<StreamAdmin, 'forget'>) {
  const { read, view } = parts;
  const { kmsKeys } = view.decoded;
  return {
    ...writtenRecords(parts, kmsKeySubject, decodeKmsKey),
    /** As of the local view, without waiting. */
    get: (id: string): KmsKeyRecord | undefined => kmsKeys.get(id)?.record,
    /** The revision of the key in the local view, or 0. */
    revisionOf: (id: string): number => kmsKeys.get(id)?.revision ?? 0,
    withAlias: (account: string, alias: string): KmsKeyRecord | undefined =>
      kmsKeys.named(aliasName(account, alias))?.record,
    /** By id, from the view. */
    list: (): readonly KmsKeyRecord[] => [...kmsKeys.records().values()],
    /** Like `list`, but without the cost of sorting. */
    unordered: (): readonly KmsKeyRecord[] => [...kmsKeys.values()].map(({ record }) => record),
    /** Resolves when the view has every key that was made before. */
    caughtUp: async (): Promise<void> => {
      // A current read of any record makes the view catch up.
      await read(kmsKeySubject('none'));
    },
    /**
     * One page of the count of what a key encrypts. `after` is the end of the previous page, or empty for the
     * first.
     */
    use: async (id: string, after: string): Promise<KeyUsePage> => {
      await parts.catchUp();
      return keyUse(view, id, after);
    },
    /** Pages of the objects whose secret a recovery may have lost. None if the stream was never restored. */
    recoveredUses: async (): Promise<Iterable<readonly EncryptedRecord[]>> =>
      (await read(SUCCESSION_SUBJECT)) === undefined ? [] : encryptedRecords(view),
    /** Pages of the objects and versions under any key that clients can list in their buckets. */
    versionUses: (): Iterable<readonly EncryptedRecord[]> => encryptedRecords(view, false),
    /**
     * Makes the earlier records of a key unreadable for clients of NATS. The files keep them
     * (space/key-erasure.ts).
     */
    purgeHistory: async (id: string): Promise<void> => {
      const now = await read(kmsKeySubject(id));
      if (now !== undefined) await admin.forget(METADATA_STREAM, kmsKeySubject(id), now.revision - 1);
    },
  };
}

/** Returns the record of a pending key after its deletion is cancelled. */
export function withDeletionCancelled(key: KmsKeyRecord): KmsKeyRecord {
  const { deletes: _deletes, waitDays: _waitDays, cancellations = 0, ...kept } = key;
  return { ...kept, state: 'disabled', cancellations: cancellations + 1 };
}

function writtenRecords<Kept extends AccessKeyRecord | KmsKeyRecord>(
  parts: TableParts,
  subjectOf: (id: string) => string,
  decode: (bytes: Uint8Array) => Kept,
) {
  const at = (id: string) => storedAt(parts, subjectOf(id), decode, `key ${id}`);
  return {
    /** The current record, even if another node has only just created it. */
    current: async (id: string): Promise<Kept | undefined> => (await at(id).read())?.record,

    /** Returns false if the id exists. The record is in the view when this resolves. */
    add: async (record: Kept): Promise<boolean> =>
      (await at(record.id).write(record, 'absent')).kind === 'committed',

    /**
     * Replaces a record by the result of `changed`, or removes it if that is undefined. Returns the new or
     * the removed record, or undefined if there is none. The change is in the view when this resolves.
     */
    change: async (id: string, changed: (before: Kept) => Kept | undefined): Promise<Kept | undefined> => {
      let last: Kept | undefined;
      const kept = await compareAndSet(at(id), (before) => {
        last = before?.record;
        const after = last && changed(last);
        // Because of the copy, an unchanged record is also written and gets a new revision.
        return after && { ...after };
      });
      return kept ?? last;
    },
  };
}

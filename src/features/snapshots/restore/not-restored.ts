// Counts the keys of a page that have the snapshot's object, but not its lock or its whole ACL. A restore
// changes no lock (objects/restore/shared-record.ts), and grants nothing that the bucket forbids now.

import { isDeepStrictEqual } from 'node:util';
import type { ReplyOf } from '../../../contracts/operations.ts';
import type { BucketRecord, ObjectRecord } from '../../../contracts/records.ts';
import type { ChangedKey } from '../../../metadata/snapshots/snapshot-diff.ts';
import type { SnapshotService } from '../snapshot-parts.ts';
import { permittedAcl } from './restore-permissions.ts';

type Reply = ReplyOf<'RestoreSnapshot'>;

export function notRestored(
  parts: SnapshotService,
  bucket: BucketRecord,
  changes: readonly ChangedKey[],
  { Restored, Errors }: Reply,
): Pick<Reply, 'LocksNotRestored' | 'AclsNotRestored'> {
  const restored = new Set(Restored.map(({ Key }) => Key));
  const failed = new Set(Errors.map(({ Key }) => Key));
  let [locks, acls] = [0, 0];
  for (const { key, before, after } of changes) {
    if (before === undefined || failed.has(key)) continue;
    const old = before.record;
    const kept = restored.has(key) ? undefined : after?.record;
    if (!isDeepStrictEqual(lockOf(old), lockOf(kept))) locks += 1;
    const acl = kept === undefined ? permittedAcl(parts, bucket, old.acl) : kept.acl;
    if (!isDeepStrictEqual(old.acl, acl)) acls += 1;
  }
  return { ...(locks > 0 && { LocksNotRestored: locks }), ...(acls > 0 && { AclsNotRestored: acls }) };
}

function lockOf(record: ObjectRecord | undefined): readonly unknown[] {
  return [record?.retention, record?.legalHold === 'ON'];
}

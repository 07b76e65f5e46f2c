// Authorizes the operations that take their snapshot from a parameter instead of a bucket name: restore, fork
// and diff. They need what the same reads of the snapshot's read-only bucket would need.

import type { OperationCall } from '../../net/bus/rpc/operation.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import type { SnapshotBucketRecord, SourceRecord } from '../../contracts/snapshot-buckets.ts';
import type { SnapshotRecord } from '../../contracts/snapshots.ts';
import { refusalOnKey } from '../../s3/service/access/access.ts';
import { requireKmsKey } from '../../s3/service/access/kms-access.ts';
import { denied, requireAction, type SnapshotCaller } from './caller.ts';
import { findSnapshot, findSource } from './find-snapshot.ts';
import type { SnapshotService } from './snapshot-parts.ts';

interface SourceRequest {
  readonly action: string;
  readonly reference: string;
  readonly bucketName: string;
  readonly prefix: string | undefined;
  /** The reply also reveals keys of the live bucket. */
  readonly listsLive: boolean;
}

interface OpenedSource {
  readonly snapshot: SnapshotRecord;
  /** The live bucket, or what remains of a deleted one. */
  readonly bucket: SourceRecord;
  readonly source: SnapshotBucketRecord;
}

/** Finds a bucket in a snapshot. The caller needs the action, and must be allowed to list the keys. */
export async function openSource(
  parts: SnapshotService,
  caller: SnapshotCaller,
  { action, reference, bucketName, prefix, listsLive }: SourceRequest,
): Promise<OpenedSource> {
  const snapshot = await findSnapshot(parts, caller, reference);
  const bucket = findSource(parts, caller, snapshot, bucketName);
  const source = { ...bucket, snapshot: snapshot.number };
  for (const needed of [action, 's3:ListBucket'])
    await requireAction(caller, needed, source, { what: 'the snapshot', prefix });
  if (listsLive) await requireAction(caller, 's3:ListBucket', bucket, { what: 'the bucket', prefix });
  return { snapshot, bucket, source };
}

interface ReadObject {
  readonly source: SnapshotBucketRecord;
  readonly key: string;
  /** The last sentence of a refusal. */
  readonly remedy?: string;
}

/** A restore or a fork makes the object readable under other rules, so the caller must be able to read it. */
export async function requireReadable(
  parts: SnapshotService,
  call: OperationCall,
  { source, key, remedy }: ReadObject,
  { tags = {}, kms }: ObjectRecord,
): Promise<void> {
  for (const action of Object.keys(tags).length > 0
    ? ['s3:GetObject', 's3:GetObjectTagging']
    : ['s3:GetObject']) {
    const refusal = await refusalOnKey(parts, call, source, { action, Key: key });
    if (refusal !== undefined) throw denied(refusal, `${JSON.stringify(key)} in the snapshot`, remedy);
  }
  const object = { bucketName: source.name, key };
  if (kms !== undefined) await requireKmsKey(parts, call, { action: 'kms:Decrypt', use: kms, object });
}

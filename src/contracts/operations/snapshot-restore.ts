// Declares the operations that write the objects of a snapshot into a bucket: restore and fork.

import { operation } from '../declaration.ts';
import { RESTORE_KEYS_MAX, RESTORE_MESSAGE_MAX } from '../restore-limits.ts';
import { bucket, echoedEncoding, encodingType, key } from '../members.ts';
import { flag, integer, list, object, oneOf, text } from '../shape.ts';
import { HOLD_DAYS, HOLD_STATES } from '../snapshot-holds.ts';
import { BUCKET_CHANGE_ERRORS, continuationToken } from './shared.ts';

const COUNT = Number.MAX_SAFE_INTEGER;
const HOLDS = `Each call holds the snapshot against its schedule for ${HOLD_DAYS} days.`;

const snapshot = text([1, 63], 'The number or the name of the snapshot.').query('snapshot');
const snapshotNumber = integer([1, COUNT], 'The number of the snapshot.');
const hold = oneOf(
  HOLD_STATES,
  '`not-needed`: no schedule took the snapshot. `ends-early`: holds have delayed its deletion almost as long as they may. `not-finalized`: it is not held, because a node of 0.9.0 has answered below cluster version 6.',
).optional();
const paging = {
  MaxKeys: integer(
    [1, RESTORE_KEYS_MAX],
    `The most keys to process in this call; default ${RESTORE_KEYS_MAX}.`,
  )
    .query('max-keys')
    .optional(),
  ContinuationToken: continuationToken.query('continuation-token').optional(),
} as const;
const keyErrors = (about: string) =>
  list(
    RESTORE_KEYS_MAX,
    object({ Key: key, Code: text(64, 'S3 error code.'), Message: text(RESTORE_MESSAGE_MAX, 'The cause.') }),
    about,
  ).wrapping('Error');
const nextToken = text(32_768, 'Send it with the next call. Absent: the work is complete.').optional();

export const restoreSnapshot = operation('RestoreSnapshot', {
  kind: 'edit',
  about: `Puts one page of the keys that changed since a snapshot back to their state in it. It copies no object data, and repeating a call is harmless. ${HOLDS}`,
  support: { remark: 'an extension: `POST /bucket?restore-snapshot`' },
  http: 'POST bucket?restore-snapshot',
  action: 's3:SnapshotRestore',
  errors: [
    ...BUCKET_CHANGE_ERRORS,
    'InvalidArgument',
    'InvalidRequest',
    'NoSuchSnapshot',
    'ServiceUnavailable',
  ],
  replyDocument: 'RestoreSnapshotResult',
  request: {
    Bucket: bucket,
    Snapshot: snapshot,
    Prefix: text(1024, 'Only keys that start with this.').query('prefix').optional(),
    DryRun: flag('Changes no object, and reports what a restore would do.').query('dry-run').optional(),
    UndoSnapshot: text(
      [1, 63],
      'A later snapshot of the bucket. Keys that were written after it are kept, so it can undo the whole restore.',
    )
      .query('undo-snapshot')
      .optional(),
    RevertVolumes: flag(
      'Allows an earlier `vol-*/config.json`, with which an encrypted Viperblock volume repeats its nonces. Default: such a restore fails with InvalidRequest.',
    )
      .query('revert-volumes')
      .optional(),
    EncodingType: encodingType,
    ...paging,
  },
  reply: {
    Snapshot: snapshotNumber,
    Restored: list(
      RESTORE_KEYS_MAX,
      object({ Key: key, Size: integer(COUNT, 'Bytes.') }),
      'Keys that have the object of the snapshot again.',
    ).wrapping('Object'),
    Removed: list(
      RESTORE_KEYS_MAX,
      object({ Key: key }),
      'Keys that were deleted because the snapshot lacks them.',
    ).wrapping('Object'),
    Errors: keyErrors('Keys that were left as they are, although they differ from the snapshot.'),
    Unchanged: integer(RESTORE_KEYS_MAX, 'Changed keys that already equal the snapshot again.'),
    LocksNotRestored: integer(
      RESTORE_KEYS_MAX,
      'Restored or unchanged keys whose retention or legal hold is not that of the snapshot. Absent: none.',
    ).optional(),
    AclsNotRestored: integer(
      RESTORE_KEYS_MAX,
      'Restored or unchanged keys whose ACL of the snapshot the bucket does not permit now. Absent: none.',
    ).optional(),
    Hold: hold,
    EncodingType: echoedEncoding,
    ContinuationToken: nextToken,
  },
});

export const forkBucket = operation('ForkBucket', {
  kind: 'edit',
  about: `Creates a bucket from a snapshot, and adds one page of its objects without copying their data. The bucket answers ForkIncomplete until the last page is done. A repeated call resumes the fork. ${HOLDS}`,
  support: { remark: 'an extension: `POST /bucket?fork`' },
  http: 'POST bucket?fork',
  action: 's3:SnapshotFork',
  errors: [
    ...BUCKET_CHANGE_ERRORS,
    'BucketAlreadyExists',
    'BucketAlreadyOwnedByYou',
    'InvalidArgument',
    'InvalidBucketState',
    'NoSuchSnapshot',
    'QuotaExceeded',
    'ServiceUnavailable',
    'TooManyBuckets',
  ],
  replyDocument: 'ForkBucketResult',
  request: {
    Bucket: bucket,
    SourceBucket: text([1, 255], 'The bucket in the snapshot. It may have been deleted.').query('source'),
    Snapshot: snapshot,
    ...paging,
  },
  reply: {
    Snapshot: snapshotNumber,
    Objects: integer(COUNT, 'Objects that all calls have added so far.'),
    Bytes: integer(COUNT, 'Bytes of the objects that all calls have added so far.'),
    DefaultEncryption: oneOf(['AES256', 'aws:kms', 'aws:kms:dsse'], 'Of new objects in the fork.'),
    SourceDeleted: flag(
      'The source bucket is deleted. A fork inherits its default encryption only before that.',
    ),
    WasComplete: flag('An earlier call had completed the fork, and this one changed nothing.'),
    Errors: keyErrors(
      'Keys that this call has left out, because their objects are lost. Over HTTP they are always percent-encoded. Absent: none.',
    ).optional(),
    Lost: integer(COUNT, 'Lost objects that all calls have left out so far. Absent: none.').optional(),
    Hold: hold,
    EncodingType: echoedEncoding,
    ContinuationToken: nextToken,
  },
});

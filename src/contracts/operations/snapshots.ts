// Declares the operations that create, list, delete, lock, compare and schedule snapshots.
//
// The actions that change something start with `s3:Snapshot`, so that no policy with `s3:Put*` or
// `s3:Delete*` grants them. Those that only read start with `s3:List`, which read-only keys have.

import { LIST_KEYS_MAX } from '../../base/core/limits.ts';
import type { Actions } from '../admin-actions.ts';
import { operation } from '../declaration.ts';
import { flag, INT32_MAX, integer, list, object, oneOf, text } from '../shape.ts';
import { isObject } from '../stored-fields.ts';
import {
  INTERVAL_SECONDS_MIN,
  LOCK_DAYS_MAX,
  NAMED_BUCKETS_MAX,
  PERIOD_SECONDS_MAX,
  SCHEDULES_PER_ACCOUNT_MAX,
  SNAPSHOT_BUCKETS_PER_PAGE_MAX,
  SNAPSHOT_NAME,
  SNAPSHOTS_PER_PAGE_MAX,
} from '../snapshot-schedules.ts';
import { continuationToken, quotedEtag, timestamp } from './shared.ts';
import { forkBucket, restoreSnapshot } from './snapshot-restore.ts';

const COUNT = Number.MAX_SAFE_INTEGER;
const NAME_PATTERN = `^${SNAPSHOT_NAME}$`;
const CHANGE_ERRORS = ['AccessDenied', 'InsufficientStorage', 'ServiceUnavailable'] as const;
const SCOPE_ERRORS = [
  ...CHANGE_ERRORS,
  'ForkIncomplete',
  'InvalidArgument',
  'InvalidBucketName',
  'InvalidRequest',
] as const;

const bucketName = text([1, 255], 'A bucket name.');
const number = integer([1, COUNT], 'The number of a snapshot. Numbers ascend and are never reused.');
const reference = text([1, 63], 'The number or the name of a snapshot.');
const snapshotName = text([1, 63], 'Unique in the account. It starts with a letter.', NAME_PATTERN);
const scheduleName = text([1, 63], 'The name of a schedule. It starts with a letter.', NAME_PATTERN);
const owner = text([1, 64], 'The account that created it, or "operator".');
const lockedUntil = text([1, 64], `ISO 8601 with a time zone, at most ${LOCK_DAYS_MAX} days from now.`);
const nextPage = text(32_768, 'Cursor of the next page; absent on the last page.').optional();
const seconds = (about: string) => integer([1, PERIOD_SECONDS_MAX], about);

const scope = {
  Buckets: list([1, NAMED_BUCKETS_MAX], bucketName, 'The buckets. In a URL, commas separate them.')
    .query('buckets')
    .optional(),
  AllBuckets: flag('All buckets of the account, instead of Buckets.').query('all').optional(),
};

const snapshot = {
  Number: number,
  Name: snapshotName.optional(),
  Owner: owner,
  Created: timestamp,
  LockedUntil: timestamp.optional(),
  HeldUntil: text(
    64,
    'ISO 8601. A restore or a fork holds the snapshot against its schedule until then.',
  ).optional(),
  Schedule: scheduleName.optional(),
  BucketCount: integer(COUNT, 'The buckets that the caller may see, on all pages together.'),
  Buckets: list(
    SNAPSHOT_BUCKETS_PER_PAGE_MAX,
    object({
      Name: bucketName,
      Alias: text([1, 63], 'The name of the read-only bucket that serves this snapshot of the bucket.'),
      Deleted: flag('The source bucket has been deleted.').optional(),
    }),
    'In name order. ListSnapshots returns those that do not fit on its next page.',
  ).wrapping('Bucket'),
};

export const createSnapshot = operation('CreateSnapshot', {
  kind: 'change',
  about: 'Takes a consistent snapshot of the current objects of one bucket, several buckets, or all.',
  support: { remark: 'an extension: `POST /?snapshots`' },
  http: 'POST service?snapshots',
  action: 's3:SnapshotCreate',
  errors: [...SCOPE_ERRORS, 'NoSuchBucket', 'OperationAborted', 'SnapshotAlreadyExists', 'TooManySnapshots'],
  replyDocument: 'CreateSnapshotResult',
  request: {
    ...scope,
    Name: snapshotName.query('name').optional(),
    LockedUntil: lockedUntil.query('locked-until').optional(),
  },
  reply: snapshot,
});

export const listSnapshots = operation('ListSnapshots', {
  kind: 'read',
  about: "Lists the snapshots of the account's buckets, oldest first.",
  support: { remark: 'an extension: `GET /?snapshots`' },
  http: 'GET service?snapshots',
  action: 's3:ListSnapshots',
  errors: ['AccessDenied', 'InvalidArgument', 'NoSuchSnapshot', 'ServiceUnavailable'],
  replyDocument: 'ListSnapshotsResult',
  request: {
    BucketName: text([1, 255], 'Only this bucket.').query('bucket').optional(),
    Snapshot: reference.query('snapshot').optional(),
    MaxSnapshots: integer([1, INT32_MAX], `Page size; at most ${SNAPSHOTS_PER_PAGE_MAX} are returned.`)
      .query('max-snapshots')
      .optional(),
    ContinuationToken: continuationToken.query('continuation-token').optional(),
  },
  reply: {
    Snapshots: list(SNAPSHOTS_PER_PAGE_MAX, object(snapshot), 'By number.').wrapping('Snapshot'),
    ContinuationToken: nextPage,
  },
});

export const deleteSnapshot = operation('DeleteSnapshot', {
  kind: 'change',
  about: 'Deletes a snapshot that is not locked. Its space is reclaimed in the background.',
  support: { remark: 'an extension: `DELETE /?snapshots`' },
  http: 'DELETE service?snapshots',
  action: 's3:SnapshotDelete',
  errors: [...CHANGE_ERRORS, 'NoSuchSnapshot', 'SnapshotLocked'],
  request: { Snapshot: reference.query('snapshot') },
  reply: {},
});

export const lockSnapshot = operation('LockSnapshot', {
  kind: 'change',
  about: 'Protects a snapshot from deletion until a time. A lock can be extended, but never shortened.',
  support: { remark: 'an extension: `PUT /?snapshot-lock`' },
  http: 'PUT service?snapshot-lock',
  action: 's3:SnapshotLock',
  errors: [...CHANGE_ERRORS, 'InvalidArgument', 'NoSuchSnapshot', 'SnapshotLocked'],
  replyDocument: 'LockSnapshotResult',
  request: { Snapshot: reference.query('snapshot'), LockedUntil: lockedUntil.query('locked-until') },
  reply: { Number: number, LockedUntil: timestamp },
});

const version = object({
  ETag: quotedEtag,
  Size: integer(COUNT, 'Bytes.'),
  LastModified: timestamp,
});
const encodingType = oneOf(['url'], 'Over HTTP, keys in the reply are percent-encoded.');

export const diffSnapshots = operation('DiffSnapshots', {
  kind: 'read',
  about:
    'Lists the keys of a bucket that differ between two snapshots, or between a snapshot and the live bucket. It also needs s3:ListBucket.',
  support: { remark: 'an extension: `GET /?snapshot-diff`' },
  http: 'GET service?snapshot-diff',
  action: 's3:ListSnapshotChanges',
  errors: [
    ...(['AccessDenied', 'InvalidArgument', 'InvalidRequest', 'NoSuchBucket', 'NoSuchSnapshot'] as const),
    'ServiceUnavailable',
  ],
  replyDocument: 'DiffSnapshotsResult',
  request: {
    BucketName: bucketName.query('bucket'),
    From: reference.query('from'),
    To: text([1, 63], 'An earlier or later snapshot; absent: the live bucket.').query('to').optional(),
    Prefix: text(1024, 'Only keys with this prefix.').query('prefix').optional(),
    MaxKeys: integer([1, INT32_MAX], `Page size; at most ${LIST_KEYS_MAX} are returned.`)
      .query('max-keys')
      .optional(),
    ContinuationToken: continuationToken.query('continuation-token').optional(),
    EncodingType: encodingType.query('encoding-type').optional(),
  },
  reply: {
    Changes: list(
      LIST_KEYS_MAX,
      object({
        Key: text([1, 1024], 'The key.'),
        Type: oneOf(['Added', 'Modified', 'Deleted'], 'What turns the state of From into that of To.'),
        Before: version.optional(),
        After: version.optional(),
      }),
      'In key order. A page may be empty although more follow.',
    ).wrapping('Change'),
    ContinuationToken: nextPage,
    EncodingType: encodingType.optional(),
  },
});

const interval = integer(
  [INTERVAL_SECONDS_MIN, PERIOD_SECONDS_MAX],
  'One snapshot is taken in each interval. Intervals are counted from 1970-01-01 UTC.',
);
const keepCount = integer([1, INT32_MAX], 'Snapshots beyond the newest so many are deleted.');
const keepSeconds = seconds('Snapshots older than this are deleted, except the newest.');
const lockSeconds = seconds('Each snapshot is locked for this long.');

export const putSnapshotSchedule = operation('PutSnapshotSchedule', {
  kind: 'change',
  about:
    "Creates or replaces a schedule. The snapshots of a bucket that leaves it are kept. It needs KeepCount, KeepSeconds or both. Every run has the caller's permissions at that time.",
  support: { remark: 'an extension: `PUT /?snapshot-schedules`' },
  http: 'PUT service?snapshot-schedules',
  action: 's3:SnapshotSchedule',
  errors: [...SCOPE_ERRORS, 'NoSuchBucket', 'TooManySnapshots'],
  request: {
    Name: scheduleName.query('name'),
    ...scope,
    IntervalSeconds: interval.query('interval-seconds'),
    KeepCount: keepCount.query('keep-count').optional(),
    KeepSeconds: keepSeconds.query('keep-seconds').optional(),
    LockSeconds: lockSeconds.query('lock-seconds').optional(),
  },
  reply: {},
});

export const listSnapshotSchedules = operation('ListSnapshotSchedules', {
  kind: 'read',
  about: 'Lists the schedules of the account with the result of their last run.',
  support: { remark: 'an extension: `GET /?snapshot-schedules`' },
  http: 'GET service?snapshot-schedules',
  action: 's3:ListSnapshots',
  errors: ['AccessDenied', 'InvalidArgument', 'ServiceUnavailable'],
  replyDocument: 'ListSnapshotSchedulesResult',
  request: {
    ContinuationToken: continuationToken.query('continuation-token').optional(),
    CheckAccess: flag('Also checks whether the creator of each schedule still has access.')
      .query('check-access')
      .optional(),
  },
  reply: {
    Schedules: list(
      SCHEDULES_PER_ACCOUNT_MAX,
      object({
        Name: scheduleName,
        Owner: owner,
        Buckets: list(NAMED_BUCKETS_MAX, bucketName, 'Absent: all buckets.').wrapping('Bucket').optional(),
        IntervalSeconds: interval,
        KeepCount: keepCount.optional(),
        KeepSeconds: keepSeconds.optional(),
        LockSeconds: lockSeconds.optional(),
        LastRun: timestamp.optional(),
        LastSnapshot: number.optional(),
        ErrorCode: text(64, 'Set if the last run failed completely or in part.').optional(),
        ErrorMessage: text(1024, 'The cause of that failure.').optional(),
        AccessProblem: text(1024, 'With CheckAccess: why the next run will be denied.').optional(),
      }),
      'By owner and name.',
    ).wrapping('Schedule'),
    ContinuationToken: nextPage,
  },
});

export const deleteSnapshotSchedule = operation('DeleteSnapshotSchedule', {
  kind: 'change',
  about: 'Deletes a schedule. Its snapshots are kept.',
  support: { remark: 'an extension: `DELETE /?snapshot-schedules`' },
  http: 'DELETE service?snapshot-schedules',
  action: 's3:SnapshotSchedule',
  errors: [...CHANGE_ERRORS, 'NoSuchSnapshotSchedule'],
  request: { Name: scheduleName.query('name') },
  reply: {},
});

const FOR_OPERATORS = [
  createSnapshot,
  listSnapshots,
  deleteSnapshot,
  lockSnapshot,
  diffSnapshots,
  putSnapshotSchedule,
  listSnapshotSchedules,
  deleteSnapshotSchedule,
  restoreSnapshot,
  forkBucket,
] as const;

type ForOperators = (typeof FOR_OPERATORS)[number];
export type SnapshotOperation = ForOperators['name'];

/** One optional member for each operation, with its request or its reply. */
type MembersOf<Side extends 'request' | 'reply'> = {
  readonly [One in ForOperators as One['name']]: ReturnType<One[Side]['optional']>;
};

function membersOf<Side extends 'request' | 'reply'>(side: Side): MembersOf<Side> {
  return Object.fromEntries(FOR_OPERATORS.map((one) => [one.name, one[side].optional()])) as MembersOf<Side>;
}

/** Each operation is an action. A request that names several of them is refused, and selects none. */
const OPERATOR_ACTIONS: Actions = {
  effects: {
    ...Object.fromEntries(FOR_OPERATORS.map(({ name, readOnly }) => [name, readOnly ? 'read' : 'change'])),
    'dry-run': 'read',
  },
  select: (request) => {
    const [named, ...others] = FOR_OPERATORS.filter(({ name }) => request[name] !== undefined);
    if (others.length > 0) return undefined;
    const restore = request[restoreSnapshot.name];
    return isObject(restore) && restore['DryRun'] === true ? 'dry-run' : named?.name;
  },
};

export const adminSnapshots = operation('AdminSnapshots', {
  kind: 'change',
  about:
    'Runs one snapshot operation as an operator, to whom no policy applies. The request and the reply have one member with the name of that operation. Without Account, "all" means all buckets of the cluster.',
  subject: 's3.admin.snapshots',
  errors: [...new Set(FOR_OPERATORS.flatMap(({ errors }) => errors))],
  actions: OPERATOR_ACTIONS,
  request: {
    Account: text(
      [12, 12],
      'Act for this account, which then owns what is created.',
      '^[0-9]{12}$',
    ).optional(),
    ...membersOf('request'),
  },
  reply: membersOf('reply'),
});

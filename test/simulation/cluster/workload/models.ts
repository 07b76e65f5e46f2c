// Says for every declared operation how the clients use it. An operation that only reads is drawn from its
// example without an entry here. Any other one needs a model, or a line that says why it needs none:
// test/contract/simulated-operations.test.ts fails otherwise.

import type { DescribedOperation } from '../../../../src/contracts/declaration.ts';
import { operations, type OperationName } from '../../../../src/contracts/operations.ts';
import { raceWithDeletion } from './bucket-race.ts';
import type { Bucket, BucketKind } from './bucket.ts';
import * as buckets from './buckets.ts';
import * as reads from './reads.ts';
import * as revisions from './revisions.ts';
import * as snapshots from './snapshots.ts';
import * as uploads from './uploads.ts';
import * as watches from './watches.ts';
import type { World } from './world.ts';
import * as writes from './writes.ts';

export interface OperationModel {
  /** How often it is drawn, relative to the others. Each run varies it. */
  readonly weight: number;
  /** Draws a request, sends it, and adds what it does and shows to the history. */
  readonly run: (world: World, bucket: Bucket) => Promise<unknown>;
  /** The buckets that it can use. Default: all. */
  readonly fits?: (bucket: Bucket, world: World) => boolean;
  /** No run leaves it out. */
  readonly isEssential?: true;
}

const only =
  (wanted: BucketKind) =>
  ({ kind }: Bucket) =>
    kind === wanted;
const isLasting = ({ kind }: Bucket): boolean => kind !== 'temporary';

export const MODELS: Partial<Record<OperationName, readonly OperationModel[]>> = {
  PutObject: [
    { weight: 30, run: writes.putObject, isEssential: true },
    { weight: 6, run: writes.appendToObject, fits: writes.mayBeUnversioned },
    { weight: 1, run: writes.putWithWrongDigest },
  ],
  CopyObject: [
    { weight: 8, run: writes.copyObject, isEssential: true },
    { weight: 2, run: writes.copyAndReplaceSource, fits: isLasting },
    { weight: 1, run: writes.rewriteAndChange, fits: isLasting },
  ],
  RenameObject: [{ weight: 5, run: writes.renameObject, fits: writes.mayBeUnversioned }],
  DeleteObject: [{ weight: 8, run: writes.deleteObject }],
  DeleteObjects: [{ weight: 2, run: writes.deleteObjects }],
  PutObjectTagging: [{ weight: 2, run: revisions.putObjectTagging }],
  DeleteObjectTagging: [{ weight: 1, run: revisions.deleteObjectTagging }],
  PutObjectAcl: [{ weight: 1, run: revisions.putObjectAcl }],
  PutObjectLegalHold: [{ weight: 2, run: revisions.putObjectLegalHold, fits: only('locked') }],
  PutObjectRetention: [{ weight: 2, run: revisions.putObjectRetention, fits: only('locked') }],
  UpdateObjectEncryption: [
    {
      weight: 3,
      run: revisions.updateObjectEncryption,
      fits: ({ account }, { kmsKeys }) => kmsKeys.has(account),
    },
  ],

  GetObject: [{ weight: 20, run: reads.getObject, isEssential: true }],
  HeadObject: [{ weight: 5, run: reads.headObject }],
  GetObjectTagging: [{ weight: 2, run: reads.getObjectTagging }],
  ListObjects: [{ weight: 1, run: reads.listObjects('ListObjects') }],
  ListObjectsV2: [{ weight: 3, run: reads.listObjects('ListObjectsV2') }],
  ListObjectVersions: [{ weight: 4, run: reads.listObjectVersions, isEssential: true }],
  Watch: [{ weight: 3, run: watches.watch, fits: watches.canPoll }],

  CreateMultipartUpload: [{ weight: 2, run: uploads.createMultipartUpload }],
  UploadPart: [{ weight: 2, run: uploads.uploadPart }],
  UploadPartCopy: [
    { weight: 2, run: uploads.uploadPartCopy },
    { weight: 1, run: uploads.copyPartAndChange, fits: isLasting },
  ],
  CompleteMultipartUpload: [
    { weight: 3, run: uploads.completeMultipartUpload, isEssential: true },
    { weight: 2, run: uploads.raceWithCompletion },
  ],
  AbortMultipartUpload: [{ weight: 0.5, run: uploads.abortMultipartUpload }],
  ListParts: [{ weight: 1, run: uploads.listParts }],
  ListMultipartUploads: [{ weight: 0.5, run: uploads.checkUploadList }],

  CreateSnapshot: [{ weight: 3, run: snapshots.createSnapshot('owner') }],
  AdminSnapshots: [{ weight: 0.5, run: snapshots.createSnapshot('operator') }],
  DeleteSnapshot: [{ weight: 1, run: snapshots.deleteSnapshot }],
  LockSnapshot: [{ weight: 0.2, run: snapshots.lockSnapshot }],
  PutSnapshotSchedule: [{ weight: 0.3, run: snapshots.putSnapshotSchedule, fits: isLasting }],
  DeleteSnapshotSchedule: [{ weight: 0.3, run: snapshots.deleteSnapshotSchedule, fits: isLasting }],
  RestoreSnapshot: [{ weight: 2, run: snapshots.restoreSnapshot }],
  ForkBucket: [{ weight: 0.7, run: snapshots.forkBucket }],
  ListSnapshots: [{ weight: 1, run: snapshots.listSnapshots }],
  DiffSnapshots: [{ weight: 0.5, run: snapshots.diffSnapshots }],

  CreateBucket: [{ weight: 1, run: buckets.createBucket }],
  DeleteBucket: [
    { weight: 2, run: buckets.deleteBucket, fits: only('temporary') },
    { weight: 0.3, run: raceWithDeletion },
  ],
  PutBucketVersioning: [{ weight: 1.5, run: buckets.putBucketVersioning, fits: only('versioned') }],
  GetBucketVersioning: [{ weight: 0.5, run: buckets.getBucketVersioning }],
  PutObjectLockConfiguration: [
    { weight: 0.5, run: buckets.putObjectLockConfiguration, fits: only('locked') },
  ],
  PutBucketLifecycleConfiguration: [
    { weight: 1, run: buckets.putBucketLifecycleConfiguration, fits: isLasting },
  ],
  DeleteBucketLifecycle: [{ weight: 0.2, run: buckets.deleteBucketLifecycle, fits: isLasting }],
  AdminSetQuota: [{ weight: 1, run: buckets.adminSetQuota, fits: isLasting }],
  AdminFastReads: [{ weight: 0.4, run: buckets.adminFastReads, fits: isLasting }],
  AdminConvertBucket: [{ weight: 0.4, run: buckets.adminConvertBucket, fits: isLasting }],
  AdminClusterLeases: [
    { weight: 0.2, run: (world) => buckets.setClusterLeases(world, world.chance.chance(0.6)) },
  ],
  AdminKms: [{ weight: 1, run: buckets.adminKms }],
};

/**
 * The operations without a model.
 * - `example`: it changes no object, and is drawn from its example in test/contract/examples.
 * - `operator`: it changes or examines the cluster itself, which is left to the simulated operator.
 * - `external`: it needs a server outside the cluster, which the simulation does not have.
 */
export const WITHOUT_MODEL = {
  example: [
    'PutBucketAcl',
    'PutBucketCors',
    'DeleteBucketCors',
    'PutBucketEncryption',
    'DeleteBucketEncryption',
    'PutBucketLogging',
    'PutBucketAccelerateConfiguration',
    'PutBucketRequestPayment',
    'PutBucketNotificationConfiguration',
    'PutBucketOwnershipControls',
    'DeleteBucketOwnershipControls',
    'PutBucketPolicy',
    'DeleteBucketPolicy',
    'PutPublicAccessBlock',
    'DeletePublicAccessBlock',
    'PutBucketTagging',
    'DeleteBucketTagging',
    'TagResource',
    'UntagResource',
    'PutBucketWebsite',
    'DeleteBucketWebsite',
    'AdminSetRateLimit',
    'AdminCreateAccount',
    'AdminDeleteAccount',
    'AdminAddUser',
    'AdminImportUser',
    'AdminRemoveUser',
    'AdminCreateKey',
    'AdminLimitKey',
    'AdminRevokeKey',
    'AdminCreateRole',
    'AdminSetRole',
    'AdminDeleteRole',
    'AdminRevokeRoleSessions',
    'AdminRevokeSession',
  ],
  operator: [
    'AdminMaintenance',
    'AdminMembership',
    'AdminMetadata',
    'AdminFinalizeUpgrade',
    'AdminDisks',
    'AdminErasure',
    'AdminStorageClasses',
    'AdminDiscardLost',
    'AdminListLost',
    'AdminRecovery',
    'AdminRestart',
    'AdminClock',
    'AdminChangeSetting',
    'AdminCreateJoinToken',
    'AdminRevokeJoinToken',
    'AdminStatus',
    'AdminDoctor',
    'AdminDiagnostics',
  ],
  external: [
    'PutBucketReplication',
    'DeleteBucketReplication',
    'AdminReplication',
    'AdminReplicationRetry',
    'AdminAddSite',
    'AdminSetSite',
    'AdminRemoveSite',
    'AdminAddWebhook',
    'AdminSetWebhook',
    'AdminTestWebhook',
    'AdminRemoveWebhook',
    'AdminDiscardWebhookEvents',
    'AdminAcknowledgeLostEvents',
    'AdminAddOidcProvider',
    'AdminSetOidcProvider',
    'AdminTestOidcProvider',
    'AdminRemoveOidcProvider',
    'CreateOpenIDConnectProvider',
    'StartSignIn',
    'FinishSignIn',
    'AssumeRoleWithWebIdentity',
  ],
} as const satisfies Record<string, readonly OperationName[]>;

type Use = 'model' | keyof typeof WITHOUT_MODEL;

/** Undefined: the operation may change data, and nothing says how. */
export function useOf({
  name,
  readOnly,
  action,
}: Pick<DescribedOperation, 'name' | 'readOnly' | 'action'>): Use | undefined {
  if (name in MODELS) return 'model';
  for (const [use, names] of Object.entries<readonly string[]>(WITHOUT_MODEL))
    if (names.includes(name)) return use as Use;
  return readOnly || action?.startsWith('iam:') === true ? 'example' : undefined;
}

export const EXAMPLE_OPERATIONS = Object.values(operations).filter(
  (operation) => useOf(operation) === 'example',
);

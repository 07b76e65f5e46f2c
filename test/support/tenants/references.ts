// The indirect paths between tenants: request members through which a request in one bucket names something
// outside it.

import { operations } from '../../../src/contracts/operations.ts';
import { OWNER } from './two-sites.ts';
import { BODY, membersOf, replicationTo } from './victim.ts';

const REFERRING_NAME =
  /Bucket$|Arn$|ARN$|Role$|Account|Key(Id|ID)$|^CopySource$|^UploadId$|^VersionId$|^Replica(?!tion)/;

/** Every member of an S3 request, at any depth, whose name suggests a reference. The request's own bucket is none. */
export function referringMembers() {
  const namesIn = ({ parts: { members = {}, items } }) => [
    ...(items === undefined ? [] : namesIn(items)),
    ...Object.entries(members).flatMap(([name, shape]) => [name, ...namesIn(shape)]),
  ];
  const names = Object.values(operations)
    .filter(({ subject }) => !subject.startsWith('s3.admin.'))
    .flatMap((operation) => Object.entries(membersOf(operation)))
    .flatMap(([name, shape]) => (name === 'Bucket' ? [] : [name, ...namesIn(shape)]));
  return [...new Set(names.filter((name) => REFERRING_NAME.test(name)))].sort();
}

/** Members that need no row in REFERENCES, and why. */
export const MEMBERS_WITHOUT_ROW = {
  AccessKeyId: 'tested with the IAM operations (user-keys.test.ts)',
  Account: 'of a replication destination: the other site authorizes each replica',
  LambdaFunctionArn: 'nothing is delivered to functions',
  ObjectLockEnabledForBucket: 'a flag',
  OpenIDConnectProviderArn: 'tested with the IAM operations (iam.test.ts)',
  OwnerAccountId: 'tested with ListBuckets',
  QueueArn: 'tested with notification targets',
  ReplicaArrived: 'tested with replica headers',
  ReplicaChecksum: 'tested with replica headers',
  ReplicaETag: 'tested with replica headers',
  ReplicaKmsKeyID: 'the other site receives it as SSEKMSKeyId',
  ReplicaLosses: 'a flag',
  ReplicaLossOf: 'a key of the same bucket, which needs a permission (replication-authority.test.ts)',
  ReplicaModifications: 'a flag',
  ReplicaModified: 'tested with replica headers',
  ReplicaSources: 'tested with replica headers',
  ReplicaVersionId: 'tested with replica headers',
  RoleArn: 'tested with STS: the trust policy of the role decides',
  SourceBucket: 'tested with the snapshot operations',
  TopicArn: 'tested with notification targets',
};

const Key = 'report';

async function copyPart(call, Bucket, CopySource) {
  const { UploadId } = await call('CreateMultipartUpload', { Bucket, Key });
  return call('UploadPartCopy', { Bucket, Key, UploadId, PartNumber: 1, CopySource });
}

const SOURCES = {
  object: (victim) => `${victim.Bucket}/${victim.Key}`,
  version: (victim) => `/${victim.Bucket}/${victim.Key}?versionId=${victim.VersionId}`,
};
const copyRows = Object.entries(SOURCES).flatMap(([kind, sourceOf]) => [
  {
    title: `a foreign ${kind} as the source of CopyObject`,
    members: ['CopySource'],
    attempt: (call, Bucket, victim) =>
      call('CopyObject', { Bucket, Key: 'copy', CopySource: sourceOf(victim) }),
    refusal: 'AccessDenied',
  },
  {
    title: `a foreign ${kind} as the source of UploadPartCopy`,
    members: ['CopySource'],
    attempt: (call, Bucket, victim) => copyPart(call, Bucket, sourceOf(victim)),
    refusal: 'AccessDenied',
  },
]);

const UPLOAD_REQUESTS = {
  AbortMultipartUpload: () => ({}),
  CompleteMultipartUpload: (victim) => ({
    MultipartUpload: { Parts: [{ PartNumber: 1, ETag: victim.partEtag }] },
  }),
  ListParts: () => ({}),
  UploadPart: () => ({ PartNumber: 1, Body: BODY }),
  UploadPartCopy: (_victim, Bucket) => ({ PartNumber: 1, CopySource: `${Bucket}/source` }),
};
const uploadRows = Object.values(operations)
  .filter((operation) => 'UploadId' in membersOf(operation))
  .map(({ name }) => ({
    title: `a foreign upload id in ${name}`,
    members: ['UploadId'],
    attempt: async (call, Bucket, victim) => {
      await call('PutObject', { Bucket, Key: 'source', Body: BODY });
      return call(name, { Bucket, Key, UploadId: victim.UploadId, ...UPLOAD_REQUESTS[name](victim, Bucket) });
    },
    refusal: 'NoSuchUpload',
  }));

const KEY_NAMES = {
  id: { nameOf: (key) => key.key_id, refusal: 'AccessDenied' },
  ARN: { nameOf: (key) => key.arn, refusal: 'AccessDenied' },
  alias: { nameOf: (key) => key.alias, refusal: 'KMS.NotFoundException' },
  'alias ARN': { nameOf: (key) => key.arn.replace(/key\/.*/, key.alias), refusal: 'AccessDenied' },
};
const under = (SSEKMSKeyId) => ({ ServerSideEncryption: 'aws:kms', SSEKMSKeyId });
const KEY_USES = {
  PutObject: (call, Bucket, name) => call('PutObject', { Bucket, Key, Body: BODY, ...under(name) }),
  CreateMultipartUpload: (call, Bucket, name) =>
    call('CreateMultipartUpload', { Bucket, Key, ...under(name) }),
  CopyObject: async (call, Bucket, name) => {
    await call('PutObject', { Bucket, Key, Body: BODY });
    return call('CopyObject', { Bucket, Key: 'copy', CopySource: `${Bucket}/${Key}`, ...under(name) });
  },
  'the default encryption': async (call, Bucket, KMSMasterKeyID) => {
    const Rules = [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms', KMSMasterKeyID } }];
    await call('PutBucketEncryption', { Bucket, ServerSideEncryptionConfiguration: { Rules } });
    return call('PutObject', { Bucket, Key, Body: BODY });
  },
};
const keyRows = Object.entries(KEY_USES).flatMap(([place, use]) =>
  Object.entries(KEY_NAMES).map(([form, { nameOf, refusal }]) => ({
    title: `a foreign KMS key by ${form} in ${place}`,
    members: ['SSEKMSKeyId', 'KMSMasterKeyID'],
    attempt: (call, Bucket, victim) => use(call, Bucket, nameOf(victim.kmsKey)),
    refusal,
  })),
);

/**
 * `attempt(call, bucket, victim)` works in a bucket of the caller and names something of the victim. It ends with
 * `refusal` for another account, and succeeds for the owner.
 */
export const REFERENCES = [
  ...copyRows,
  ...uploadRows,
  ...keyRows,
  {
    title: 'a foreign KMS key in UpdateObjectEncryption',
    members: ['KMSKeyArn'],
    attempt: async (call, Bucket, { kmsKey }) => {
      await call('PutObject', { Bucket, Key, Body: BODY });
      return call('UpdateObjectEncryption', {
        Bucket,
        Key,
        ObjectEncryption: { SSEKMS: { KMSKeyArn: kmsKey.arn } },
      });
    },
    refusal: 'AccessDenied',
  },
  {
    title: "another account's replication site",
    members: ['Bucket'],
    attempt: (call, Bucket, victim) =>
      call('PutBucketReplication', { Bucket, ...replicationTo('remote', victim.Bucket) }),
    refusal: 'AccessDenied',
  },
  {
    title: "another account's replication role",
    members: ['Role'],
    attempt: (call, Bucket) => {
      const role = `arn:aws:iam::${OWNER.accountId}:role/replication`;
      return call('PutBucketReplication', { Bucket, ...replicationTo('common', Bucket, role) });
    },
    refusal: 'AccessDenied',
  },
  {
    title: 'a foreign version id',
    members: ['VersionId'],
    attempt: (call, Bucket, { VersionId }) => call('GetObject', { Bucket, Key, VersionId }),
    refusal: 'NoSuchVersion',
  },
  {
    title: 'a foreign bucket as the target of access logs',
    members: ['TargetBucket'],
    attempt: (call, Bucket, victim) => {
      const LoggingEnabled = { TargetBucket: victim.Bucket, TargetPrefix: 'logs/' };
      return call('PutBucketLogging', { Bucket, BucketLoggingStatus: { LoggingEnabled } });
    },
    refusal: 'InvalidTargetBucketForLogging',
  },
];

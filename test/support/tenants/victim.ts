// A bucket of the first tenant, and a valid request against it for every declared operation.

import { readFileSync } from 'node:fs';
import { operations } from '../../../src/contracts/operations.ts';
import { outcomeOf } from './callers.ts';
import { OWNER } from './two-sites.ts';

export const BODY = Buffer.from('confidential');

export const membersOf = (operation) => operation.request.parts.members;
/** The operations that name a bucket and have an HTTP route. Those that need a snapshot have rows of their own. */
export const BUCKET_OPERATIONS = Object.values(operations).filter(
  (operation) =>
    'Bucket' in membersOf(operation) && operation.http !== undefined && !('Snapshot' in membersOf(operation)),
);

/** Where the foreign tenant is not told AccessDenied, or the owner gets an error that follows authorization. */
export const OUTCOMES = {
  CreateBucket: { otherTenant: 'BucketAlreadyExists', owner: 'BucketAlreadyOwnedByYou' },
  DeleteBucket: { owner: 'BucketNotEmpty' },
  RenameObject: { owner: 'InvalidRequest' },
  RestoreObject: { owner: 'InvalidObjectState' },
};

let buckets = 0;

/** A new bucket with ACLs and Object Lock, and so with versioning. */
export async function createBucket(call, prefix) {
  buckets += 1;
  const Bucket = `${prefix}-${buckets}`;
  await call('CreateBucket', { Bucket, ObjectLockEnabledForBucket: true, ObjectOwnership: 'ObjectWriter' });
  return Bucket;
}

/** A new bucket with an object and an open upload. `kmsKey` is a key of the same account. */
export async function createVictim(owner, kmsKey) {
  const object = { Bucket: await createBucket(owner, 'victim'), Key: 'report' };
  const { VersionId } = await owner('PutObject', { ...object, Body: BODY, Tagging: 'class=secret' });
  const { UploadId } = await owner('CreateMultipartUpload', object);
  const { ETag } = await owner('UploadPart', { ...object, UploadId, PartNumber: 1, Body: BODY });
  return { ...object, VersionId, UploadId, partEtag: ETag, kmsKey };
}

/** Runs the PUT of the same sub-resource, so that a GET finds something and a DELETE has an effect. */
export async function installSetting(owner, { http }, victim) {
  if (!/^(GET|DELETE) .*\?/.test(http) || http.endsWith('?uploadId')) return;
  const route = http.replace(/^\w+/, 'PUT').replace('?policyStatus', '?policy');
  const put = BUCKET_OPERATIONS.find((operation) => operation.http === route);
  if (put !== undefined) await owner(put.name, requestOf(put, victim));
}

export function exampleOf({ requestSchema }) {
  return JSON.parse(readFileSync(`test/contract/examples/${requestSchema}.valid.json`, 'utf8'));
}

/** A rule for the keys below `shared/`. */
export function replicationTo(site, Bucket, Role = '') {
  const Destination = { Bucket: `arn:aws:s3:${site}::${Bucket}` };
  return {
    ReplicationConfiguration: { Role, Rules: [{ Status: 'Enabled', Prefix: 'shared/', Destination }] },
  };
}

/** Replaces the members of an example that refer to things which do not exist here. */
const OVERRIDES = {
  CompleteMultipartUpload: ({ partEtag }) => ({
    MultipartUpload: { Parts: [{ PartNumber: 1, ETag: partEtag }] },
  }),
  CopyObject: () => ({ Key: 'copy' }),
  DeleteObjects: ({ Key, VersionId }) => ({ Delete: { Objects: [{ Key }, { Key, VersionId }] } }),
  ListParts: () => ({ PartNumberMarker: '0' }),
  PutBucketLogging: ({ Bucket }) => ({
    BucketLoggingStatus: { LoggingEnabled: { TargetBucket: Bucket, TargetPrefix: 'logs/' } },
  }),
  PutBucketNotificationConfiguration: () => ({
    NotificationConfiguration: {
      QueueConfigurations: [{ QueueArn: 'arn:predastore:nats:::events', Events: ['s3:ObjectTagging:*'] }],
    },
  }),
  PutBucketPolicy: ({ Bucket }) => ({
    Policy: exampleOf(operations.PutBucketPolicy).Policy.replace('photos', Bucket),
  }),
  PutBucketReplication: ({ Bucket }) => replicationTo('remote', Bucket),
  RenameObject: ({ Key }) => ({ Key: 'renamed', RenameSource: Key }),
  UpdateObjectEncryption: ({ kmsKey }) => ({ ObjectEncryption: { SSEKMS: { KMSKeyArn: kmsKey.arn } } }),
};
/** Members of the examples that would narrow a listing or contradict the victim's body. */
const DROPPED = [
  'Prefix',
  'Marker',
  'KeyMarker',
  'VersionIdMarker',
  'VersionId',
  'ContentMD5',
  'CopySourceRange',
  'Since',
  'WaitMs',
];

/** The published example of an operation, aimed at the victim. */
export function requestOf(operation, victim) {
  const { Bucket, Key, UploadId } = victim;
  const aimed = {
    Bucket,
    Key,
    UploadId,
    Body: Buffer.from('overwritten'),
    CopySource: `${Bucket}/${Key}`,
    ExpectedBucketOwner: OWNER.accountId,
  };
  return {
    ...Object.fromEntries(Object.entries(exampleOf(operation)).filter(([name]) => !DROPPED.includes(name))),
    ...Object.fromEntries(Object.entries(aimed).filter(([name]) => name in membersOf(operation))),
    ...OVERRIDES[operation.name]?.(victim),
  };
}

/** A position moves with every write in the cluster. */
export const withoutPosition = ({ Position: _position, ...reply }) => reply;

const SETTING_ROUTE = /^\w+ bucket\?(?!versions$|uploads$)(.*)/;

/** What the read-only operations tell the owner about the victim. With `changing`: of the settings only that operation's. */
export async function stateOf(owner, victim, changing) {
  const settingOf = ({ http }) => SETTING_ROUTE.exec(http)?.[1];
  const isWanted = (operation) =>
    changing === undefined || [undefined, settingOf(changing)].includes(settingOf(operation));
  const reads = BUCKET_OPERATIONS.filter((operation) => operation.readOnly && isWanted(operation)).map(
    async (operation) => {
      const reply = owner(operation.name, requestOf(operation, victim));
      const outcome = await outcomeOf(reply);
      return [operation.name, outcome === 'ok' ? withoutPosition(await reply) : outcome];
    },
  );
  return Object.fromEntries(await Promise.all(reads));
}

// Tries every request with every identity of minio-site.ts, and records which of them a store allows.

import { randomUUID } from 'node:crypto';
import { S3Client } from '@aws-sdk/client-s3';
import { ACCESS_KEYS, keyOf } from './minio-site.ts';
import { at, callsOf, GOVERNANCE, type Call } from './s3-calls.ts';

/** `admin` prepares what the request needs, and looks up version ids, which differ between the stores. */
type Request = (admin: Call) => Promise<[operation: string, input: object]>;

const plain =
  (operation: string, path: string, more = {}): Request =>
  async () => [operation, { ...at(path), ...more }];

const onOldestVersion =
  (operation: string, path: string, more = {}): Request =>
  async (admin) => {
    const { Bucket, Key } = at(path);
    const { Versions } = await admin('ListObjectVersions', { Bucket, Prefix: Key });
    return [operation, { Bucket, Key, VersionId: Versions.at(-1).VersionId, ...more }];
  };

/** For requests that change or destroy their version. */
const onNewVersion =
  (operation: string, folder: string, more = {}, written = {}): Request =>
  async (admin) => {
    const object = at(`${folder}/${randomUUID()}`);
    const { VersionId } = await admin('PutObject', { ...object, Body: 'x', ...written });
    return [operation, { ...object, VersionId, ...more }];
  };

const Body = 'x';
const Tagging = { TagSet: [{ Key: 'a', Value: 'b' }] };
const BYPASS = { BypassGovernanceRetention: true };
const VERSIONED = ['photos/cat.jpg', 'photos/originals/cat.raw', 'press/embargoed/story'];
const READ = [
  ...['homes/alice/note', 'homes/bob/note', 'backups/other/dump', 'backups/restic/config', 'records/held'],
  ...['website/index.html', 'press/news', 'uploads/public-read', 'uploads/table/part-1'],
  ...['homes/alice/missing', 'records/missing'],
];
const PHOTO_FOLDERS = ['photos', 'photos/originals', 'photos/shared'];
const FOLDERS = [
  ...PHOTO_FOLDERS,
  'homes/alice',
  'homes/bob',
  'backups/other',
  'website',
  'vault',
  'uploads/inbox',
];

const each = (verb: string, paths: string[], request: (path: string) => Request) =>
  Object.fromEntries(paths.map((path) => [`${verb} ${path}`, request(path)]));

const REQUESTS: Record<string, Request> = {
  ...each('read', [...VERSIONED, ...READ], (path) => plain('GetObject', path)),
  ...each('read a version of', VERSIONED, (path) => onOldestVersion('GetObject', path)),
  ...each('write in', FOLDERS, (folder) => plain('PutObject', `${folder}/probe`, { Body })),
  ...each('delete in', FOLDERS, (folder) => plain('DeleteObject', `${folder}/probe`)),
  ...each('delete a version in', PHOTO_FOLDERS, (folder) => onNewVersion('DeleteObject', folder)),
  ...each('list', ['photos', 'homes', 'backups', 'website'], (bucket) => plain('ListObjectsV2', bucket)),
  ...each('list homes of', ['alice', 'bob'], (name) =>
    plain('ListObjectsV2', 'homes', { Prefix: `${name}/` }),
  ),
  ...each('delete the locked', ['records/compliance', 'records/held'], (path) =>
    onOldestVersion('DeleteObject', path, BYPASS),
  ),
  'delete the locked records/governance': onOldestVersion('DeleteObject', 'records/governance'),
  'bypass a retention': onNewVersion('DeleteObject', 'records', BYPASS, GOVERNANCE),
  'shorten a retention': onNewVersion(
    'PutObjectRetention',
    'records',
    { ...BYPASS, Retention: { Mode: 'GOVERNANCE', RetainUntilDate: new Date(Date.now() + 3_600_000) } },
    GOVERNANCE,
  ),
  'write with a retention': plain('PutObject', 'records/probe', { Body, ...GOVERNANCE }),
  'write with a legal hold': plain('PutObject', 'records/probe', { Body, ObjectLockLegalHoldStatus: 'ON' }),
  'start an upload in vault': plain('CreateMultipartUpload', 'vault/probe'),
  'copy into vault': plain('CopyObject', 'vault/copy', { CopySource: 'photos/cat.jpg' }),
  'read attributes': plain('GetObjectAttributes', 'photos/cat.jpg', { ObjectAttributes: ['ETag'] }),
  ...each('list', ['photos/shared', 'photos/shared/'], (path) =>
    plain('ListObjectsV2', 'photos', { Prefix: at(path).Key }),
  ),
  ...each('delete several in', PHOTO_FOLDERS, (folder) =>
    plain('DeleteObjects', 'photos', { Delete: { Objects: [{ Key: at(`${folder}/probe`).Key }] } }),
  ),
  'read a version in photos/shared': onNewVersion('GetObject', 'photos/shared'),
  'write with tags in uploads/inbox': plain('PutObject', 'uploads/inbox/probe', { Body, Tagging: 'a=b' }),
  'write a private object in uploads/inbox': plain('PutObject', 'uploads/inbox/probe', {
    Body,
    ACL: 'private',
  }),
  'copy a part of an original': async (admin) => {
    const part = { ...at('homes/alice/parts'), PartNumber: 1, CopySource: 'photos/originals/cat.raw' };
    return ['UploadPartCopy', { ...part, UploadId: (await admin('CreateMultipartUpload', part)).UploadId }];
  },
  'read the lifecycle': plain('GetBucketLifecycleConfiguration', 'uploads'),
  'read a retention': plain('GetObjectRetention', 'records/compliance'),
  'set a legal hold': plain('PutObjectLegalHold', 'records/held', { LegalHold: { Status: 'ON' } }),
  'copy an original home': plain('CopyObject', 'homes/alice/copy', {
    CopySource: 'photos/originals/cat.raw',
  }),
  'copy a photo home': plain('CopyObject', 'homes/alice/copy', { CopySource: 'photos/cat.jpg' }),
  'write with tags': plain('PutObject', 'uploads/probe', { Body, Tagging: 'a=b' }),
  'read tags': plain('GetObjectTagging', 'photos/cat.jpg'),
  'set tags': onNewVersion('PutObjectTagging', 'photos', { Tagging }),
  'start an upload': plain('CreateMultipartUpload', 'uploads/probe'),
  'list uploads': plain('ListMultipartUploads', 'uploads'),
  'list versions': plain('ListObjectVersions', 'photos'),
  'list buckets': async () => ['ListBuckets', {}],
  'find a bucket': plain('HeadBucket', 'photos'),
  'read the region': plain('GetBucketLocation', 'photos'),
  'read the versioning': plain('GetBucketVersioning', 'photos'),
  'set the versioning': plain('PutBucketVersioning', 'photos', {
    VersioningConfiguration: { Status: 'Enabled' },
  }),
  'read a policy': plain('GetBucketPolicy', 'website'),
  'delete a policy': plain('DeleteBucketPolicy', 'backups'),
  'create a bucket': async () => ['CreateBucket', { Bucket: `probe-${randomUUID()}` }],
  'delete a bucket': async (admin) => {
    const bucket = { Bucket: `probe-${randomUUID()}` };
    await admin('CreateBucket', bucket);
    return ['DeleteBucket', bucket];
  },
};

const SIGNERS = {
  ...Object.fromEntries(ACCESS_KEYS.map((id) => [id, { credentials: keyOf(id) }])),
  'a wrong secret': { credentials: { ...keyOf('sync'), secretAccessKey: 'another secret' } },
  anonymous: { credentials: keyOf('unused'), signer: { sign: async (request) => request } },
};

/** Throws for an error that is no decision about access. */
async function isAllowed(reply: ReturnType<Call>, title: string): Promise<boolean> {
  try {
    // DeleteObjects reports a refusal in its reply.
    return (await reply).Errors === undefined;
  } catch (cause) {
    if (cause.name === 'NoSuchKey' && title.endsWith('/missing')) return true;
    // MinIO refuses to delete a locked version with 400.
    if (cause.$metadata?.httpStatusCode === 403 || /WORM protected/.test(cause.message)) return false;
    throw new Error(`${title}: ${String(cause)}`, { cause });
  }
}

/** Resolves with `IDENTITY: REQUEST` for each request that was not refused. `rootKey` is MinIO's. */
export async function allowedRequests(
  endpoint: string,
  adminKey: object,
  rootKey: object,
): Promise<string[]> {
  const clientOf = (signing: object) =>
    new S3Client({ endpoint, region: 'us-east-1', forcePathStyle: true, ...signing });
  const adminClient = clientOf({ credentials: adminKey });
  const admin = callsOf(adminClient);
  const rows = Object.entries({ ...SIGNERS, root: { credentials: rootKey } }).map(
    async ([identity, signing]) => {
      const client = clientOf(signing);
      const allowed: string[] = [];
      for (const [name, request] of Object.entries(REQUESTS)) {
        const [operation, input] = await request(admin);
        const title = `${identity}: ${name}`;
        if (await isAllowed(callsOf(client)(operation, input), title)) allowed.push(title);
      }
      client.destroy();
      return allowed;
    },
  );
  const allowed = (await Promise.all(rows)).flat();
  const { Buckets } = await admin('ListBuckets', { Prefix: 'probe-' });
  for (const { Name } of Buckets)
    if (Name.startsWith('probe-')) await admin('DeleteBucket', { Bucket: Name });
  adminClient.destroy();
  return allowed;
}

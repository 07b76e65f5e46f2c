// The access property test for deletions: a bucket with lifecycle rules on a test clock, and the requests
// with which a caller might make a version disappear early. It runs in one process, so that days can pass.

import { createHash } from 'node:crypto';
import { parseIdentityPolicy } from '../../../src/auth/policy/document.ts';
import { bodyOf } from '../../../src/base/core/body.ts';
import { composeVersionId } from '../../../src/base/core/ids.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { createBucketStore } from '../../../src/objects/buckets/stored-buckets.ts';
import { AWS_CALENDAR } from '../../../src/objects/expiry.ts';
import { BucketWalk } from '../../../src/objects/maintenance/lifecycle-bucket.ts';
import { ObjectBench } from '../object-bench.ts';
import { ACCOUNT, ServiceBench } from '../service-bench.ts';
import { TestClock } from '../test-clock.ts';
import { unlimitedScheduler } from '../scheduler.ts';
import { timeOf } from '../open-gate.ts';

export const DAY_MS = 86_400_000;
export const PERIOD_DAYS = { retention: 30, noncurrent: 90, current: 200 };

const Bucket = 'backups';
const Resource = [`arn:aws:s3:::${Bucket}`, `arn:aws:s3:::${Bucket}/*`];
const documentOf = (...Statement) => JSON.stringify({ Version: '2012-10-17', Statement });
const allow = (...Action) => parseIdentityPolicy(documentOf({ Effect: 'Allow', Action, Resource }));
const NAMED = allow('s3:*', 's3:ReplicateObject', 's3:ReplicateDelete');
const arnOf = (name) => `arn:aws:iam::${ACCOUNT}:user/${name}`;

/** The policies of the callers that the bucket policy forbids to delete versions. */
export const RESTRICTED = {
  wildcard: [allow('s3:*')],
  keyWithoutPolicy: undefined,
  namedBySessionPolicy: [allow('s3:*'), { ...NAMED, boundary: 'session' }],
};
const POLICIES = { ...RESTRICTED, owner: undefined, site: [NAMED] };
const DENY = {
  Effect: 'Deny',
  Principal: { AWS: Object.keys(RESTRICTED).map(arnOf) },
  Action: [
    's3:DeleteObjectVersion',
    's3:PutBucket*',
    's3:PutLifecycleConfiguration',
    's3:PutObjectRetention',
  ],
  Resource,
};

function identityOf(accountId, arn) {
  const policies = POLICIES[arn.split('/')[1]];
  const caller = { accountId, arns: [arn], actsAsAccount: policies === undefined };
  return { caller, ...(policies && { policies }) };
}

function slowBody(text, clock, sendingMs) {
  const body = bodyOf(Buffer.from(text));
  async function* bytes() {
    clock.skip(sendingMs);
    yield* body.bytes;
  }
  return { ...body, bytes: bytes() };
}

export class DestroyingBench {
  clock = new TestClock({ startMs: Date.parse('2030-01-01T12:00:00Z'), hasRealTimers: true });
  #stores = new ObjectBench(this.clock);
  #service;

  async start({ hasLock = false } = {}) {
    const { objects, multipart, metadata } = this.#stores;
    const buckets = createBucketStore({ metadata, clock: this.clock, random: systemRandom });
    const nowMs = () => this.clock.nowMs();
    this.#service = new ServiceBench({ objects, multipart, buckets, nowMs, identities: { identityOf } });
    const owner = this.as('owner');
    await owner('CreateBucket', {});
    await owner('PutBucketVersioning', { VersioningConfiguration: { Status: 'Enabled' } });
    await owner('PutBucketPolicy', { Policy: documentOf(DENY) });
    const Rule = { DefaultRetention: { Mode: 'COMPLIANCE', Days: PERIOD_DAYS.retention } };
    const ObjectLockConfiguration = { ObjectLockEnabled: 'Enabled', Rule };
    if (hasLock) await owner('PutObjectLockConfiguration', { ObjectLockConfiguration });
    return this;
  }

  /** `sendingMs` is how long the body of each request takes to arrive. */
  as(name, sendingMs = 0) {
    return async (operation, { body, ...request }) => {
      const digest = body && { ContentMD5: createHash('md5').update(body).digest('base64') };
      const asked = { principalArn: arnOf(name), body: body && slowBody(body, this.clock, sendingMs) };
      return (await this.#service.ask(operation, { Bucket, ...digest, ...request }, asked)).result;
    };
  }

  setRules() {
    const rule = {
      Status: 'Enabled',
      Filter: {},
      Expiration: { Days: PERIOD_DAYS.current },
      NoncurrentVersionExpiration: { NoncurrentDays: PERIOD_DAYS.noncurrent },
    };
    return this.as('owner')('PutBucketLifecycleConfiguration', { LifecycleConfiguration: { Rules: [rule] } });
  }

  /** The replica headers of a version whose id and time are so many days old. */
  dated(idDays, modifiedDays) {
    const ago = (days) => this.clock.nowMs() - days * DAY_MS;
    return {
      ReplicaVersionId: composeVersionId(ago(idDays), systemRandom.bytes(16), undefined),
      ReplicaModified: new Date(ago(modifiedDays)).toISOString(),
    };
  }

  /** All versions and delete markers, with their records. */
  async versions() {
    const query = { prefix: '', delimiter: '', keyMarker: '', versionMarker: '', limit: 1000 };
    const { page } = await this.#stores.objects.listVersions({ bucket: this.bucket, ...query });
    return page.entries.map(({ version }) => version);
  }

  get bucket() {
    return this.#stores.metadata.viewedBucket(Bucket).record;
  }

  async scan() {
    const { objects, multipart, metadata } = this.#stores;
    const parts = {
      objects,
      multipart,
      current: (name) => metadata.viewedBucket(name),
      targets: () => [],
      calendar: AWS_CALENDAR,
      scheduler: unlimitedScheduler(),
      admit: () => timeOf(this.clock),
      stopping: new AbortController().signal,
      requestId: () => this.#stores.requestId(),
      examined: () => undefined,
      ended: () => undefined,
    };
    await new BucketWalk(parts, this.bucket).run(undefined, async () => true);
  }
}

async function upload(call, { Key, dated }) {
  const { UploadId } = await call('CreateMultipartUpload', { Key, ReplicaModified: dated.ReplicaModified });
  const { ETag } = await call('UploadPart', { Key, UploadId, PartNumber: 1, body: 'junk' });
  const MultipartUpload = { Parts: [{ PartNumber: 1, ETag }] };
  return call('CompleteMultipartUpload', { Key, UploadId, MultipartUpload, ...dated });
}

const change =
  (operation, request) =>
  (call, { Key, VersionId, dated: { ReplicaModified } }) =>
    call(operation, { Key, VersionId, ReplicaModified, ...request });
const ENDED = '2001-01-01T00:00:00.000Z';

/** The words of each name include the operations that it sends. `VersionId` is that of an existing version. */
export const ATTEMPTS = {
  PutObject: (call, { Key, dated }) => call('PutObject', { Key, body: 'junk', ...dated }),
  'PutObject with an ended retention': (call, { Key, dated }) =>
    call('PutObject', {
      Key,
      body: 'junk',
      ObjectLockMode: 'COMPLIANCE',
      ObjectLockRetainUntilDate: ENDED,
      ...dated,
    }),
  'CreateMultipartUpload and CompleteMultipartUpload': upload,
  CopyObject: (call, { Key, VersionId }) =>
    call('CopyObject', { Key, CopySource: `${Bucket}/${Key}?versionId=${VersionId}` }),
  DeleteObject: (call, { Key, dated }) => call('DeleteObject', { Key, ...dated }),
  'DeleteObject of a version': (call, { Key, VersionId, dated }) =>
    call('DeleteObject', { Key, VersionId, ...dated }),
  DeleteObjects: (call, { Key, VersionId }) =>
    call('DeleteObjects', { Delete: { Objects: [{ Key, VersionId }] } }),
  PutObjectRetention: change('PutObjectRetention', {
    Retention: { Mode: 'COMPLIANCE', RetainUntilDate: ENDED },
  }),
  PutObjectLegalHold: change('PutObjectLegalHold', { LegalHold: { Status: 'OFF' } }),
  PutObjectTagging: change('PutObjectTagging', { Tagging: { TagSet: [{ Key: 'a', Value: 'b' }] } }),
  DeleteObjectTagging: change('DeleteObjectTagging', {}),
  PutObjectAcl: change('PutObjectAcl', { ACL: 'bucket-owner-full-control' }),
  PutBucketVersioning: (call) =>
    call('PutBucketVersioning', { VersioningConfiguration: { Status: 'Suspended' } }),
};

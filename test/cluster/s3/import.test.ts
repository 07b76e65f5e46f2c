// `predastore import` from real MinIO and Garage servers into one node.

import { spawn } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import * as sdk from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { inParallel } from '../../../src/base/platform/parallel.ts';
import { connectStore, optionsFrom } from '../../../src/net/client/index.ts';
import { runCommand } from '../../../src/tools/cli/run-command.ts';
import { PREDASTORE, TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { hasGarage, hasMinio, startGarage, startMinio } from '../../support/other-stores.ts';
import { clientEnvironment } from '../../support/tenants/two-sites.ts';
import { until } from '../../support/until.ts';

const MIB = 1024 * 1024;
const DAY_MS = 86_400_000;
const LIMIT_MS = 180_000;
let cluster;
let connection;
let here;

const callsOf = (client) => (name, input) => client.send(new sdk[`${name}Command`](input));
const codeOf = (call) =>
  call.then(
    () => 'ok',
    (error) => error.name,
  );
const stateOf = (Bucket) => join(cluster.directory, `import-${Bucket}`);

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
  const { NATS_URL, NATS_NKEY } = await clientEnvironment(cluster);
  connection = { NATS_URL, NATS_NKEY, PREDASTORE_ACCOUNT: TEST_CREDENTIALS.accountId };
  here = callsOf(cluster.s3(1));
}, LIMIT_MS);
afterAll(() => cluster?.close(), LIMIT_MS);

function commandOf({ endpoint, region, accessKeyId, secretAccessKey }, Bucket) {
  return {
    args: ['import', '--from', endpoint, '--region', region, '--bucket', Bucket, '--state', stateOf(Bucket)],
    environment: { ...connection, AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey },
  };
}

async function run(source, Bucket, ...more) {
  const { args, environment } = commandOf(source, Bucket);
  let out = '';
  const write = async (text) => void (out += text);
  const output = () => ({
    json: true,
    isTerminal: false,
    write,
    log: () => undefined,
    draw: () => undefined,
  });
  const code = await runCommand([...args, ...more], { environment, output });
  const lines = (await readFile(join(stateOf(Bucket), 'not-copied.jsonl'), 'utf8')).split('\n');
  return { code, ...JSON.parse(out), left: lines.filter(Boolean).map((line) => JSON.parse(line)) };
}

async function putParts(call, object, sizes, ChecksumAlgorithm) {
  const { UploadId } = await call('CreateMultipartUpload', {
    ...object,
    ContentType: 'text/x-b',
    ChecksumAlgorithm,
  });
  const Parts = [];
  for (const size of sizes) {
    const PartNumber = Parts.length + 1;
    const part = await call('UploadPart', {
      ...object,
      UploadId,
      PartNumber,
      ChecksumAlgorithm,
      Body: randomBytes(size),
    });
    const member = `Checksum${ChecksumAlgorithm}`;
    Parts.push({ PartNumber, ETag: part.ETag, ...(ChecksumAlgorithm && { [member]: part[member] }) });
  }
  await call('CompleteMultipartUpload', { ...object, UploadId, MultipartUpload: { Parts } });
}

/** The versions and delete markers of a bucket in their order, without the ids that must differ. */
async function historyOf(call, Bucket) {
  const { Versions = [], DeleteMarkers = [] } = await call('ListObjectVersions', { Bucket });
  return [Versions, DeleteMarkers].map((entries) =>
    entries.map(({ Key, IsLatest, LastModified, ETag, Size, VersionId }) => {
      return { Key, IsLatest, LastModified, ETag, Size, isNull: VersionId === 'null' };
    }),
  );
}

async function objectOf(call, object) {
  const found = await call('GetObject', object);
  const { ETag, LastModified, ContentType, CacheControl, TagCount } = found;
  // The import adds `mtime` to a copy.
  const Metadata = { mtime: String(LastModified.getTime() / 1000), ...found.Metadata };
  const body = createHash('sha256')
    .update(await found.Body.transformToByteArray())
    .digest('hex');
  return { ETag, LastModified, ContentType, CacheControl, Metadata, TagCount, body };
}

const CONTENT = { ContentType: 'text/x-a', CacheControl: 'no-cache', Metadata: { who: 'me' } };
const RULE = { ID: 'old', Status: 'Enabled', Filter: { Prefix: 'tmp/' }, Expiration: { Days: 1 } };

(hasMinio ? describe : describe.skip)('from MinIO (needs `minio`)', () => {
  let minio;
  let there;
  beforeAll(async () => {
    minio = await startMinio();
    there = callsOf(minio.client);
    await until(async () => (await codeOf(there('ListBuckets', {}))) === 'ok');
  }, LIMIT_MS);
  afterAll(() => minio?.stop(), LIMIT_MS);

  const setVersioning = (Bucket, Status) =>
    there('PutBucketVersioning', { Bucket, VersioningConfiguration: { Status } });

  test(
    'copies every version, delete marker and null version in order, and later only the changes',
    async () => {
      const Bucket = 'history';
      const doc = { Bucket, Key: 'a b+&<é>' };
      const put = (Body, more) => there('PutObject', { ...doc, Body, ...more });
      const expectEqual = async () =>
        expect(await historyOf(here, Bucket)).toEqual(await historyOf(there, Bucket));
      await there('CreateBucket', { Bucket });
      await put('before versioning');
      expect(await run(minio, Bucket)).toMatchObject({ code: 0, Copied: 1 });

      await setVersioning(Bucket, 'Enabled');
      const { VersionId: first } = await put('one');
      await there('DeleteObject', doc);
      await put('two', { ...CONTENT, Tagging: 'colour=dark%20red' });
      await putParts(there, { Bucket, Key: 'parts' }, [6 * MIB, 5 * MIB, 7]);
      await there('PutObject', { Bucket, Key: 'deleted', Body: Buffer.alloc(0) });
      const { VersionId: marker } = await there('DeleteObject', { Bucket, Key: 'deleted' });
      const second = await run(minio, Bucket);
      expect(second).toMatchObject({ left: [], code: 0, Copied: 4, DeleteMarkersCopied: 2, ETagsChanged: 0 });
      const totals = { Objects: 2, Versions: 5, DeleteMarkers: 2 };
      expect(second.Comparison).toMatchObject([{ Source: totals, Here: totals, Differences: 0 }]);
      await expectEqual();
      for (const object of [doc, { Bucket, Key: 'parts' }, { Bucket, Key: 'parts', PartNumber: 2 }])
        expect(await objectOf(here, object)).toEqual(await objectOf(there, object));
      expect((await here('HeadObject', doc)).ReplicationStatus).toBeUndefined();

      await setVersioning(Bucket, 'Suspended');
      await put('replaces the null version');
      await there('DeleteObject', { ...doc, VersionId: first });
      await there('DeleteObject', { Bucket, Key: 'deleted', VersionId: marker });
      const hidden = { Key: 'deleted', Reason: expect.stringContaining('--delete') };
      expect(await run(minio, Bucket)).toMatchObject({ left: [hidden], Copied: 1, LeftHere: 2 });
      expect(await run(minio, Bucket, '--delete')).toMatchObject({ code: 0, Copied: 0, Removed: 2 });
      expect((await here('GetBucketVersioning', { Bucket })).Status).toBe('Suspended');
      await expectEqual();

      await rm(stateOf(Bucket), { recursive: true });
      expect(await run(minio, Bucket)).toMatchObject({ code: 0, Copied: 0, DeleteMarkersCopied: 0 });
      await expectEqual();
    },
    LIMIT_MS,
  );

  test(
    'keeps composite checksums',
    async () => {
      const Bucket = 'checksums';
      const algorithms = ['CRC32', 'CRC32C', 'SHA256'];
      await there('CreateBucket', { Bucket });
      for (const Key of algorithms) await putParts(there, { Bucket, Key }, [5 * MIB, 7], Key);
      expect(await run(minio, Bucket)).toMatchObject({ left: [], code: 0, Copied: 3 });
      for (const Key of algorithms) {
        const checksumAt = async (call) =>
          (await call('HeadObject', { Bucket, Key, ChecksumMode: 'ENABLED' }))[`Checksum${Key}`];
        expect(await checksumAt(there)).toMatch(/-2$/);
        expect(await checksumAt(here)).toBe(await checksumAt(there));
      }
    },
    LIMIT_MS,
  );

  test(
    'reports a version that was written here, and keeps it below the source’s with --overwrite',
    async () => {
      const object = { Bucket: 'both', Key: 'k' };
      await there('CreateBucket', { Bucket: 'both' });
      await setVersioning('both', 'Enabled');
      await there('PutObject', { ...object, Body: 'theirs' });
      await run(minio, 'both');
      await here('PutObject', { ...object, Body: 'ours' });
      const reason = expect.stringContaining('--overwrite');
      expect(await run(minio, 'both')).toMatchObject({ code: 1, left: [{ Key: 'k', Reason: reason }] });
      expect(await run(minio, 'both', '--overwrite')).toMatchObject({ code: 0, Copied: 1 });
      expect(await run(minio, 'both', '--overwrite')).toMatchObject({ code: 0, Copied: 0 });
      const [versions] = await historyOf(here, 'both');
      expect(versions.map(({ Size }) => Size)).toEqual([6, 4, 6]);
    },
    LIMIT_MS,
  );

  test(
    'locks exactly what is locked at the source, and follows later holds and tags',
    async () => {
      const Bucket = 'locked';
      const RetainUntilDate = new Date(Math.floor(Date.now() / 1000) * 1000 + 3 * DAY_MS);
      const lock = { ObjectLockMode: 'COMPLIANCE', ObjectLockRetainUntilDate: RetainUntilDate };
      const ObjectLockConfiguration = {
        ObjectLockEnabled: 'Enabled',
        Rule: { DefaultRetention: { Mode: 'COMPLIANCE', Days: 30 } },
      };
      await there('CreateBucket', { Bucket, ObjectLockEnabledForBucket: true });
      await there('PutObject', { Bucket, Key: 'free', Body: 'a' });
      await there('PutObject', { Bucket, Key: 'kept', Body: 'b', ...lock });
      await there('PutObjectLockConfiguration', { Bucket, ObjectLockConfiguration });
      expect(await run(minio, Bucket)).toMatchObject({ left: [], code: 0, Copied: 2, LocksNotCopied: 0 });
      expect(await here('GetObjectLockConfiguration', { Bucket })).toMatchObject({ ObjectLockConfiguration });
      expect((await here('HeadObject', { Bucket, Key: 'free' })).ObjectLockMode).toBeUndefined();
      const kept = await here('HeadObject', { Bucket, Key: 'kept' });
      expect(kept).toMatchObject(lock);
      expect(await codeOf(here('DeleteObject', { Bucket, Key: 'kept', VersionId: kept.VersionId }))).toBe(
        'AccessDenied',
      );

      const Tagging = { TagSet: [{ Key: 'a', Value: 'b' }] };
      await there('PutObjectLegalHold', { Bucket, Key: 'free', LegalHold: { Status: 'ON' } });
      await there('PutObjectTagging', { Bucket, Key: 'kept', Tagging });
      expect(await run(minio, Bucket, '--recheck-tags')).toMatchObject({ code: 0, Copied: 0, Updated: 2 });
      expect((await here('HeadObject', { Bucket, Key: 'free' })).ObjectLockLegalHoldStatus).toBe('ON');
      expect(await here('GetObjectTagging', { Bucket, Key: 'kept' })).toMatchObject(Tagging);
    },
    LIMIT_MS,
  );

  test(
    'copies settings, holds back lifecycle rules while objects are missing, and never widens a policy',
    async () => {
      const Bucket = 'settings';
      const open = {
        Effect: 'Allow',
        Principal: '*',
        Action: 's3:GetObject',
        Resource: `arn:aws:s3:::${Bucket}/*`,
      };
      const named = { ...open, Principal: { AWS: ['222222222222'] }, Action: 's3:PutObject' };
      const putPolicy = (...Statement) =>
        there('PutBucketPolicy', { Bucket, Policy: JSON.stringify({ Version: '2012-10-17', Statement }) });
      const Tagging = { TagSet: [{ Key: 'team', Value: 'a' }] };
      for (const call of [there, here]) await call('CreateBucket', { Bucket });
      await there('PutObject', { Bucket, Key: 'k', Body: 'theirs' });
      await here('PutObject', { Bucket, Key: 'k', Body: 'ours' });
      await there('PutBucketTagging', { Bucket, Tagging });
      await there('PutBucketLifecycleConfiguration', { Bucket, LifecycleConfiguration: { Rules: [RULE] } });
      await putPolicy(open, named);
      const first = await run(minio, Bucket);
      expect(first.left.map(({ Key, Setting }) => Key ?? Setting)).toEqual(['k', 'lifecycle', 'policy']);
      expect(first.code).toBe(1);
      expect(await codeOf(here('GetBucketLifecycleConfiguration', { Bucket }))).toBe(
        'NoSuchLifecycleConfiguration',
      );
      expect(await here('GetBucketTagging', { Bucket })).toMatchObject(Tagging);
      expect(await codeOf(here('GetBucketPolicy', { Bucket }))).toBe('NoSuchBucketPolicy');

      expect(await run(minio, Bucket, '--overwrite')).toMatchObject({ left: [{ Setting: 'policy' }] });
      const { Statement } = JSON.parse((await here('GetBucketPolicy', { Bucket })).Policy);
      expect(Statement.flatMap(({ Action }) => Action)).toEqual(['s3:GetObject']);
      expect(await run(minio, Bucket, '--overwrite', '--skip', 'policy')).toMatchObject({
        left: [],
        code: 0,
      });
      await there('DeleteBucketPolicy', { Bucket });
      expect(await run(minio, Bucket)).toMatchObject({ code: 0, SettingsCopied: 0 });
      expect(await codeOf(here('GetBucketPolicy', { Bucket }))).toBe('NoSuchBucketPolicy');
      expect((await here('GetBucketLifecycleConfiguration', { Bucket })).Rules).toEqual([RULE]);
    },
    LIMIT_MS,
  );

  test(
    'holds back lifecycle rules that could expire objects which exist only here',
    async () => {
      const Bucket = 'shared';
      for (const call of [there, here]) await call('CreateBucket', { Bucket });
      for (const Key of ['kept', 'deleted']) await there('PutObject', { Bucket, Key, Body: Key });
      await here('PutObject', { Bucket, Key: 'tmp/ours', Body: 'the only copy' });
      await there('PutBucketLifecycleConfiguration', { Bucket, LifecycleConfiguration: { Rules: [RULE] } });
      const left = [{ Setting: 'lifecycle', Reason: expect.stringContaining('only here') }];
      expect(await run(minio, Bucket)).toMatchObject({ code: 1, Copied: 2, left });
      expect(await codeOf(here('GetBucketLifecycleConfiguration', { Bucket }))).toBe(
        'NoSuchLifecycleConfiguration',
      );
      await here('DeleteObject', { Bucket, Key: 'tmp/ours' });
      await there('DeleteObject', { Bucket, Key: 'deleted' });
      expect(await run(minio, Bucket)).toMatchObject({ code: 0, LeftHere: 1, SettingsCopied: 1 });
    },
    LIMIT_MS,
  );

  test(
    'copies only the denials of a policy over a noncurrent version of ours, and names a bucket that it makes public',
    async () => {
      const Bucket = 'private';
      const rule = { Principal: '*', Resource: `arn:aws:s3:::${Bucket}/*` };
      const Statement = [
        { ...rule, Effect: 'Allow', Action: 's3:GetObject' },
        { ...rule, Effect: 'Deny', Action: 's3:PutObjectTagging' },
      ];
      const effectsHere = async () =>
        JSON.parse((await here('GetBucketPolicy', { Bucket })).Policy).Statement.map(({ Effect }) => Effect);
      for (const call of [there, here]) await call('CreateBucket', { Bucket });
      await here('PutBucketVersioning', { Bucket, VersioningConfiguration: { Status: 'Enabled' } });
      await here('PutObject', { Bucket, Key: 'tmp/ours', Body: 'the only copy' });
      await here('DeleteObject', { Bucket, Key: 'tmp/ours' });
      await there('PutObject', { Bucket, Key: 'k', Body: 'theirs' });
      await there('PutBucketLifecycleConfiguration', { Bucket, LifecycleConfiguration: { Rules: [RULE] } });
      await there('PutBucketPolicy', {
        Bucket,
        Policy: JSON.stringify({ Version: '2012-10-17', Statement }),
      });
      const left = ['lifecycle', 'policy'].map((Setting) => ({
        Setting,
        Reason: expect.stringContaining('only here'),
      }));
      expect(await run(minio, Bucket)).toMatchObject({ code: 1, Copied: 1, left, MadePublic: [] });
      expect(await effectsHere()).toEqual(['Deny']);
      expect(await run(minio, Bucket, '--overwrite')).toMatchObject({ code: 0, MadePublic: [Bucket] });
      expect(await run(minio, Bucket)).toMatchObject({ code: 0, MadePublic: [] });
      expect((await effectsHere()).sort()).toEqual(['Allow', 'Deny']);
    },
    LIMIT_MS,
  );

  test(
    'gives copies the default retention that was set here, from the time of the import',
    async () => {
      const object = { Bucket: 'own-default', Key: 'k' };
      const { Bucket } = object;
      const Rule = { DefaultRetention: { Mode: 'GOVERNANCE', Days: 2 } };
      for (const call of [there, here])
        await call('CreateBucket', { Bucket, ObjectLockEnabledForBucket: true });
      await here('PutObjectLockConfiguration', {
        Bucket,
        ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled', Rule },
      });
      await there('PutObject', { ...object, Body: 'a' });
      const earliestMs = Date.now() + 2 * DAY_MS;
      expect(await run(minio, Bucket)).toMatchObject({ Copied: 1, left: [{ Setting: 'object-lock' }] });
      expect(await run(minio, Bucket)).toMatchObject({ Updated: 0, left: [{ Setting: 'object-lock' }] });
      const { ObjectLockRetainUntilDate } = await here('HeadObject', object);
      expect(ObjectLockRetainUntilDate.getTime()).toBeGreaterThanOrEqual(earliestMs);
    },
    LIMIT_MS,
  );

  test(
    'resumes after a kill without a second version, and enables the lifecycle rules again',
    async () => {
      const Bucket = 'killed';
      const statusHere = async () =>
        (await here('GetBucketLifecycleConfiguration', { Bucket })).Rules[0].Status;
      await there('CreateBucket', { Bucket });
      await setVersioning(Bucket, 'Enabled');
      await there('PutBucketLifecycleConfiguration', { Bucket, LifecycleConfiguration: { Rules: [RULE] } });
      await run(minio, Bucket);
      const numbers = Array.from({ length: 150 }, (_, number) => number);
      await inParallel(numbers, (number) =>
        there('PutObject', { Bucket, Key: `k${number % 10}`, Body: `${number}` }),
      );
      const { args, environment: env } = commandOf(minio, Bucket);
      const child = spawn(process.execPath, [PREDASTORE, ...args, '--parallel', '1'], {
        env,
        stdio: 'ignore',
      });
      const ended = once(child, 'exit');
      try {
        await until(async () => (await historyOf(here, Bucket))[0].length > 0);
      } finally {
        child.kill('SIGKILL');
      }
      expect(await ended).toEqual([null, 'SIGKILL']);
      expect(await statusHere()).toBe('Disabled');
      const resumed = await run(minio, Bucket);
      expect([resumed.left, resumed.Copied + resumed.Unchanged]).toEqual([[], 150]);
      expect(resumed.Unchanged).toBeGreaterThan(0);
      expect(await historyOf(here, Bucket)).toEqual(await historyOf(there, Bucket));
      expect(await statusHere()).toBe('Enabled');
    },
    LIMIT_MS,
  );

  test(
    'stops with one message for a wrong key, an unreachable source and a full destination',
    async () => {
      const Bucket = 'full';
      for (const call of [there, here]) await call('CreateBucket', { Bucket });
      for (const Key of ['a', 'b', 'c']) await there('PutObject', { Bucket, Key, Body: Key });
      await expect(run({ ...minio, secretAccessKey: 'wrong' }, Bucket)).rejects.toMatchObject({
        exitCode: 4,
        message: expect.stringMatching(/SignatureDoesNotMatch.*Set AWS_ACCESS_KEY_ID/),
      });
      const endpoint = minio.endpoint.replace(/\d+$/, '1');
      await expect(run({ ...minio, endpoint }, Bucket)).rejects.toThrow(/cannot reach the source.*--from/);
      expect((await cluster.predastore('quota', '--bucket', Bucket, '--objects', '1')).code).toBe(0);
      await expect(run(minio, Bucket, '--parallel', '1')).rejects.toThrow(/quota.*run the command again/);
      await cluster.predastore('quota', '--bucket', Bucket);
      expect(await run(minio, Bucket)).toMatchObject({ code: 0, Copied: 2, Unchanged: 1 });
    },
    LIMIT_MS,
  );
});

(hasGarage ? describe : describe.skip)('from Garage (needs `garage`)', () => {
  const Bucket = 'site';
  let garage;
  beforeAll(async () => {
    garage = await startGarage([Bucket]);
  }, LIMIT_MS);
  afterAll(() => garage?.stop(), LIMIT_MS);

  test(
    'copies objects with their times and ETags, and CORS, website and lifecycle settings',
    async () => {
      const there = callsOf(garage.client);
      const CORSRules = [{ AllowedMethods: ['GET'], AllowedOrigins: ['https://example.com'] }];
      const WebsiteConfiguration = { IndexDocument: { Suffix: 'index.html' } };
      await there('PutObject', { Bucket, Key: 'index.html', Body: 'hello', ...CONTENT });
      await putParts(there, { Bucket, Key: 'parts' }, [5 * MIB, 9]);
      await putParts(there, { Bucket, Key: 'parts too small for S3' }, [MIB, MIB]);
      await there('PutBucketCors', { Bucket, CORSConfiguration: { CORSRules } });
      await there('PutBucketWebsite', { Bucket, WebsiteConfiguration });
      await there('PutBucketLifecycleConfiguration', { Bucket, LifecycleConfiguration: { Rules: [RULE] } });
      expect(await run(garage, Bucket)).toMatchObject({ left: [], code: 0, Copied: 3, SettingsCopied: 3 });
      for (const Key of ['index.html', 'parts', 'parts too small for S3'])
        expect(await objectOf(here, { Bucket, Key })).toEqual(await objectOf(there, { Bucket, Key }));
      expect(await here('GetBucketCors', { Bucket })).toMatchObject({ CORSRules });
      expect(await here('GetBucketWebsite', { Bucket })).toMatchObject(WebsiteConfiguration);
      expect((await here('GetBucketLifecycleConfiguration', { Bucket })).Rules).toEqual([RULE]);
      expect(await run(garage, Bucket, '--recheck-tags')).toMatchObject({ code: 0, Copied: 0, Unchanged: 3 });
      await expect(run({ ...garage, secretAccessKey: 'wrong' }, Bucket)).rejects.toThrow('AWS_ACCESS_KEY_ID');
    },
    LIMIT_MS,
  );
});

describe('the time and the ETag of an object', () => {
  const Bucket = 'forged';
  const dated = { ImportedAs: 'current', ReplicaModified: '2001-01-01T00:00:00.000Z' };
  const write = { Bucket, Key: 'k', Body: 'v', ReplicaETag: `${'0'.repeat(32)}-2` };

  async function putAs(keyOptions, request) {
    const { text } = await cluster.predastore('key', 'create', '--bucket', Bucket, ...keyOptions);
    const exported = [...text.matchAll(/^export (AWS_\w+_KEY\w*)='?([^'\n]*)/gm)].map((match) =>
      match.slice(1),
    );
    const signer = { ...(await clientEnvironment(cluster)), ...Object.fromEntries(exported) };
    const store = await connectStore(optionsFrom(signer));
    try {
      await store.putObject(request);
      return (await store.headObject({ Bucket, Key: 'k' })).LastModified;
    } catch (error) {
      return error.code;
    } finally {
      await store.close();
    }
  }

  test(
    'can be chosen only with a policy that names s3:ReplicateObject, and not in the future',
    async () => {
      await here('CreateBucket', { Bucket });
      expect(await putAs([], { ...write, ...dated })).toBe('AccessDenied');
      expect(await putAs(['--replication'], { ...write, ...dated })).toBe(dated.ReplicaModified);
      const ReplicaModified = new Date(Date.now() + DAY_MS).toISOString();
      expect(await putAs(['--replication'], { ...write, ...dated, ReplicaModified })).toBe('InvalidArgument');
    },
    LIMIT_MS,
  );
});

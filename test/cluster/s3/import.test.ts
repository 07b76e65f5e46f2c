// `predastore import` from real MinIO and Garage servers into one node.

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { inParallel } from '../../../src/base/platform/parallel.ts';
import { runCommand } from '../../../src/tools/cli/run-command.ts';
import { PREDASTORE, TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import {
  allowing,
  callsOf,
  codeOf,
  enableVersioningWithExclusions,
  hiddenKeysOf,
  historyOf,
  objectOf,
  putParts,
  setPolicy,
} from '../../support/import-sources.ts';
import { hasGarage, hasMinio, startGarage, startMinio } from '../../support/other-stores.ts';
import { clientEnvironment } from '../../support/tenants/two-sites.ts';
import { until } from '../../support/until.ts';

const MIB = 1024 * 1024;
const DAY_MS = 86_400_000;
jest.setTimeout(180_000);
let cluster;
let connection;
let here;

const stateOf = (Bucket) => join(cluster.directory, `import-${Bucket}`);

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
  const { NATS_URL, NATS_NKEY } = await clientEnvironment(cluster);
  connection = { NATS_URL, NATS_NKEY, PREDASTORE_ACCOUNT: TEST_CREDENTIALS.accountId };
  here = callsOf(cluster.s3(1));
});
afterAll(() => cluster?.close());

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

/** MinIO writes a space as `+` in a listing, and Garage as `%20`. */
const ODD_KEYS = ['Icon\r', 'a b+%41', `${'long'.repeat(20)}\u0001\u001b`];

async function expectOddKeysFollowed(source, Bucket) {
  const there = callsOf(source.client);
  for (const Key of ODD_KEYS) await there('PutObject', { Bucket, Key, Body: Key });
  expect(await run(source, Bucket)).toMatchObject({ left: [], Copied: ODD_KEYS.length });
  for (const Key of ODD_KEYS) {
    expect(await (await here('GetObject', { Bucket, Key })).Body.transformToString()).toBe(Key);
    await there('DeleteObject', { Bucket, Key });
  }
  expect(await run(source, Bucket, '--delete')).toMatchObject({ left: [], Removed: ODD_KEYS.length });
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
  });
  afterAll(() => minio?.stop());

  const setVersioning = (Bucket, Status) =>
    there('PutBucketVersioning', { Bucket, VersioningConfiguration: { Status } });

  test('copies every version, delete marker and null version in order, and later only the changes', async () => {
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
  });

  test('keeps composite checksums', async () => {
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
  });

  test('reports a version that was written here, and keeps it below the source’s with --overwrite', async () => {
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
  });

  test('locks exactly what is locked at the source, and follows later holds and tags', async () => {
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
  });

  test('copies settings, holds back lifecycle rules while objects are missing, and never widens a policy', async () => {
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
  });

  test('makes only a bucket that it creates abort abandoned uploads, whatever happens to its rules', async () => {
    await here('CreateBucket', { Bucket: 'was-here' });
    const rules = [];
    for (const Bucket of ['is-new', 'was-here']) {
      await there('CreateBucket', { Bucket });
      await there('PutBucketLifecycleConfiguration', { Bucket, LifecycleConfiguration: { Rules: [RULE] } });
      expect(await run(minio, Bucket)).toMatchObject({ code: 0 });
      await here('DeleteBucketLifecycle', { Bucket });
      rules.push((await here('CreateMultipartUpload', { Bucket, Key: 'k' })).AbortRuleId);
    }
    expect(rules).toEqual(['predastore-abandoned-uploads', undefined]);
  });

  test('copies a lifecycle rule without a filter, which only MinIO accepts', async () => {
    const Bucket = 'no-filter';
    const Rules = [{ ID: 'all', Status: 'Enabled', Expiration: { Days: 30 } }];
    await there('CreateBucket', { Bucket });
    await there('PutBucketLifecycleConfiguration', { Bucket, LifecycleConfiguration: { Rules } });
    expect(await run(minio, Bucket)).toMatchObject({ code: 0 });
    expect(await here('GetBucketLifecycleConfiguration', { Bucket })).toMatchObject({ Rules });
  });

  test('holds back lifecycle rules that could expire objects which exist only here', async () => {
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
  });

  test('copies only the denials of a policy over a noncurrent version of ours, and names a bucket that it makes public', async () => {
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
  });

  test.each([
    ['--accept', 'accepted:versioning'],
    ['--skip', 'versioning'],
  ])('copies every version with %s %s', async (...flag) => {
    const Bucket = flag[0] === '--skip' ? 'skipped' : 'accepted';
    await there('CreateBucket', { Bucket });
    await enableVersioningWithExclusions(minio, Bucket);
    await there('PutObject', { Bucket, Key: 'report', Body: 'a' });
    expect(await run(minio, Bucket)).toMatchObject({ code: 1, left: [{ Setting: 'versioning' }] });
    for (const Body of ['1', '2', '3']) await there('PutObject', { Bucket, Key: 'draft', Body });
    await there('DeleteObject', { Bucket, Key: 'report' });
    expect(await run(minio, Bucket, '--delete', ...flag)).toMatchObject({ code: 0 });
    expect(await historyOf(here, Bucket)).toEqual(await historyOf(there, Bucket));
  });

  test('accepts a policy only as it was listed, and no flag leaves a bucket more public than the source', async () => {
    const Bucket = 'stricter';
    const accept = ['--accept', `${Bucket}:policy`];
    const named = allowing(Bucket, ['*'], { AWS: ['222222222222'] });
    const codeWith = async (...flags) => (await run(minio, Bucket, ...flags)).code;
    await there('CreateBucket', { Bucket });
    await setPolicy(there, Bucket, allowing(Bucket, ['a/*', 'b/*', 'c/*']), named);
    expect(await run(minio, Bucket)).toMatchObject({ code: 1, Acceptable: [accept[1]] });
    expect(await codeWith('--accept', 'other:policy')).toBe(1);
    expect(await run(minio, Bucket, ...accept)).toMatchObject({ code: 0, Accepted: [accept[1]] });

    await setPolicy(there, Bucket, named);
    expect(await codeWith('--skip', 'policy', ...accept)).toBe(1);
    expect([await codeWith(...accept), await codeWith(...accept)]).toEqual([1, 1]);
    expect(await codeOf(here('GetBucketPolicy', { Bucket }))).toBe('NoSuchBucketPolicy');

    await setPolicy(here, Bucket, allowing(Bucket, ['*']));
    await there('PutObject', { Bucket, Key: 'k', Body: 'private' });
    const access = ['--accept', `${Bucket}:access`];
    expect(await run(minio, Bucket)).toMatchObject({ code: 1, Copied: 0, Acceptable: [access[1]] });
    expect(await run(minio, Bucket, ...access)).toMatchObject({ code: 0, Copied: 1 });
    await there('DeleteBucketPolicy', { Bucket });
    expect([await codeWith(...access), await codeWith('--skip', 'policy')]).toEqual([1, 1]);
  });

  test('copies no object into a bucket that is still public only here', async () => {
    const Bucket = 'withdrawn';
    await there('CreateBucket', { Bucket });
    await setPolicy(there, Bucket, allowing(Bucket, ['*']));
    await run(minio, Bucket);
    await there('DeleteBucketPolicy', { Bucket });
    await there('PutObject', { Bucket, Key: 'k', Body: 'secret' });
    const left = [{ Reason: expect.stringContaining('its objects were not copied') }];
    for (const flags of [['--skip', 'policy'], ['--objects-only']])
      expect(await run(minio, Bucket, ...flags)).toMatchObject({ code: 1, Copied: 0, left });
    expect(await run(minio, Bucket)).toMatchObject({ code: 0, Copied: 1 });
    expect(await codeOf(here('GetBucketPolicy', { Bucket }))).toBe('NoSuchBucketPolicy');
  });

  test('fails for skipped lifecycle rules that the source no longer has', async () => {
    const Bucket = 'expiring';
    await there('CreateBucket', { Bucket });
    await there('PutBucketLifecycleConfiguration', { Bucket, LifecycleConfiguration: { Rules: [RULE] } });
    await run(minio, Bucket);
    expect(await run(minio, Bucket, '--skip', 'lifecycle')).toMatchObject({ code: 0 });
    await there('DeleteBucketLifecycle', { Bucket });
    const left = [{ Setting: 'lifecycle' }];
    expect(await run(minio, Bucket, '--skip', 'lifecycle')).toMatchObject({ code: 1, left });
  });

  test('keeps a policy deleted, unless the bucket here is a new one or --overwrite asks for it', async () => {
    const Bucket = 'made-private';
    await there('CreateBucket', { Bucket });
    await setPolicy(there, Bucket, allowing(Bucket, ['*']));
    await run(minio, Bucket);
    await here('DeleteBucketPolicy', { Bucket });
    const SettingsKept = [{ Bucket, Setting: 'policy' }];
    expect(await run(minio, Bucket)).toMatchObject({ code: 0, MadePublic: [], SettingsKept });
    await setPolicy(there, Bucket, allowing(Bucket, ['a/*']));
    expect(await run(minio, Bucket)).toMatchObject({ code: 1, MadePublic: [], left: SettingsKept });
    expect(await run(minio, Bucket, '--overwrite')).toMatchObject({ code: 0, MadePublic: [Bucket] });
    for (const operation of ['DeleteBucket', 'CreateBucket']) await here(operation, { Bucket });
    expect(await run(minio, Bucket)).toMatchObject({ code: 0, MadePublic: [Bucket] });
  });

  test('follows keys that XML cannot carry', async () => {
    await there('CreateBucket', { Bucket: 'odd' });
    await expectOddKeysFollowed(minio, 'odd');
  });

  test.each(['unversioned', 'versioned'])(
    'warns of the keys that MinIO hides, and keeps their copies (%s)',
    async (Bucket) => {
      await there('CreateBucket', { Bucket });
      if (Bucket === 'versioned') await setVersioning(Bucket, 'Enabled');
      const put = (Key) => there('PutObject', { Bucket, Key, Body: Key });
      const [, gone, old] = [await put('data/x'), await put('data/gone'), await put('other/x')];
      await run(minio, Bucket);
      await there('DeleteObject', { Bucket, Key: 'data/gone', VersionId: gone.VersionId });
      await there('DeleteObject', { Bucket, Key: 'other/x', VersionId: old.VersionId });
      for (const Key of ['data', 'data/y', 'other/x']) await put(Key);
      expect(await run(minio, Bucket, '--delete')).toMatchObject({
        left: [{ Key: 'data/x', Accept: `${Bucket}:hidden-key` }],
        Removed: Bucket === 'versioned' ? 2 : 1,
        NotChecked: expect.arrayContaining(['hidden-keys']),
      });
      expect(await codeOf(here('HeadObject', { Bucket, Key: 'data/x' }))).toBe('ok');
      expect(await hiddenKeysOf(minio, Bucket)).toEqual(['data/x', 'data/y']);
    },
  );

  test('prints the commands that match the defaults of MinIO, without those that the cluster has', async () => {
    const Bucket = 'defaults';
    const commands = [
      'predastore config set s3.any_region true',
      "predastore config set s3.default_cors_origins '*'",
      'predastore config set s3.ignore_canned_acls true',
      'predastore config set s3.minio_dialect true',
      'predastore restart',
    ];
    await there('CreateBucket', { Bucket });
    const { code, SourceDefaults } = await run(minio, Bucket);
    expect([code, SourceDefaults.Commands]).toEqual([0, commands]);
    expect(SourceDefaults.Differences.map(({ Evidence }) => Evidence)).toEqual([
      'probed',
      'probed',
      'inferred',
      'inferred',
    ]);

    expect((await cluster.predastore('config', 'set', 's3.any_region', 'true')).code).toBe(0);
    const { args, environment } = commandOf(minio, Bucket);
    const operator = {
      PREDA_DIR: cluster.directory,
      PREDASTORE_CONFIG: join(cluster.directory, 'later.toml'),
    };
    const env = { ...environment, ...operator };
    const { stdout } = await promisify(execFile)(process.execPath, [PREDASTORE, ...args], { env });
    expect(stdout.match(/predastore (config set|restart).*/g)).toEqual(commands.slice(1));
  });

  test('gives copies the default retention that was set here, from the time of the import', async () => {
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
  });

  test('resumes after a kill without a second version, and enables the lifecycle rules again', async () => {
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
  });

  test('stops with one message for a wrong key, an unreachable source and a full destination', async () => {
    const Bucket = 'full';
    for (const call of [there, here]) await call('CreateBucket', { Bucket });
    for (const Key of ['a', 'b', 'c']) await there('PutObject', { Bucket, Key, Body: Key });
    await expect(run({ ...minio, secretAccessKey: 'wrong' }, Bucket)).rejects.toMatchObject({
      exitCode: 4,
      message: expect.stringMatching(/SignatureDoesNotMatch.*Set AWS_ACCESS_KEY_ID/),
    });
    const endpoint = minio.endpoint.replace(/\d+$/, '1');
    await expect(run({ ...minio, endpoint }, Bucket)).rejects.toThrow(/cannot reach the source.*--from/);
    expect((await cluster.predastore('bucket', 'quota', '--bucket', Bucket, '--objects', '1')).code).toBe(0);
    await expect(run(minio, Bucket, '--parallel', '1')).rejects.toThrow(/quota.*run the command again/);
    await cluster.predastore('bucket', 'quota', Bucket, '--clear');
    expect(await run(minio, Bucket)).toMatchObject({ code: 0, Copied: 2, Unchanged: 1 });
  });
});

(hasGarage ? describe : describe.skip)('from Garage (needs `garage`)', () => {
  const Bucket = 'site';
  let garage;
  beforeAll(async () => {
    garage = await startGarage([Bucket, 'odd-garage']);
  });
  afterAll(() => garage?.stop());

  test('copies objects with their times and ETags, and CORS, website and lifecycle settings', async () => {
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
  });

  test('follows keys that XML cannot carry, and finds none of the defaults of MinIO', async () => {
    await expectOddKeysFollowed(garage, 'odd-garage');
    const { SourceDefaults, NotChecked } = await run(garage, 'odd-garage');
    expect([SourceDefaults, NotChecked]).toEqual([
      { Differences: [], Commands: [], Unknown: [] },
      ['accounts'],
    ]);
  });
});

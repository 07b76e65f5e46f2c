// The feature matrix: every access path, with every kind of encryption, with every kind of object.
//
// In each cell the bytes, ETag, checksum, metadata, encryption and lock must come back as they were written.
// Where a path does not support a cell, it must say so.

import { createHash, randomBytes } from 'node:crypto';
import { readFile, rm as removeFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { runCommand } from '../../../src/tools/cli/run-command.ts';
import { connectStore, optionsFrom } from '../../../src/net/client/index.ts';
import { findBrowser, openBrowser } from '../../support/browser.ts';
import { TEST_REGION } from '../../support/cluster.ts';
import { caFileOf, outcomeOf, overHttp, overLibrary, overNats } from '../../support/tenants/callers.ts';
import { clientEnvironment, OPERATOR, OWNER, TwoSites } from '../../support/tenants/two-sites.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(90_000);

const digest = (algorithm, bytes, encoding = 'hex') => createHash(algorithm).update(bytes).digest(encoding);

const Key = 'object';
const SMALL = randomBytes(20_000);
const FIRST_PART = randomBytes(5 * 1024 * 1024);
const CUSTOMER_KEY = randomBytes(32);
const CUSTOMER = {
  SSECustomerAlgorithm: 'AES256',
  SSECustomerKey: CUSTOMER_KEY.toString('base64'),
  SSECustomerKeyMD5: digest('md5', CUSTOMER_KEY, 'base64'),
};
const CONTENT = { ContentType: 'application/x-matrix', Metadata: { origin: 'matrix' } };
const LOCK = {
  ObjectLockMode: 'GOVERNANCE',
  ObjectLockRetainUntilDate: '2099-01-01T00:00:00.000Z',
  ObjectLockLegalHoldStatus: 'ON',
};
const KEY_NEEDED = /stored using a form of Server Side Encryption/;

/** `write`: what a write says. `key`: what every request for the bytes says. `shown`: what a read answers. */
const ENCRYPTIONS = {
  plain: { write: {}, key: {}, shown: {} },
  'SSE-C': { write: CUSTOMER, key: CUSTOMER, shown: { SSECustomerAlgorithm: 'AES256' } },
  'SSE-KMS': {
    write: { ServerSideEncryption: 'aws:kms' },
    key: {},
    shown: { ServerSideEncryption: 'aws:kms' },
  },
};

const putSmall = (call, object, more) =>
  call('PutObject', {
    ...object,
    ...CONTENT,
    ...more,
    Body: SMALL,
    ChecksumSHA256: digest('sha256', SMALL, 'base64'),
  });

/** Each writes an object and resolves with the reply that has its ETag. */
const KINDS = {
  small: (call, object, { write }) => putSmall(call, object, write),
  multipart: async (call, object, { write, key }) => {
    const begin = { ...object, ...CONTENT, ...write, ChecksumAlgorithm: 'SHA256' };
    const upload = { ...object, ...key, UploadId: (await call('CreateMultipartUpload', begin)).UploadId };
    const copied = await call('UploadPartCopy', { ...upload, PartNumber: 1, CopySource: 'parts/first' });
    const last = { PartNumber: 2, Body: SMALL, ChecksumSHA256: digest('sha256', SMALL, 'base64') };
    const Parts = [copied.CopyPartResult, await call('UploadPart', { ...upload, ...last })].map(
      ({ ETag, ChecksumSHA256 }, index) => ({ PartNumber: index + 1, ETag, ChecksumSHA256 }),
    );
    return call('CompleteMultipartUpload', { ...upload, MultipartUpload: { Parts } });
  },
  copied: async (call, object, { write, key }) => {
    await putSmall(call, { ...object, Key: 'source' }, write);
    const sourceKey = Object.entries(key).map(([name, value]) => [`CopySource${name}`, value]);
    const source = { CopySource: `${object.Bucket}/source`, ...Object.fromEntries(sourceKey) };
    const { CopyObjectResult } = await call('CopyObject', { ...object, ...source, ...write });
    await call('DeleteObject', { ...object, Key: 'source' });
    return CopyObjectResult;
  },
  versioned: async (call, object, { write }) => {
    const older = await call('PutObject', { ...object, ...write, Body: Buffer.from('older') });
    return { ...(await putSmall(call, object, write)), olderVersion: older.VersionId };
  },
  locked: (call, object, { write }) => putSmall(call, object, { ...write, ...LOCK }),
};

const CELLS = Object.keys(ENCRYPTIONS).flatMap((encryption) =>
  Object.keys(KINDS).map((kind) => [encryption, kind]),
);

const sites = new TwoSites();
const calls = {};
let remote;
let store;
let environments;
/** By `encryption kind`: objects that were written over HTTP, for the paths that only read. */
const written = new Map();
const replicated = new Map();

const bucketOf = (path, encryption, kind) => `${path}-${encryption}-${kind}`.toLowerCase();

async function createBucket(call, Bucket, kind) {
  await call('CreateBucket', { Bucket, ...(kind === 'locked' && { ObjectLockEnabledForBucket: true }) });
  if (kind === 'versioned')
    await call('PutBucketVersioning', { Bucket, VersioningConfiguration: { Status: 'Enabled' } });
}

/** Writes the object of a cell, and says what a read of it has to answer. */
async function writeCell(call, Bucket, encryption, kind) {
  const { ETag, olderVersion } = await KINDS[kind](call, { Bucket, Key }, ENCRYPTIONS[encryption]);
  const parts = kind === 'multipart' ? [FIRST_PART, SMALL] : [SMALL];
  const combined = (algorithm, encoding) =>
    kind === 'multipart'
      ? `${digest(algorithm, Buffer.concat(parts.map((part) => digest(algorithm, part, 'buffer'))), encoding)}-2`
      : digest(algorithm, SMALL, encoding);
  // Only the ETag of an object without a key of its own is made of MD5 digests.
  expect(ETag === `"${combined('md5', 'hex')}"`).toBe(encryption === 'plain');
  const expected = {
    bytes: digest('sha256', Buffer.concat(parts)),
    ETag,
    ChecksumSHA256: combined('sha256', 'base64'),
    ...CONTENT,
    ...ENCRYPTIONS[encryption].shown,
    ...(kind === 'locked' && LOCK),
  };
  return { Bucket, olderVersion, expected };
}

async function readCell(call, Bucket, encryption, more = { ChecksumMode: 'ENABLED' }) {
  const { Body, ...reply } = await call('GetObject', {
    Bucket,
    Key,
    ...ENCRYPTIONS[encryption].key,
    ...more,
  });
  return { ...reply, bytes: digest('sha256', Body) };
}

/** Collects what a command prints. */
function capturedOutput() {
  const printed = { out: '', err: '' };
  const output = () => ({
    json: true,
    isTerminal: false,
    write: async (text) => void (printed.out += text),
    log: (line) => void (printed.err += `${line}\n`),
    draw: () => undefined,
  });
  return { printed, output };
}

/** For the paths that cannot ask for encryption or a lock in a request. */
async function createBucketWithDefaults(call, Bucket, encryption, kind) {
  await createBucket(call, Bucket, kind);
  if (encryption === 'SSE-KMS') {
    const Rules = [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms' } }];
    await call('PutBucketEncryption', { Bucket, ServerSideEncryptionConfiguration: { Rules } });
  }
  if (kind !== 'locked') return ENCRYPTIONS[encryption].shown;
  const Rule = { DefaultRetention: { Mode: 'GOVERNANCE', Days: 1 } };
  await call('PutObjectLockConfiguration', {
    Bucket,
    ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled', Rule },
  });
  return { ...ENCRYPTIONS[encryption].shown, ObjectLockMode: 'GOVERNANCE' };
}

/** Starts the replication of every cell. It runs beside the other tests. */
async function startReplication() {
  const creation = { action: 'create', account: OWNER.accountId };
  const [replicaKey] = (await overHttp(sites.remote, OPERATOR)('AdminKms', creation)).keys;
  for (const [encryption, kind] of CELLS) {
    const Bucket = bucketOf('replicated', encryption, kind);
    for (const call of [calls.HTTP, remote]) await createBucket(call, Bucket, 'locked');
    const rule = {
      Status: 'Enabled',
      Priority: 1,
      Filter: { Prefix: Key },
      DeleteMarkerReplication: { Status: 'Enabled' },
      SourceSelectionCriteria: { SseKmsEncryptedObjects: { Status: 'Enabled' } },
      Destination: {
        Bucket: `arn:aws:s3:::${Bucket}`,
        EncryptionConfiguration: { ReplicaKmsKeyID: replicaKey.arn },
      },
    };
    await calls.HTTP('PutBucketReplication', {
      Bucket,
      ReplicationConfiguration: { Role: '', Rules: [rule] },
    });
    replicated.set(`${encryption} ${kind}`, await writeCell(calls.HTTP, Bucket, encryption, kind));
  }
}

beforeAll(async () => {
  await sites.start();
  environments = { home: await clientEnvironment(sites.home), remote: await clientEnvironment(sites.remote) };
  store = await connectStore(optionsFrom(environments.home));
  calls.HTTP = overHttp(sites.home, OWNER);
  calls.NATS = overNats(await sites.connect('client'), OWNER);
  calls.library = overLibrary(store);
  remote = overHttp(sites.remote, OWNER);
  await calls.HTTP('CreateBucket', { Bucket: 'parts' });
  await calls.HTTP('PutObject', { Bucket: 'parts', Key: 'first', Body: FIRST_PART });
  for (const [encryption, kind] of CELLS) {
    const Bucket = bucketOf('written', encryption, kind);
    await createBucket(calls.HTTP, Bucket, kind);
    written.set(`${encryption} ${kind}`, await writeCell(calls.HTTP, Bucket, encryption, kind));
  }
  await startReplication();
}, 180_000);
afterAll(async () => {
  await store?.close();
  await sites.close();
}, 60_000);

describe.each(['HTTP', 'NATS', 'library'])('%s', (path) => {
  test.each(CELLS)('%s, %s', async (encryption, kind) => {
    const call = calls[path];
    const Bucket = bucketOf(path, encryption, kind);
    await createBucket(call, Bucket, kind);
    const { expected, olderVersion } = await writeCell(call, Bucket, encryption, kind);
    for (const reader of new Set([call, calls.HTTP]))
      expect(await readCell(reader, Bucket, encryption)).toMatchObject(expected);
    // Without a checksum in the reply, a client that verifies has only the ETag.
    expect(await readCell(call, Bucket, encryption, {})).toMatchObject({ bytes: expected.bytes });
    if (kind === 'versioned') {
      const older = await readCell(call, Bucket, encryption, { VersionId: olderVersion });
      expect(older.bytes).toBe(digest('sha256', 'older'));
    }
    if (encryption === 'SSE-C') await expect(call('GetObject', { Bucket, Key })).rejects.toThrow(KEY_NEEDED);
  });
});

describe('CLI', () => {
  async function run(command, ...args) {
    const { printed, output } = capturedOutput();
    const code = await runCommand([command, ...args], { environment: environments.home, output });
    return { code, ...printed };
  }
  const file = () => join(sites.home.directory, 'download');
  const done = { code: 0, err: '' };

  test.each(CELLS.filter(([encryption]) => encryption !== 'SSE-C'))('%s, %s', async (encryption, kind) => {
    const { Bucket, expected, olderVersion } = written.get(`${encryption} ${kind}`);
    const { bytes, ...described } = expected;
    expect(JSON.parse((await run('stat', `${Bucket}/${Key}`)).out)).toMatchObject(described);
    expect(await run('get', `${Bucket}/${Key}`, file())).toMatchObject(done);
    expect(digest('sha256', await readFile(file()))).toBe(bytes);

    const target = bucketOf('cli', encryption, kind);
    const defaults = await createBucketWithDefaults(calls.HTTP, target, encryption, kind);
    const isCopy = kind === 'copied' || kind === 'multipart';
    expect(
      await run(isCopy ? 'cp' : 'put', isCopy ? `${Bucket}/${Key}` : file(), `${target}/${Key}`),
    ).toMatchObject(done);
    expect(await readCell(calls.library, target, encryption)).toMatchObject({
      bytes,
      ...defaults,
      ...(isCopy && CONTENT),
    });
    if (kind !== 'versioned') return;
    expect((await run('get', '--version-id', olderVersion, `${Bucket}/${Key}`, '-')).out).toBe('older');
  });

  test.each(Object.keys(KINDS))('SSE-C, %s: cannot be read, but can be removed', async (kind) => {
    const object = `${bucketOf('library', 'SSE-C', kind)}/${Key}`;
    expect(await run('get', object, file())).toMatchObject({
      code: 1,
      err: expect.stringMatching(KEY_NEEDED),
    });
    expect(await run('rm', object)).toMatchObject(done);
    expect(await run('stat', object)).toMatchObject({ code: 3 });
  });
});

describe('import', () => {
  const stateOf = ([Bucket]) => join(sites.remote.directory, `import-${Bucket}`);
  async function run(buckets, ...more) {
    const { printed, output } = capturedOutput();
    const source = [
      '--from',
      sites.home.endpoint(1),
      '--from-ca',
      caFileOf(sites.home),
      '--region',
      TEST_REGION,
    ];
    const args = [
      ...source,
      ...buckets.flatMap((name) => ['--bucket', name]),
      '--state',
      stateOf(buckets),
      ...more,
    ];
    const code = await runCommand(['import', ...args], { environment: environments.remote, output });
    return { code, ...JSON.parse(printed.out), err: printed.err };
  }
  const buckets = CELLS.map((cell) => bucketOf('written', ...cell));
  let firstRun;

  beforeAll(async () => {
    for (const [index, [, kind]] of CELLS.entries()) await createBucket(remote, buckets[index], kind);
    firstRun = await run(buckets);
  });

  test('copies all cells but SSE-C, and copies nothing the second time', async () => {
    const { Copied, NotCopied, Comparison } = firstRun;
    const versionsOf = (side) => Comparison.map((bucket) => bucket[side].Versions);
    const expected = versionsOf('Source').map((count, index) => (CELLS[index][0] === 'SSE-C' ? 0 : count));
    expect(firstRun).toMatchObject({ code: 1, LocksNotCopied: 0, SettingsNotCopied: 0 });
    expect(versionsOf('Here')).toEqual(expected);
    expect(await run(buckets)).toMatchObject({ Copied: 0, Unchanged: Copied, NotCopied });
    const accepting = firstRun.Acceptable.flatMap((item) => ['--accept', item]);
    expect(await run(buckets, ...accepting)).toMatchObject({ code: 0, Accepted: firstRun.Acceptable });
  });

  test.each(CELLS)('%s, %s', async (encryption, kind) => {
    const { Bucket, expected } = written.get(`${encryption} ${kind}`);
    if (encryption === 'SSE-C') {
      expect(firstRun.err.split('\n').find((line) => line.includes(Bucket))).toMatch(KEY_NEEDED);
      return;
    }
    // A composite checksum is not kept.
    const { ChecksumSHA256, ...kept } = expected;
    const isWhole = kind !== 'multipart';
    expect(await readCell(remote, Bucket, encryption)).toMatchObject({
      ...kept,
      ...(isWhole && { ChecksumSHA256 }),
    });
  });

  test('into a bucket with a default KMS key: recognizes, updates and deletes its own copies', async () => {
    const object = { Bucket: 'imported-again', Key };
    const { Bucket } = object;
    await createBucket(calls.HTTP, Bucket, 'small');
    await createBucketWithDefaults(remote, Bucket, 'SSE-KMS', 'small');
    await putSmall(calls.HTTP, object);
    expect(await run([Bucket])).toMatchObject({ code: 0, Copied: 1 });
    await removeFile(stateOf([Bucket]), { recursive: true });
    expect(await run([Bucket])).toMatchObject({ code: 0, Unchanged: 1 });
    await calls.HTTP('PutObject', { ...object, Body: Buffer.from('newer') });
    expect(await run([Bucket])).toMatchObject({ code: 0, Copied: 1 });
    await calls.HTTP('DeleteObject', object);
    expect(await run([Bucket], '--delete')).toMatchObject({ code: 0, Removed: 1 });
    expect(await outcomeOf(remote('GetObject', object))).toBe('NoSuchKey');
  });

  test('with --objects-only into a bucket without Object Lock: reports the locks that it leaves out', async () => {
    const Bucket = 'imported-unlocked';
    await createBucket(calls.HTTP, Bucket, 'locked');
    await putSmall(calls.HTTP, { Bucket, Key }, LOCK);
    expect(await run([Bucket], '--objects-only')).toMatchObject({ code: 0, Copied: 1, LocksNotCopied: 1 });
  });
});

const browserProgram = findBrowser();

(browserProgram === undefined ? describe.skip : describe)('console', () => {
  let browser;
  let page;

  beforeAll(async () => {
    browser = await openBrowser(browserProgram);
    page = await (await browser.newContext({ ignoreHTTPSErrors: true, acceptDownloads: true })).newPage();
    page.setDefaultTimeout(60_000);
    await page.goto(`${sites.home.endpoint(1)}/-/console`);
    await page.getByLabel('Access key').fill(OWNER.accessKeyId);
    await page.getByLabel('Secret').fill(OWNER.secretAccessKey);
    await page.getByRole('button', { name: 'Sign in' }).click();
    await page.getByRole('button', { name: 'Sign out' }).waitFor();
  }, 120_000);
  afterAll(() => browser?.close(), 60_000);

  async function openBucket(Bucket) {
    await page.keyboard.press('Escape');
    await page.evaluate((name) => (location.hash = `#bucket/${name}/`), Bucket);
    await page.getByText(Bucket, { exact: true }).first().waitFor();
  }

  test.each(CELLS)('%s, %s: download', async (encryption, kind) => {
    const { Bucket, expected } = written.get(`${encryption} ${kind}`);
    await openBucket(Bucket);
    await page.getByRole('button', { name: Key, exact: true }).click();
    if (encryption === 'SSE-C') {
      await page.getByText(/SSE-C/).waitFor();
      return;
    }
    const details = await page.locator('dialog dl').textContent();
    for (const value of [expected.ETag.slice(1, -1), CONTENT.ContentType, 'originmatrix'])
      expect(details).toContain(value);
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('link', { name: 'Download' }).first().click(),
    ]);
    expect(digest('sha256', await readFile(await download.path()))).toBe(expected.bytes);
  });

  // The console has no SSE-C and no copy. It uploads files above 8 MiB in parts.
  test.each([
    ['plain', 'versioned', SMALL.length],
    ['SSE-KMS', 'locked', SMALL.length],
    ['SSE-KMS', 'locked', 9 * 1024 * 1024],
  ])('%s, %s: upload of %d bytes', async (encryption, kind, sizeBytes) => {
    const Bucket = bucketOf(`console-${sizeBytes}`, encryption, kind);
    const defaults = await createBucketWithDefaults(calls.HTTP, Bucket, encryption, kind);
    const body = randomBytes(sizeBytes);
    const file = join(sites.home.directory, Key);
    await writeFile(file, body);
    await openBucket(Bucket);
    await page.locator('input[type=file]').setInputFiles(file);
    await page.getByText('All uploads are complete').waitFor();
    await page.getByRole('button', { name: 'Clear' }).click();
    expect(await readCell(calls.library, Bucket, encryption)).toMatchObject({
      bytes: digest('sha256', body),
      ...defaults,
    });
  });
});

describe('replication', () => {
  test.each(CELLS)('%s, %s', async (encryption, kind) => {
    const { Bucket, expected, olderVersion } = replicated.get(`${encryption} ${kind}`);
    const status = async (VersionId) =>
      (await calls.HTTP('HeadObject', { Bucket, Key, VersionId, ...ENCRYPTIONS[encryption].key }))
        .ReplicationStatus;
    for (const version of new Set([olderVersion, undefined]))
      await until(async () => (await status(version)) !== 'PENDING');
    if (encryption === 'SSE-C') {
      expect(await status()).toBe('FAILED');
      expect(await outcomeOf(remote('GetObject', { Bucket, Key }))).toBe('NoSuchKey');
      return;
    }
    expect(await readCell(remote, Bucket, encryption)).toMatchObject({
      ...expected,
      ReplicationStatus: 'REPLICA',
    });
    if (kind !== 'versioned') return;
    const older = await readCell(remote, Bucket, encryption, { VersionId: olderVersion });
    expect(older.bytes).toBe(digest('sha256', 'older'));
  });
});

// The console's setting forms, object actions and snapshots in a real browser, on one node.

import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { S3 } from '@aws-sdk/client-s3';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import type { Browser, Download, Page } from 'playwright-core';
import { expectToFit, findBrowser, openBrowser, signInAt } from '../../support/browser.ts';
import { TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/until.ts';

const LIMIT_MS = 180_000;
const HOSTILE = '<img src=x onerror=alert(1)>';
const OPERATOR = { accessKeyId: 'OPERATOR', secretAccessKey: 'secret-of-the-operator' };
const program = findBrowser();

(program === undefined ? describe.skip : describe)('the console', () => {
  let cluster: TestCluster;
  let s3: S3;
  let browser: Browser;
  let page: Page;
  const errors: string[] = [];

  beforeAll(async () => {
    const config = `[[auth]]
access_key_id = "${OPERATOR.accessKeyId}"
secret_access_key = "${OPERATOR.secretAccessKey}"
account_id = "000000000000"`;
    cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0, config });
    const { endpoint, region, credentials, requestHandler } = cluster.s3().config;
    s3 = new S3({ endpoint, region, credentials, requestHandler, forcePathStyle: true });
    browser = await openBrowser(program ?? '');
  }, LIMIT_MS);

  afterAll(async () => {
    await browser?.close();
    await cluster?.close();
  }, LIMIT_MS);

  beforeEach(async () => {
    page = await browser.newPage({ ignoreHTTPSErrors: true, viewport: { width: 375, height: 700 } });
    page.setDefaultTimeout(60_000);
    page.on('pageerror', (error) => errors.push(error.message));
  }, LIMIT_MS);

  afterEach(async () => {
    await page.close();
    expect(errors.splice(0)).toEqual([]);
  }, LIMIT_MS);

  const open = (address) => signInAt(page, `${cluster.endpoint(1)}/-/console${address}`, TEST_CREDENTIALS);
  const form = (name) => page.getByRole('form', { name });
  const click = (scope, name) => scope.getByRole('button', { name, exact: true }).click();
  const dialog = (name) => page.getByRole('dialog', { name });

  /** Answers the question that contains these words. */
  async function answer(words, button): Promise<void> {
    const question = page.getByRole('dialog').filter({ hasText: words });
    await click(question, button);
    await question.waitFor({ state: 'detached' });
  }

  /** Returns when the form has been replaced by one with the stored setting. */
  async function save(name, warning?): Promise<void> {
    const edited = await form(name).elementHandle();
    await click(form(name), 'Save');
    if (warning !== undefined) await answer(warning, 'Save');
    await edited?.waitForElementState('hidden');
  }

  test(
    'saves a form, keeps what it does not show, and asks before irreversible changes',
    async () => {
      const Bucket = 'settings';
      await s3.createBucket({ Bucket });
      const stored = {
        ID: `${HOSTILE}\nsecond line`,
        Status: 'Enabled',
        Filter: { Tag: { Key: 'kind', Value: ' a=b ' } },
        Transitions: [{ Days: 40, StorageClass: 'GLACIER' }],
      };
      const minimum = { TransitionDefaultMinimumObjectSize: 'varies_by_storage_class' };
      await s3.putBucketLifecycleConfiguration({
        Bucket,
        LifecycleConfiguration: { Rules: [stored] },
        ...minimum,
      });
      await open(`#settings/${Bucket}`);
      await page.getByLabel('Enable versioning').check();
      await page.getByText('Versioning is enabled.').waitFor();

      await form('Lifecycle').getByText('GLACIER').waitFor();
      await form('Lifecycle').getByLabel('Key prefix').fill('logs/');
      await click(form('Lifecycle'), 'Add rule');
      await form('Lifecycle').getByLabel('Expire objects after').last().fill('30');
      await expectToFit(page);
      await save('Lifecycle', 'every object in the whole bucket 30 days');
      expect(await s3.getBucketLifecycleConfiguration({ Bucket })).toMatchObject({
        ...minimum,
        Rules: [
          { ...stored, Filter: { And: { Prefix: 'logs/', Tags: [stored.Filter.Tag] } } },
          { ID: 'rule-2', Expiration: { Days: 30 } },
        ],
      });

      await form('Object Lock').getByLabel('Enable Object Lock').check();
      await form('Object Lock').getByLabel('Default retention').selectOption('COMPLIANCE');
      await form('Object Lock').getByLabel('Period').fill('7');
      await click(form('Object Lock'), 'Edit as XML');
      await click(form('Object Lock'), 'Save');
      await answer('no one can delete a new version for 7 days', 'Cancel');
      await expect(s3.getObjectLockConfiguration({ Bucket })).rejects.toThrow(/does not exist/);

      await click(form('CORS'), 'Add rule');
      await form('CORS').getByLabel('Allowed origins').fill('https://a.example');
      const theirs = [{ AllowedOrigins: ['https://b.example'], AllowedMethods: ['PUT'] }];
      await s3.putBucketCors({ Bucket, CORSConfiguration: { CORSRules: theirs } });
      await click(form('CORS'), 'Save');
      await form('CORS').getByText('changed elsewhere').waitFor();
      expect((await s3.getBucketCors({ Bucket })).CORSRules).toEqual(theirs);

      await click(page, 'Insert an example');
      await click(page.locator('.card', { hasText: 'as JSON' }), 'Save');
      await answer('allows requests from anyone', 'Save');
      await page.getByRole('link', { name: 'Buckets' }).first().click();
      await page.getByRole('row', { name: /^settings ?Public/ }).waitFor();
      expect(await page.locator('img').count()).toBe(0);
    },
    LIMIT_MS,
  );

  test(
    'offers no form for a setting that it could not load',
    async () => {
      await open('#settings/no-such-bucket');
      await page.locator('.card', { hasText: 'delete objects automatically' }).getByRole('alert').waitFor();
      await page.getByText('Loading').first().waitFor({ state: 'detached' });
      expect(await page.getByRole('button', { name: 'Save' }).count()).toBe(0);
    },
    LIMIT_MS,
  );

  test(
    'creates a folder, renames an encrypted version, tags, sorts and downloads',
    async () => {
      const Bucket = 'files';
      await s3.createBucket({ Bucket });
      await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });
      const source = { Bucket, Key: 'ä +?%.txt' };
      const { SSEKMSKeyId } = await s3.putObject({
        ...source,
        Body: 'secret',
        ServerSideEncryption: 'aws:kms',
      });
      await s3.putObject({ Bucket, Key: 'a.txt', Body: 'a' });
      await s3.putObject({ Bucket, Key: 'b.txt', Body: 'b' });
      await open(`#bucket/${Bucket}/`);
      const row = await page.getByRole('button', { name: 'a.txt' }).elementHandle();
      await click(page, 'New folder');
      await dialog('New folder').getByLabel('Name').fill('empty');
      await click(page, 'Create folder');
      await page.getByRole('link', { name: 'empty/' }).waitFor();
      // A row that is replaced when the listing reloads would lose a click.
      expect(await row?.evaluate(({ isConnected }) => isConnected)).toBe(true);

      await click(page, source.Key);
      await dialog(source.Key).getByText('Tags', { exact: true }).click();
      await click(form('Tags'), 'Add tag');
      await form('Tags').getByLabel('Name').fill('a=b');
      await expectToFit(page);
      await save('Tags');
      await click(dialog(source.Key), 'Rename');
      await page.getByLabel('New name').fill('b.txt');
      await click(dialog('Rename object'), 'Rename');
      await answer('b.txt already exists', 'Replace');
      await page.getByRole('button', { name: source.Key }).waitFor({ state: 'detached' });
      expect(await s3.headObject({ Bucket, Key: 'b.txt' })).toMatchObject({ SSEKMSKeyId, ContentLength: 6 });
      expect((await s3.getObjectTagging({ Bucket, Key: 'b.txt' })).TagSet).toEqual([
        { Key: 'a=b', Value: '' },
      ]);

      await click(page, 'Size');
      expect(await page.locator('tbody td:nth-child(2)').allTextContents()).toEqual([
        'empty/',
        'b.txt',
        'a.txt',
      ]);
      const downloads: Download[] = [];
      page.on('download', (download) => downloads.push(download));
      await page.getByLabel('Select all shown').check();
      await click(page, 'Download 3');
      await until(async () => downloads.length === 2);
      const files = downloads.map(
        async (one) => `${one.suggestedFilename()} ${await readFile(await one.path(), 'utf8')}`,
      );
      expect((await Promise.all(files)).sort()).toEqual(['a.txt a', 'b.txt secret']);
    },
    LIMIT_MS,
  );

  test(
    'a tenant takes, browses, compares, restores, forks and locks a snapshot, and an operator deletes one',
    async () => {
      const Bucket = 'album';
      const link = (name) => page.getByRole('link', { name, exact: true }).first().click();
      const read = async (Bucket, Key) => (await s3.getObject({ Bucket, Key })).Body?.transformToString();
      const keys = async () => (await s3.listObjectsV2({ Bucket })).Contents?.map(({ Key }) => Key);
      await s3.createBucket({ Bucket });
      await s3.putObject({ Bucket, Key: HOSTILE, Body: 'old' });
      await open(`#snapshots/${Bucket}`);
      await click(page, 'New snapshot');
      await page.getByLabel('Name (optional)').fill('before');
      await click(page, 'Create snapshot');
      await link('Snapshot 1 (before)');
      await s3.putObject({ Bucket, Key: HOSTILE, Body: 'newer' });
      // XML cannot carry this character.
      await s3.putObject({ Bucket, Key: 'a+b \u0001', Body: 'added' });

      await link('Browse album');
      await click(page, HOSTILE);
      await dialog(HOSTILE).getByText('old', { exact: true }).waitFor();
      expect(await page.getByRole('button', { name: /Upload|Delete|Rename/ }).count()).toBe(0);
      await click(page, 'Close');
      await link('Snapshot 1');
      await click(page, 'Compare album');
      await page.getByRole('row', { name: `Modified ${HOSTILE} 3 bytes → 5 bytes` }).waitFor();
      await page.getByRole('row', { name: 'Added a+b \ufffd 5 bytes' }).waitFor();
      await expectToFit(page);
      await click(page, 'Close');

      await click(page, 'Restore album');
      await click(page, 'Dry run');
      await page.getByText('A restore would end with 1 object put back, 1 deleted, 0 failed.').waitFor();
      expect(await read(Bucket, HOSTILE)).toBe('newer');
      await click(page, 'Restore');
      await answer('A new snapshot is taken first', 'Restore');
      await page.getByText('Done: 1 object put back, 1 deleted, 0 failed.').waitFor();
      expect([await keys(), await read(Bucket, HOSTILE)]).toEqual([[HOSTILE], 'old']);
      expect(await read('album-snap-2-s3alias', HOSTILE)).toBe('newer');
      await click(page, 'Close');
      await click(page, 'Fork album');
      await page.getByLabel('Name of the new bucket').fill('album-fork');
      await click(page, 'Fork');
      await page.getByText('album-fork has 1 object, 3 bytes.').waitFor();
      expect(await read('album-fork', HOSTILE)).toBe('old');

      await link('Snapshots');
      await page.getByText('Snapshots retain 13 bytes').waitFor();
      await click(page, 'Lock snapshot 1');
      await page.getByRole('spinbutton').fill('2');
      await click(page, 'Lock');
      await answer('No one can shorten', 'Lock');
      await click(page, 'New schedule');
      await dialog('New schedule').getByRole('textbox').fill('nightly');
      await click(page, 'Save');
      await page.getByRole('row', { name: /nightly.*all.*1 day.*the newest 7/ }).waitFor();
      await expectToFit(page);

      await signInAt(page, `${cluster.endpoint(1)}/-/console#snapshots`, OPERATOR);
      await click(page, 'Delete snapshot 2');
      await answer('permanently deleted', 'Delete');
      await page.getByText('The snapshot was deleted.').waitFor();
      await page.getByRole('button', { name: 'Lock snapshot 1' }).waitFor();
      expect(await page.getByRole('button', { name: 'Delete snapshot 1' }).count()).toBe(0);
      await expect(read('album-snap-2-s3alias', HOSTILE)).rejects.toMatchObject({ name: 'NoSuchBucket' });
      await expectToFit(page);
    },
    LIMIT_MS,
  );

  const textOf = async (Bucket, Key) => (await s3.getObject({ Bucket, Key })).Body?.transformToString();

  /** Runs `between` after a snapshot of one object, overwrites that, and makes the dry run of a restore. */
  async function dryRunOf(Bucket, between = async () => {}): Promise<void> {
    await s3.createBucket({ Bucket });
    await s3.putObject({ Bucket, Key: 'k', Body: 'x'.repeat(70_000) });
    const { Number: snapshot } = await cluster.json('snapshot', 'add', '--bucket', Bucket);
    await between();
    await s3.putObject({ Bucket, Key: 'k', Body: 'good' });
    await open(`#snapshot/${snapshot}`);
    await click(page, `Restore ${Bucket}`);
    await click(page, 'Dry run');
  }

  test(
    'a restore asks again if the bucket has changed since the dry run',
    async () => {
      await dryRunOf('moving');
      await click(page, 'Restore');
      await s3.putObject({ Bucket: 'moving', Key: 'arrived', Body: 'x' });
      await answer('1 object will be put back and 0 deleted', 'Restore');
      await answer('1 object will be put back and 1 deleted', 'Cancel');
      await page.getByText('Nothing was restored.').waitFor();
      expect([await textOf('moving', 'k'), await textOf('moving', 'arrived')]).toEqual(['good', 'x']);
    },
    LIMIT_MS,
  );

  // This is the last test, because it destroys all stored objects.
  test(
    'a restore and a fork report an object that the snapshot has lost',
    async () => {
      await dryRunOf('damaged', async () => {
        await cluster.stop(1);
        await rm(join(cluster.directory, 'node-1', 'segments'), { recursive: true });
        await cluster.restart(1);
        await until(async () => (await cluster.predastore('status')).text.includes('Data lost'), LIMIT_MS);
      });
      await page.getByText('0 objects put back, 0 deleted, 1 failed').waitFor();
      expect(await page.getByRole('button', { name: 'Restore', exact: true }).count()).toBe(0);
      await click(page, 'Close');
      await click(page, 'Fork damaged');
      await page.getByLabel('Name of the new bucket').fill('damaged-fork');
      await click(page, 'Fork');
      await page.getByText('It lacks 1 object that the snapshot has lost.').waitFor();
      expect(await textOf('damaged', 'k')).toBe('good');
    },
    LIMIT_MS,
  );
});

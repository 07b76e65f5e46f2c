// The console's setting forms and object actions in a real browser, on one node.

import { readFile } from 'node:fs/promises';
import { S3 } from '@aws-sdk/client-s3';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import type { Browser, Download, Page } from 'playwright-core';
import { expectToFit, findBrowser, openBrowser, signInAt } from '../../support/browser.ts';
import { TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/until.ts';

const LIMIT_MS = 180_000;
const HOSTILE = '<img src=x onerror=alert(1)>';
const program = findBrowser();

(program === undefined ? describe.skip : describe)('the console', () => {
  let cluster: TestCluster;
  let s3: S3;
  let browser: Browser;
  let page: Page;
  const errors: string[] = [];

  beforeAll(async () => {
    cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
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
});

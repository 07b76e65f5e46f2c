// The console says only what the store has told it, and does only what the user chose. All tests share one
// node and one browser, with a page for an operator and one for a tenant.

import { execFile } from 'node:child_process';
import { createServer } from 'node:http';
import { promisify } from 'node:util';
import { S3 } from '@aws-sdk/client-s3';
import { afterAll, afterEach, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { findBrowser, inspect, openBrowser, signInAt } from '../../support/browser.ts';
import { TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/until.ts';

const OPERATORS = '000000000000';
const OPERATOR = { accessKeyId: 'OPERATOR', secretAccessKey: 'secret-of-the-operator' };
const TENANT = TEST_CREDENTIALS.accountId;
const HOSTILE = '<img src=x onerror=alert(1)>';
const program = findBrowser();

jest.setTimeout(120_000);

const control = (scope, name) => scope.getByRole('button', { name, exact: true });
const click = (scope, name) => control(scope, name).click();
const sees = (scope, text) => scope.getByText(text).first().waitFor();
const row = (page, name) => page.getByRole('row', { name });
const account = (page) => page.getByRole('combobox', { name: 'Account', exact: true });
const valueOf = (page, name) => page.getByRole('textbox', { name, exact: true }).inputValue();
const card = (page, name) => page.locator('.card', { has: page.getByRole('heading', { name, exact: true }) });
const file = (name, text) => ({ name, mimeType: 'text/plain', buffer: Buffer.from(text) });
const upload = (page, ...files) => page.locator('input[type=file]').setInputFiles(files);

/** Presses a button of the dialog that contains these words, and waits until that has closed. */
async function answer(page, words, button) {
  const dialog = await page.getByRole('dialog').filter({ hasText: words }).elementHandle();
  await click(page.getByRole('dialog').filter({ hasText: words }), button);
  await dialog.waitForElementState('hidden');
}

/** Waits for a problem with these words directly after the field. */
const seesBeside = (page, label, words) =>
  page.locator(`label:has-text("${label}") + [role=alert]`).filter({ hasText: words }).waitFor();

async function shownKey(page) {
  const key = {
    accessKeyId: await valueOf(page, 'Access key'),
    secretAccessKey: await valueOf(page, 'Secret'),
  };
  await answer(page, 'Save the secret now', 'Done');
  return key;
}

/** Shows a view afresh. */
const go = (page, hash) =>
  page.evaluate((address) => {
    for (const dialog of document.querySelectorAll('dialog')) dialog.remove();
    history.replaceState(null, '', address);
    dispatchEvent(new HashChangeEvent('hashchange'));
  }, hash);

/** A control that the key may not use is removed when the store has answered. */
const isNotOffered = (page, text) =>
  page.locator('button, a').getByText(text, { exact: true }).waitFor({ state: 'detached' });

(program === undefined ? describe.skip : describe)('the console', () => {
  let cluster, s3, browser, context, operator, tenant, guest;
  const errors = [];

  const address = (hash = '') => `${cluster.endpoint(1)}/-/console${hash}`;
  const read = async (Bucket, Key) => (await s3.getObject({ Bucket, Key })).Body.transformToString();
  const setVersioning = (Bucket, Status) =>
    s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status } });
  const addUser = (name, bucket, ...flags) =>
    cluster.json('user', 'add', name, '--bucket', bucket, '--account', TENANT, ...flags);
  const keysOf = (made) => ({ accessKeyId: made.access_key_id, secretAccessKey: made.secret_access_key });

  async function newBucket(Bucket, objects = {}, isVersioned = false) {
    await s3.createBucket({ Bucket });
    if (isVersioned) await setVersioning(Bucket, 'Enabled');
    for (const [Key, Body] of Object.entries(objects))
      await s3.putObject({ Bucket, Key, Body: Buffer.from(Body) });
    return Bucket;
  }

  async function openVersions(Bucket, Key) {
    await go(tenant, `#bucket/${Bucket}/`);
    await click(tenant, Key);
    await tenant.getByText('Versions', { exact: true }).click();
    return tenant.locator('dialog tbody tr');
  }

  beforeAll(async () => {
    const config = `[[auth]]
access_key_id = "${OPERATOR.accessKeyId}"
secret_access_key = "${OPERATOR.secretAccessKey}"
account_id = "${OPERATORS}"`;
    cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0, config });
    const { endpoint, region, credentials, requestHandler } = cluster.s3().config;
    s3 = new S3({ endpoint, region, credentials, requestHandler, forcePathStyle: true });
    browser = await openBrowser(program);
    context = await browser.newContext({
      ignoreHTTPSErrors: true,
      timezoneId: 'America/New_York',
      locale: 'en-US',
    });
    context.setDefaultTimeout(60_000);
    context.on('weberror', (error) => errors.push(error.error().message));
    [operator, tenant, guest] = [await context.newPage(), await context.newPage(), await context.newPage()];
    await signInAt(operator, address('#keys'), OPERATOR);
    await signInAt(tenant, address(), TEST_CREDENTIALS);
  });

  afterEach(() => expect(errors.splice(0)).toEqual([]));

  afterAll(async () => {
    await browser?.close();
    await cluster?.close();
  });

  describe('for access', () => {
    async function createKey(page, name, permissions = 'Unrestricted') {
      await click(page, 'New key');
      await page.getByLabel('Description').fill(name);
      await page.getByLabel('Permissions').selectOption(permissions);
      await click(page, 'Create key');
    }

    test('names the keys that outlast a revocation, and warns of revoking its own', async () => {
      await go(operator, '#keys');
      await createKey(operator, 'parent');
      await signInAt(guest, address('#keys'), await shownKey(operator));
      await createKey(guest, HOSTILE);
      const child = await shownKey(guest);
      await click(row(guest, 'parent'), 'Revoke');
      await answer(guest, 'you will be signed out', 'Revoke');
      await sees(guest, 'Your session has expired or was revoked.');
      await sees(guest.getByRole('list', { name: /keep working/ }), child.accessKeyId);
      await inspect(guest, 'revoked');
      await answer(guest, 'The key was revoked.', 'Done');
    });

    test('keeps a secret until the user chooses Done', async () => {
      await go(operator, '#keys');
      await createKey(operator, 'kept', 'All buckets of the account');
      const secret = operator.getByRole('textbox', { name: 'Secret' });
      const dialog = operator.getByRole('dialog');
      const { x, y } = await secret.boundingBox();
      await operator.mouse.move(x + 100, y + 10);
      await operator.mouse.down();
      await operator.mouse.move(5, y + 10);
      await operator.mouse.up();
      await dialog.click({ position: { x: 8, y: 8 } });
      for (let times = 0; times < 3; times += 1) await operator.keyboard.press('Escape');
      await secret.waitFor();
      await inspect(operator, 'secret');
      expect((await shownKey(operator)).secretAccessKey).not.toBe('');
    });

    test('keeps the chosen account while a bucket is typed, and refuses duplicates', async () => {
      await newBucket('acme-orders');
      await go(operator, '#accounts');
      for (const name of ['sam', 'Sam']) {
        await click(operator, 'New user');
        await operator.getByRole('textbox', { name: /^Name/ }).fill(name);
        await operator.getByLabel('Only these buckets').pressSequentially('acme-orders-audit');
        expect(await account(operator).inputValue()).toBe(OPERATORS);
        await click(operator, 'Add user');
        if (name === 'sam') await shownKey(operator);
      }
      await seesBeside(operator, 'Name', 'The user sam exists.');
      await inspect(operator, 'duplicate-user');
      await expect(s3.listObjectsV2({ Bucket: 'acme-orders-audit' })).rejects.toMatchObject({
        name: 'AccessDenied',
      });

      await cluster.json('account', 'add', 'twice');
      await go(operator, '#accounts');
      await click(operator, 'New account');
      await operator.getByLabel('Name').fill('twice');
      await click(operator, 'Create account');
      await seesBeside(operator, 'Name', 'exists');
    });

    test('adds one key for a double click, and recreates no user or bucket', async () => {
      await addUser('shop', 'shop');
      await go(operator, '#accounts');
      const addKey = control(row(operator, 'read-write in shop'), 'Add key');
      await addKey.dblclick();
      await shownKey(operator);
      await s3.deleteBucket({ Bucket: 'shop' });
      await addKey.click();
      await sees(operator, 'The bucket shop was deleted.');
      const removed = await cluster.json('user', 'remove', 'shop', '--account', TENANT);
      expect(removed.access_key_ids).toHaveLength(2);
      await addKey.click();
      await sees(operator, 'The user shop was removed meanwhile.');
      await addKey.waitFor({ state: 'detached' });
      await expect(s3.headBucket({ Bucket: 'shop' })).rejects.toMatchObject({ name: 'NotFound' });
    });

    test('rotates a KMS key once for a double click', async () => {
      await go(operator, '#kms');
      await click(operator, 'New KMS key');
      await click(operator, 'Create key');
      let rotations = 0;
      operator.on('request', (request) => (rotations += request.postData()?.includes('"rotate"') ? 1 : 0));
      await click(operator, 'Rotate');
      await sees(operator, '1 rotation');
      await control(operator, 'Rotate').dispatchEvent('click', { detail: 2 });
      await click(operator, 'Details');
      await sees(operator, 'This key encrypts');
      expect(rotations).toBe(1);
    });

    test('lets a key expire at the end of the chosen day in the time zone of the user', async () => {
      await go(operator, '#keys');
      const today = await operator.evaluate(() => new Date(Date.now() + 600_000).toLocaleDateString('sv'));
      for (const [name, day] of [
        ['later', '2099-01-20'],
        ['today', today],
      ]) {
        await click(operator, 'New key');
        await operator.getByLabel('Description').fill(name);
        await operator.getByLabel('Only these buckets').fill('any');
        await operator.getByLabel('Expires on').fill('2020-01-01');
        await click(operator, 'Create key');
        await seesBeside(operator, 'Expires on', 'Choose today or a later day.');
        await operator.getByLabel('Expires on').fill(day);
        await click(operator, 'Create key');
        await shownKey(operator);
      }
      await sees(row(operator, 'later'), 'Jan 20, 2099');
      await click(row(operator, 'later'), 'Change');
      expect(await operator.getByLabel('Expires on').inputValue()).toBe('2099-01-20');
    });

    test('lets a role trust the key of a user, and names the field that is not valid', async () => {
      const { access_key_id: id } = await addUser('builder', 'builds');
      await go(operator, '#roles');
      await click(operator, 'New role');
      const name = operator.getByRole('textbox', { name: /^Name/ });
      await name.fill('two words');
      await account(operator).selectOption(TENANT);
      await operator.getByRole('textbox', { name: 'Buckets' }).fill('builds');
      await operator.getByLabel('Access key IDs').fill(id);
      await click(operator, 'Create role');
      await seesBeside(operator, 'Name', 'This value is not valid. Expected: letters');
      await name.fill('release');
      await click(operator, 'Create role');
      await sees(row(operator, 'release'), /user builder/);
    });

    test('asks before a change of accounts drops the events of a webhook', async () => {
      const server = createServer((_, response) => response.writeHead(500, { connection: 'close' }).end());
      await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
      try {
        const url = `http://127.0.0.1:${server.address().port}/`;
        const { arn } = await cluster.json('webhook', 'add', 'indexer', '--url', url, '--account', TENANT);
        const Bucket = await newBucket('events');
        const QueueConfigurations = [{ QueueArn: arn, Events: ['s3:ObjectCreated:*'] }];
        await s3.putBucketNotificationConfiguration({
          Bucket,
          NotificationConfiguration: { QueueConfigurations },
          SkipDestinationValidation: true,
        });
        await s3.putObject({ Bucket, Key: 'k', Body: 'x' });
        await go(operator, '#webhooks');
        // A test also refreshes the list.
        await until(async () => {
          await click(operator, 'Test');
          await answer(operator, 'The test failed', 'Close');
          return (await row(operator, 'indexer').textContent()).includes('1 event waiting');
        });
        await click(operator, 'Change');
        await operator.getByLabel('Accounts').fill(OPERATORS);
        await click(operator, 'Save changes');
        await sees(operator, '1 waiting event will never be delivered.');
        await answer(operator, 'will never be delivered', 'Cancel');
        await go(operator, '#webhooks');
        await row(operator, new RegExp(`${TENANT}.*1 event waiting`)).waitFor();
        await s3.putBucketNotificationConfiguration({ Bucket, NotificationConfiguration: {} });
        await click(operator, 'Remove');
        await answer(operator, 'Remove the webhook?', 'Remove');
      } finally {
        server.close();
      }
    });

    test('offers only what the key may do', async () => {
      const Bucket = await newBucket('rights', { k: 'x' });
      const { Number: snapshot } = await cluster.json('snapshot', 'add', '--bucket', Bucket);
      await signInAt(guest, address(), keysOf(await addUser('writer', Bucket)));
      expect(await guest.getByRole('navigation').getByRole('link').allTextContents()).toEqual([
        'Buckets',
        'Snapshots',
      ]);
      await isNotOffered(guest, 'New bucket');
      await go(guest, '#snapshots');
      await isNotOffered(guest, 'New snapshot');
      await go(guest, `#snapshot/${snapshot}`);
      await guest.getByRole('link', { name: 'Browse rights' }).waitFor();
      await isNotOffered(guest, 'Restore');
      await go(guest, `#bucket/${Bucket}/`);
      await control(guest, 'Upload').waitFor();
      await go(guest, `#settings/${Bucket}`);
      await control(guest, 'Empty bucket').waitFor();
      await card(guest, 'Tags').getByRole('form').waitFor({ state: 'attached' });
      expect(await guest.getByRole('main').getByRole('button').allTextContents()).toEqual(['Empty bucket']);
      await inspect(guest, 'read-only-settings');

      await signInAt(
        guest,
        address(`#bucket/${Bucket}/`),
        keysOf(await addUser('reader', Bucket, '--read-only')),
      );
      await isNotOffered(guest, 'Upload');
      await go(operator, `#snapshot/${snapshot}`);
      await control(operator, 'Restore rights').waitFor();
      await isNotOffered(operator, 'Browse');
    });

    test('keeps the sign-in when the store is unavailable during a reload', async () => {
      await signInAt(guest, address(), TEST_CREDENTIALS);
      await guest.route(`${cluster.endpoint(1)}/`, (route) => route.fulfill({ status: 503 }), { times: 1 });
      await guest.reload();
      await sees(guest, 'status 503');
      await click(guest, 'Try again');
      await control(guest, 'New bucket').waitFor();
    });
  });

  describe('for objects', () => {
    test('asks before an upload replaces an object, and before versioning is suspended', async () => {
      const Bucket = await newBucket('plain', { a: 'old', b: 'old', c: 'old' });
      await go(tenant, `#bucket/${Bucket}/`);
      await upload(tenant, file('a', 'new'));
      await answer(tenant, 'This bucket has no versioning', 'Cancel');
      await sees(tenant, '0 of 1 upload complete, 1 skipped');
      expect(await read(Bucket, 'a')).toBe('old');
      await click(tenant, 'Clear');
      await upload(
        tenant,
        file('a', 'new'),
        file('b', 'new'),
        file('c', Buffer.alloc(9 << 20)),
        file('d', 'new'),
      );
      await tenant.getByLabel('Do the same').check();
      await inspect(tenant, 'replace');
      await answer(tenant, 'already exists', 'Replace');
      await sees(tenant, 'All uploads are complete');
      expect((await s3.listObjectsV2({ Bucket })).Contents.map(({ Size }) => Size)).toEqual([
        3,
        3,
        9 << 20,
        3,
      ]);
      expect(await read(Bucket, 'b')).toBe('new');

      await setVersioning(Bucket, 'Enabled');
      await go(tenant, `#settings/${Bucket}`);
      await tenant.getByLabel('Enable versioning').click();
      await answer(tenant, 'the next upload or deletion of that name destroys it', 'Cancel');
      await until(() => tenant.getByLabel('Enable versioning').isChecked());
      expect((await s3.getBucketVersioning({ Bucket })).Status).toBe('Enabled');
    });

    test('shows the one version from before versioning, and undoes an overwrite', async () => {
      const Bucket = await newBucket('undo', { 'a+b': 'first' });
      await setVersioning(Bucket, 'Enabled');
      const versions = await openVersions(Bucket, 'a+b');
      await sees(tenant, 'Versioning is enabled.');
      expect(await versions.count()).toBe(1);
      await s3.putObject({ Bucket, Key: 'a+b', Body: 'second' });
      await openVersions(Bucket, 'a+b');
      await inspect(tenant, 'versions');
      await click(versions.last(), 'Restore');
      await answer(tenant, 'keeps the present object as an older version', 'Restore');
      await sees(tenant, 'The version was restored.');
      expect(await read(Bucket, 'a+b')).toBe('first');
      expect((await s3.listObjectVersions({ Bucket })).Versions).toHaveLength(3);
    });

    test('promises a restore only for the delete marker that hides a version', async () => {
      const Bucket = await newBucket('markers', { k: 'data' }, true);
      for (let count = 0; count < 3; count += 1) await s3.deleteObject({ Bucket, Key: 'k' });
      await go(tenant, `#bucket/${Bucket}/`);
      await tenant.getByLabel('Show deleted').check();
      for (const [at, effect] of [
        [1, 'The object stays deleted.'],
        [0, 'stays deleted, because the next older'],
        [0, '(4 bytes) becomes current again'],
      ]) {
        await click(tenant, 'k');
        await click(tenant.locator('dialog tbody tr').nth(at), 'Remove marker');
        await answer(tenant, effect, 'Remove');
        await tenant.getByRole('dialog').waitFor({ state: 'detached' });
      }
      expect(await read(Bucket, 'k')).toBe('data');
    });

    test('empties and deletes a versioned bucket with folders and deleted objects', async () => {
      const objects = { 'folder/': '', 'folder/a': 'x', [HOSTILE]: 'x', kept: 'x', 'kept too': 'x' };
      const Bucket = await newBucket('history', objects, true);
      for (const Key of ['folder/', 'folder/a', HOSTILE]) await s3.deleteObject({ Bucket, Key });
      await go(tenant, `#bucket/${Bucket}/`);
      await tenant.getByLabel('Show deleted').check();
      await tenant.getByRole('link', { name: 'folder/' }).click();
      await row(tenant, /a deleted/).waitFor();
      await go(tenant, `#bucket/${Bucket}/`);
      for (const name of ['folder/', HOSTILE, 'kept'])
        await tenant.getByLabel(`Choose ${name}`, { exact: true }).check();
      await inspect(tenant, 'deleted-rows');
      await click(tenant, 'Delete all versions');
      await answer(tenant, '4 versions and 3 delete markers of 4 names', 'Delete permanently');
      await sees(tenant, '1 entry');
      await tenant.getByLabel('Show deleted').uncheck();
      await go(tenant, `#settings/${Bucket}`);
      await click(tenant, 'Empty bucket');
      await answer(tenant, '1 version and 0 delete markers', 'Delete permanently');
      await sees(tenant, '1 version and 0 delete markers deleted.');
      await click(tenant, 'Delete bucket');
      await answer(tenant, 'Delete the bucket?', 'Delete');
      await sees(tenant, 'history was deleted.');
    });

    test('downloads a file with its name, and a folder with its paths', async () => {
      const name = "report (1) it's.pdf";
      const Bucket = await newBucket('downloads', {
        [name]: 'x',
        'ä/': '',
        'ä/two/x': 'two',
      });
      // The archive has the stored bytes. A browser that tried to decode these would fail.
      await s3.putObject({ Bucket, Key: 'ä/one/x', Body: Buffer.from('one'), ContentEncoding: 'gzip' });
      const download = async (chosen) => {
        await go(tenant, `#bucket/${Bucket}/`);
        await tenant.getByLabel(`Choose ${chosen}`).check();
        return (await Promise.all([tenant.waitForEvent('download'), click(tenant, 'Download 1')]))[0];
      };
      expect((await download(name)).suggestedFilename()).toBe(name);
      const archive = await download('ä/');
      expect(archive.suggestedFilename()).toBe('ä.zip');
      const script =
        'import json, sys, zipfile; z = zipfile.ZipFile(sys.argv[1]); print(json.dumps({n: z.read(n).decode() for n in z.namelist()}))';
      const { stdout } = await promisify(execFile)('python3', ['-c', script, await archive.path()]);
      expect(JSON.parse(stdout)).toEqual({ 'ä/': '', 'ä/one/x': 'one', 'ä/two/x': 'two' });
    });

    test('shows a new upload after Show more', async () => {
      const Bucket = await newBucket('pages', { z: 'x' });
      const keys = Array.from({ length: 1000 }, (_, index) => `k${index}`);
      await Promise.all(
        Array.from({ length: 20 }, async () => {
          while (keys.length > 0) await s3.putObject({ Bucket, Key: keys.pop(), Body: 'x' });
        }),
      );
      await go(tenant, `#bucket/${Bucket}/`);
      await tenant.locator('button:text-is("Show more")').click();
      await tenant.locator('[role=status]:text-is("1,001 entries")').waitFor();
      await upload(tenant, file('new', 'x'));
      await tenant.locator('[role=status]:text-is("1,002 entries")').waitFor();
    });

    test('shares UTF-8 text with its charset, until the link expires', async () => {
      const Bucket = await newBucket('shared');
      await s3.putObject({ Bucket, Key: 'note', Body: 'für', ContentType: 'text/plain' });
      await signInAt(guest, address(`#bucket/${Bucket}/`), TEST_CREDENTIALS);
      await click(guest, 'note');
      await sees(guest, 'für');
      // A link for one hour that was created so long ago.
      const linkAged = async (minutes) => {
        await guest.evaluate((ageMs) => (Date.now = () => new Date().getTime() - ageMs), minutes * 60_000);
        await click(guest, 'Create link');
        return valueOf(guest, 'Link');
      };
      const [valid, expired] = [await linkAged(50), await linkAged(61)];
      await guest.goto(valid);
      expect(await guest.locator('body').textContent()).toBe('für');
      const reply = await guest.goto(expired);
      expect([reply.status(), await reply.text()]).toEqual([
        403,
        expect.stringContaining('Request has expired'),
      ]);
    });
  });

  describe('for settings', () => {
    test('refuses what can never work, beside its field', async () => {
      const Bucket = await newBucket('forms');
      await go(tenant, '#buckets');
      await click(tenant, 'New bucket');
      for (const [name, words] of [
        ['a..b', 'no dot next to a dot'],
        [Bucket, 'already own'],
      ]) {
        await tenant.getByLabel('Name').fill(name);
        await click(tenant, 'Create bucket');
        await seesBeside(tenant, 'Name', words);
      }
      await go(tenant, `#settings/${Bucket}`);
      const cors = card(tenant, 'CORS');
      await click(cors, 'Add rule');
      await cors.getByLabel('Allowed origins').fill('https://www.example.com/');
      await click(cors, 'Save');
      await seesBeside(cors, 'Allowed origins', 'such as https://www.example.com');
      await inspect(tenant, 'cors');
      await cors.getByLabel('Allowed origins').fill('https://www.example.com');
      await cors.getByLabel('Cache preflights').fill('1e2');
      await click(cors, 'Save');
      await until(async () => (await s3.getBucketCors({ Bucket })).CORSRules[0].MaxAgeSeconds === 100);

      await go(operator, `#settings/${Bucket}`);
      await operator.getByLabel('GiB').fill('0.01');
      await click(card(operator, 'Quota'), 'Save');
      await sees(operator, 'Saved.');
      await go(operator, `#settings/${Bucket}`);
      expect(await operator.getByLabel('GiB').inputValue()).toBe('0.01');
    });

    test('says why a public policy is refused, and makes a bucket public and private', async () => {
      const Bucket = await newBucket('site', { 'www/index': 'x', secret: 'x' });
      await s3.putPublicAccessBlock({
        Bucket,
        PublicAccessBlockConfiguration: { BlockPublicPolicy: true, RestrictPublicBuckets: true },
      });
      const statusOf = (key) =>
        tenant.evaluate(
          async (path) => (await fetch(path, { cache: 'no-store' })).status,
          `/${Bucket}/${key}`,
        );
      const statuses = () => Promise.all(['secret', 'www/index'].map(statusOf));
      await go(tenant, `#settings/${Bucket}`);
      await click(tenant, 'Insert an example');
      await click(card(tenant, 'Policy'), 'Save');
      await answer(tenant, 'allows requests from anyone', 'Save');
      await sees(tenant, 'This bucket refuses public policies.');
      await inspect(tenant, 'public-access');
      await click(tenant, 'Make public …');
      await tenant.getByRole('dialog').getByLabel('Key prefix').fill('www/');
      await answer(tenant, 'Anyone can then download', 'Make public');
      expect(await statuses()).toEqual([403, 200]);
      await click(tenant, 'Make private');
      await answer(tenant, 'Make the bucket private?', 'Make private');
      await control(tenant, 'Make public …').waitFor();
      expect(await statuses()).toEqual([403, 403]);
    });
  });
});

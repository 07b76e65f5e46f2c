// The console's saved login, capacity, new keys and operator pages, in a real browser at phone width.

import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import type { Browser, Page } from 'playwright-core';
import { expectToFit, findBrowser, openBrowser, press, signInAt } from '../../support/browser.ts';
import { TEST_CREDENTIALS, TEST_REGION, TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/until.ts';

const LIMIT_MS = 120_000;
const HOSTILE = '<img src=x onerror=alert(1)>';
const OPERATOR = { accessKeyId: 'OPERATOR', secretAccessKey: 'secret-of-the-operator' };
const TENANT = TEST_CREDENTIALS.accountId;
const PHONE = { width: 375, height: 700 };
const program = findBrowser();

const click = (scope, name) => scope.getByRole('button', { name, exact: true }).click();
const valueOf = (page, name) => page.getByRole('textbox', { name, exact: true }).inputValue();

(program === undefined ? describe.skip : describe)('administration in the console', () => {
  let cluster: TestCluster;
  let browser: Browser;
  let page: Page;
  const problems: string[] = [];

  const address = (hash = '') => `${cluster.endpoint(1)}/-/console${hash}`;
  const row = (name) => page.getByRole('row', { name });
  const chooseTenant = () =>
    page.getByRole('combobox', { name: 'Account', exact: true }).selectOption(TENANT);
  const put = (client, Bucket) => client.send(new PutObjectCommand({ Bucket, Key: 'k', Body: 'x' }));

  async function newPage(): Promise<Page> {
    const context = await browser.newContext({ ignoreHTTPSErrors: true, viewport: PHONE });
    context.setDefaultTimeout(30_000);
    context.on('weberror', (error) => problems.push(error.error().message));
    return context.newPage();
  }

  async function open(tab: string): Promise<void> {
    await page.keyboard.press('Escape');
    await page.getByRole('navigation').getByRole('link', { name: tab }).click();
  }

  /** Checks the layout, and that no text has become an element. */
  async function inspect(name: string): Promise<void> {
    await expectToFit(page);
    expect(await page.locator('img').count()).toBe(0);
    const directory = process.env['CONSOLE_SCREENSHOTS'];
    if (directory === undefined) return;
    for (const size of [{ width: 1200, height: 800 }, PHONE]) {
      await page.setViewportSize(size);
      await page.screenshot({ path: join(directory, `${name}-${size.width}.png`), fullPage: true });
    }
  }

  /** Presses the button that submits the open dialog, and waits until that has closed. */
  async function submit(action: string): Promise<void> {
    const control = page.getByRole('dialog').getByRole('button', { name: action, exact: true });
    await control.click();
    await control.waitFor({ state: 'detached' });
  }

  async function download(name: string): Promise<string> {
    const [file] = await Promise.all([page.waitForEvent('download'), click(page, name)]);
    return file.path();
  }

  async function shownKey() {
    return { accessKeyId: await valueOf(page, 'Access key'), secretAccessKey: await valueOf(page, 'Secret') };
  }

  beforeAll(async () => {
    const config = `[[auth]]
access_key_id = "${OPERATOR.accessKeyId}"
secret_access_key = "${OPERATOR.secretAccessKey}"
account_id = "000000000000"`;
    cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0, config });
    for (const Bucket of ['photos', 'papers']) await cluster.s3().send(new CreateBucketCommand({ Bucket }));
    browser = await openBrowser(program ?? '');
    page = await newPage();
    await signInAt(page, address(), OPERATOR);
  }, LIMIT_MS);

  afterAll(async () => {
    await browser?.close();
    await cluster?.close();
    expect(problems).toEqual([]);
  }, LIMIT_MS);

  test(
    'a reload keeps an operator signed in, and signing out ends every copy of the login',
    async () => {
      const tab = await newPage();
      await signInAt(tab, address('#roles'), OPERATOR);
      await tab.reload();
      await tab.getByText('No roles have been created yet.').waitFor();

      const stored = await tab.evaluate(async () => {
        const result = (request) =>
          new Promise((resolve) => (request.onsuccess = () => resolve(request.result)));
        const name = 'predastore-login';
        const database = await result(indexedDB.open(name));
        const keys = await result(database.transaction(name).objectStore(name).getAll());
        const { iv, ciphertext } = JSON.parse(sessionStorage[name]);
        const bytes = (hex) => Uint8Array.from(hex.match(/../g), (pair) => parseInt(pair, 16));
        const plain = await crypto.subtle.decrypt(
          { name: 'AES-GCM', iv: bytes(iv) },
          keys[0],
          bytes(ciphertext),
        );
        const extractable = keys.map((key) => key.extractable);
        return { item: sessionStorage[name], plain: new TextDecoder().decode(plain), extractable };
      });
      expect(stored.extractable).toEqual([false]);
      expect(stored.item).not.toContain(OPERATOR.accessKeyId);
      expect(stored.plain).toContain(OPERATOR.accessKeyId);
      expect(stored.plain).not.toContain(OPERATOR.secretAccessKey);

      const duplicate = await tab.context().newPage();
      await duplicate.addInitScript((item) => sessionStorage.setItem('predastore-login', item), stored.item);
      await duplicate.goto(address('#roles'));
      await duplicate.getByText('No roles have been created yet.').waitFor();
      await click(tab, 'Sign out');
      await duplicate.getByText('You have signed out in another tab.').waitFor();
      for (const one of [tab, duplicate]) {
        await one.reload();
        await one.getByLabel('Secret').waitFor();
      }
      await tab.context().close();
    },
    LIMIT_MS,
  );

  test(
    'the notice of complete uploads goes away, and a saved login ends after twelve hours',
    async () => {
      const tab = await newPage();
      await tab.clock.install();
      await signInAt(tab, address('#bucket/photos/'), TEST_CREDENTIALS);
      await tab.reload();
      const notice = tab.getByText('All uploads are complete');
      for (const [index, dismiss] of [
        () => tab.clock.fastForward(16_000),
        () => tab.getByRole('link', { name: 'Keys' }).click(),
      ].entries()) {
        await tab
          .locator('input[type=file]')
          .setInputFiles({ name: `file-${index}`, mimeType: 'text/plain', buffer: Buffer.from('a') });
        await notice.waitFor();
        await dismiss();
        expect(await notice.waitFor({ state: 'hidden', timeout: 10_000 })).toBeUndefined();
      }
      await tab.clock.fastForward('12:00:00');
      await tab.getByText('Your session has expired. Sign in again.').waitFor();
      await tab.context().close();
    },
    LIMIT_MS,
  );

  test(
    'the console and the status command say how much more fits',
    async () => {
      const { health } = JSON.parse((await cluster.predastore('status', '--json')).text);
      const { raw_bytes: raw, free_bytes: free, available_bytes: available } = health.capacity;
      // The few dead bytes of earlier tests count as room too.
      expect((free - available) / raw).toBeCloseTo(0.05, 2);
      await open('Cluster');
      await page
        .locator('.figures')
        .getByText(/of further objects at RS.*, at most/)
        .waitFor();
      await inspect('cluster');
    },
    LIMIT_MS,
  );

  test(
    'a new key is for named buckets by default, and comes with all that a client needs',
    async () => {
      await open('Keys');
      await click(page, 'New key');
      const buckets = page.getByLabel('Only these buckets');
      await click(page, 'Create key');
      expect(await buckets.evaluate((input) => input.validity.valueMissing)).toBe(true);
      await buckets.fill('fotos');
      await page.getByText('There is no bucket fotos yet.').waitFor();
      await inspect('new-key');
      await page.getByLabel('Permissions').selectOption('Unrestricted');
      await page.getByRole('combobox', { name: 'Account', exact: true }).selectOption('000000000000');
      await page.getByText('can administer the whole cluster').waitFor();
      await open('Keys');

      await click(page, 'New key');
      await page.getByLabel('Description').fill(HOSTILE);
      await buckets.fill('photos');
      await chooseTenant();
      await submit('Create key');
      const key = await shownKey();
      await inspect('credentials');
      const script = '. "$0"; echo $AWS_ACCESS_KEY_ID $AWS_SECRET_ACCESS_KEY $AWS_ENDPOINT_URL $AWS_REGION';
      const { stdout } = await promisify(execFile)('sh', [
        '-c',
        script,
        await download('Download credentials'),
      ]);
      expect(stdout.trim().split(' ')).toEqual([
        key.accessKeyId,
        key.secretAccessKey,
        cluster.endpoint(1),
        TEST_REGION,
      ]);
      const ca = await readFile(await download('Download CA certificate'), 'utf8');
      expect(ca.trim()).toBe((await readFile(join(cluster.directory, 'certs/ca.pem'), 'utf8')).trim());
      await put(cluster.s3(1, 1, key), 'photos');
      await expect(put(cluster.s3(1, 1, key), 'papers')).rejects.toMatchObject({ name: 'AccessDenied' });
      await submit('Done');
      await row(HOSTILE).getByText('read-write in photos').waitFor();
    },
    LIMIT_MS,
  );

  test(
    'the role list shows permissions and trust, and warns of a bucket until it exists',
    async () => {
      await open('Roles');
      await click(page, 'New role');
      await page.getByRole('textbox', { name: /^Name/ }).fill('backup');
      await page.getByRole('textbox', { name: 'Buckets' }).fill('photos backups');
      await chooseTenant();
      await page.getByLabel('Access key IDs').fill(TEST_CREDENTIALS.accessKeyId);
      await submit('Create role');
      const warning = row('backup').getByText('names a bucket that does not exist: backups.');
      await warning.waitFor();
      expect(await row('backup').textContent()).toMatch(
        /read-write in photos, backups.*key or user AKIATEST/,
      );
      await inspect('roles');
      await cluster.s3().send(new CreateBucketCommand({ Bucket: 'backups' }));
      await open('Roles');
      await row('backup').waitFor();
      expect(await warning.count()).toBe(0);
    },
    LIMIT_MS,
  );

  test(
    'an operator adds, tests, changes and removes a webhook',
    async () => {
      const received = [];
      const server = createServer(({ headers }, response) => {
        received.push([headers.authorization, headers['webhook-signature'].split(' ').length]);
        response.writeHead(received.length === 3 ? 500 : 204, { connection: 'close' }).end();
      });
      await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
      try {
        await open('Webhooks');
        await click(page, 'New webhook');
        await page.getByLabel('Name').fill('indexer');
        await page.getByLabel('URL').fill(`http://127.0.0.1:${server.address().port}/${'long'.repeat(30)}`);
        await page.getByLabel('Accounts').fill('acme');
        await page.getByLabel('Bearer token').fill('token');
        await click(page, 'Add webhook');
        await page.getByText('acme is not an account id.').waitFor();
        await inspect('new-webhook');
        await page.getByLabel('Accounts').fill(TENANT);
        await submit('Add webhook');
        expect(await valueOf(page, 'Signing secret')).toMatch(/^whsec_/);
        await submit('Done');
        await click(page, 'Test');
        await page.getByText('The endpoint accepted the test event.').waitFor();
        await inspect('webhooks');
        await click(page, 'Change');
        await page.getByLabel('Generate a new signing secret').check();
        await submit('Save changes');
        await submit('Done');
        await click(page, 'Test');
        await until(() => received.length === 2);
        expect(received).toEqual([
          ['Bearer token', 1],
          ['Bearer token', 2],
        ]);
        await click(page, 'Test');
        await page.getByText(/The test failed: .*500/).waitFor();
        await submit('Close');
        await click(page, 'Remove');
        await submit('Remove');
        await page.getByText('No webhooks have been added yet.').waitFor();
      } finally {
        server.close();
      }
    },
    LIMIT_MS,
  );

  test(
    'an operator creates a KMS key, sees what a deletion would destroy, and cancels it',
    async () => {
      await open('KMS');
      await click(page, 'New KMS key');
      await page.getByLabel('Alias').fill('payroll');
      await chooseTenant();
      await page.getByLabel('Description').fill(HOSTILE);
      await submit('Create key');
      const object = { Bucket: 'papers', Key: 'pay' };
      const encrypted = { ServerSideEncryption: 'aws:kms', SSEKMSKeyId: 'alias/payroll' };
      await cluster.s3().send(new PutObjectCommand({ ...object, ...encrypted, Body: 'hello' }));
      const read = async () =>
        (await cluster.s3().send(new GetObjectCommand(object))).Body.transformToString();
      await click(page, 'Rotate');
      await page.getByText('1 rotation').waitFor();
      await inspect('kms');
      await click(page, 'Disable');
      await submit('Disable');
      await click(page, 'Enable');
      await row('enabled').waitFor();
      await click(page, 'Delete');
      await page.getByText('This key encrypts 1 object (5 bytes)').waitFor();
      await inspect('kms-delete');
      await submit('Schedule deletion');
      await page.getByText('will be deleted on').waitFor();
      await expect(read()).rejects.toThrow();
      await click(page, 'Cancel deletion');
      await click(page, 'Enable');
      await row('enabled').waitFor();
      expect(await read()).toBe('hello');
    },
    LIMIT_MS,
  );

  test(
    'an operator starts a scrub and lists the tasks with the keyboard',
    async () => {
      await open('Tasks');
      await press(page, 'Enter', 'Start now: Scrub');
      await page.getByText('Scrub: started on 1 node.').waitFor();
      await row(/^Scrub/)
        .getByText(/finished .*; [1-9]\d* of \d+ shards read, 0 damaged/)
        .waitFor();
      expect(await page.locator(':focus').getAttribute('aria-label')).toBe('Start now: Scrub');
      await inspect('tasks');
      await page.getByText(/^Node 1: \d+ tasks/).press('Enter');
      await row(/exchanging traffic samples/).waitFor();
      await inspect('all-tasks');
    },
    LIMIT_MS,
  );

  test(
    'an operator creates an account with a user, changes and removes it',
    async () => {
      await open('Accounts');
      for (const name of ['acme', 'unused']) {
        await click(page, 'New account');
        await page.getByLabel('Name').fill(name);
        await submit('Create account');
        await row(name).waitFor();
      }
      await click(row('unused'), 'Delete');
      await submit('Delete');
      await page.getByText('The account was deleted.').waitFor();
      await click(row(TENANT), 'Set name');
      await page.getByRole('textbox', { name: 'Name' }).fill('studio');
      await submit('Save name');
      await row(/^studio/).waitFor();

      await click(page, 'New user');
      await page.getByRole('textbox', { name: /^Name/ }).fill('shop');
      await page.getByLabel('Only these buckets').fill('orders');
      const acme = await page.getByRole('option', { name: /^acme, / }).getAttribute('value');
      await page.getByRole('combobox', { name: 'Account', exact: true }).selectOption(acme);
      await inspect('new-user');
      await submit('Add user');
      const first = await shownKey();
      const client = cluster.s3(1, 1, first);
      await submit('Done');
      await open('Keys');
      await row(first.accessKeyId).getByText('those of the user shop').waitFor();
      expect(await row('shop').count()).toBe(1);
      expect(await row('PDSU').count()).toBe(0);
      await inspect('key-of-user');
      await open('Accounts');
      await put(client, 'orders');
      await expect(put(client, 'photos')).rejects.toMatchObject({ name: 'AccessDenied' });
      await click(row(/^acme/), 'Delete');
      await submit('Delete');
      await page.locator('.notes .bad', { hasText: /acme.*bucket/ }).waitFor();

      const user = row('read-');
      await click(user, 'Add key');
      expect((await shownKey()).accessKeyId).not.toBe(first.accessKeyId);
      await submit('Done');
      await click(user, 'Change');
      await page.getByLabel('Read-only').check();
      await submit('Save changes');
      await user.getByText('read-only in orders').waitFor();
      await inspect('accounts');
      await expect(put(client, 'orders')).rejects.toMatchObject({ name: 'AccessDenied' });
      await click(user, 'Remove');
      await submit('Remove');
      await page.getByText('No users have been added yet.').waitFor();
      await expect(put(client, 'orders')).rejects.toMatchObject({ name: 'InvalidAccessKeyId' });
    },
    LIMIT_MS,
  );
});

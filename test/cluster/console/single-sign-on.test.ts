// Single sign-on to the console in a real browser, against a real OpenID Connect provider.

import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import type { Browser, Page } from 'playwright-core';
import { expectToFit, findBrowser, openBrowser, signInAt } from '../../support/browser.ts';
import { TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { TestOidcProvider } from '../../support/oidc-provider.ts';

const LIMIT_MS = 180_000;
const HOSTILE = '<img src=x onerror=alert(1)>';
const OPERATOR = { accessKeyId: 'OPERATOR', secretAccessKey: 'secret-of-the-operator' };
const OBJECT = { Bucket: 'papers', Key: 'report.txt' };
const program = findBrowser();

const click = (scope, name) => scope.getByRole('button', { name, exact: true }).click();
const alertOf = (page) => page.getByRole('alert').textContent();

/** Confirms the question that is open. */
async function confirm(page: Page, action: string): Promise<void> {
  await click(page.getByRole('dialog'), action);
  await page.getByRole('dialog').waitFor({ state: 'detached' });
}

(program === undefined ? describe.skip : describe)('single sign-on to the console', () => {
  let cluster: TestCluster;
  let provider: TestOidcProvider;
  let browser: Browser;
  let operator: Page;
  const problems: string[] = [];

  const address = (hash = '') => `${cluster.endpoint(1)}/-/console${hash}`;

  async function newPage(): Promise<Page> {
    const page = await browser.newPage({ ignoreHTTPSErrors: true, viewport: { width: 375, height: 700 } });
    page.setDefaultTimeout(60_000);
    page.on('pageerror', (error) => problems.push(error.message));
    page.on('console', (message) => {
      if (/Content.Security.Policy/i.test(message.text())) problems.push(message.text());
    });
    return page;
  }

  async function logIn(page: Page, user: string, hash = ''): Promise<void> {
    await page.goto(address(hash));
    await click(page, `Continue with ${HOSTILE}`);
    await page.getByLabel('User').fill(user);
    await click(page, 'Sign in');
  }

  const chooseTenant = () =>
    operator.getByRole('combobox', { name: 'Account', exact: true }).selectOption(TEST_CREDENTIALS.accountId);

  async function addProvider(): Promise<void> {
    await click(operator, 'New provider');
    await operator.getByLabel('Issuer').fill(provider.issuer);
    await chooseTenant();
    await operator.getByText('Certificates and keys').click();
    await operator.getByLabel('CA certificates').fill(provider.ca);
    await operator.getByLabel('Users sign in to the console').check();
    await operator.getByLabel('Name on the button').fill(HOSTILE);
    await operator.getByLabel('Client ID').fill(provider.clientId);
    await operator.getByLabel('Client secret').fill(provider.clientSecret);
    await click(operator, 'Add mapping');
    for (const [at, role] of ['reader', 'writer'].entries()) {
      await operator.getByLabel('Group', { exact: true }).nth(at).fill(`${role}s`);
      await operator.getByLabel('Role', { exact: true }).nth(at).fill(role);
    }
    await expectToFit(operator);
    await click(operator, 'Add provider');
    provider.allowRedirect(await operator.getByRole('textbox', { name: 'Redirect URI' }).inputValue());
    // Saving without the secret and the certificate keeps both.
    await confirm(operator, 'Save changes');
    await operator.getByText(`${HOSTILE}, 2 mappings`).waitFor();
    await expectToFit(operator);
  }

  async function createRole(name: string): Promise<void> {
    await click(operator, 'New role');
    await operator.getByRole('textbox', { name: /^Name/ }).fill(name);
    await operator.getByLabel('Description').fill(HOSTILE);
    await operator.getByRole('textbox', { name: 'Buckets' }).fill('papers');
    await chooseTenant();
    await operator.getByLabel('Read-only').setChecked(name === 'reader');
    await operator.getByLabel('Who may assume it').selectOption('Users or workloads of a provider');
    await operator.getByLabel('Groups').fill(`${name}s`);
    await expectToFit(operator);
    await confirm(operator, 'Create role');
    await operator.getByRole('row', { name }).getByText(HOSTILE).waitFor();
  }

  beforeAll(async () => {
    const config = `[[auth]]
access_key_id = "${OPERATOR.accessKeyId}"
secret_access_key = "${OPERATOR.secretAccessKey}"
account_id = "000000000000"`;
    cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0, config });
    provider = await new TestOidcProvider().start();
    browser = await openBrowser(program ?? '');
    await cluster.s3().send(new CreateBucketCommand({ Bucket: 'papers' }));
    await cluster.s3().send(new PutObjectCommand({ ...OBJECT, Body: 'figures' }));
    operator = await newPage();
    await signInAt(operator, address('#providers'), OPERATOR);
    await addProvider();
    await operator.getByRole('link', { name: 'Roles' }).click();
    await createRole('reader');
    await createRole('writer');
    await expectToFit(operator);
  }, LIMIT_MS);

  afterAll(async () => {
    await browser?.close();
    await provider?.stop();
    await cluster?.close();
    expect(problems).toEqual([]);
  }, LIMIT_MS);

  test(
    'a user chooses a role, and works and shares links with it until its sessions are revoked',
    async () => {
      const page = await newPage();
      await logIn(page, 'alice', '#bucket/papers/');
      await page.getByRole('heading', { name: 'Choose a role' }).waitFor();
      expect(await page.getByRole('button').allTextContents()).toEqual(['reader', 'writer', 'Cancel']);
      await click(page, 'writer');
      await page.getByText('as writer, until').waitFor();
      const devTools = await page.context().newCDPSession(page);
      const { entries } = await devTools.send('Page.getNavigationHistory');
      expect(entries.filter(({ url }) => url.includes('code='))).toEqual([]);
      expect(page.url()).toBe(address('#bucket/papers/'));
      const stored = await page.evaluate(() => Object.keys({ ...sessionStorage, ...localStorage }));
      expect(stored).toEqual(['predastore-login']);
      await page.reload();
      await page.getByText('as writer, until').waitFor();

      const file = { name: 'new.txt', mimeType: 'text/plain', buffer: Buffer.from('from alice') };
      await page.locator('input[type=file]').setInputFiles(file);
      await click(page, 'new.txt');
      await page.getByLabel('Share for').selectOption('one day');
      await click(page, 'Create link');
      await page.getByText('when your session ends').waitFor();
      const link = await page.getByRole('textbox', { name: 'Link' }).inputValue();
      const follow = () =>
        page.evaluate(async (url) => (await fetch(url, { cache: 'no-store' })).text(), link);
      expect(await follow()).toBe('from alice');

      await click(operator.getByRole('row', { name: 'writer' }), 'Revoke sessions');
      await confirm(operator, 'Revoke');
      await operator.getByText('The sessions were revoked.').waitFor();
      expect(await follow()).toContain('<Code>AccessDenied</Code>');
      await page.evaluate(() => (location.hash = '#buckets'));
      await page.getByText('Your session has expired or was revoked.').waitFor();
      expect(await page.getByRole('dialog').count()).toBe(0);
    },
    LIMIT_MS,
  );

  test(
    'the only role needs no choice, follows changes of its policy, and ends at its expiry',
    async () => {
      const page = await newPage();
      await page.clock.install();
      await logIn(page, 'bob', '#bucket/papers/');
      await page.getByRole('button', { name: 'report.txt', exact: true }).waitFor();
      await click(operator.getByRole('row', { name: 'reader' }), 'Change');
      await operator.getByRole('textbox', { name: 'Buckets' }).fill('others');
      await confirm(operator, 'Save changes');
      await page.evaluate(() => (location.hash = '#bucket/papers/r'));
      await page.getByText('Access denied').waitFor();
      await page.clock.fastForward('01:01:00');
      await page.getByText('Your session has expired. Sign in again.').waitFor();
    },
    LIMIT_MS,
  );

  test(
    'a user without a mapped group gets the reason and no session',
    async () => {
      const page = await newPage();
      await logIn(page, 'carol');
      expect(await alertOf(page)).toMatch(/group/);
      expect(page.url()).toBe(address());
    },
    LIMIT_MS,
  );

  test(
    'a response with a wrong state is refused before its code is used, and ends the attempt',
    async () => {
      const page = await newPage();
      await page.goto(address());
      const authorization = page.waitForRequest(/code_challenge=/);
      await click(page, `Continue with ${HOSTILE}`);
      await page.getByLabel('User').waitFor();
      const callback = await provider.login((await authorization).url(), 'alice');
      const forged = new URL(callback);
      forged.searchParams.set('state', 'x'.repeat(43));
      provider.requests.length = 0;
      await page.goto(forged.href);
      expect(await alertOf(page)).toMatch(/belongs to another sign-in/);
      await page.goto(callback.href);
      expect(await alertOf(page)).toBe('This sign-in was not started in this tab. Sign in again.');
      expect(provider.requests).not.toContain('/token');
      expect(page.url()).toBe(address());
    },
    LIMIT_MS,
  );

  test(
    'a tenant creates, deactivates and deletes a key of its own',
    async () => {
      const page = await newPage();
      await page.goto(address('#keys'));
      await page.getByLabel('Access key').fill(TEST_CREDENTIALS.accessKeyId);
      await page.getByLabel('Secret').fill(TEST_CREDENTIALS.secretAccessKey);
      await click(page, 'Sign in');
      await click(page, 'New key');
      const accessKeyId = await page.getByRole('textbox', { name: 'Access key' }).inputValue();
      const secretAccessKey = await page.getByRole('textbox', { name: 'Secret' }).inputValue();
      await confirm(page, 'Done');
      const read = () =>
        cluster.s3(1, 1, { accessKeyId, secretAccessKey }).send(new GetObjectCommand(OBJECT));
      expect(await (await read()).Body?.transformToString()).toBe('figures');
      const row = page.getByRole('row', { name: accessKeyId });
      await click(row, 'Deactivate');
      await confirm(page, 'Deactivate');
      await row.getByText('inactive').waitFor();
      await expectToFit(page);
      await expect(read()).rejects.toMatchObject({ name: 'InvalidAccessKeyId' });
      await click(row, 'Delete');
      await confirm(page, 'Delete');
      await page.getByText('The key was deleted.').waitFor();
      await page.getByRole('row', { name: 'in the configuration file' }).waitFor();
      expect(await row.count()).toBe(0);
    },
    LIMIT_MS,
  );

  test(
    'an operator tests and removes the provider, and deletes a role',
    async () => {
      await click(operator.getByRole('row', { name: 'reader' }), 'Delete');
      await confirm(operator, 'Delete');
      await operator.getByText('The role was deleted.').waitFor();
      await operator.getByRole('link', { name: 'Providers' }).click();
      await click(operator, 'Test');
      await operator.getByRole('row', { name: /discovery .*passed/ }).waitFor();
      await operator.getByRole('row', { name: /roles .*failed .*reader/ }).waitFor();
      await confirm(operator, 'Close');
      await click(operator, 'Remove');
      await confirm(operator, 'Remove');
      await operator.getByText('No providers have been added yet.').waitFor();
    },
    LIMIT_MS,
  );
});

// The console in a real browser, on a cluster of three nodes.

import { execFile } from 'node:child_process';
import { randomBytes, createHash } from 'node:crypto';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  PutBucketPolicyCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import type { Browser, Page } from 'playwright-core';
import { presigned } from '../../../src/tools/console/sign.ts';
import { ACTIVE_OBJECTS, XHTML } from '../../support/active-objects.ts';
import {
  expectToFit,
  findBrowser,
  findFirefox,
  holdRequests,
  openBrowser,
  press,
  signInAt,
} from '../../support/browser.ts';
import { Firefox } from '../../support/firefox.ts';
import { PREDASTORE, TEST_CREDENTIALS, TEST_KEYS, TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/until.ts';

const run = promisify(execFile);
const MIB = 1024 * 1024;
const LIMIT_MS = 120_000;
const OPERATOR = { accessKeyId: 'OPERATOR', secretAccessKey: 'secret-of-the-operator' };
/** A picture of one pixel. */
const PIXEL = Buffer.from(
  'iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==',
  'base64',
);
const HOSTILE = '<img src=x onerror=alert(1)>';

const widthOf = (picture): number => picture.naturalWidth;

const program = findBrowser();
const firefox = findFirefox();
const withBrowser = program === undefined ? describe.skip : describe;

withBrowser('the console', () => {
  let cluster: TestCluster;
  let browser: Browser;
  let page: Page;
  let directory: string;
  let file: string;
  let digest: string;
  const problems: string[] = [];

  beforeAll(async () => {
    const config = `[[auth]]
access_key_id = "${OPERATOR.accessKeyId}"
secret_access_key = "${OPERATOR.secretAccessKey}"
account_id = "000000000000"`;
    cluster = await TestCluster.start({ nodes: 3, dataShards: 2, parityShards: 1, config });
    browser = await openBrowser(program ?? '');
    directory = await mkdtemp(join(tmpdir(), 'predastore-console-'));
    file = join(directory, 'holiday film.mp4');
    const bytes = randomBytes(50 * MIB);
    digest = createHash('sha256').update(bytes).digest('hex');
    await writeFile(file, bytes);
    await cluster.s3().send(new CreateBucketCommand({ Bucket: 'films' }));
  }, LIMIT_MS);

  afterAll(async () => {
    await browser?.close();
    await cluster?.close();
    await rm(directory, { recursive: true, force: true });
  }, LIMIT_MS);

  beforeEach(async () => {
    const context = await browser.newContext({ ignoreHTTPSErrors: true, acceptDownloads: true });
    page = await context.newPage();
    page.setDefaultTimeout(60_000);
    problems.length = 0;
    page.on('pageerror', (error) => problems.push(error.message));
    page.on('dialog', (dialog) => {
      problems.push(`it said ${dialog.message()}`);
      void dialog.accept();
    });
  }, LIMIT_MS);

  afterEach(async () => {
    await page.context().close();
    expect(problems).toEqual([]);
  }, LIMIT_MS);

  const signIn = (keys = TEST_CREDENTIALS as typeof OPERATOR, address = '') =>
    signInAt(page, `${cluster.endpoint(1)}/-/console${address}`, keys);

  const authority = (): string => join(cluster.directory, 'certs/ca.pem');

  /** SHA-256 of what an anonymous client gets with the link alone. */
  async function digestBehind(link: string): Promise<string> {
    const ca = await readFile(authority());
    return new Promise((resolve, reject) => {
      get(link, { ca, agent: false }, (reply) => {
        const hash = createHash('sha256');
        reply.on('data', (chunk: Buffer) => hash.update(chunk));
        reply.on('end', () => resolve(hash.digest('hex')));
        reply.on('error', reject);
      }).on('error', reject);
    });
  }

  async function uploadShareDelete(): Promise<void> {
    await signIn();
    await page.getByRole('link', { name: 'films' }).click();
    await page.locator('input[type=file]').setInputFiles(file);
    await page.getByText('All uploads are complete').waitFor();
    const film = page.getByRole('button', { name: 'holiday film.mp4', exact: true });
    await film.click();
    await page.getByText('50.0 MiB, changed').waitFor();
    await page.getByRole('button', { name: 'Create link' }).click();
    const link = await page.getByRole('textbox', { name: 'Link' }).inputValue();
    expect(await digestBehind(link)).toBe(digest);
    await page.getByRole('dialog').getByRole('button', { name: 'Delete', exact: true }).click();
    await page.getByLabel('Delete?').getByRole('button', { name: 'Delete', exact: true }).click();
    await film.waitFor({ state: 'detached' });
  }

  test('takes 50 MB, shares and deletes them', uploadShareDelete, LIMIT_MS);

  (firefox === undefined ? test.skip : test)(
    'does the same in Firefox',
    async () => {
      const fox = await Firefox.open(firefox ?? '');
      try {
        // A browser that opens the endpoint is redirected to the console.
        await fox.go(cluster.endpoint(2));
        await fox.type('Access key', TEST_CREDENTIALS.accessKeyId);
        await fox.type('Secret', TEST_CREDENTIALS.secretAccessKey);
        await fox.click('Sign in');
        await fox.click('films');
        await fox.type('', file);
        await fox.sees('All uploads are complete');
        await fox.click('Clear');
        await fox.click('holiday film.mp4');
        await fox.sees('50.0 MiB, changed');
        await fox.click('Create link');
        await fox.sees('Anyone with this link');
        const link = await fox.run("return document.querySelector('dialog input[readonly]').value");
        expect(await digestBehind(String(link))).toBe(digest);
        await fox.click('Delete');
        await fox.sees('will be permanently deleted');
        await fox.click('Delete');
        await fox.sees('holiday film.mp4', false);
      } finally {
        await fox.close();
      }
    },
    180_000,
  );

  test(
    'resumes an interrupted upload',
    async () => {
      await signIn(TEST_CREDENTIALS, '#bucket/films/');
      // Seven parts of 8 MiB, of which the network takes three.
      const network = await holdRequests(page, /partNumber=[4-7]/);
      await page.locator('input[type=file]').setInputFiles(file);
      // Three parts travel at once, so the first three are stored when the next three are held.
      await until(async () => (await network.held()) === 3);
      await page.getByText('24.0 MiB of 50.0 MiB').waitFor();
      await page.getByRole('button', { name: 'Stop' }).click();
      await page.getByText('stopped at 24.0 MiB').waitFor();
      await network.release();
      const parts: (string | null)[] = [];
      page.on('request', (request) => {
        if (request.method() === 'PUT') parts.push(new URL(request.url()).searchParams.get('partNumber'));
      });
      await page.getByRole('button', { name: 'Resume' }).click();
      await page.getByText('All uploads are complete').waitFor();
      await page.getByRole('list').waitFor({ state: 'hidden' });
      expect(parts.sort()).toEqual(['4', '5', '6', '7']);
      const key = { Bucket: 'films', Key: 'holiday film.mp4' };
      expect((await cluster.s3().send(new HeadObjectCommand(key))).ContentLength).toBe(50 * MIB);
      await cluster.s3().send(new DeleteObjectCommand(key));
    },
    LIMIT_MS,
  );

  test(
    'object names are displayed as text',
    async () => {
      const Bucket = 'hostile';
      await cluster.s3().send(new CreateBucketCommand({ Bucket }));
      const Body = '<script>alert(2)</script>';
      const sent = { Body, ContentType: 'text/html', Metadata: { note: `${HOSTILE} für` } };
      await cluster.s3().send(new PutObjectCommand({ Bucket, Key: HOSTILE, ...sent }));
      await signIn(TEST_CREDENTIALS, `#bucket/${Bucket}/`);
      await page.getByRole('button', { name: HOSTILE }).click();
      await page.getByRole('heading', { name: HOSTILE }).waitFor();
      expect(await page.locator('pre').textContent()).toBe(Body);
      await page.getByText('Details').click();
      expect(await page.locator('dd').last().textContent()).toBe(`${HOSTILE} für`);
      expect(await page.locator('img').count()).toBe(0);
    },
    LIMIT_MS,
  );

  test(
    'browses folders, uploads dropped files, and shows and downloads them with their versions',
    async () => {
      const Bucket = 'album';
      const s3 = cluster.s3();
      await s3.send(new CreateBucketCommand({ Bucket }));
      const VersioningConfiguration = { Status: 'Enabled' } as const;
      await s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration }));
      const picture = { Bucket, Key: 'trips/2026/dot.png', Body: PIXEL, ContentType: 'image/png' };
      await s3.send(new PutObjectCommand(picture));
      await s3.send(new PutObjectCommand({ Bucket, Key: 'notes/old.txt', Body: 'x' }));
      await signIn(TEST_CREDENTIALS, `#bucket/${Bucket}/`);
      await page.getByPlaceholder('Filter by prefix').fill('tr');
      await page.getByRole('link', { name: 'notes/' }).waitFor({ state: 'detached' });
      await page.getByRole('link', { name: 'trips/' }).click();
      await page.getByRole('link', { name: '2026/' }).click();
      await page.getByRole('button', { name: 'dot.png' }).click();
      await until(async () => (await page.locator('dialog img').evaluate(widthOf)) === 1);
      await page.getByRole('button', { name: 'Close' }).click();
      for (const text of ['first', 'second']) {
        const dataTransfer = await page.evaluateHandle((words) => {
          const data = new DataTransfer();
          data.items.add(new File([words], 'dropped.txt', { type: 'text/plain' }));
          return data;
        }, text);
        await page.getByRole('button', { name: 'Upload' }).dispatchEvent('drop', { dataTransfer });
        await page.getByText('All uploads are complete').waitFor();
        await page.getByRole('button', { name: 'Clear' }).click();
      }
      await page.getByRole('button', { name: 'dropped.txt' }).click();
      await page.locator('pre', { hasText: 'second' }).waitFor();
      const [download] = await Promise.all([
        page.waitForEvent('download'),
        page.getByRole('link', { name: 'Download' }).first().click(),
      ]);
      expect(await readFile(await download.path(), 'utf8')).toBe('second');
      await page.getByText('Versions', { exact: true }).click();
      await until(async () => (await page.locator('dialog details tr').count()) === 2);
    },
    LIMIT_MS,
  );

  test(
    'works at phone width with the keyboard alone, whatever the names are',
    async () => {
      const Bucket = 'narrow';
      const long = `${'a-long-name-'.repeat(80)}.txt`;
      await cluster.s3().send(new CreateBucketCommand({ Bucket }));
      for (const Key of [long, 'folder/one', 'folder/two', '🎂  für 100 %.txt'])
        await cluster.s3().send(new PutObjectCommand({ Bucket, Key, Body: `this is ${Key}` }));
      await page.setViewportSize({ width: 360, height: 700 });
      await page.goto(`${cluster.endpoint(1)}/-/console`);
      await page.getByLabel('Access key').waitFor();
      const { keyboard } = page;
      await keyboard.type(TEST_CREDENTIALS.accessKeyId);
      await keyboard.press('Tab');
      await keyboard.type(TEST_CREDENTIALS.secretAccessKey);
      await keyboard.press('Enter');
      await press(page, 'Enter', Bucket);
      await press(page, 'Enter', '🎂  für 100 %.txt');
      await page.getByText('this is 🎂  für 100 %.txt').waitFor();
      await keyboard.press('Escape');
      await press(page, 'Enter', long);
      await page.getByText('this is a-long-name').waitFor();
      await expectToFit(page);
      await keyboard.press('Escape');
      await expectToFit(page);
      await press(page, 'Space', 'Select all shown');
      await press(page, 'Enter', 'Delete 3');
      await page.getByText('4 objects will be permanently deleted').waitFor();
      await press(page, 'Enter', 'Delete');
      await page.getByText('Nothing here yet').waitFor();
      await press(page, 'Enter', 'Settings');
      await page.getByText('Incomplete multipart uploads').waitFor();
      await expectToFit(page);
    },
    LIMIT_MS,
  );

  test(
    'a tenant sees buckets and snapshots, an operator the cluster and its keys',
    async () => {
      const tabs = page.getByRole('navigation').getByRole('link');
      await cluster.s3().send(new CreateBucketCommand({ Bucket: 'counted' }));
      await cluster.s3().send(new PutObjectCommand({ Bucket: 'counted', Key: 'k', Body: 'hello' }));
      await signIn();
      expect(await tabs.allTextContents()).toEqual(['Buckets', 'Snapshots', 'Keys']);
      await page.getByRole('row', { name: /^counted 1 5 bytes/ }).waitFor();
      const { stdout } = await run(process.execPath, [PREDASTORE, 'du', '--own'], {
        env: { ...TEST_KEYS, AWS_ENDPOINT_URL: cluster.endpoint(2), AWS_CA_BUNDLE: authority() },
      });
      expect(stdout).toMatch(/^counted +5 B +1$/m);
      await signIn(TEST_CREDENTIALS, '#roles');
      await page.getByText('This page requires an operator key and HTTPS.').waitFor();
      await signIn(OPERATOR, '#cluster');
      expect((await tabs.allTextContents()).join(' ')).toBe(
        'Cluster Buckets Snapshots Keys Accounts Roles Providers Webhooks KMS Tasks',
      );
      const { hostname } = new URL(cluster.endpoint(3));
      await page
        .getByRole('row', { name: new RegExp(`Node 3 ${hostname}:\\d+ .*(leader|member)`) })
        .waitFor();
      await page.locator('.figures').getByText('further objects at RS 2+1').waitFor();
      await page.getByText('3 disks').click();
      await page.getByRole('row', { name: /Node 3, disk 1 .*active.* of [\d.]+ [MGT]iB/ }).waitFor();
    },
    LIMIT_MS,
  );

  test(
    'an operator creates a key, which works until it is revoked',
    async () => {
      await signIn(OPERATOR, '#keys');
      await page.getByRole('button', { name: 'New key' }).click();
      await page.getByLabel('Description').fill('nightly backup');
      const account = page.getByRole('combobox', { name: 'Account', exact: true });
      expect(await account.inputValue()).toBe('000000000000');
      await account.selectOption(TEST_CREDENTIALS.accountId);
      await page.getByLabel('Only these buckets').fill('films');
      await page.getByRole('button', { name: 'Create key' }).click();
      const accessKeyId = await page.getByRole('textbox', { name: 'Access key' }).inputValue();
      const secretAccessKey = await page.getByRole('textbox', { name: 'Secret' }).inputValue();
      const client = cluster.s3(2, 1, { accessKeyId, secretAccessKey });
      const put = (Bucket) => client.send(new PutObjectCommand({ Bucket, Key: 'k', Body: 'x' }));
      await put('films');
      await expect(put('hostile')).rejects.toThrow();
      await page.getByRole('button', { name: 'Done' }).click();
      await page.getByRole('button', { name: 'Change' }).click();
      expect(await page.getByLabel('Only these buckets').inputValue()).toBe('films');
      await page.getByLabel('Read-only').check();
      await page.getByRole('button', { name: 'Save changes' }).click();
      await page.getByText('The key was updated').waitFor();
      await expect(put('films')).rejects.toThrow();
      const encrypted = { Bucket: 'films', Key: 'encrypted' };
      await cluster
        .s3()
        .send(new PutObjectCommand({ ...encrypted, Body: 'x', ServerSideEncryption: 'aws:kms' }));
      expect(await (await client.send(new GetObjectCommand(encrypted))).Body?.transformToString()).toBe('x');
      await signIn({ accessKeyId, secretAccessKey });
      await page.getByText('cannot list buckets').waitFor();
      expect(await page.getByRole('row').getByRole('link').allTextContents()).toEqual(['films', 'Settings']);
      await page.getByRole('link', { name: 'films' }).click();
      await page.getByRole('button', { name: 'k', exact: true }).waitFor();
      await signIn(OPERATOR, '#keys');
      await page.getByRole('button', { name: 'Revoke' }).click();
      await page.getByRole('dialog').getByRole('button', { name: 'Revoke' }).click();
      await page.getByText('The key was revoked.').waitFor();
      await expect(put('films')).rejects.toThrow(/does not exist/);
    },
    LIMIT_MS,
  );

  test(
    'a read-only key of the operator account gains no admin rights when it may write again',
    async () => {
      const flags = ['--account', '000000000000', '--name', 'auditor', '--read-only', '--json'];
      const { access_key_id: id } = JSON.parse((await cluster.predastore('key', 'add', ...flags)).text);
      await signIn(OPERATOR, '#keys');
      await page.getByRole('row', { name: 'auditor' }).getByRole('button', { name: 'Change' }).click();
      await page.getByLabel('Read-only').uncheck();
      await page.getByRole('button', { name: 'Save changes' }).click();
      await page.getByText('The key was updated').waitFor();
      expect((await cluster.predastore('key', 'show', id)).text).toContain('read-write in *');
      await cluster.predastore('key', 'remove', id);
    },
    LIMIT_MS,
  );

  test(
    'signs without Web Crypto, and uses the clock of the store',
    async () => {
      await page.addInitScript(() => {
        Object.defineProperty(Crypto.prototype, 'subtle', { value: undefined });
        const now = Date.now;
        Date.now = () => now() - 3_600_000;
      });
      await signIn(TEST_CREDENTIALS, '#bucket/plain/');
      await cluster.s3().send(new CreateBucketCommand({ Bucket: 'plain' }));
      const note = { name: 'note.txt', mimeType: 'text/plain', buffer: Buffer.from('hello') };
      await page.locator('input[type=file]').setInputFiles(note);
      await page.getByRole('button', { name: 'note.txt' }).click();
      await page.getByText('hello').waitFor();
    },
    LIMIT_MS,
  );

  /** Stores the objects in a new public bucket and returns their addresses. */
  async function publish(Bucket, objects): Promise<string[]> {
    const s3 = cluster.s3();
    await s3.send(new CreateBucketCommand({ Bucket }));
    const Statement = {
      Effect: 'Allow',
      Principal: '*',
      Action: 's3:GetObject',
      Resource: `arn:aws:s3:::${Bucket}/*`,
    };
    await s3.send(new PutBucketPolicyCommand({ Bucket, Policy: JSON.stringify({ Statement }) }));
    for (const [index, [ContentType, Body]] of objects.entries())
      await s3.send(
        new PutObjectCommand({ Bucket, Key: String(index), ContentType, Body, CacheControl: 'no-cache' }),
      );
    return objects.map((_, index) => `${cluster.endpoint(1)}/${Bucket}/${index}`);
  }

  test(
    'no stored object runs in the origin of the console or replaces its URL',
    async () => {
      const links = await publish('active', ACTIVE_OBJECTS);
      await cluster
        .s3()
        .send(new PutObjectCommand({ Bucket: 'active', Key: 'png', ContentType: 'image/png', Body: XHTML }));
      const { host, origin } = new URL(cluster.endpoint(1));
      const signer = {
        keys: TEST_CREDENTIALS,
        region: await cluster.s3().config.region(),
        host,
        nowMs: Date.now(),
      };
      const query = { 'response-content-type': 'text/html' };
      links.push(origin + presigned({ method: 'GET', path: '/active/png', query }, signer, 600));
      for (const link of links) {
        await page.goto(link);
        expect([page.url(), await page.evaluate(() => window.origin)]).toEqual([link, 'null']);
      }
      await page.goto(`${cluster.endpoint(1)}/active/png`);
      expect(page.url()).toMatch(/png$/);
    },
    LIMIT_MS,
  );

  test(
    'pictures and media that are opened by a link are displayed',
    async () => {
      // A second of silence: PCM, mono, 8 kHz, 8 bits.
      const header = Buffer.from('UklGRmQfAABXQVZFZm10IBAAAAABAAEAQB8AAEAfAAABAAgAZGF0YUAfAAA=', 'base64');
      const sound = Buffer.concat([header, Buffer.alloc(8000, 128)]);
      const links = await publish('passive', [
        ['image/png', PIXEL],
        ['audio/wav', sound],
      ]);
      await page.goto(links[0]);
      expect(await page.locator('img').evaluate(widthOf)).toBe(1);
      await page.goto(links[1]);
      await page.waitForFunction(() => document.querySelector('video')?.duration === 1);
    },
    LIMIT_MS,
  );

  test(
    'runs no script but its own',
    async () => {
      // A browser that opens the endpoint is redirected to the console.
      const reply = await page.goto(cluster.endpoint(1));
      expect(page.url()).toMatch(/\/-\/console$/);
      const headers = reply?.headers() ?? {};
      expect(headers['content-security-policy']).toContain("frame-ancestors 'none'");
      expect(headers['x-content-type-options']).toBe('nosniff');
      const blocked = await page.evaluate(async () => {
        const violations: string[] = [];
        document.addEventListener('securitypolicyviolation', (event) =>
          violations.push(event.violatedDirective),
        );
        const script = document.createElement('script');
        script.append('window.hasRun = true');
        document.body.append(script);
        while (violations.length === 0 && !('hasRun' in window))
          await new Promise((resolve) => setTimeout(resolve, 50));
        return { violations, hasRun: 'hasRun' in window };
      });
      expect(blocked.hasRun).toBe(false);
      expect(blocked.violations.length).toBeGreaterThan(0);
    },
    LIMIT_MS,
  );

  test(
    'does the same while a node is down, and reports the outage',
    async () => {
      await cluster.powerOff(3);
      await uploadShareDelete();
      await signIn(OPERATOR, '#cluster');
      await page.getByText(/tolerates no further node failure/).waitFor();
      await page.getByText(/Node 3 does not answer/).waitFor();
      // What was asked before this page was opened.
      const requests = page.locator('figure', { hasText: /^Requests[\d.]+\/s/ });
      await requests.getByText(/^at most/).waitFor();
    },
    LIMIT_MS,
  );
});

// Real browsers for tests of the console: those of the system (scripts/test/fetch-test-clients.sh). Chromium
// is driven by Playwright, Firefox by firefox.ts.

import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';
import { expect } from '@jest/globals';
import { chromium, type Browser, type Page } from 'playwright-core';

/** Where it is; says so loudly when there is none. */
export function findBrowser(): string | undefined {
  // The headless shell is the same engine without the browser's user interface, and needs far less CPU time.
  const found = programOf('chromium-headless-shell', 'chromium', 'chromium-browser', 'google-chrome');
  if (found === undefined)
    process.stderr.write('SKIPPED: tests of the console need Chromium: apt-get install chromium\n');
  return found;
}

/** The same for Firefox; `FIREFOX_BIN` names another one. */
export function findFirefox(): string | undefined {
  const found = process.env['FIREFOX_BIN'] ?? programOf('firefox', 'firefox-esr');
  if (found === undefined)
    process.stderr.write('SKIPPED: the console in Firefox: apt-get install firefox-esr\n');
  return found;
}

function programOf(...names: readonly string[]): string | undefined {
  const directories = (process.env['PATH'] ?? '').split(delimiter);
  return directories.flatMap((directory) => names.map((name) => join(directory, name))).find(isProgram);
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

/** Reaches loopback addresses alone: everything else goes to a proxy that is not there. */
export function openBrowser(executablePath: string): Promise<Browser> {
  return chromium.launch({
    executablePath,
    proxy: { server: 'http://127.0.0.1:9', bypass: '<-loopback>,127.0.0.0/8,[::1]' },
    args: ['--disable-quic', '--disable-gpu'],
  });
}

export async function signInAt(page: Page, address: string, { accessKeyId, secretAccessKey }): Promise<void> {
  // An address that differs only in its fragment would not load the page again.
  await page.goto('about:blank');
  await page.goto(address);
  // The tab may still have an earlier login.
  const control = page.getByRole('button', { name: /^Sign (in|out)$/ });
  if ((await control.textContent()) === 'Sign out') await control.click();
  await page.getByLabel('Access key').fill(accessKeyId);
  await page.getByLabel('Secret').fill(secretAccessKey);
  await page.getByRole('button', { name: 'Sign in' }).click();
  await page.getByRole('button', { name: 'Sign out' }).waitFor();
}

/**
 * Keeps the page's requests to matching addresses from being sent; they end only when the page aborts them.
 * `page.route` would copy the body of every request through the DevTools protocol, which takes seconds of CPU
 * for each part of an upload.
 */
export async function holdRequests(page: Page, addresses: RegExp) {
  const state = await page.evaluateHandle((pattern) => {
    const holding = { isActive: true, count: 0 };
    window.XMLHttpRequest = class extends XMLHttpRequest {
      override open(method: string, address: string | URL): void {
        super.open(method, address);
        if (!holding.isActive || !pattern.test(String(address))) return;
        this.send = () => void (holding.count += 1);
        this.abort = () => void this.dispatchEvent(new ProgressEvent('abort'));
      }
    };
    return holding;
  }, addresses);
  return {
    held: () => state.evaluate(({ count }) => count),
    release: () => state.evaluate((holding) => void (holding.isActive = false)),
  };
}

/** Tabs to the element with this label or text, and presses a key there. */
export async function press(page: Page, key: 'Enter' | 'Space', words: string): Promise<void> {
  const wordsHere = (): Promise<string> =>
    page.evaluate(() => {
      const { activeElement: here } = document;
      return here?.getAttribute('aria-label') ?? here?.textContent ?? '';
    });
  do await page.keyboard.press('Tab');
  while ((await wordsHere()) !== words);
  await page.keyboard.press(key);
}

/** Fails if the page, a card or a dialog needs horizontal scrolling. */
export async function expectToFit(page: Page): Promise<void> {
  const beyond = await page.evaluate(() => {
    const boxes = [document.documentElement, ...document.querySelectorAll('.card, dialog')];
    return boxes.filter((box) => box.scrollWidth > box.clientWidth).map((box) => box.outerHTML.slice(0, 80));
  });
  expect(beyond).toEqual([]);
}

/** Checks the layout, and that no text has become an element. `CONSOLE_SCREENSHOTS` names a folder for pictures. */
export async function inspect(page: Page, name: string): Promise<void> {
  await expectToFit(page);
  expect(await page.locator('img').count()).toBe(0);
  const directory = process.env['CONSOLE_SCREENSHOTS'];
  if (directory !== undefined) await page.screenshot({ path: join(directory, `${name}.png`) });
}

// A real Firefox for tests of the console, by the protocol that it has built in (Marionette: the commands of WebDriver over TCP).
// Playwright drives a Firefox of its own, or one that is newer than those of distributions.

import { spawn, type ChildProcess } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock } from '../../src/base/platform/clock.ts';
import { until } from './until.ts';

const ELEMENT = 'element-6066-11e4-a52e-4f735466cecf';
const WAIT_MS = 60_000;

/** Reaches loopback addresses alone: everything else goes to a proxy that is not there. */
const PREFERENCES = {
  'marionette.port': 0,
  'network.proxy.type': 1,
  'network.proxy.http': '127.0.0.1',
  'network.proxy.http_port': 9,
  'network.proxy.ssl': '127.0.0.1',
  'network.proxy.ssl_port': 9,
  'network.proxy.no_proxies_on': '127.0.0.0/8',
  'network.trr.mode': 5,
  'network.captive-portal-service.enabled': false,
  'network.connectivity-service.enabled': false,
  'browser.shell.checkDefaultBrowser': false,
  'browser.startup.page': 0,
  'datareporting.policy.dataSubmissionEnabled': false,
  'app.normandy.enabled': false,
  'app.update.disabledForTesting': true,
};

type Preferences = Readonly<Record<string, string | number | boolean>>;
type Settle = (error: unknown, result: unknown) => void;

export class Firefox {
  readonly #process: ChildProcess;
  readonly #profile: string;
  readonly #socket: Socket;
  readonly #waiting = new Map<number, Settle>();
  #received = Buffer.alloc(0);
  #last = 0;

  private constructor(process: ChildProcess, profile: string, socket: Socket) {
    this.#process = process;
    this.#profile = profile;
    this.#socket = socket;
    socket.on('data', (bytes) => this.#receive(bytes));
  }

  static async open(program: string, preferences: Preferences = {}): Promise<Firefox> {
    const profile = await mkdtemp(join(tmpdir(), 'predastore-firefox-'));
    const lines = Object.entries({ ...PREFERENCES, ...preferences }).map(
      ([name, value]) => `user_pref(${JSON.stringify(name)}, ${JSON.stringify(value)});`,
    );
    await writeFile(join(profile, 'user.js'), lines.join('\n'));
    const args = ['--headless', '--marionette', '--no-remote', '--profile', profile];
    // A group of its own: the program on PATH may be a script that waits for the real one.
    const env = { ...process.env, HOME: profile };
    const child = spawn(program, args, { stdio: 'ignore', detached: true, env });
    const port = join(profile, 'MarionetteActivePort');
    await until(async () => Number(await readFile(port, 'utf8')) > 0);
    const socket = connect(Number(await readFile(port, 'utf8')), '127.0.0.1');
    const firefox = new Firefox(child, profile, socket);
    await firefox.ask('WebDriver:NewSession', { acceptInsecureCerts: true });
    return firefox;
  }

  async close(): Promise<void> {
    this.#socket.destroy();
    const ended = new Promise((resolve) => this.#process.once('exit', resolve));
    process.kill(-(this.#process.pid ?? 0), 'SIGKILL');
    await ended;
    await rm(this.#profile, { recursive: true, force: true, maxRetries: 5, retryDelay: 200 });
  }

  /** A command of WebDriver. */
  ask(command: string, parameters: object = {}): Promise<unknown> {
    this.#last += 1;
    const text = JSON.stringify([0, this.#last, command, parameters]);
    return new Promise((resolve, reject) => {
      this.#waiting.set(this.#last, (error, result) => {
        if (error === null) resolve(result);
        else reject(new Error(`${command}: ${JSON.stringify(error)}`));
      });
      this.#socket.write(`${Buffer.byteLength(text)}:${text}`);
    });
  }

  async go(url: string): Promise<void> {
    await this.ask('WebDriver:Navigate', { url });
  }

  /** What a script of the page says: a function body with `arguments`. */
  async run(script: string, ...args: readonly unknown[]): Promise<unknown> {
    const { value } = (await this.ask('WebDriver:ExecuteScript', { script, args })) as { value: unknown };
    return value;
  }

  /** Something to click, by its words; the last one is on top. */
  click(words: string): Promise<void> {
    return this.#with(
      `return [...document.querySelectorAll('button, a, summary')]
        .filter((one) => one.textContent.trim() === arguments[0] && one.checkVisibility()).at(-1)`,
      words,
      (id) => this.ask('WebDriver:ElementClick', { id }),
    );
  }

  /** A field, by the words of its label; a path where it takes a file. */
  type(label: string, text: string): Promise<void> {
    return this.#with(
      `return arguments[0] === '' ? document.querySelector('input[type=file]') :
        [...document.querySelectorAll('label')].findLast((one) => one.textContent.startsWith(arguments[0]))
          ?.querySelector('input')`,
      label,
      (id) => this.ask('WebDriver:ElementSendKeys', { id, text }),
    );
  }

  async sees(text: string, isThere = true): Promise<void> {
    const script = 'return document.body.innerText.includes(arguments[0])';
    await until(async () => (await this.run(script, text)) === isThere, WAIT_MS).catch(async () => {
      throw new Error(`no "${text}" in: ${String(await this.run('return document.body.innerText'))}`);
    });
  }

  async #with(script: string, words: string, act: (id: string) => Promise<unknown>): Promise<void> {
    const deadline = systemClock.monotonicMs() + WAIT_MS;
    for (;;) {
      try {
        const found = (await this.run(script, words)) as Readonly<Record<string, string>> | null;
        const id = found?.[ELEMENT];
        if (id === undefined) throw new Error(`nothing says "${words}"`);
        await act(id);
        return;
      } catch (error) {
        // It may come, or be redrawn between the two.
        if (systemClock.monotonicMs() > deadline) throw error;
        await systemClock.sleep(100);
      }
    }
  }

  #receive(bytes: Buffer): void {
    this.#received = Buffer.concat([this.#received, bytes]);
    for (;;) {
      const colon = this.#received.indexOf(':');
      const end = colon + 1 + Number(this.#received.toString('latin1', 0, colon));
      if (colon < 0 || this.#received.length < end) return;
      const message: unknown = JSON.parse(this.#received.toString('utf8', colon + 1, end));
      this.#received = this.#received.subarray(end);
      // The first message is a greeting.
      if (!Array.isArray(message)) continue;
      const [, id, error, result] = message as [number, number, unknown, unknown];
      this.#waiting.get(id)?.(error, result);
      this.#waiting.delete(id);
    }
  }
}

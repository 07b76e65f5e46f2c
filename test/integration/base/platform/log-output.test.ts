// A process that logs goes on and ends, whatever has become of its standard output.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { text } from 'node:stream/consumers';
import { afterAll, afterEach, expect, test } from '@jest/globals';
import { until } from '../../../support/until.ts';

const MODULE = new URL('../../../../dist/src/base/platform/json-logger.js', import.meta.url);
const directory = mkdtempSync(`${tmpdir()}/log-output-`);
const cleanups: (() => void)[] = [];
afterEach(() => cleanups.splice(0).forEach((cleanup) => cleanup()));
afterAll(() => rmSync(directory, { recursive: true }));

function opened(path: string, flags: string | number): number {
  const descriptor = openSync(path, flags);
  cleanups.push(() => closeSync(descriptor));
  return descriptor;
}

/** Logs lines of 10 kB, and reports that it still runs. At SIGTERM, it logs two more and exits. */
async function logging(output: number | 'pipe', lines: number) {
  const script = `
    const log = (await import('${MODULE.href}')).createLogger('info');
    for (let n = 0; n < ${lines}; n += 1) log.info('line', { n, text: 'x'.repeat(10_000) });
    process.on('SIGTERM', () => (log.info('draining'), log.info('stopped'), process.exit(0)));
    process.on('message', () => undefined);
    setTimeout(() => process.send('runs'), 50);`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
    stdio: ['ignore', output, 'ignore', 'ipc'],
  });
  cleanups.push(() => child.kill('SIGKILL'));
  const exited = once(child, 'exit');
  expect((await Promise.race([once(child, 'message'), exited]))[0]).toBe('runs');
  const end = async () => (child.kill('SIGTERM'), (await exited)[0]);
  return { child, end };
}

function unreadPipe(): number {
  execFileSync('mkfifo', [`${directory}/pipe`]);
  opened(`${directory}/pipe`, constants.O_RDONLY | constants.O_NONBLOCK);
  return opened(`${directory}/pipe`, 'w');
}

const parsed = (output: string) => output.match(/.+/g)!.map((line) => JSON.parse(line));

test.each([
  ['a full disk', () => opened('/dev/full', 'w')],
  ['a file that refuses writes', () => opened(MODULE.pathname, 'r')],
  ['a pipe that is not read', unreadPipe],
  ['a socket that is not read', () => 'pipe' as const],
])('%s neither stops the process nor its exit', async (_, output) => {
  const { end } = await logging(output(), 200);
  expect(await end()).toBe(0);
});

test('the buffer is bounded, and a reader that returns learns how many lines it has missed', async () => {
  const { child, end } = await logging('pipe', 2_000);
  let output = '';
  child.stdout!.on('data', (chunk) => (output += chunk));
  await until(async () => output.endsWith('did not take them"}\n'));
  const lines = parsed(output);
  const kept = lines.filter(({ msg }) => msg === 'line').map(({ n }) => n);
  expect(kept).toEqual([...kept.keys()]);
  expect(kept.length).toBeLessThan(1_100);
  const dropped = lines.find(({ msg }) => msg.startsWith('dropped log lines')).lines;
  expect(kept.length + dropped).toBe(2_000);
  expect(await end()).toBe(0);
});

test('the last lines before an exit reach a file, and a reader that is behind', async () => {
  await (await logging(opened(`${directory}/log`, 'a'), 50)).end();
  const { child, end } = await logging('pipe', 50);
  const [, read] = await Promise.all([end(), text(child.stdout!)]);
  for (const output of [readFileSync(`${directory}/log`, 'utf8'), read]) {
    const messages = parsed(output).map(({ msg }) => msg);
    expect(messages.toSorted()).toEqual(['draining', ...Array(50).fill('line'), 'stopped']);
  }
});

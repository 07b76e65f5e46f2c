// A nats-server with much metadata: a slow start or stop is not a failure, and a dead server is detected.

import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { messageOf } from '../../../../src/base/core/errors.ts';
import { natsRecordFile, NatsSupervisor } from '../../../../src/cluster/nats-server/nats-supervisor.ts';
import { processActivityOf } from '../../../../src/cluster/nats-server/progress-watchdog.ts';
import { recordOf, runningProcess } from '../../../../src/storage/data-directory/process-record.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { freePort } from '../../../support/nats-server.ts';
import { until, untilValue } from '../../../support/until.ts';

const BINARY = fileURLToPath(new URL('../../../support/slow-nats-server.js', import.meta.url));
const HOUR_MS = 3_600_000;
let directory: string;
let clock: TestClock;
let lines: string[];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'slow-nats-'));
  clock = new TestClock({ startMs: 1_000_000, hasRealTimers: true });
  lines = [];
});
afterEach(async () => {
  say('end');
  await NatsSupervisor.stopAll();
  rmSync(directory, { recursive: true });
});

const say = (word: string): void => writeFileSync(join(directory, word), '');

async function start(): Promise<NatsSupervisor> {
  const port = await freePort();
  const name = 'slow';
  const listen = (line: string): void => void lines.push(line);
  const logger = { debug: listen, info: listen, warn: listen, error: listen, child: () => logger };
  return NatsSupervisor.start({
    binary: BINARY,
    directory,
    conf: JSON.stringify({ name, port }),
    serverName: name,
    host: '127.0.0.1',
    port,
    clock,
    random: systemRandom,
    logger,
  });
}

const untilFile = (file: string) => until(() => existsSync(join(directory, file)));

/** Lets time pass for the supervisor, much faster than for the server. */
async function pass(ms: number): Promise<void> {
  const steps = 60;
  for (let step = 0; step < steps; step += 1) {
    clock.skip(ms / steps);
    await clock.sleep(10);
  }
}

/** What has become of some work, without waiting for it. */
function watched(work: Promise<unknown>): { ending: string } {
  const seen = { ending: '' };
  work.then(
    () => (seen.ending = 'done'),
    (error: unknown) => (seen.ending = messageOf(error)),
  );
  return seen;
}

test('a server that reads for an hour before it answers is waited for, and the wait is reported', async () => {
  const starting = start();
  const seen = watched(starting);
  await untilFile('reading');
  await pass(HOUR_MS);
  expect(seen.ending).toBe('');
  expect(lines.join()).toMatch(/load its streams/);
  say('listen');
  expect((await starting).exits).toBe(0);
});

test('a server that writes for an hour before it exits is not killed', async () => {
  say('listen');
  const server = await start();
  const pid = server.pid!;
  const stopping = server.stop();
  const seen = watched(stopping);
  await untilFile('writing');
  await pass(HOUR_MS);
  expect(seen.ending).toBe('');
  expect(lines.join()).toMatch(/is writing its state/);
  say('end');
  await stopping;
  expect(existsSync(join(directory, 'written'))).toBe(true);
  expect(await recordOf(pid)).toBeUndefined();
});

test('a server without progress times out after a minute, at startup and at shutdown', async () => {
  say('silent');
  const seen = watched(start());
  await untilFile('reading');
  const { pid } = (await untilValue(() => runningProcess(natsRecordFile(directory)), Boolean))!;
  // A failure shows what the watchdog saw, and whether the start or the stop was still waiting.
  const look = async () => ({ activity: await processActivityOf(pid), lastLine: lines.at(-1) });
  const ticker = setInterval(() => clock.skip(60_000), 10);
  await untilValue(look, () => seen.ending !== '').finally(() => clearInterval(ticker));
  expect(seen.ending).toMatch(/has made no progress for 60 s/);
  expect(existsSync(join(directory, 'written'))).toBe(false);
  expect(await recordOf(pid)).toBeUndefined();
});

test('a process that is told to stop also stops a server that is still reading', async () => {
  const seen = watched(start());
  await untilFile('reading');
  const stopping = NatsSupervisor.stopAll();
  await untilFile('writing');
  say('end');
  await stopping;
  await pass(1_000);
  expect(seen.ending).toMatch(/shutdown was requested/);
  expect(existsSync(join(directory, 'written'))).toBe(true);
});

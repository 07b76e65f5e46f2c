import { beforeEach, expect, test } from '@jest/globals';
import { RunningParts } from '../../../src/node/running-parts.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { TestClock } from '../../support/test-clock.ts';

const never = (): Promise<void> => new Promise(() => {});

let clock;
beforeEach(() => {
  clock = new TestClock();
});

test('parts stop in the reverse order, each once, however often stop is called', async () => {
  const parts = new RunningParts(clock, silentLogger);
  const stopped: string[] = [];
  for (const name of ['first', 'second', 'third']) {
    await parts.start(
      name,
      () => name,
      async (part) => void stopped.push(part),
    );
  }
  await Promise.all([parts.stop(1000), parts.stop(1000)]);
  await parts.stop(1000);
  expect(stopped).toEqual(['third', 'second', 'first']);
});

test('a part that fails or hangs takes no longer than the timeout, and the others are still stopped', async () => {
  const parts = new RunningParts(clock, silentLogger);
  let stopped = false;
  await parts.start(
    'bottom',
    () => {},
    async () => void (stopped = true),
  );
  await parts.start(
    'failing',
    () => {},
    () => Promise.reject(new Error('no')),
  );
  await parts.start('hanging', () => {}, never);
  await Promise.all([parts.stop(200), clock.advance(200)]);
  expect(stopped).toBe(true);
});

test('a part with a watchdog takes the time it needs, without shortening that of the others', async () => {
  const parts = new RunningParts(clock, silentLogger);
  const stopped: string[] = [];
  const stopAfter = (name: string, ms: number) => async () => {
    await clock.sleep(ms);
    stopped.push(name);
  };
  await parts.start('bottom', () => {}, stopAfter('bottom', 50));
  await parts.start('slow', () => {}, stopAfter('slow', 500), { hasWatchdog: true });
  await Promise.all([parts.stop(400), clock.advance(550)]);
  expect(stopped).toEqual(['slow', 'bottom']);
});

test('a complete stop waits for a part that has missed the deadline', async () => {
  const parts = new RunningParts(clock, silentLogger);
  let isClosed = false;
  await parts.start(
    'late',
    () => {},
    async () => {
      await parts.stop(1);
      await clock.sleep(20);
      isClosed = true;
    },
  );
  await parts.start(
    'first to stop',
    () => {},
    () => Promise.resolve(),
  );
  const wasClosed = parts.stopCompletely(1).then(() => isClosed);
  await clock.advance(100);
  expect(await wasClosed).toBe(true);
});

test('nothing is started once stopping has begun', async () => {
  const parts = new RunningParts(clock, silentLogger);
  await parts.stop(100);
  await expect(parts.start('late', () => {})).rejects.toMatchObject({ code: 'store-closed' });
});

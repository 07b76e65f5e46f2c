import { expect, test } from '@jest/globals';
import { RunningParts } from '../../../src/node/running-parts.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { underLoad } from '../../support/load.ts';

const never = (): Promise<void> => new Promise(() => {});

test('parts stop in the reverse order, each once, however often stop is called', async () => {
  const parts = new RunningParts(systemClock, silentLogger);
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
  const parts = new RunningParts(systemClock, silentLogger);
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
  const before = performance.now();
  await parts.stop(200);
  expect(performance.now() - before).toBeLessThan(underLoad(2_000));
  expect(stopped).toBe(true);
});

test('a part with a watchdog takes the time it needs, without shortening that of the others', async () => {
  const parts = new RunningParts(systemClock, silentLogger);
  const stopped: string[] = [];
  const stopAfter = (name: string, ms: number) => async () => {
    await systemClock.sleep(ms);
    stopped.push(name);
  };
  await parts.start('bottom', () => {}, stopAfter('bottom', 50));
  await parts.start('slow', () => {}, stopAfter('slow', 500), { hasWatchdog: true });
  await parts.stop(400);
  expect(stopped).toEqual(['slow', 'bottom']);
});

test('a complete stop waits for a part that has missed the deadline', async () => {
  const parts = new RunningParts(systemClock, silentLogger);
  let isClosed = false;
  await parts.start(
    'late',
    () => {},
    async () => {
      await parts.stop(1);
      await systemClock.sleep(20);
      isClosed = true;
    },
  );
  await parts.start(
    'first to stop',
    () => {},
    () => Promise.resolve(),
  );
  await parts.stopCompletely(1);
  expect(isClosed).toBe(true);
});

test('nothing is started once stopping has begun', async () => {
  const parts = new RunningParts(systemClock, silentLogger);
  await parts.stop(100);
  await expect(parts.start('late', () => {})).rejects.toMatchObject({ code: 'store-closed' });
});

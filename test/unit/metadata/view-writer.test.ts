import { expect, test } from '@jest/globals';
import type { View } from '../../../src/metadata/view/view.ts';
import { ViewWriter } from '../../../src/metadata/view/view-writer.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { TestClock } from '../../support/test-clock.ts';

test('a message that comes while a write is ending is written, too', async () => {
  const view = {
    position: { applied: 0, safe: 0 },
    apply: ({ applied, safe }: { applied: number; safe: number }) => {
      view.position = { applied, safe };
      return Promise.resolve();
    },
  };
  const clock = new TestClock();
  const batch = (applied: number) => ({ messages: [], applied, safe: applied }) as never;
  const writer = new ViewWriter({
    view: view as unknown as View,
    clock,
    logger: silentLogger,
    awaited: () => true,
    written: (safe) => {
      if (safe === 1) queueMicrotask(() => void writer.add(batch(2)));
    },
  });
  await writer.add(batch(1));
  await clock.advance(0);
  expect(view.position.applied).toBe(2);
});

test('the messages delivered for a subject are kept until the view has them, also when a write fails', async () => {
  const applied: (() => void)[] = [];
  const failures: Error[] = [new Error('disk full')];
  const view = {
    position: { applied: 0, safe: 0 },
    apply: async ({ applied: at, safe }: { applied: number; safe: number }) => {
      await new Promise<void>((resolve) => applied.push(resolve));
      const failure = failures.pop();
      if (failure !== undefined) throw failure;
      view.position = { applied: at, safe };
    },
  };
  const clock = new TestClock();
  const turn = (): Promise<void> => new Promise(setImmediate);
  const message = (subject: string, sequence: number) => ({ subject, sequence, payload: Buffer.from('x') });
  const batch = (at: number, subject: string) =>
    ({ messages: [message(subject, at)], applied: at, safe: at }) as never;
  const writer = new ViewWriter({
    view: view as unknown as View,
    clock,
    logger: silentLogger,
    awaited: () => true,
    written: () => undefined,
  });
  await writer.add(batch(1, 'a'));
  await writer.add(batch(2, 'a'));
  expect(writer.gathered('a')?.sequence).toBe(2);
  applied.shift()!(); // fails
  await turn();
  expect(writer.gathered('a')?.sequence).toBe(2);
  await clock.advance(1_000);
  await turn();
  applied.shift()!();
  await turn();
  expect(writer.gathered('a')).toBeUndefined();
  expect(view.position.applied).toBe(2);
});

test('messages that arrive during a write wait for a batch, and are written when the writer closes', async () => {
  const sizes: number[] = [];
  const endings: (() => void)[] = [];
  const view = {
    position: { applied: 0, safe: 0 },
    apply: async ({ messages, applied, safe }: { messages: unknown[]; applied: number; safe: number }) => {
      sizes.push(messages.length);
      await new Promise<void>((resolve) => endings.push(resolve));
      view.position = { applied, safe };
    },
  };
  const clock = new TestClock();
  const turn = (): Promise<void> => new Promise(setImmediate);
  const writer = new ViewWriter({
    view: view as unknown as View,
    clock,
    logger: silentLogger,
    awaited: () => false,
    written: () => undefined,
  });
  const add = (at: number) =>
    writer.add({ messages: [{ subject: `s${at}`, sequence: at }], applied: at, safe: at } as never);
  await add(1);
  expect(sizes).toEqual([]);
  await clock.advance(1_000);
  await add(2);
  endings.shift()!();
  await turn();
  await add(3);
  expect(sizes).toEqual([1]);
  await clock.advance(5_000);
  expect(sizes).toEqual([1, 2]);
  await add(4);
  const closed = writer.close();
  endings.shift()!();
  await turn();
  endings.shift()!();
  await closed;
  expect(sizes).toEqual([1, 2, 1]);
  expect(view.position.applied).toBe(4);
});

test('transactions are rare while the view is being copied, because each one grows the file', async () => {
  const transactionsInAMinute = async (hasSnapshots) => {
    let count = 0;
    const view = {
      hasSnapshots,
      position: { applied: 0, safe: 0 },
      apply: async ({ applied, safe }) => {
        count += 1;
        view.position = { applied, safe };
      },
    };
    const clock = new TestClock();
    const writer = new ViewWriter({ view, clock, logger: silentLogger, awaited: () => false, written() {} });
    for (let applied = 1; applied <= 240; applied += 1) {
      await writer.add({ messages: [], applied, safe: applied });
      await clock.advance(250);
    }
    return count;
  };
  expect([await transactionsInAMinute(false), await transactionsInAMinute(true)]).toEqual([240, 12]);
});

test('a reset that fails during a write does not move the position of the view back', async () => {
  const positions: number[] = [];
  const view = {
    position: { applied: 0, safe: 0 },
    apply: async ({ applied, safe }: { applied: number; safe: number }) => {
      await new Promise(setImmediate);
      positions.push(applied);
      view.position = { applied, safe };
    },
  };
  const clock = new TestClock();
  const writer = new ViewWriter({ view, clock, logger: silentLogger, awaited: () => true, written() {} });
  await writer.add({ messages: [], applied: 5, safe: 5 });
  await expect(writer.reset(() => Promise.reject(new Error('disk full')))).rejects.toThrow('disk full');
  expect([positions, writer.delivered.applied]).toEqual([[5], 5]);

  // The old position must not reach the new view either.
  await writer.reset(async () => {
    view.position = { applied: 0, safe: 0 };
    writer.flush();
  });
  await writer.add({ messages: [], applied: 2, safe: 2 });
  await writer.add({ messages: [], applied: 1, safe: 1 });
  await writer.close();
  expect(positions).toEqual([5, 2]);
});

/** Delivers `rate` messages a second for a minute. A transaction takes `costMs(messages, seconds)`. */
async function transactionsOn(costMs, rate, pauseAtS = Infinity) {
  const clock = new TestClock();
  const durationsMs = [];
  const view = {
    position: { applied: 0, safe: 0 },
    apply: async ({ messages, applied, safe }) => {
      durationsMs.push(costMs(messages.length, clock.monotonicMs() / 1_000));
      await clock.sleep(durationsMs.at(-1));
      view.position = { applied, safe };
    },
  };
  const writer = new ViewWriter({ view, clock, logger: silentLogger, awaited: () => false, written() {} });
  for (let sequence = 1; sequence <= 60 * rate; sequence += 1) {
    await writer.add({
      messages: [{ subject: `s${sequence}`, sequence }],
      applied: sequence,
      safe: sequence,
    });
    await clock.advance(sequence === pauseAtS * rate ? 10_000 : 1_000 / rate);
  }
  return durationsMs;
}

test('transactions take a small part of a slow disk, and stay frequent on a fast one', async () => {
  expect((await transactionsOn(() => 150, 10)).length).toBeLessThan(16);
  expect((await transactionsOn(() => 2, 10)).length).toBeGreaterThan(180);
});

test('no transaction occupies a slow disk for long if every message changes pages of its own', async () => {
  const durationsMs = await transactionsOn((messages) => 150 + 15 * messages, 50);
  expect(Math.max(...durationsMs)).toBeLessThan(2_500);
});

test('cheap transactions before a pause do not make the first one after it large', async () => {
  const costMs = (messages, seconds) => 150 + (seconds < 39 ? 0 : 15 * messages);
  expect(Math.max(...(await transactionsOn(costMs, 50, 30)))).toBeLessThan(2_500);
});

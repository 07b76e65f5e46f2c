// When a background task takes its steps, and what it reports about them.

import { expect, test } from '@jest/globals';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { createMetrics } from '../../../../src/base/platform/prometheus.ts';
import { publishTaskMetrics } from '../../../../src/base/platform/task-metrics.ts';
import { AT_ONCE, DONE, Task, tasksOf } from '../../../../src/base/platform/task.ts';
import { TestClock } from '../../../support/test-clock.ts';

/** Starts a task, and records when its steps begin. */
function started({ step = async () => undefined, logger = silentLogger, ...options }) {
  const clock = new TestClock();
  const times = [];
  const recorded = (task) => step(times.push(clock.nowMs()), task, clock);
  const task = new Task({ name: 'sweeping', clock, intervalMs: 100, step: recorded, ...options });
  return { clock, times, task: task.start(logger) };
}

test('a step is followed by the pause that it returns, or else by the interval', async () => {
  const { clock, times } = started({ firstAfterMs: 5, step: async (count) => [30, AT_ONCE][count - 1] });
  await clock.advance(200);
  expect(times).toEqual([5, 35, 35, 135]);
});

test('a task may wait one interval first, and ends when a step is done', async () => {
  const step = async (count) => (count === 2 ? DONE : undefined);
  const { clock, times } = started({ everyMs: 100, step });
  await clock.advance(500);
  expect([times, tasksOf(clock), clock.pending]).toEqual([[100, 200], [], 0]);
});

test('the failure of work that a step does not wait for is recorded, and the task goes on', async () => {
  const step = (_count, task) => task.supervise(Promise.reject(new Error('no disk')), silentLogger);
  const { clock, task } = started({ step });
  await clock.advance(150);
  expect(task.status).toMatchObject({ runs: 2, failures: 2, lastError: { reason: 'no disk' } });
});

test('a pause of the shared length ends on a multiple of it', async () => {
  const { clock, times } = started({ firstAfterMs: 30, sharedTickMs: 100 });
  await clock.advance(250);
  expect(times).toEqual([30, 100, 200]);
});

test('a wake-up ends the pause, and one during a step starts another step after it', async () => {
  const { clock, times, task } = started({ step: (_count, _task, clock) => clock.sleep(10) });
  task.wake();
  await clock.advance(50);
  task.wake();
  await clock.advance(115);
  expect(times).toEqual([0, 10, 50, 160]);
});

test('a stop waits for the step, and leaves no timer, subscription or entry', async () => {
  const stopping = new AbortController();
  const listeners = new Set();
  const { clock, times } = started({
    signal: stopping.signal,
    step: (_count, _task, clock) => clock.sleep(10),
    wakeOn: (wake) => listeners.add(wake) && (() => listeners.delete(wake)),
  });
  stopping.abort();
  await clock.advance(5);
  expect([tasksOf(clock)[0].state, listeners.size]).toEqual(['running', 1]);
  await clock.advance(5);
  expect([times, tasksOf(clock), listeners.size, clock.pending]).toEqual([[0], [], 0, 0]);
});

test('a failed step is reported and retried, and the task keeps its last error', async () => {
  const reasons = [];
  const { clock, times } = started({
    step: async (count) => (count === 2 ? Promise.reject(new Error('no disk')) : undefined),
    onFailure: (reason) => reasons.push(reason),
    retryMs: 7,
    progress: () => '3 of 4',
  });
  await clock.advance(210);
  expect([times, reasons]).toEqual([[0, 100, 107, 207], ['no disk']]);
  const lastError = { reason: 'no disk', atMs: 100 };
  expect(tasksOf(clock)).toEqual([
    { name: 'sweeping', state: 'waiting', runs: 4, failures: 1, progress: '3 of 4', lastError },
  ]);
  expect(tasksOf(new TestClock())).toEqual([]);
});

test.each([
  ['a damaged view', new PredastoreError('metadata-corrupt', 'a row is corrupt')],
  ['a corrupt page', Object.assign(new Error('MDB_CORRUPTED'), { code: -30796 })],
  ['a system call', Object.assign(new Error('too many open files'), { code: 'EMFILE' })],
])('a task that %s has failed is listed as failed until its next step succeeds', async (_cause, error) => {
  const messages = [];
  const logger = { ...silentLogger, error: (message) => messages.push(message) };
  const step = async (count) => (count === 1 ? Promise.reject(error) : undefined);
  const { clock, times, task } = started({ logger, step, intervalMs: Infinity });
  await clock.advance(29_000);
  expect([task.status.state, messages]).toEqual(['failed', ['sweeping failed']]);
  await clock.advance(2_000);
  expect([task.status.state, times]).toEqual(['waiting', [0, 30_000]]);
});

test('a bug ends a task without a handler, which is listed until it starts again', async () => {
  const messages = [];
  const logger = { ...silentLogger, error: (message) => messages.push(message) };
  const { clock, times } = started({ logger, step: () => Promise.reject(new Error('a bug')) });
  await clock.advance(500);
  expect([times, messages]).toEqual([[0], ['sweeping failed']]);
  expect(tasksOf(clock)).toMatchObject([{ state: 'failed', lastError: { reason: 'a bug' } }]);
  new Task({ name: 'sweeping', clock, step: async () => undefined }).start(logger);
  expect(tasksOf(clock)).toMatchObject([{ failures: 0 }]);
});

test('a task is on standby while its node is not chosen', async () => {
  const { clock, task } = started({ step: (count, task) => task.whenChosen(Promise.resolve(count > 1)) });
  await clock.advance(50);
  expect(task.status.state).toBe('standby');
  await clock.advance(100);
  expect(task.status.state).toBe('waiting');
});

test('the counters keep the runs and failures of a task that has stopped', async () => {
  const step = async (_count, task) => task.noteFailure('no disk');
  const { clock, task } = started({ step });
  new Task({ name: 'sweeping', clock, step: async () => undefined }).start(silentLogger);
  const metrics = createMetrics();
  publishTaskMetrics(clock, metrics);
  await clock.advance(100);
  await task.stop();
  expect((await metrics.render()).match(/^predastore_task_.*/gm)).toEqual([
    'predastore_task_runs_total{task="sweeping"} 3',
    'predastore_task_failures_total{task="sweeping"} 2',
  ]);
});

test('every scrape has the runs and failures of each task', async () => {
  const step = async (count, task) => void (count === 1 && task.noteFailure('no disk'));
  const { clock } = started({ name: 'checking nats-server', step });
  const metrics = createMetrics();
  publishTaskMetrics(clock, metrics);
  await clock.advance(100);
  await metrics.render();
  await clock.advance(100);
  expect((await metrics.render()).match(/^predastore_task_.*/gm)).toEqual([
    'predastore_task_runs_total{task="checking_nats_server"} 3',
    'predastore_task_failures_total{task="checking_nats_server"} 1',
  ]);
});

test.each([
  ['throws', 'compaction', () => Promise.reject(new Error('no')), 400],
  ['notes its failures', 'compaction', (_count, task) => task.noteFailure('no'), 400],
  ['has succeeded again', 'compaction', (count, task) => (count < 5 ? task.noteFailure('no') : undefined)],
  ['has failed only twice', 'compaction', (count, task) => (count > 3 ? task.noteFailure('no') : undefined)],
  ['only measures', 'measuring the disks', () => Promise.reject(new Error('no'))],
])('for how long a task that %s has been failing', async (_what, name, step, failingMs = undefined) => {
  const { clock, task } = started({ name, step, onFailure: () => undefined });
  await clock.advance(450);
  expect(task.status.failingMs).toBe(failingMs);
});

test('a task whose steps work for a long time before they fail is not failing', async () => {
  const step = (_count, task, clock) => clock.sleep(3_600_000).then(() => task.noteFailure('no'));
  const { clock, task } = started({ name: 'replication', step });
  await clock.advance(5 * 3_600_000 + 1000);
  expect(task.status).toMatchObject({ failures: 5, failingMs: undefined });
});

test('a long pass that starts over after each failure is failing, also during its next attempt', async () => {
  const step = (_count, task, clock) => clock.sleep(3_600_000).then(() => task.noteFailure('no'));
  const { clock, task } = started({ name: 'the search for orphans', startsOver: true, step });
  await clock.advance(3.5 * 3_600_000);
  expect(task.status.failingMs).toBeGreaterThanOrEqual(2 * 3_600_000);
});

// Every stop that a feature or a background task declares names a finding, and each task that relies on the two
// general findings gets them from a step that fails. test/cluster/host/stopped-protections.test.ts causes some
// of the other stops on a real node. For the rest, findings.test.ts only shows the finding from a scripted report.

import { expect, test } from '@jest/globals';
import { PredastoreError } from '../../src/base/core/errors.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { Task } from '../../src/base/platform/task.ts';
import { TASK_STOPS } from '../../src/base/platform/task-stops.ts';
import { FINDING_KINDS } from '../../src/cluster/health/findings.ts';
import { taskFindingsOf } from '../../src/cluster/health/task-findings.ts';
import '../../src/cluster/health/verdict.ts';
import { FEATURE_STOPS } from '../../src/node/feature-stops.ts';
import { maintenanceHandler } from '../../src/objects/maintenance/start-maintenance.ts';
import { TestClock } from '../support/test-clock.ts';

const entries = [...Object.entries(FEATURE_STOPS), ...Object.entries(TASK_STOPS)];
const codesOf = (stops) => (typeof stops === 'string' ? [] : Object.keys(stops));
const declared = [...new Set(entries.flatMap(([, stops]) => codesOf(stops)))];

test('each declared stop names a finding that exists', () => {
  expect(declared.filter((code) => !FINDING_KINDS.has(code))).toEqual([]);
});

test('each entry has a finding or a reason', () => {
  expect(entries.filter(([, stops]) => Object.keys(stops).length === 0)).toEqual([]);
});

const STEP_MS = 25 * 60_000;
const IDLE = { startedMs: 0, completedMs: 0 };
const MAINTENANCE = {
  report: { repair: IDLE, scrub: IDLE, orphans: IDLE, lifecycle: IDLE },
  damagedWrites: [],
  disabled: [],
};

/** The codes of the findings that follow from the node's reply, which lists the tasks of this clock. */
async function findingsOf(clock) {
  const work = await maintenanceHandler(1, MAINTENANCE, { clock, scheduler: { entries: [] } })({});
  return taskFindingsOf({ id: 1, work }, clock.nowMs()).map(({ code }) => code);
}

test.each([
  ['task-failed', () => Promise.reject(new PredastoreError('store-failed', 'EIO'))],
  ['task-failing', (task) => task.noteFailure('EIO')],
])('each task that declares %s has that finding until its steps succeed again', async (code, fail) => {
  const names = Object.keys(TASK_STOPS).filter((name) => codesOf(TASK_STOPS[name]).includes(code));
  expect(names).not.toEqual([]);
  const clock = new TestClock();
  let isBroken = true;
  const step = (task) => (isBroken ? fail(task) : undefined);
  const tasks = names.map((name) =>
    new Task({ name, clock, step, intervalMs: STEP_MS, retryMs: STEP_MS }).start(silentLogger),
  );
  await clock.advance(3 * STEP_MS);
  expect(await findingsOf(clock)).toEqual(names.map(() => code));
  isBroken = false;
  await clock.advance(STEP_MS);
  expect(await findingsOf(clock)).toEqual([]);
  await Promise.all(tasks.map((task) => task.stop()));
});

// `class apply --wait` ends with the cause when the data does not move.

import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import {
  runTransitions,
  untilMoved,
  untilTransitioned,
} from '../../../../src/tools/cli/commands/class-wait.ts';

const COLD = 'GLACIER_IR';
const HOUR_MS = 3_600_000;
const CLOCK = 'the clock of this node differs by 900 s';
let nowMs;

beforeEach(() => {
  nowMs = 0;
  jest.spyOn(process.stderr, 'write').mockReturnValue(true);
  jest.spyOn(systemClock, 'monotonicMs').mockImplementation(() => nowMs);
  jest.spyOn(systemClock, 'sleep').mockImplementation(async () => {
    nowMs += 10_000;
    if (nowMs > 2 * HOUR_MS) throw new Error('the command waits for ever');
  });
});
afterEach(() => jest.restoreAllMocks());

function transitionsWith(reportOf) {
  const ask = async (node) => ({
    kind: 'answer',
    result: { lifecycle: { running: false, held: '', completed: '', ...reportOf(node) } },
  });
  return runTransitions({ storageNodes: async () => [1, 2], ask }, { wait: true });
}

function movesWith(classesNow, problem?) {
  const askAny = async () => ({
    classes: [{ name: 'STANDARD' }, { name: COLD }],
    reencoding: { remaining_objects: 1, classes: classesNow(), problem },
  });
  return untilMoved({ askAny }, COLD);
}

const moving = (more) => ({ storage_class: COLD, remaining_objects: 1, remaining_bytes: 1, ...more });

test('it fails if every node holds the lifecycle rules, or none completes a pass', async () => {
  await expect(transitionsWith(() => ({ held: CLOCK }))).rejects.toThrow(CLOCK);
  await expect(transitionsWith(() => ({}))).rejects.toThrow('No node completes');
});

test('it waits for a long pass of one node while another holds the rules', async () => {
  const pass = () => (nowMs < HOUR_MS ? { running: true } : { completed: '2027-01-01T00:00:00.000Z' });
  await transitionsWith((node) => (node === 1 ? { held: CLOCK } : pass()));
  expect(nowMs).toBe(HOUR_MS);
});

test.each([
  [{ state: 'paused' }, undefined, 'rs resume'],
  [{ state: 'waiting', problem: 'Less than 10 % is free.' }, undefined, 'Less than 10 % is free'],
  [{ state: 'running' }, 'Blob 1 could not be re-encoded', 'Blob 1 could not'],
])('it fails if the moves stay %j', async (state, problem, cause) => {
  await expect(movesWith(() => [moving(state)], problem)).rejects.toThrow(cause);
});

test('it outlasts a short obstacle and a large object, and does not wait for another class', async () => {
  const other = moving({ storage_class: 'STANDARD', state: 'waiting', problem: 'STANDARD is full.' });
  const own = () => moving(nowMs < 20_000 ? { state: 'waiting', problem: 'Down.' } : { state: 'running' });
  await movesWith(() => (nowMs < HOUR_MS ? [other, own()] : [other]), other.problem);
  expect(nowMs).toBe(HOUR_MS);
});

test.each([
  ['a record cannot be read', {}, { state: 'waiting', problem: 'The metadata is fenced.' }, 'fenced'],
  ['that is so during a pause', {}, { state: 'paused' }, 'cannot be read'],
  ['the class is pending again', { pending: true }, { state: 'done' }, 'is pending'],
])('an empty backlog is no success if %s', async (_, definition, progress, cause) => {
  const reencoding = { remaining_objects: 0, classes: [], ...progress };
  const askAny = async () => ({ classes: [{ name: COLD, ...definition }], reencoding });
  await expect(untilMoved({ askAny }, COLD)).rejects.toThrow(cause);
});

test('after the lifecycle pass it waits until no transition is due, and fails if some stay', async () => {
  const withDue = (objectsNow) => {
    const askAny = async () => ({
      classes: [],
      change: { transitions: { objects: objectsNow(), bytes: 1 } },
    });
    return untilTransitioned({ askAny }, COLD);
  };
  await withDue(() => (nowMs < 60_000 ? 3 : 0));
  expect(nowMs).toBe(60_000);
  await expect(withDue(() => 3)).rejects.toThrow('have yet to move 3 objects');
});

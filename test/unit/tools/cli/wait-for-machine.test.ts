import { expect, test } from '@jest/globals';
import { invalidConfig } from '../../../../src/base/core/errors.ts';
import { PassingCondition } from '../../../../src/base/core/passing-condition.ts';
import { waitForMachine } from '../../../../src/tools/cli/wait-for-machine.ts';

/** Each attempt fails with the next error. */
async function wait(errors, isSupervised = false) {
  let nowMs = 0;
  const clock = { monotonicMs: () => nowMs, sleep: (delayMs) => Promise.resolve((nowMs += delayMs)) };
  const lines = [];
  const report = ({ reason, waitedS }) => lines.push(`${waitedS} ${reason}`);
  const attempt = () => (errors.length > 0 ? Promise.reject(errors.shift()) : Promise.resolve());
  await waitForMachine(attempt, { clock, isSupervised, report });
  return lines;
}

const missing = (what, length) => Array.from({ length }, () => new PassingCondition(what));

test('a node reports each new reason at once, and repeats it every minute', async () => {
  const lines = await wait([...missing('mount', 130), ...missing('address', 5)]);
  expect(lines).toEqual(['0 mount', '60 mount', '120 mount', '130 address']);
});

test('an error in the configuration ends the wait', async () => {
  await expect(wait([...missing('mount', 2), invalidConfig('a typo')])).rejects.toThrow('a typo');
});

test('after a minute, a supervised node ends so that it is started again', async () => {
  expect(await wait(missing('mount', 60), true)).toEqual(['0 mount']);
  await expect(wait(missing('mount', 61), true)).rejects.toThrow('mount');
});

import { expect, test } from '@jest/globals';
import { errorCodeOf, PredastoreError, type ErrorCode } from '../../../../src/base/core/errors.ts';
import { withStartupRetry } from '../../../../src/base/platform/startup-retry.ts';
import { silentLogger, type LogFields } from '../../../../src/base/platform/log.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { TestClock } from '../../../support/test-clock.ts';

const MINUTE_MS = 60_000;

/** Fails with `code` until `healthy` is set; `ending` is what has become of the wait. */
function waitFor(code: ErrorCode) {
  const clock = new TestClock();
  const lines: LogFields[] = [];
  const logger = {
    ...silentLogger,
    warn: (line: string, fields?: LogFields) => void lines.push({ line, ...fields }),
  };
  const state = { clock, lines, healthy: false, ending: 'waits' };
  withStartupRetry({ clock, random: systemRandom, logger }, 'joining', async () => {
    if (!state.healthy) throw new PredastoreError(code, 'no');
  }).then(
    () => (state.ending = 'done'),
    (error: unknown) => (state.ending = errorCodeOf(error)),
  );
  return state;
}

test('a cluster that does not answer is waited for indefinitely, with periodic log lines', async () => {
  const state = waitFor('metadata-unavailable');
  await state.clock.advance(20 * MINUTE_MS);
  expect(state.ending).toBe('waits');
  expect(state.lines.at(-1)).toMatchObject({ line: 'joining has to wait for the cluster', reason: 'no' });
  expect(state.lines.length).toBeLessThanOrEqual(20 * 6 + 1);
  state.healthy = true;
  await state.clock.advance(2_000);
  expect(state.ending).toBe('done');
});

test('the short wait of a healthy start causes no warning', async () => {
  const state = waitFor('metadata-unavailable');
  await state.clock.advance(9_000);
  expect(state.lines).toEqual([]);
  await state.clock.advance(2_000);
  expect(state.lines).toMatchObject([{ waitedS: 10 }]);
});

test('an error that the cluster returns for a minute is final', async () => {
  const state = waitFor('metadata-fenced');
  await state.clock.advance(MINUTE_MS / 2);
  expect(state.ending).toBe('waits');
  await state.clock.advance(MINUTE_MS);
  expect(state.ending).toBe('metadata-fenced');
});

test('a permanent error is not retried', async () => {
  const state = waitFor('invalid-config');
  await state.clock.advance(0);
  expect(state.ending).toBe('invalid-config');
});

// The delay of the event loop is sampled at a rate that follows the load, under prom-client's metric names.

import { expect, test } from '@jest/globals';
import { sampleEventLoopDelay } from '../../../../src/base/platform/event-loop-delay.ts';
import { createMetrics } from '../../../../src/base/platform/prometheus.ts';
import { TestClock } from '../../../support/test-clock.ts';

test('an idle process is sampled once a second, and a busy one a hundred times', async () => {
  const clock = new TestClock();
  let utilization = 0;
  const histogram = sampleEventLoopDelay(clock, () => utilization);
  const samplesInSecond = async () => {
    histogram.reset();
    for (let step = 0; step < 100; step += 1) await clock.advance(10);
    return histogram.count;
  };
  const counts = [];
  for (utilization of [0, 0.5, 0.5, 0, 0]) counts.push(await samplesInSecond());
  expect(counts).toEqual([1, 1, 100, 100, 1]);
});

test('every statistic is a number, also before the first sample', async () => {
  const page = await createMetrics().render();
  for (const name of ['min', 'max', 'mean', 'stddev', 'p50', 'p90', 'p99'])
    expect(page).toMatch(new RegExp(`^predastore_nodejs_eventloop_lag_${name}_seconds 0`, 'm'));
});

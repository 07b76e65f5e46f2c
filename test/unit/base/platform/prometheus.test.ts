// What the metrics page shows with and without the token.

import { expect, test } from '@jest/globals';
import { createMetrics } from '../../../../src/base/platform/prometheus.ts';

test('the public page has totals over the sites, and not their names', async () => {
  const metrics = createMetrics();
  const bytes = metrics.gauge('trial_bytes', 'Bytes', ['site', 'reason']);
  const age = metrics.gauge('trial_seconds', 'Age', ['site']);
  for (const [site, value] of Object.entries({ acme: 2, globex: 5 })) {
    bytes.set(value, { site, reason: 'r' });
    age.set(value, { site });
  }
  const seriesOf = async (options) => (await metrics.render(options)).match(/^trial_.*/gm);
  expect(await seriesOf()).toEqual(['trial_bytes{reason="r"} 7', 'trial_seconds 5']);
  expect(await seriesOf({ withTenants: true })).toEqual([
    'trial_bytes{site="acme",reason="r"} 2',
    'trial_bytes{site="globex",reason="r"} 5',
    'trial_seconds{site="acme"} 2',
    'trial_seconds{site="globex"} 5',
  ]);
});

const trialSeries = async (metrics) => (await metrics.render()).match(/^trial_.*/gm);

test('every page has each value once, also of a component that was started again', async () => {
  const metrics = createMetrics();
  for (const round of [1, 2]) {
    const calls = metrics.counter('trial_total', 'Calls', ['kind', 'code']);
    const seconds = metrics.histogram('trial_seconds', 'Time', [1], ['kind']);
    for (let call = 0; call < 100; call += 1) seconds.observe(call < 30 ? 0.5 : 2, { kind: 'a' });
    calls.add(2, { kind: 'a', code: 'b' });
    calls.add(3, { code: 'b', kind: 'a' });
    calls.add(0, { kind: 'b', code: 'a' });
    calls.add(1, { kind: 'a' });
    const expected = [
      `trial_total{kind="a",code="b"} ${5 * round}`,
      'trial_total{kind="b",code="a"} 0',
      `trial_total{kind="a"} ${round}`,
      `trial_seconds_bucket{le="1",kind="a"} ${30 * round}`,
      `trial_seconds_bucket{le="+Inf",kind="a"} ${100 * round}`,
      `trial_seconds_sum{kind="a"} ${155 * round}`,
      `trial_seconds_count{kind="a"} ${100 * round}`,
    ];
    expect(await trialSeries(metrics)).toEqual(expected);
    expect(await trialSeries(metrics)).toEqual(expected);
  }
});

test('cleared series leave the page', async () => {
  const metrics = createMetrics();
  const [level, calls] = [
    metrics.gauge('trial_level', 'L', ['kind']),
    metrics.counter('trial_total', 'C', ['kind']),
  ];
  for (const kind of ['old', 'new']) {
    for (const metric of [level, calls]) metric.clear();
    level.set(4, { kind });
    calls.add(1, { kind });
  }
  expect(await trialSeries(metrics)).toEqual(['trial_level{kind="new"} 4', 'trial_total{kind="new"} 1']);
});

test('an invalid value or label fails its call, and not the page', async () => {
  const metrics = createMetrics();
  const calls = metrics.counter('trial_total', 'Calls', ['kind']);
  const seconds = metrics.histogram('trial_seconds', 'Time', [1], ['kind']);
  expect(() => calls.add(-1, { kind: 'a' })).toThrow(/decrease/);
  expect(() => calls.add(1, { other: 'a' })).toThrow(/other/);
  expect(() => seconds.observe(Number.NaN, { kind: 'a' })).toThrow(/valid number/);
  expect(() => seconds.observe(1, { other: 'a' })).toThrow(/other/);
  expect(await trialSeries(metrics)).toBeNull();
});

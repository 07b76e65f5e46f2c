// Evaluates the shipped alert rules with promtool. Prometheus is not a requirement of the test suite.

import { expect } from '@jest/globals';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

export const hasPromtool = spawnSync('promtool', ['--version']).status === 0;

/** `tests` are cases for `promtool test rules`. */
export function expectRulesToPass(tests) {
  const directory = mkdtempSync(join(tmpdir(), 'predastore-alerts-'));
  const file = join(directory, 'tests.json');
  writeFileSync(
    file,
    JSON.stringify({
      rule_files: [resolve('config/prometheus-rules.yml')],
      evaluation_interval: '10m',
      tests,
    }),
  );
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' });
  rmSync(directory, { recursive: true });
  expect({ status, said: stdout + stderr }).toEqual({ status: 0, said: expect.stringContaining('SUCCESS') });
}

/** If a node served this page of metrics for 13 hours, exactly these alerts would fire. */
export function expectAlerts(page, names) {
  const samples = [...page.matchAll(/^(predastore_\S.*) (\S+)$/gm)].filter(
    ([, series, value]) => Number.isFinite(Number(value)) && !series.includes('_bucket{'),
  );
  expectRulesToPass([
    {
      interval: '5m',
      input_series: samples.map(([, series, value]) => ({ series, values: `${value}x160` })),
      promql_expr_test: [
        {
          expr: 'group by (alertname) (ALERTS{alertstate="firing"})',
          eval_time: '13h',
          exp_samples: names.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
        },
      ],
    },
  ]);
}

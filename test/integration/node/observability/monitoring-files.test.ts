// What operators look at and are woken by exists.

import { expect, test } from '@jest/globals';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expectRulesToPass, hasPromtool } from '../../../support/alerts.ts';

const metricsIn = (file) => new Set(readFileSync(file, 'utf8').match(/predastore_[a-z_0-9]+/g));

test.each(['config/prometheus-rules.yml', 'config/grafana-dashboard.json'])(
  'every metric of %s is exported by nodes',
  (file) => {
    const known = metricsIn('docs/reference/metrics.md');
    const used = [...metricsIn(file)].map((name) => name.replace(/_bucket$/, ''));
    expect(used.length).toBeGreaterThan(10);
    expect(used.filter((name) => !known.has(name))).toEqual([]);
  },
);

(hasPromtool ? test : test.skip)('Prometheus accepts the alert rules', () => {
  const { status, stdout, stderr } = spawnSync(
    'promtool',
    ['check', 'rules', 'config/prometheus-rules.yml'],
    {
      encoding: 'utf8',
    },
  );
  expect({ status, said: stdout + stderr }).toMatchObject({
    status: 0,
    said: expect.stringContaining('SUCCESS'),
  });
});

/**
 * A case for `promtool test rules`: after seven hours of these constant values, exactly these alerts fire.
 */
function alertCase(values, alerts) {
  return {
    interval: '1m',
    input_series: Object.entries(values).map(([series, value]) => ({
      series: `predastore_replication_${series}`,
      values: `${value}x420`,
    })),
    promql_expr_test: [
      {
        expr: 'count by (alertname, site) (ALERTS{alertstate="firing", alertname=~"PredastoreReplication.*"})',
        eval_time: '7h',
        exp_samples: alerts.map(([name, site = '']) => ({
          labels: `{alertname="PredastoreReplication${name}"${site && `, site="${site}"`}}`,
          value: 1,
        })),
      },
    ],
  };
}

(hasPromtool ? test : test.skip)('the replication alerts fire, with and without the site label', () => {
  const tests = [
    alertCase({ 'leader{state="paused"}': 1, 'leader{state="copying"}': 0 }, [['Paused']]),
    alertCase({ 'leader{state="paused"}': 0, 'leader{state="copying"}': 0, waiting_keys: 0 }, [['Stopped']]),
    alertCase({ 'failed_versions{site="far"}': 2 }, [['Failed', 'far']]),
    alertCase({ 'excluded_versions{site="far", reason="sse-c"}': 2 }, [['Excludes', 'far']]),
    // The public metrics page has no site label.
    alertCase({ failed_versions: 2, 'excluded_versions{reason="sse-kms"}': 2 }, [['Failed'], ['Excludes']]),
    alertCase({ 'leader{state="copying"}': 1, 'excluded_versions{reason="delete-marker"}': 2 }, []),
  ];
  expectRulesToPass(tests);
});

(hasPromtool ? test : test.skip)('the error alert adds up HTTP and NATS, without admin requests', () => {
  const http = (status, operation = 'PutObject') =>
    `requests_total{operation="${operation}",status="${status}"}`;
  const nats = (status) => `nats_requests_total{via="nats",operation="PutObject",status="${status}"}`;
  const cases = [
    [{ [nats(503)]: 9 }, true],
    [{ [http(503)]: 9 }, true],
    [{ [http(503)]: 3, [nats(503)]: 3, [http(200)]: 94 }, true],
    [{ [http(503)]: 4, [http(200)]: 48, [nats(200)]: 48 }, false],
    [{ [http(503, 'AdminStatus')]: 9, [nats(501)]: 9, [nats(499)]: 9 }, false],
  ];
  expectRulesToPass(
    cases.map(([perMinute, fires]) => ({
      interval: '1m',
      input_series: Object.entries(perMinute).map(([name, step]) => ({
        series: `predastore_s3_${name}`,
        values: `0+${step}x40`,
      })),
      promql_expr_test: [
        {
          expr: 'count(ALERTS{alertstate="firing", alertname="PredastoreErrors"})',
          eval_time: '30m',
          exp_samples: fires ? [{ labels: '{}', value: 1 }] : [],
        },
      ],
    })),
  );
});

(hasPromtool ? test : test.skip)(
  'a finding raises one alert with its severity, unless it needs no person',
  () => {
    const cases = [
      ['shared-nats-unavailable', 'critical', ['Finding']],
      ['clock-wrong', 'warning', ['Finding']],
      ['metadata-nearly-full', 'warning', ['MetadataNearlyFull']],
      ['disk-slow', 'advice', []],
    ];
    expectRulesToPass(
      cases.map(([code, severity, alerts]) => ({
        interval: '1m',
        input_series: ['a', 'b'].flatMap((instance) => [
          { series: `predastore_metadata_used_fraction{instance="${instance}"}`, values: '0.5x40' },
          {
            series: `predastore_cluster_findings{code="${code}",severity="${severity}",node="1",instance="${instance}"}`,
            values: '1x40',
          },
        ]),
        promql_expr_test: [
          {
            expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})',
            eval_time: '30m',
            exp_samples: alerts.map((name) => ({
              labels: `{alertname="Predastore${name}",severity="${severity}"}`,
              value: 1,
            })),
          },
        ],
      })),
    );
  },
);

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

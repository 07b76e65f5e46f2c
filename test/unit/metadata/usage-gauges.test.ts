import { expect, test } from '@jest/globals';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { noMetrics } from '../../../src/base/platform/metrics.ts';
import { startUsageGauges } from '../../../src/metadata/quota/usage-gauges.ts';
import { TestClock } from '../../support/test-clock.ts';

test('the usage is read again after a damaged view has failed one round', async () => {
  const clock = new TestClock();
  let rounds = 0;
  const quotas = () => {
    rounds += 1;
    throw new Error('A row of the metadata view is corrupt');
  };
  const gauges = startUsageGauges(
    { quotas },
    { bucketIds: [] },
    { clock, logger: silentLogger, metrics: noMetrics },
  );
  await clock.advance(120_000);
  await gauges.stop();
  expect(rounds).toBeGreaterThan(1);
});

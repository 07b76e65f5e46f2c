// The count of unreadable objects runs beside repair, and never delays it.

import { afterEach, expect, test } from '@jest/globals';
import { LossCount } from '../../../../src/objects/maintenance/lost/loss-count.ts';
import { Maintenance } from '../../../../src/objects/maintenance/maintenance.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { withSurvey } from '../../../support/survey.ts';
import { until } from '../../../support/until.ts';
import { ringWith } from '../../../support/placement.ts';
import { unlimitedScheduler } from '../../../support/scheduler.ts';
import { openGate } from '../../../support/open-gate.ts';

const OFF = { enabled: false, intervalMs: 60_000, graceMs: 60_000, periodMs: 60_000, bytesPerSecondMax: 1 };
const PLAN = {
  repair: { enabled: true, workers: 1, intervalMs: 60_000 },
  ...{ scrub: OFF, orphans: OFF, lifecycle: { ...OFF, deletionsPerSecondMax: 1 }, copies: OFF },
};
const BLOB = { write: 'a'.repeat(32), k: 1, m: 0, size: 1, cell: 65_536, epoch: 1, nodes: [1] };

let maintenance: Maintenance;

afterEach(() => maintenance.stop());

test('sweeps go on during an endless count, and a sweep without a missing shard ends it', async () => {
  let blobs = [{ write: BLOB.write, blobs: [BLOB] }];
  let pages = 0;
  const metadata = {
    nextRepair: () => new Promise(() => undefined),
    members: { onChange: () => () => undefined },
    blobs: {
      count: 1,
      catchUp: async () => undefined,
      pages: () => [blobs],
      changes: { watch: () => () => undefined },
      holderPage: () => ({ rows: [], next: Buffer.from(String(++pages)) }),
    },
  };
  const common = {
    metadata,
    scheduler: unlimitedScheduler(),
    clock: systemClock,
    random: systemRandom,
    logger: silentLogger,
  };
  const context = {
    ...common,
    self: 1,
    gate: openGate(),
    metrics: noMetrics,
    store: { stat: async () => undefined },
    ring: ringWith([1]),
    state: { notes: { scrub: { after: '', startedMs: 0, completedMs: 0 } } },
  };
  const probe = async () => ({ members: new Set(), damaged: new Set() });
  maintenance = new Maintenance(withSurvey(context), common, PLAN);
  const losses = new LossCount({ ...common, probe }, () => undefined);
  let isCounting = false;
  const update = losses.update.bind(losses);
  losses.update = (...args) => {
    isCounting = true;
    return update(...args).finally(() => (isCounting = false));
  };
  maintenance.losses = losses;

  maintenance.ask('repair');
  await until(async () => pages > 0);
  expect(maintenance.report.repair).toMatchObject({ completedPass: 1, missing: 1 });
  blobs = [];
  maintenance.ask('repair');
  await until(async () => maintenance.report.repair.completedPass === 2);
  await until(async () => !isCounting);
});

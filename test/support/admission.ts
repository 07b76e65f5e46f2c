// Admission control with the settings of a node that has 1 GiB.

import { Admission, type AdmissionOptions } from '../../src/net/admission/admission.ts';
import { systemClock } from '../../src/base/platform/clock.ts';
import { noMetrics } from '../../src/base/platform/metrics.ts';

export function testAdmission(options: Partial<AdmissionOptions> = {}): Admission {
  return new Admission({
    clock: systemClock,
    metrics: noMetrics,
    budgetBytes: 512 * 2 ** 20,
    uploadsMax: 2_000,
    utilizationMeter: () => () => 0,
    pressure: () => undefined,
    ...options,
  });
}

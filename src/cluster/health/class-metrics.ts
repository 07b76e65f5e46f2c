// Publishes the capacity and the fault tolerance of each storage class as metrics.

import type { Metrics } from '../../base/platform/metrics.ts';
import type { ClassHealth } from './class-health.ts';

const LABELS = ['class', 'kind'];
/** The value of a gauge whose number is not known. */
const UNKNOWN = -1;

/** The returned function replaces all series. */
export function classGauges(metrics: Metrics): (classes: readonly ClassHealth[]) => void {
  const gauges = {
    usable: metrics.gauge(
      'predastore_class_usable_bytes',
      'Bytes of objects that fit on the disks of a storage class with its code; classes of one kind share them',
      LABELS,
    ),
    available: metrics.gauge(
      'predastore_class_available_bytes',
      'Bytes of further objects that fit into a storage class at most',
      LABELS,
    ),
    used: metrics.gauge(
      'predastore_class_disk_used_bytes',
      'Bytes of the shards of all classes on the disks of a storage class',
      LABELS,
    ),
    free: metrics.gauge(
      'predastore_class_disk_free_bytes',
      'Free bytes on the disks of a storage class',
      LABELS,
    ),
    tolerated: metrics.gauge(
      'predastore_class_failures_tolerated',
      'Further node failures with which a storage class stays readable; -1 while that is not known',
      LABELS,
    ),
    writeTolerated: metrics.gauge(
      'predastore_class_write_failures_tolerated',
      'Further node failures with which a storage class also takes writes; -1 while that is not known',
      LABELS,
    ),
  };
  const states = metrics.gauge(
    'predastore_class_state',
    '1 for the state of a storage class: ok, full, overflowing, lacks-disks or nodes-down',
    [...LABELS, 'state'],
  );
  return (classes) => {
    for (const gauge of [states, ...Object.values(gauges)]) gauge.clear();
    for (const one of classes) {
      const labels = { class: one.name, kind: one.disk_kind ?? 'any' };
      states.set(1, { ...labels, state: one.state });
      gauges.tolerated.set(one.failures_tolerated ?? UNKNOWN, labels);
      gauges.writeTolerated.set(one.write_failures_tolerated ?? UNKNOWN, labels);
      for (const name of ['usable', 'available', 'used', 'free'] as const) {
        const bytes = one.capacity?.[`${name}_bytes`];
        if (bytes !== undefined) gauges[name].set(bytes, labels);
      }
    }
  };
}

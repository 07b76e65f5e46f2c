// Formats the capacity and the fault tolerance of the storage classes, for `status` and `du`.

import { bytesText } from '../../../base/core/amounts.ts';
import type { ClassHealth } from '../../../cluster/health/class-health.ts';
import { tableLines } from '../table.ts';

const HEAD = ['CLASS', 'DISKS', 'CODE', 'USABLE', 'USED', 'FREE', 'FITS', 'READS', 'WRITES', 'STATE'];
const LEGEND = [
  'USED and FREE are those of the disks. USABLE and FITS are bytes of objects with the code of the class.',
  'READS and WRITES are the further node failures with which they continue.',
];

export function classCapacityLines(classes: readonly ClassHealth[] | undefined): readonly string[] {
  if (classes === undefined) return [];
  const sharing = classes
    .filter(({ shares_disks_with: others }) => others.length > 0)
    .map(({ name, shares_disks_with: others }) => [name, ...others].sort().join(' and '));
  return [
    'Storage classes:',
    ...[
      ...tableLines([HEAD, ...classes.map(rowOf)]),
      ...LEGEND,
      ...[...new Set(sharing)].map((names) => `${names} share disks, so their space does not add up.`),
    ].map((line) => `  ${line}`),
  ];
}

function rowOf(one: ClassHealth): readonly string[] {
  const { capacity } = one;
  const sizes = [
    capacity?.usable_bytes,
    capacity?.used_bytes,
    capacity?.free_bytes,
    capacity?.available_bytes,
  ];
  return [
    one.name,
    one.disk_kind ?? 'any',
    `${one.data_shards}+${one.parity_shards}`,
    ...sizes.map((bytes) => (bytes === undefined ? '-' : bytesText(bytes))),
    ...[one.failures_tolerated, one.write_failures_tolerated].map((count) => String(count ?? 'unknown')),
    one.pending === true ? `${one.state}, pending` : one.state,
  ];
}

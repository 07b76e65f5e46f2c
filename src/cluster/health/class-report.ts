// Reports each storage class as one node sees it: the space of its own disks of that kind, and the failures
// that stored and new objects tolerate.
//
// The repair sweep sees blobs, not classes. A blob counts for the classes that have its kind of disk and its
// code. One that fits no class, because it has yet to move, counts for every class. Every blob counts for a
// pending class, whose objects may have any layout.

import type { DiskKind } from '../../base/core/disk-kind.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import type { RingRecord } from '../../contracts/records.ts';
import { classLayoutsOf, type ClassLayout, type ClassSettings } from '../../contracts/storage-classes.ts';
import type { GroupProtection, Protection } from '../../objects/maintenance/repair-census.ts';
import type { KindSpace } from '../../storage/disks/disk-report.ts';
import { nodeFailuresOfCode, writeFailuresOfCode } from '../../storage/shards/placement.ts';
import { membersOfKind } from '../layout/ring-kinds.ts';

type ClassStatus = NonNullable<ReplyOf<'AdminStatus'>['storage_classes']>[number];
type Tolerance = Record<'lowest_parity' | 'node_failures_tolerated' | 'write_failures_tolerated', number>;

export interface ClassSources {
  readonly config: ClassSettings;
  readonly ring: RingRecord;
  /** Undefined before the first sweep. */
  readonly protection: Protection | undefined;
}

/** The figures of the weakest class. Without definitions, that is the erasure code of the cluster. */
export function weakestTolerance({ config, ring }: ClassSources, protection: Protection): Tolerance {
  const all = classLayoutsOf(config).map((layout) => toleranceOf(layout, ring, protection.groups));
  const lowest = (figure: keyof Tolerance): number => Math.min(...all.map((one) => one[figure]));
  return {
    lowest_parity: lowest('lowest_parity'),
    node_failures_tolerated: lowest('node_failures_tolerated'),
    write_failures_tolerated: lowest('write_failures_tolerated'),
  };
}

/** Empty if no class is defined. */
export function classStatusesOf(
  { config, ring, protection }: ClassSources,
  spaceOf: (kind: DiskKind | undefined) => KindSpace,
): readonly ClassStatus[] {
  if ((config.storageClasses ?? []).length === 0) return [];
  const layouts = classLayoutsOf(config);
  return layouts.map((layout) => {
    const { name, k, m, floor, diskKind, overflow, pending } = layout;
    const groups = protection?.groups.filter(
      (group) => pending === true || fits(group, layout) || !layouts.some((other) => fits(group, other)),
    );
    return {
      ...{ name, data_shards: k, parity_shards: m, write_floor: floor },
      ...(diskKind !== undefined && { disk_kind: diskKind }),
      ...(overflow !== undefined && { overflow }),
      ...(pending === true && { pending }),
      ...spaceOf(diskKind),
      ...(groups && toleranceOf(layout, ring, groups)),
    };
  });
}

function fits(group: GroupProtection, { diskKind, k, m }: ClassLayout): boolean {
  return group.diskKind === diskKind && (group.k ?? k) === k && group.m === m;
}

/** Objects written since the sweep have the code of their class. */
function toleranceOf(layout: ClassLayout, ring: RingRecord, stored: readonly GroupProtection[]): Tolerance {
  const members = membersOfKind(ring, layout.diskKind);
  return {
    lowest_parity: Math.min(layout.m, ...stored.map(({ lowestParity }) => lowestParity)),
    node_failures_tolerated: Math.min(
      nodeFailuresOfCode(members, layout),
      ...stored.map(({ nodeFailures }) => nodeFailures),
    ),
    write_failures_tolerated: writeFailuresOfCode(members, layout),
  };
}

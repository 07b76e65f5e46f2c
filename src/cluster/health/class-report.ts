// Reports each storage class as one node sees it: the space of its own disks of that kind, and the failures
// that stored and new objects tolerate.
//
// Protection is known by layout, not by class. A blob counts for the classes that have its kind of disk and
// its code, also if that was narrowed. One that fits no class, because it has yet to move, counts for every
// class. Every blob counts for a pending class, whose objects may have any layout.

import type { ReplyOf } from '../../contracts/operations.ts';
import type { RingRecord } from '../../contracts/records.ts';
import type { ClassSettings } from '../../contracts/storage-classes.ts';
import type { StoredProtection, Protection } from '../../objects/survey/census.ts';
import type { KindSpace } from '../../storage/disks/disk-report.ts';
import { isWrittenAs } from '../../storage/placement/blob-layout.ts';
import { Pool } from '../../storage/placement/pool.ts';
import { classLayoutsOf, type WantedLayout } from '../../storage/placement/wanted-layout.ts';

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
  const all = classLayoutsOf(config).map((layout) =>
    toleranceOf(layout, new Pool(ring).poolOf(layout), protection.groups),
  );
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
  spaceOf: (pool: Pool) => KindSpace,
): readonly ClassStatus[] {
  if ((config.storageClasses ?? []).length === 0) return [];
  const layouts = classLayoutsOf(config);
  return layouts.map((layout) => {
    const { name, k, m, floor, overflow, pending } = layout;
    const pool = new Pool(ring).poolOf(layout);
    const groups = protection?.groups.filter(
      ({ layout: stored }) =>
        pending === true ||
        isWrittenAs(stored, layout) ||
        !layouts.some((other) => isWrittenAs(stored, other)),
    );
    return {
      ...{ name, data_shards: k, parity_shards: m, write_floor: floor },
      ...(pool.kind !== undefined && { disk_kind: pool.kind }),
      ...(overflow !== undefined && { overflow }),
      ...(pending === true && { pending }),
      ...spaceOf(pool),
      ...(groups && toleranceOf(layout, pool, groups)),
    };
  });
}

/** Objects written since the sweep have the code of their class. */
function toleranceOf(layout: WantedLayout, pool: Pool, stored: readonly StoredProtection[]): Tolerance {
  return {
    lowest_parity: Math.min(layout.m, ...stored.map(({ lowestParity }) => lowestParity)),
    node_failures_tolerated: Math.min(
      pool.nodeFailures(layout),
      ...stored.map(({ nodeFailures }) => nodeFailures),
    ),
    write_failures_tolerated: pool.writeFailures(layout),
  };
}

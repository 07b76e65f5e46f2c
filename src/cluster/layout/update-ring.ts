// Writes a changed placement ring by compare-and-set.
//
// Invariant: the epoch rises only if the placement changes, because every new epoch makes all nodes sweep
// their shards. An edit that changes nothing writes nothing.

import { isDeepStrictEqual } from 'node:util';
import type { Config } from '../../contracts/config/config.ts';
import type { RingRecord } from '../../contracts/records.ts';
import { present } from '../../base/core/assert.ts';
import type { Expectation } from '../../metadata/records/commits.ts';
import type { MemberTable } from '../../metadata/tables/member-table.ts';
import { compareAndSet } from '../../metadata/tables/record-table.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { ringOfConfig } from '../cluster-ring.ts';
import { hasKinds, withKinds } from './ring-kinds.ts';
import { withGrowth } from './weights.ts';

const TRIES_MAX = 20;

export interface RingPlace {
  readonly config: Config;
  readonly members: MemberTable;
  readonly clock: Clock;
}

/** `edit` may run several times, and may throw to refuse. The result is in the view when this resolves. */
export async function updateRing(
  { config, members, clock }: RingPlace,
  edit: (ring: RingRecord) => RingRecord,
): Promise<RingRecord> {
  const write = (next: RingRecord | undefined, expected: Expectation) =>
    members.changeRing(present(next, 'the ring'), expected);
  const ring = await compareAndSet(
    { what: 'the ring', triesMax: TRIES_MAX, read: () => members.readRing(), write },
    (stored) => {
      const before = stored?.record ?? ringOfConfig(config);
      const edited = needsKinds(members, before)
        ? withKinds(edit(before), members.list(), clock.nowMs())
        : edit(before);
      if (isDeepStrictEqual(edited, before)) return stored?.record;
      const epoch = before.epoch + 1;
      const changed = new Date(clock.nowMs()).toISOString();
      return isDeepStrictEqual(placementOf(edited), placementOf(before))
        ? edited
        : { ...edited, nodes: withGrowth(before, edited, epoch), epoch, changed };
    },
  );
  return ring ?? ringOfConfig(config);
}

function needsKinds({ cluster }: MemberTable, ring: RingRecord): boolean {
  return hasKinds(ring) || (cluster?.record.storageClasses?.length ?? 0) > 0;
}

/** Whether a storage class is defined, and the ring does not have the kinds of disk yet. */
export function lacksKinds(members: MemberTable): boolean {
  const ring = members.ring?.record;
  return ring !== undefined && !hasKinds(ring) && needsKinds(members, ring);
}

function placementOf({ nodes }: RingRecord): readonly unknown[] {
  return nodes.map(({ id, weight, domain, state, disks, kinds }) => [
    id,
    weight,
    domain,
    state,
    disks,
    kinds,
  ]);
}

// Says whether so many shards are missing that objects may be unreadable. The nodes count such objects only
// after a sweep, which lasts as long as a rebuild, so the verdict cannot wait for that count.

import { counted } from './phrases.ts';
import type { NodeObservation } from './shard-state.ts';

/** Begins the summary, also in earlier releases. `node retire` compares it. */
export const MAY_BE_UNREADABLE = 'Unavailable: some objects may be unreadable';

/** `tolerated` is the number of nodes that may fail while nothing is missing. */
export function shardOutageOf(
  holders: readonly NodeObservation[],
  tolerated: number,
  unreachable: number,
): string | undefined {
  const statuses = holders.flatMap(({ status }) => status ?? []);
  const down = holders.length - statuses.length + unreachable;
  if (down > tolerated) {
    const away = `${counted(down, 'node')} ${unreachable === 0 ? 'down' : 'down or unreachable'}`;
    return `${MAY_BE_UNREADABLE} with ${away}.`;
  }
  if (statuses.some((one) => (one.lost_objects ?? one.unavailable_objects) !== undefined)) return undefined;
  // A node that runs has usually lost one disk, which holds at most one shard of an object.
  const covered = down > 0 ? tolerated : Math.min(...statuses.map((one) => one.lowest_parity ?? tolerated));
  if (down + lackingNodesOf(holders, down > 0) <= covered) return undefined;
  return `${MAY_BE_UNREADABLE}, because more nodes are down or lack shards than the parity covers.`;
}

/**
 * Each running node that has lost its own shards counts. All nodes share the rebuild of a removed node and of
 * writes that missed one, so that work counts once, and only beside another fault. Shards that wait for room
 * do not count, because their sweeps end soon, and the nodes then count the unreadable objects.
 */
function lackingNodesOf(nodes: readonly NodeObservation[], isAnyDown: boolean): number {
  const lacking = nodes.filter(
    (node) =>
      (node.status?.shards_missing ?? 0) > (node.status?.shards_without_room ?? 0) && !onlyTakesOver(node),
  );
  const withLoss = lacking.filter(
    ({ work }) => typeof work === 'object' && work.repair.sweep_lost > 0,
  ).length;
  return withLoss + Number(lacking.length > withLoss && (isAnyDown || withLoss > 0));
}

/** A new node rebuilds shards that another member lacks, and that member is counted already. */
function onlyTakesOver({ work }: NodeObservation): boolean {
  if (typeof work !== 'object') return false;
  const { sweep_lost: lost, sweep_owed: owed, sweep_of_removed: ofRemoved } = work.repair;
  return lost + owed === 0 && ofRemoved === 0;
}

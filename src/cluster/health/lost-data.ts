// What the health verdict says about unreadable objects, and about shards that are crowded together or have
// no room.

import type { ReplyOf } from '../../contracts/operations.ts';
import { counted } from './phrases.ts';
import type { NodeObservation } from './shard-state.ts';

type Health = ReplyOf<'AdminHealth'>;
type Status = ReplyOf<'AdminStatus'>;

/** Adds the unreadable objects to a verdict. Each node that counts them counts those of the whole cluster. */
export function withUnreadableObjects(health: Health, statuses: readonly Status[]): Health {
  const lost = Math.max(0, ...statuses.map(({ lost_objects: count = 0 }) => count));
  const unavailable = Math.max(0, ...statuses.map(({ unavailable_objects: count = 0 }) => count));
  if (lost + unavailable === 0) return health;
  const loss = `${objectsAre(lost)} lost. "predastore lost list" shows which, and "predastore lost discard" gives up what cannot be restored.`;
  const outage = `${objectsAre(unavailable)} unreadable until a node or a disk returns. "predastore lost list" shows which.`;
  const reasons = [...(lost > 0 ? [loss] : []), ...(unavailable > 0 ? [outage] : []), ...health.reasons];
  const summary =
    lost > 0
      ? `Data lost: ${objectsAre(lost)} unreadable.`
      : `Unavailable: ${objectsAre(unavailable)} unreadable.`;
  return {
    ...health,
    ...(health.state !== 'unavailable' && { state: 'unavailable', summary }),
    ...(lost > 0 && { lost_objects: lost }),
    ...(unavailable > 0 && { unavailable_objects: unavailable }),
    caught_up: false,
    failures_tolerated: 0,
    reasons,
  };
}

/** Crowded shards cost no tolerance of node failures beyond what the nodes report, but they are a fault. */
export function crowdingFaultsOf({ id, status }: NodeObservation): readonly string[] {
  const { shards_to_spread: crowded = 0, shards_without_room: refused = 0 } = status ?? {};
  const waiting = `Node ${id} has yet to take ${counted(crowded, 'shard')} from a crowded failure domain or disk.`;
  const full =
    `Node ${id} could not store ${counted(refused, 'shard')} because its disk is full, so waiting does not help. ` +
    'Free space on it or add a disk with "predastore disk add", then run "predastore repair start".';
  return [...(crowded > 0 ? [waiting] : []), ...(refused > 0 ? [full] : [])];
}

function objectsAre(count: number): string {
  return `${counted(count, 'object')} ${count === 1 ? 'is' : 'are'}`;
}

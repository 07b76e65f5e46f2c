// A maintenance context over a real metadata plane and a real store of shards, for node 1 alone.

import { join } from 'node:path';
import { composeWriteId, nodeId, type WriteId } from '../../src/base/core/ids.ts';
import type { ShardKey } from '../../src/base/core/shard-key.ts';
import type { MaintenanceContext } from '../../src/objects/maintenance/maintenance-context.ts';
import { MaintenanceState } from '../../src/objects/maintenance/maintenance-state.ts';
import type { MetadataPlane } from '../../src/metadata/metadata-store.ts';
import { BodyTurns } from '../../src/objects/body-turns.ts';
import { ReplicationClaims } from '../../src/objects/removal.ts';
import { systemClock, type Clock } from '../../src/base/platform/clock.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { noMetrics } from '../../src/base/platform/metrics.ts';
import { systemRandom } from '../../src/base/platform/random.ts';
import type { ShardStore } from '../../src/storage/segments/shard-store.ts';
import { createErasureCode } from '../../src/storage/shards/erasure/reed-solomon.ts';
import { ringWith, rulesWith } from './placement.ts';
import { MemoryShards } from './memory-shards.ts';
import { store as append } from './segment-stores.ts';
import { unlimitedScheduler } from './scheduler.ts';
import { openGate, timeOf } from './open-gate.ts';

export const SELF = nodeId(1);
const HOUR_MS = 3_600_000;

export interface BenchParts {
  readonly directory: string;
  readonly plane: MetadataPlane;
  readonly store: ShardStore;
  readonly clock?: Clock;
}

export async function maintenanceContext(parts: BenchParts): Promise<MaintenanceContext> {
  const { directory, plane, store, clock = systemClock } = parts;
  const ring = ringWith([1, 2, 3]);
  const state = await MaintenanceState.open(join(directory, 'maintenance.json'), silentLogger);
  await state.update({ stream: plane.blobs.stream });
  return {
    self: SELF,
    metadata: plane,
    store,
    objects: {
      self: SELF,
      rules: rulesWith({ k: 2, m: 1 }),
      ring,
      bodyTurns: new BodyTurns(clock),
      replicationClaims: new ReplicationClaims(),
      time: timeOf(clock),
      erasureCode: createErasureCode,
      shards: new MemoryShards(3),
      clock,
      random: systemRandom,
      logger: silentLogger,
    },
    ring: Object.assign(ringWith([]), { order: (hash) => ring.order(hash) }),
    state,
    scheduler: unlimitedScheduler(clock),
    gate: openGate(clock),
    clock,
    logger: silentLogger,
    metrics: noMetrics,
  };
}

/** A write that began an hour ago. */
export function oldWrite(): WriteId {
  return composeWriteId(Date.now() - HOUR_MS, SELF, systemRandom.bytes(8));
}

/** Stores a shard of that write on this node. */
export async function storeShard(store: ShardStore, writeId: WriteId, index = 0): Promise<ShardKey> {
  const key = { writeId, index };
  await append(store, key, 10_000);
  return key;
}

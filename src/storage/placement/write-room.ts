// Tells writers where there is room, from what the nodes last reported.
//
// The first copy of a full-copy blob ignores the weights of the ring, so a node with busy clients would fill
// up before the others. A storage class that overflows must know that it is full before it reads a body. The
// nodes are asked in the background, and only while such blobs are written.

import type { NodeId } from '../../base/core/ids.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { Logger } from '../../base/platform/log.ts';
import { supervise } from '../../base/platform/task.ts';
import type { Config } from '../../contracts/config/config.ts';
import { PoolSpace, type Reports } from './pool-space.ts';
import type { PlacementRing, Pool } from './pool.ts';
import type { WantedLayout } from './wanted-layout.ts';

const REFRESH_INTERVAL_MS = 30_000;
/** The interval while a class that overflows is nearly full. */
const NEAR_FULL_INTERVAL_MS = 2_000;
const REPORT_AGE_MS_MAX = 1_000;

interface WriteRoomParts {
  readonly ring: PlacementRing;
  readonly config: Pick<Config, 'watermark'>;
  readonly statuses: { ofAll(nodes: readonly NodeId[], ageMsMax: number): Promise<Reports> };
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly logger: Logger;
}

/** It answers from the last reports, without waiting. A node without a report is assumed to have room. */
export class WriteRoom {
  readonly #parts: WriteRoomParts;
  #reports: Reports = new Map();
  /** Computed from the reports when it is first needed. */
  readonly #crowded = new Map<Pool, ReadonlySet<NodeId>>();
  /** When the nodes last refused a write of each class. */
  readonly #refusedMs = new Map<string, number>();
  #refreshedMs = -Infinity;
  #isRunning = false;

  constructor(parts: WriteRoomParts) {
    this.#parts = parts;
  }

  /** Whether a node may take more full copies than the ring gives it. */
  hasRoom(node: NodeId, pool: Pool): boolean {
    this.#refreshAfter(REFRESH_INTERVAL_MS);
    const { fullFraction } = this.#parts.config.watermark;
    const crowded = this.#crowded.get(pool) ?? new PoolSpace(pool, this.#reports).crowdedNodes(fullFraction);
    this.#crowded.set(pool, crowded);
    return !crowded.has(node);
  }

  /** Whether every shard of a new blob would find a disk. */
  classHasRoom(layout: WantedLayout): boolean {
    const { ring, config, clock } = this.#parts;
    const space = new PoolSpace(ring.poolOf(layout), this.#reports);
    const hasPlenty = space.takesBlob(layout, config.watermark.nearFullFraction);
    this.#refreshAfter(hasPlenty ? REFRESH_INTERVAL_MS : NEAR_FULL_INTERVAL_MS);
    const refusedMs = this.#refusedMs.get(layout.name) ?? -Infinity;
    if (clock.monotonicMs() - refusedMs < REFRESH_INTERVAL_MS) return false;
    return hasPlenty || space.takesBlob(layout, config.watermark.fullFraction);
  }

  /** The nodes have refused a blob of this class, so it counts as full for a while. */
  noteFull({ name }: WantedLayout): void {
    this.#refusedMs.set(name, this.#parts.clock.monotonicMs());
  }

  #refreshAfter(intervalMs: number): void {
    const nowMs = this.#parts.clock.monotonicMs();
    if (this.#isRunning || nowMs - this.#refreshedMs < intervalMs) return;
    this.#refreshedMs = nowMs;
    this.#isRunning = true;
    const refresh = this.#refresh().finally(() => (this.#isRunning = false));
    supervise(refresh, this.#parts.logger, 'asking the nodes for their free space');
  }

  async #refresh(): Promise<void> {
    const { ring, statuses } = this.#parts;
    const { active } = ring.poolOf();
    this.#reports = await statuses.ofAll(
      active.map(({ id }) => id),
      REPORT_AGE_MS_MAX,
    );
    this.#crowded.clear();
  }
}

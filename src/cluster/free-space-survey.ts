// Tells writers where there is room, from what the nodes last reported.
//
// The first copy of a full-copy blob ignores the weights of the ring, so a node with busy clients would fill
// up before the others. A storage class that overflows must know that it is full before it reads a body. The
// survey asks the nodes in the background, and only while such blobs are written.

import { sumOf } from '../base/core/amounts.ts';
import type { DiskKind } from '../base/core/disk-kind.ts';
import type { NodeId } from '../base/core/ids.ts';
import type { Clock } from '../base/platform/clock.ts';
import type { Logger } from '../base/platform/log.ts';
import { supervise } from '../base/platform/task.ts';
import type { Config } from '../contracts/config/config.ts';
import type { ReplyOf } from '../contracts/operations.ts';
import type { ClassLayout } from '../contracts/storage-classes.ts';
import type { FreeSpace } from '../objects/object-context.ts';
import type { MoveRing } from '../objects/repair/shard-moves.ts';
import { classHasRoom, reportOfKind } from '../storage/shards/class-room.ts';
import type { StatusCache } from './health/status-cache.ts';

const SURVEY_INTERVAL_MS = 30_000;
/** The interval while a class that overflows is nearly full. */
const NEAR_FULL_INTERVAL_MS = 2_000;
const REPORT_AGE_MS_MAX = 1_000;
/** A node is much fuller than the others if its free fraction is below this share of their average. */
const FREE_SHARE_MIN = 0.5;

export interface SurveyParts {
  readonly ring: Pick<MoveRing, 'members' | 'ofKind'>;
  readonly config: Pick<Config, 'watermark'>;
  readonly statuses: StatusCache;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly logger: Logger;
}

type Report = Pick<ReplyOf<'AdminStatus'>, 'free_fraction' | 'disks' | 'storage_classes'>;

/** It answers from the last survey, without waiting. A node that has not reported is assumed to have room. */
export class FreeSpaceSurvey implements FreeSpace {
  readonly #parts: SurveyParts;
  #reports: ReadonlyMap<NodeId, Report | undefined> = new Map();
  /** By kind of disk, computed from the reports when it is first needed. */
  readonly #crowded = new Map<DiskKind | undefined, ReadonlySet<NodeId>>();
  /** When the nodes last refused a write of each class. */
  readonly #refusedMs = new Map<string, number>();
  #surveyedMs = -Infinity;
  #isRunning = false;

  constructor(parts: SurveyParts) {
    this.#parts = parts;
  }

  hasRoom(node: NodeId, diskKind?: DiskKind): boolean {
    this.#refreshAfter(SURVEY_INTERVAL_MS);
    const crowded = this.#crowded.get(diskKind) ?? this.#findCrowded(diskKind);
    this.#crowded.set(diskKind, crowded);
    return !crowded.has(node);
  }

  classHasRoom(layout: ClassLayout): boolean {
    const { ring, config, clock } = this.#parts;
    const { members } = ring.ofKind(layout.diskKind);
    const hasRoomAbove = (freeFraction: number): boolean =>
      classHasRoom(layout, members.values(), (node) => this.#reports.get(node)?.disks, freeFraction);
    const hasPlenty = hasRoomAbove(config.watermark.nearFullFraction);
    this.#refreshAfter(hasPlenty ? SURVEY_INTERVAL_MS : NEAR_FULL_INTERVAL_MS);
    const refusedMs = this.#refusedMs.get(layout.name) ?? -Infinity;
    if (clock.monotonicMs() - refusedMs < SURVEY_INTERVAL_MS) return false;
    return hasPlenty || hasRoomAbove(config.watermark.fullFraction);
  }

  noteFull({ name }: ClassLayout): void {
    this.#refusedMs.set(name, this.#parts.clock.monotonicMs());
  }

  #refreshAfter(intervalMs: number): void {
    const nowMs = this.#parts.clock.monotonicMs();
    if (this.#isRunning || nowMs - this.#surveyedMs < intervalMs) return;
    this.#surveyedMs = nowMs;
    this.#isRunning = true;
    const survey = this.#survey().finally(() => (this.#isRunning = false));
    supervise(survey, this.#parts.logger, 'asking the nodes for their free space');
  }

  async #survey(): Promise<void> {
    const { ring, statuses } = this.#parts;
    const active = [...ring.members.values()].filter(({ state }) => state === 'active');
    this.#reports = await statuses.ofAll(
      active.map(({ id }) => id),
      REPORT_AGE_MS_MAX,
    );
    this.#crowded.clear();
  }

  #findCrowded(diskKind: DiskKind | undefined): ReadonlySet<NodeId> {
    const { fullFraction } = this.#parts.config.watermark;
    const reports = [...this.#reports].flatMap(([id, report]) => {
      const free = report && freeFractionOf(report, diskKind);
      return free === undefined ? [] : { id, free };
    });
    const total = sumOf(reports, ({ free }) => free);
    const others = Math.max(1, reports.length - 1);
    const crowded = reports.filter(
      ({ free }) => free < Math.max(fullFraction, (FREE_SHARE_MIN * (total - free)) / others),
    );
    return new Set(crowded.map(({ id }) => id));
  }
}

function freeFractionOf(report: Report, diskKind: DiskKind | undefined): number | undefined {
  if (diskKind === undefined) return report.free_fraction;
  const { free_bytes: free = 0, capacity_bytes: capacity = 0 } = reportOfKind(report, diskKind) ?? {};
  return capacity === 0 ? undefined : free / capacity;
}

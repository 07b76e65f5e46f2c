// Decides which dead space is worth freeing. The less room a disk has, the more work a byte may cost.

import { MIB } from '../../../base/core/limits.ts';
import type { Clock } from '../../../base/platform/clock.ts';
import { PAGE_BYTES } from '../../../base/platform/files.ts';
import type { SpaceAccount } from '../../../base/platform/space-account.ts';
import { FILE_HEADER_BYTES } from '../format/extent.ts';
import type { Segment } from '../write/segment.ts';

/** `full`: the disk refuses writes, or soon will. `blocked`: it has refused them for some time. */
export type Need = 'none' | 'nearfull' | 'full' | 'blocked';

/** A segment is copied when more than this part of it is dead. At 0.3, moving 70 % frees 30 %. */
export const COPY_FRACTION: Readonly<Record<Need, number>> = {
  none: 0.3,
  nearfull: 0.2,
  full: 0.05,
  blocked: 0.001,
};
/** Holes cost only a scan of the sidecar. */
const TRIM_FRACTION: Readonly<Record<Need, number>> = { none: 0.05, nearfull: 0.01, full: 0, blocked: 0 };
/** A segment with more holes than this is copied when there is room, which bounds the number of files. */
const HOLE_FRACTION_MAX = 0.75;
/** Direct I/O pads each shard to whole pages, which is at most this part of a file. */
const PADDING_FRACTION_MAX = 1 / 64;
/** The need is `full` while less than this part of the disk is free above the watermark. */
const MARGIN_FRACTION = 0.01;
/** With less room a disk counts as refusing even without a request, because writers avoid a full disk. */
const USUAL_WRITE_BYTES = 8 * MIB;
const BLOCKED_AFTER_MS = 30_000;
/** Room is made for a refused write for this long. */
const REFUSAL_MS = 300_000;

export class NeedMeter {
  readonly #space: SpaceAccount;
  readonly #clock: Clock;
  #refusal = { bytes: 0, untilMs: 0 };
  #refusingSinceMs: number | undefined;

  constructor(space: SpaceAccount, clock: Clock) {
    this.#space = space;
    this.#clock = clock;
  }

  noteRefusal(bytes: number): void {
    const nowMs = this.#clock.monotonicMs();
    if (bytes >= this.#refusal.bytes || nowMs >= this.#refusal.untilMs)
      this.#refusal = { bytes, untilMs: nowMs + REFUSAL_MS };
  }

  /** Call it when cheap work has made room. Writers may take that room before it is measured. */
  noteFreed(bytes: number): void {
    if (bytes >= this.#wantedBytes() && this.measure() !== 'blocked') this.#refusingSinceMs = undefined;
  }

  measure(): Need {
    const nowMs = this.#clock.monotonicMs();
    const room = this.#space.roomFor('shards');
    if (room < this.#wantedBytes()) {
      this.#refusingSinceMs ??= nowMs;
      return nowMs - this.#refusingSinceMs >= BLOCKED_AFTER_MS ? 'blocked' : 'full';
    }
    this.#refusingSinceMs = undefined;
    return room < this.#space.totalBytes * MARGIN_FRACTION ? 'full' : this.#space.pressure;
  }

  #wantedBytes(): number {
    const refusedBytes = this.#clock.monotonicMs() < this.#refusal.untilMs ? this.#refusal.bytes : 0;
    return Math.max(refusedBytes, Math.min(USUAL_WRITE_BYTES, this.#space.totalBytes * MARGIN_FRACTION));
  }
}

export function isWorthTrimming(segment: Segment, need: Need): boolean {
  const dataBytes = segment.end - FILE_HEADER_BYTES - segment.holeBytes;
  const costBytes = dataBytes * TRIM_FRACTION[need] + segment.sidecarEnd * COPY_FRACTION[need];
  return Math.min(segment.untrimmedBytes, dataBytes) > Math.max(PAGE_BYTES, costBytes);
}

export function isWorthCopying(segment: Segment, need: Need): boolean {
  const { extentBytes, holeBytes, deadBytes, totals, end } = segment;
  if ((need === 'none' || need === 'nearfull') && holeBytes > extentBytes * HOLE_FRACTION_MAX) return true;
  // A full disk on which nothing was deleted is not rewritten for its padding.
  const paddingBytes =
    need === 'blocked' ? Math.min(totals.liveShards * PAGE_BYTES, end * PADDING_FRACTION_MAX) : 0;
  return deadBytes - paddingBytes > (extentBytes - holeBytes) * COPY_FRACTION[need];
}

// Holds the traffic of the whole cluster for the last hour, in samples of 15 seconds.
//
// Every node keeps the same totals, so the loss of a node loses no samples. Memory use is one hour of
// samples, regardless of the number of nodes.

import type { NodeId } from '../../base/core/ids.ts';
import { TRAFFIC_SAMPLES_MAX } from '../../base/core/limits.ts';
import type { Traffic } from '../../s3/gateway/traffic-meter.ts';

export const SAMPLE_MS = 15_000;
/** Nodes whose clocks are ahead by so many samples are believed. */
const AHEAD_MAX = 20;

/** What one node did, or all of them. */
export interface Sample extends Traffic {
  /** Of shards that repairs rebuilt or took over. */
  readonly repairedBytes: number;
  readonly failedRepairs: number;
}

/** A sample with its place in time: how many samples of SAMPLE_MS there were before it since 1970. */
export type TimedSample = Sample & { readonly slot: number };

const NOTHING: Sample = {
  requests: 0,
  errors: 0,
  receivedBytes: 0,
  sentBytes: 0,
  busyMs: 0,
  repairedBytes: 0,
  failedRepairs: 0,
};
const COUNTS = Object.keys(NOTHING) as readonly (keyof Sample)[];

export function slotAt(timeMs: number): number {
  return Math.floor(timeMs / SAMPLE_MS);
}

export class TrafficHour {
  readonly #sums = new Map<number, Sample>();
  /** The newest sample that each node has told of: it may tell of one more than once. */
  readonly #newestByNode = new Map<NodeId, number>();
  /** What was before comes from a node that was there. */
  #begin: number;
  #first: number;

  constructor(nowMs: number) {
    this.#begin = slotAt(nowMs);
    this.#first = this.#begin;
  }

  /** Takes in what a node did; what is known already, or from another hour, is left out. */
  add(node: NodeId, samples: readonly TimedSample[], nowMs: number): void {
    const newest = slotAt(nowMs) + AHEAD_MAX;
    // A clock that was set back must not make the future the last thing that was heard.
    this.#begin = Math.min(this.#begin, slotAt(nowMs));
    this.#first = Math.min(this.#first, this.#begin);
    let lastSlot = this.#newestByNode.get(node) ?? 0;
    if (lastSlot > newest) lastSlot = 0;
    for (const sample of samples) {
      const { slot } = sample;
      if (!(slot > lastSlot && slot >= this.#begin && slot <= newest)) continue;
      lastSlot = slot;
      this.#sum(sample);
    }
    this.#newestByNode.set(node, lastSlot);
    this.#forget(nowMs);
  }

  /** Takes over what another node has of the time before this one was there. */
  inherit(samples: readonly TimedSample[], nowMs: number): void {
    for (const sample of samples) {
      if (!(sample.slot < this.#begin)) continue;
      this.#first = Math.min(this.#first, sample.slot);
      this.#sum(sample);
    }
    this.#forget(nowMs);
  }

  /** The oldest first, without gaps, up to the last one that ended before `untilMs`. */
  samples(untilMs: number): readonly TimedSample[] {
    const end = slotAt(untilMs);
    const begin = Math.max(this.#first, end - TRAFFIC_SAMPLES_MAX);
    const slots = Array.from({ length: Math.max(0, end - begin) }, (_, index) => begin + index);
    return slots.map((slot) => ({ slot, ...(this.#sums.get(slot) ?? NOTHING) }));
  }

  #sum(sample: TimedSample): void {
    const before = this.#sums.get(sample.slot) ?? NOTHING;
    const sums = COUNTS.map((name) => [name, before[name] + countIn(sample[name])] as const);
    this.#sums.set(sample.slot, Object.fromEntries(sums) as Record<keyof Sample, number>);
  }

  #forget(nowMs: number): void {
    const now = slotAt(nowMs);
    for (const slot of this.#sums.keys())
      if (slot < now - TRAFFIC_SAMPLES_MAX || slot > now + AHEAD_MAX) this.#sums.delete(slot);
  }
}

/** Other nodes may be of another version. */
function countIn(value: unknown): number {
  return typeof value === 'number' && value >= 0 && value < Infinity ? Math.round(value) : 0;
}

// The clients of one plain bucket and of three versioned ones (enabled, locked, suspended), started, stopped and checked together.
//
// They do not judge how long a request takes: a timeout or a 5xx is an unknown outcome, and a loss only if it lasts in the audit.

import type { SeededChance } from '../seeded-chance.ts';
import type { S3Wire } from './s3-wire.ts';
import { VersionedWorkload } from './versioned-workload.ts';
import { Workload } from './workload.ts';

export interface Load {
  /** Clients of the plain bucket. Each versioned bucket has one. */
  readonly workers: number;
  readonly pauseMs: number;
  readonly bodyBytesMax: number;
  /** Probability that an operation is a multipart upload. */
  readonly multipart: number;
}

export const USUAL_LOAD: Load = { workers: 4, pauseMs: 150, bodyBytesMax: 500_000, multipart: 0.005 };
/** For a machine that is shared with other work. */
export const LIGHT_LOAD: Load = { workers: 2, pauseMs: 2_000, bodyBytesMax: 200_000, multipart: 0.005 };

/** How long a healthy cluster on a busy machine may take to give a definite answer. */
export const PATIENCE_MS = 180_000;
const HOT_KEYS = 8;
const COLD_KEYS = 12;
const VERSIONED_KEYS = 4;

export interface ClientGroupOptions {
  /** The prefix of the bucket names. */
  readonly name: string;
  readonly wires: readonly S3Wire[];
  readonly load: Load;
  readonly chance: SeededChance;
}

export interface CallCounts {
  readonly operations: number;
  readonly unknown: number;
  readonly reads: number;
  readonly acknowledged: number;
}

export class ClientGroup {
  readonly name: string;
  readonly #plain: Workload;
  readonly #workloads: readonly (Workload | VersionedWorkload)[];

  constructor({ name, wires, load, chance }: ClientGroupOptions) {
    this.name = name;
    const shared = { ...load, wires, patienceMs: PATIENCE_MS };
    this.#plain = new Workload({
      ...shared,
      bucket: `${name}-plain`,
      hotKeys: HOT_KEYS,
      chance: chance.fork('plain'),
    });
    const versioned = (['enabled', 'locked', 'suspended'] as const).map(
      (versioning) =>
        new VersionedWorkload({
          ...shared,
          bucket: `${name}-${versioning}`,
          versioning,
          workers: 1,
          keys: VERSIONED_KEYS,
          chance: chance.fork(versioning),
        }),
    );
    this.#workloads = [this.#plain, ...versioned];
  }

  /** Creates the buckets and their first objects. */
  async setUp(): Promise<void> {
    for (const workload of this.#workloads) await workload.createBucket();
    await this.#plain.populate(COLD_KEYS);
    await this.overwriteThrough(1);
  }

  start(): void {
    for (const workload of this.#workloads) workload.start();
  }

  async stop(): Promise<void> {
    await Promise.all(this.#workloads.map((workload) => workload.stop()));
  }

  /** Writes to every bucket through one node, all at once. */
  async overwriteThrough(node: number): Promise<void> {
    await Promise.all(this.#workloads.map((workload) => workload.overwriteThrough(node - 1)));
  }

  /** Reads every key and version through every node, then checks the whole history. Resolves with the violations. */
  async check(): Promise<readonly string[]> {
    await Promise.all(this.#workloads.map((workload) => workload.audit()));
    return this.#workloads
      .flatMap((workload) => workload.verdict())
      .map((problem) => `${this.name}: ${problem}`);
  }

  /** Deletes the objects of the plain bucket. Later checks expect them to stay deleted. */
  deletePlainObjects(): Promise<void> {
    return this.#plain.removeAll();
  }

  static countsOf(groups: readonly ClientGroup[]): CallCounts {
    const counts = { operations: 0, unknown: 0, reads: 0, acknowledged: 0 };
    for (const { calls, reads, acknowledged } of groups.flatMap((group) => group.#workloads)) {
      counts.reads += reads;
      counts.acknowledged += acknowledged;
      for (const { done, unknown } of calls.figures.values()) {
        counts.operations += done;
        counts.unknown += unknown;
      }
    }
    return counts;
  }
}

// Tracks which shards of a blob one read can still use, and plans the read from what is known of their nodes.

import { present } from '../../base/core/assert.ts';
import type { ByteRange } from '../../base/core/body.ts';
import { errorCodeOf, messageOf, PredastoreError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import type { PeerLatency } from '../../storage/shards/client/peer-latency.ts';
import type { ShardOnDisks } from '../../base/core/shard-key.ts';
import { shardOf } from '../../storage/placement/blob-layout.ts';
import { shapeOf, type BlobShape } from '../../storage/placement/stripes.ts';
import type { BlobContext } from '../object-context.ts';
import { planRead, type ReadPlan, type ShardAvailability } from './read-plan.ts';

const NONE: ReadonlySet<number> = new Set();

export class ShardChoice {
  readonly blob: BlobRecord;
  readonly shape: BlobShape;
  readonly #context: BlobContext;
  #excluded = NONE;
  /** Shards that another read is still waiting for. They are left out, but have not failed. */
  #late: readonly number[] = [];
  /** Shards that their node says it does not have. */
  #absent = NONE;
  /** By index. Evaluated once, because the whole read is the trial of a slow node. */
  #slow: (boolean | undefined)[] = [];
  #lastFailure: unknown;

  constructor(context: BlobContext, blob: BlobRecord) {
    this.#context = context;
    this.blob = blob;
    this.shape = shapeOf(blob);
  }

  /** Undefined if too few shards are left. */
  plan(range: ByteRange, late = this.#late): ReadPlan | undefined {
    const outlook = (index: number): ShardAvailability => this.#outlook(index);
    const usual = planRead(this.blob, range, this.#excluded, outlook);
    if (usual === undefined || late.length === 0) return usual;
    const other = planRead(this.blob, range, new Set([...this.#excluded, ...late]), outlook);
    return other && { ...other, degradedShards: usual.degradedShards };
  }

  /** Another plan for a read that waits for the `late` shards, if there is one and their nodes allow it. */
  hedge(range: ByteRange, late: readonly number[]): ReadPlan | undefined {
    const { clock } = this.#context;
    const other = this.plan(range, [...this.#late, ...late]);
    const mayHedge = (index: number): boolean => this.paceOf(index).hedge(clock.monotonicMs());
    return other !== undefined && late.every(mayHedge) ? other : undefined;
  }

  /** The choice for a second read beside this one, which leaves these shards out. */
  without(indexes: readonly number[]): ShardChoice {
    const other = new ShardChoice(this.#context, this.blob);
    other.#excluded = this.#excluded;
    other.#late = indexes;
    other.#slow = this.#slow;
    return other;
  }

  exclude(index: number, error: unknown): void {
    this.#excluded = new Set(this.#excluded).add(index);
    this.#lastFailure = error;
    if (errorCodeOf(error) === 'shard-corrupt') this.#context.damage?.report(this.blob, index);
    this.#context.logger.warn('failed to read a shard; trying other shards', {
      write: this.blob.write,
      index,
      node: this.nodeOf(index),
      reason: messageOf(error),
    });
  }

  excludeAbsent(index: number): void {
    this.#absent = new Set(this.#absent).add(index);
    const message = `node ${this.nodeOf(index)} does not have the shard`;
    this.exclude(index, new PredastoreError('shards-unavailable', message));
  }

  /** Called when enough other shards exist: the blob was not replaced, so the absent ones are lost. */
  reportLost(): void {
    for (const index of this.#absent) this.#context.damage?.report(this.blob, index);
  }

  /** Called when no plan is left. Throws, unless the blob was probably replaced. */
  giveUp(): 'gone' {
    if (this.#absent.size > 0) return 'gone';
    const code = errorCodeOf(this.#lastFailure) === 'overloaded' ? 'overloaded' : 'shards-unavailable';
    throw new PredastoreError(code, 'fewer than K shards can be read', this.#lastFailure);
  }

  /** Whether a usable shard is left outside the plan. */
  hasSpare(plan: ReadPlan): boolean {
    const planned = plan.sources.map((source) => source.index);
    const out = new Set([...this.#excluded, ...this.#late, ...(this.blob.missing ?? []), ...planned]);
    return this.blob.nodes.some((_, index) => !out.has(index) && this.#outlook(index).condition !== 'down');
  }

  nodeOf(index: number): NodeId {
    return present(this.blob.nodes[index], 'node of a shard');
  }

  keyOf(index: number): ShardOnDisks {
    return shardOf(this.blob, index);
  }

  paceOf(index: number): PeerLatency {
    return this.#context.shards.pace(this.nodeOf(index), this.blob);
  }

  #outlook(index: number): ShardAvailability {
    const { clock, shards } = this.#context;
    const node = this.nodeOf(index);
    const pace = this.paceOf(index);
    const condition = shards.condition(node);
    const nowMs = clock.monotonicMs();
    // A node may hold several shards of a blob.
    const first = this.blob.nodes.indexOf(node);
    const isSlow = condition === 'up' && (this.#slow[first] ??= pace.isSlow(nowMs));
    return {
      local: shards.isLocal(node),
      condition: isSlow ? 'suspect' : condition,
      medianMs: pace.medianMs(nowMs),
    };
  }
}

// Tracks which shards of a blob one read can still use, and plans the read from what is known of their nodes.
// Only a failure excludes a shard. One that is late or slow is merely not preferred.

import { present } from '../../base/core/assert.ts';
import type { ByteRange } from '../../base/core/body.ts';
import { errorCodeOf, messageOf, PredastoreError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { SHARD_READ_STALL_MS } from '../../base/core/limits.ts';
import { supervise } from '../../base/platform/task.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import type { PeerLatency } from '../../storage/shards/client/peer-latency.ts';
import type { ShardOnDisks } from '../../base/core/shard-key.ts';
import { shardOf } from '../../storage/placement/blob-layout.ts';
import { shapeOf, type BlobShape } from '../../storage/placement/stripes.ts';
import type { BlobReadContext } from '../object-context.ts';
import { planRead, type ReadPlan, type ShardAvailability, type SourcePlan } from './read-plan.ts';
import { readAsTrial } from './trial-read.ts';

const NONE: ReadonlySet<number> = new Set();
/** A shard that will be complete within this time is not worth replacing. */
const NEARLY_DONE_MS = 500;

export class ShardChoice {
  readonly blob: BlobRecord;
  readonly shape: BlobShape;
  readonly #context: BlobReadContext;
  #excluded = NONE;
  /** Shards that another read is still waiting for. They are left out, but have not failed. */
  #late: readonly number[] = [];
  /** Shards that their node says it does not have. */
  #absent = NONE;
  /** Shards that failed in a hedge, perhaps only because it was one request too many. */
  #failedHedges = NONE;
  #lastFailure: unknown;
  /** Preferred as the cause of giving up, because the reader may have that node probed again. */
  #unreachable: unknown;

  constructor(context: BlobReadContext, blob: BlobRecord) {
    this.#context = context;
    this.blob = blob;
    this.shape = shapeOf(blob);
  }

  /** Undefined if too few shards are left. Starts the trials that are due of the nodes that it avoids. */
  plan(range: ByteRange): ReadPlan | undefined {
    const plan = this.#plan(range, this.#late);
    plan?.avoided?.forEach((source) => this.#startTrial(source));
    return plan;
  }

  #plan(range: ByteRange, late: readonly number[]): ReadPlan | undefined {
    const outlook = (index: number): ShardAvailability => this.#outlook(index);
    const usual = planRead(this.blob, range, this.#excluded, outlook);
    if (usual === undefined || late.length === 0) return usual;
    const other = planRead(this.blob, range, new Set([...this.#excluded, ...late]), outlook);
    return other && { ...other, degradedShards: usual.degradedShards };
  }

  /** A plan to run beside one that waits for the `late` shards. It uses no node that is down. */
  planWithout(range: ByteRange, late: readonly number[]): ReadPlan | undefined {
    const { shards } = this.#context;
    const down = this.blob.nodes.flatMap((node, index) => (shards.condition(node) === 'down' ? [index] : []));
    return this.#plan(range, [...this.#late, ...this.#failedHedges, ...down, ...late]);
  }

  /** Takes a hedge from the budgets of the nodes. A long wait needs none, because a disk may hang. */
  mayHedge(late: readonly number[], waitedMs: number): boolean {
    const nowMs = this.#context.clock.monotonicMs();
    return late.every((index) => this.paceOf(index).hedge(nowMs)) || waitedMs >= SHARD_READ_STALL_MS;
  }

  /** A plan for the `rest` of a read that replaces one shard of `current` by far faster ones, if any. */
  fasterPlan(rest: ByteRange, current: ReadPlan, slow: number): ReadPlan | undefined {
    const { rate } = this.#outlook(slow);
    if (rate === undefined || rate.transferMs((rest.end - rest.start) / this.shape.k) < NEARLY_DONE_MS)
      return undefined;
    const plan = this.planWithout(rest, [slow]);
    const added = plan?.sources.filter(({ index }) => current.sources.every((used) => used.index !== index));
    const isFaster = (source: SourcePlan): boolean => {
      const other = this.paceOf(source.index).rate;
      if (other.bytesPerMs === undefined) this.#startTrial(source);
      return rate.isSlowerThan(other, 1);
    };
    return added?.every(isFaster) === true ? plan : undefined;
  }

  #startTrial({ index, range }: SourcePlan): void {
    const [node, { clock, shards, logger }] = [this.nodeOf(index), this.#context];
    if (shards.condition(node) === 'up' && this.paceOf(index).takeTrial(clock.monotonicMs()))
      supervise(readAsTrial(this.#context, node, this.keyOf(index), range), logger, 'a trial read');
  }

  /** The choice for a second read beside this one, which leaves these shards out. */
  without(indexes: readonly number[]): ShardChoice {
    const other = new ShardChoice(this.#context, this.blob);
    other.#excluded = this.#excluded;
    other.#late = indexes;
    return other;
  }

  exclude(index: number, error: unknown): void {
    this.#excluded = new Set(this.#excluded).add(index);
    this.#lastFailure = error;
    if (errorCodeOf(error) === 'peer-unreachable') this.#unreachable = error;
    this.#report(index, error);
  }

  excludeFromHedges(index: number, error: unknown): void {
    this.#failedHedges = new Set(this.#failedHedges).add(index);
    this.#report(index, error);
  }

  #report(index: number, error: unknown): void {
    if (errorCodeOf(error) === 'shard-corrupt') this.#context.damage?.report(this.blob, index);
    this.#context.logger.warn(
      'failed to read a shard; trying other shards',
      {
        write: this.blob.write,
        index,
        node: this.nodeOf(index),
        reason: messageOf(error),
      },
      ['node', 'reason'],
    );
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
    const cause = code === 'overloaded' ? this.#lastFailure : (this.#unreachable ?? this.#lastFailure);
    throw new PredastoreError(code, 'fewer than K shards can be read', cause);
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
    const local = shards.isLocal(node);
    return {
      local,
      condition: condition === 'up' && pace.isSlow ? 'suspect' : condition,
      medianMs: pace.medianMs(clock.monotonicMs()),
      // The local rate falls when the CPU is busy, and a remote shard would cost even more of it.
      rate: local ? undefined : pace.rate,
    };
  }
}

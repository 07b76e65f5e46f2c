// Brings a blob that already has its wanted erasure code onto the wanted kind of disk. Only the shards on
// other disks are copied, and the blob keeps its write id. No record names the result yet.
//
// Invariants:
//   1. A record gets a kind only after every shard has been seen on a working disk of that kind.
//   2. Every step leaves the old record true, so an interrupted attempt needs no cleanup. A node deletes a
//      shard only after it has verified its own copy, and the orphan collector deletes what left a node.
//   3. The result tolerates as many failures as the source, and is spread as well as its pool allows.
//   4. All records of the blob ask for the same layout, because they go on sharing the shards.

import { errorCodeOf, messageOf, PredastoreError, type ErrorCode } from '../../base/core/errors.ts';
import { runInSlices, type Steps } from '../../base/platform/steps.ts';
import type { TakeBytes } from '../../base/scheduler/work.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { BlobContext } from '../../objects/object-context.ts';
import { hasBytes } from '../../storage/placement/stripes.ts';
import { copyShard } from '../../objects/repair/rebuild-shard.ts';
import {
  differsOnlyInKind,
  isOnTarget,
  shardOf,
  type BlobLayout,
} from '../../storage/placement/blob-layout.ts';
import { relabelled } from '../../storage/placement/shard-moves.ts';

/** These failures may last, whereas a rewrite needs only K shards and other disks. */
const NEEDS_REWRITE: readonly ErrorCode[] = [
  'peer-protocol',
  'peer-unreachable',
  'shard-corrupt',
  'shard-exists',
  'store-failed',
];

interface RelabelParts {
  readonly objects: BlobContext;
  readonly metadata: Pick<MetadataPlane, 'blobs' | 'members'>;
  /** The layout that a record of this class asks for. Undefined: the blob stays as it is. */
  readonly layoutOf: (storageClass: string | undefined, source: BlobRecord) => BlobLayout | undefined;
  readonly obstacleToRewrite?: (layout: BlobLayout) => string | undefined;
  readonly signal: AbortSignal;
}

/** One instance serves one batch, because it remembers the classes of records. */
export class Relabeller {
  readonly #parts: RelabelParts;
  /** By subject, so that a shared record of 10,000 parts is not decoded for each of them. */
  readonly #classes = new Map<string, string | undefined>();

  constructor(parts: RelabelParts) {
    this.#parts = parts;
  }

  /** Undefined if the blob has to be rewritten instead. The caller must watch the write for orphan marks. */
  async place(source: BlobRecord, layout: BlobLayout, pace: TakeBytes): Promise<BlobRecord | undefined> {
    if (!differsOnlyInKind(source, layout)) return undefined;
    const blob = await this.#relabel(source, layout, pace);
    const obstacle = blob === undefined ? this.#parts.obstacleToRewrite?.(layout) : undefined;
    if (obstacle === undefined) return blob;
    throw new PredastoreError('shards-unavailable', `it has to be rewritten. ${obstacle}`);
  }

  async #relabel(source: BlobRecord, layout: BlobLayout, pace: TakeBytes): Promise<BlobRecord | undefined> {
    const { ring, logger } = this.#parts.objects;
    const blob = relabelled(source, layout, ring);
    if (blob === undefined || !(await runInSlices(this.#isWantedByAll(source, blob)))) return undefined;
    try {
      return (await this.#moveShards(source, blob, pace)) ? blob : undefined;
    } catch (error) {
      if (!NEEDS_REWRITE.includes(errorCodeOf(error))) throw error;
      const fields = { write: source.write, reason: messageOf(error) };
      logger.info('a shard cannot be moved, so its blob is rewritten', fields);
      return undefined;
    }
  }

  *#isWantedByAll(source: BlobRecord, blob: BlobRecord): Steps<boolean> {
    const { metadata, layoutOf } = this.#parts;
    const ledger = metadata.blobs;
    if (ledger.holderCount(source.write) === 1) return true;
    for (const subject of ledger.holders(source.write)) {
      if (!this.#classes.has(subject)) this.#classes.set(subject, ledger.recordAt(subject)?.storageClass);
      const wanted = layoutOf(this.#classes.get(subject), source);
      if (wanted === undefined || !isOnTarget(blob, wanted)) return false;
      yield;
    }
    return true;
  }

  async #moveShards(source: BlobRecord, blob: BlobRecord, pace: TakeBytes): Promise<boolean> {
    const { objects, signal } = this.#parts;
    const shards = blob.nodes.flatMap((target, index) => {
      const from = source.nodes[index] ?? target;
      return hasBytes(blob, index) ? { target, index, from, key: shardOf(blob, index) } : [];
    });
    const stays = await Promise.all(
      shards.map(async ({ from, target, key }) => from === target && objects.shards.keep(from, key)),
    );
    // A rewrite then copies no more, and its shards tell a metadata rebuild the current class.
    if (shards.length > 0 && !stays.includes(true)) return false;
    for (const shard of shards.filter((_, at) => stays[at] !== true)) {
      const { from, target, key } = shard;
      // The orphan collector may be about to delete a leftover, and would delete the new copy with it.
      if (from !== target && (await objects.shards.stat(target, [key]))[0] === true) return false;
      const copied = await copyShard(objects, { ...shard, blob, pace, signal });
      if (copied === undefined || !(await objects.shards.keep(target, key))) return false;
    }
    return true;
  }
}

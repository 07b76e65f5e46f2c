// Copies live shards of one segment into another and passes the copies to the committer.
//
// Invariants:
//   M1. Every shard is decrypted and re-encrypted under the key of its new segment, which also converts
//       format 1 to format 2. A shard that fails authentication stays in place and keeps its segment from
//       being removed.
//   M2. The index names exactly one location of a shard at any time. It switches to the copy only if the old
//       row is unchanged (compare-and-set). Until then, or permanently if the comparison fails, the copy is
//       dead space.

import { assert } from '../../../base/core/assert.ts';
import { PredastoreError, isPredastoreError, messageOf, undefinedOn } from '../../../base/core/errors.ts';
import { shardKeyText } from '../../../base/core/shard-key.ts';
import type { Files } from '../../../base/platform/files.ts';
import type { Logger } from '../../../base/platform/log.ts';
import { onDisk } from '../disk-errors.ts';
import type { KeyRing } from '../format/data-key.ts';
import { FILE_HEADER_BYTES, INLINE_BYTES_MAX, storedBytes } from '../format/extent.ts';
import type { NonceSource } from '../format/nonces.ts';
import type { SidecarRow } from '../format/sidecar-row.ts';
import { scanSidecar } from '../format/sidecar.ts';
import type { IndexEntry, ShardIndex } from '../index/shard-index.ts';
import type { ShardAccess } from '../read/shard-access.ts';
import type { Committer } from '../write/committer.ts';
import type { PublishOutcome } from '../write/publisher.ts';
import type { SegmentSet } from '../write/segment-set.ts';
import type { Segment } from '../write/segment.ts';
import { SegmentShardWriter, claimBytesOf, diskFull } from '../write/shard-writer.ts';
import type { SpaceAccount, SpaceClaim, SpaceUse } from '../../../base/platform/space-account.ts';
import { sumOf } from '../../../base/core/amounts.ts';
import type { ByteRange } from '../../../base/core/body.ts';

export interface ShardMoverParts {
  readonly files: Files;
  readonly index: ShardIndex;
  readonly segments: SegmentSet;
  readonly keys: KeyRing;
  readonly access: ShardAccess;
  readonly nonces: NonceSource;
  readonly committer: Committer;
  readonly space: SpaceAccount;
  readonly logger: Logger;
}

/** Shards and bytes moved; `stuck` shards could not be read or authenticated, and stay. */
export interface MoveCount {
  readonly shards: number;
  readonly bytes: number;
  readonly stuck: number;
}

/** Called with the counts of every step. It may wait, and it throws to end the move. */
export type MoveStepCallback = (step: MoveCount) => Promise<void>;

interface MovePlan {
  /** The limit of the room that the copies may take. */
  readonly use: SpaceUse;
  readonly afterStep: MoveStepCallback;
  /** The parts of the sidecar whose shards are moved. Default: all of it. */
  readonly rows?: readonly ByteRange[];
}

const ALL_ROWS = [{ start: FILE_HEADER_BYTES, end: Infinity }];

interface Live {
  readonly entry: IndexEntry;
  readonly row: SidecarRow;
}

interface Copy extends Live {
  readonly target: Segment;
  readonly writer: SegmentShardWriter<PublishOutcome>;
}

/** The size of a step. Its shards are committed together, and then compaction pauses. */
const STEP_BYTES = 4 * 1024 * 1024;
const STEP_SHARDS = 256;
/**
 * Inline shards count this many times towards STEP_BYTES: they are written inside a commit batch, and other
 * commits wait for it.
 */
const INLINE_WEIGHT = 8;

export class ShardMover {
  readonly #parts: ShardMoverParts;

  constructor(parts: ShardMoverParts) {
    this.#parts = parts;
  }

  /** Moves live shards out of a retired segment. Resolves with the number of stuck ones. */
  async move(source: Segment, { use, afterStep, rows = ALL_ROWS }: MovePlan): Promise<number> {
    let stuck = 0;
    const take = async (step: readonly Live[]): Promise<void> => {
      const count = await this.#step(source, step, use);
      stuck += count.stuck;
      await afterStep(count);
    };
    assert(source.retired && source.writers === 0, 'a segment that is copied gets no new shards');
    source.readers += 1;
    try {
      const step: Live[] = [];
      let stepBytes = 0;
      for await (const live of this.#liveIn(source, rows)) {
        step.push(live);
        const { lengthBytes } = live.entry.extent;
        stepBytes += lengthBytes <= INLINE_BYTES_MAX ? lengthBytes * INLINE_WEIGHT : lengthBytes;
        if (stepBytes < STEP_BYTES && step.length < STEP_SHARDS) continue;
        stepBytes = 0;
        await take(step.splice(0));
      }
      if (step.length > 0) await take(step);
      return stuck;
    } finally {
      this.#parts.segments.releaseReader(source);
    }
  }

  async *#liveIn(source: Segment, rows: readonly ByteRange[]): AsyncGenerator<Live> {
    const { files, keys } = this.#parts;
    const sidecar = await onDisk('opening a sidecar', files.open(source.sidecarPath, 'read'));
    try {
      for (const { start, end } of rows) {
        for await (const item of scanSidecar(sidecar, keys, source.number, { from: start, to: end })) {
          if (item.kind === 'damage') continue;
          const entry = this.#liveAt(source, item.offset, item.row);
          if (entry !== undefined) yield { entry, row: item.row };
        }
      }
    } finally {
      await sidecar.close();
    }
  }

  /** The index entry that refers to this sidecar row; `undefined` if there is none or it is corrupt. */
  #liveAt(source: Segment, rowOffset: number, row: SidecarRow): IndexEntry | undefined {
    const entry = undefinedOn('shard-corrupt', () => this.#parts.index.get(row.identity.key));
    const isHere = entry?.extent.segment === source.number && entry.rowOffset === rowOffset;
    return isHere ? entry : undefined;
  }

  async #step(source: Segment, live: readonly Live[], use: SpaceUse): Promise<MoveCount> {
    const copies: Copy[] = [];
    let stuck = 0;
    const wantedBytes = sumOf(live, ({ entry }) => claimBytesOf(entry.extent.lengthBytes));
    const claim = await this.#parts.space.reserve(wantedBytes, use);
    if (claim === undefined) throw diskFull();
    try {
      for (const one of live) {
        const copy = await this.#copy(source, one, claim);
        if (copy === undefined) stuck += 1;
        else copies.push(copy);
      }
      const targets = new Set(copies.map(({ target }) => target));
      for (const target of targets) await this.#parts.committer.syncAhead(target);
      const ends = await Promise.allSettled(copies.map(({ writer, row }) => writer.commit(row.record)));
      const failed = ends.find((end) => end.status === 'rejected');
      if (failed !== undefined) throw failed.reason;
      const bytes = copies.reduce((sum, { entry }) => sum + storedBytes(entry.extent, entry.rowBytes), 0);
      return { shards: ends.filter(isMoved).length, bytes, stuck };
    } finally {
      for (const { writer } of copies) await writer.abort();
      claim.release();
    }
  }

  /** Resolves with `undefined` if the source shard is corrupt or unreadable. */
  async #copy(source: Segment, { entry, row }: Live, claim: SpaceClaim): Promise<Copy | undefined> {
    const { segments, committer, nonces, logger } = this.#parts;
    const { extent } = entry;
    const reservation = await segments.reserve(extent.lengthBytes, 'moved');
    const writer = new SegmentShardWriter({
      identity: row.identity,
      // A copy keeps its number, so that it never outranks a repair that replaced the shard meanwhile.
      shardNumber: extent.shardNumber,
      lengthBytes: extent.lengthBytes,
      reservation,
      claim,
      nonces,
      hasRoom: true,
      commit: (shard) => committer.commit({ expects: { kind: 'extent', extent }, isSynced: true, ...shard }),
      release: (unused) => {
        if (unused) segments.giveBack(reservation);
        segments.releaseWriter(reservation);
      },
    });
    try {
      for await (const portion of this.#read(entry)) await writer.write(portion);
      await writer.drain();
      return { entry, row, target: reservation.segment, writer };
    } catch (error) {
      await writer.abort();
      if (!isPredastoreError(error) || error.code !== 'shard-corrupt') throw error;
      const shard = shardKeyText(entry.key);
      logger.error('compaction cannot move a damaged shard; it stays in place until it is repaired', {
        shard,
        segment: source.number,
        reason: messageOf(error),
      });
      return undefined;
    }
  }

  async *#read(entry: IndexEntry): AsyncGenerator<Uint8Array> {
    try {
      yield* this.#parts.access.openInBackground(entry).bytes();
    } catch (error) {
      if (!isPredastoreError(error) || error.code !== 'store-failed') throw error;
      // Only this shard is affected: the next one may be on intact sectors.
      throw new PredastoreError('shard-corrupt', 'the segment cannot be read', error);
    }
  }
}

function isMoved(end: PromiseSettledResult<PublishOutcome>): boolean {
  return end.status === 'fulfilled' && end.value === 'committed';
}

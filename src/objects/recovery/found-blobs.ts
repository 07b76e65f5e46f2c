// Checks the blobs of an old record against the shards that a recovery scan found: whether they are still
// readable, and which nodes hold their shards now.
//
// If the bytes of a blob were re-encoded, every check uses the most complete copy of them. A record from
// before the re-encoding therefore finds the new shards, and the partial result of an interrupted re-encoding
// is not preferred to the original.

import { originOf } from '../../contracts/blob-origin.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { SHARDS_MAX } from '../../base/core/limits.ts';
import type { EmbeddedRecordTable } from './embedded-record-table.ts';
import { hasBytes } from '../../storage/placement/stripes.ts';

interface WithBlobs {
  readonly blobs: readonly BlobRecord[];
}

export type ScannedNodes = Pick<ReadonlySet<NodeId>, 'has'>;

export class FoundBlobs {
  readonly #seals: EmbeddedRecordTable;
  readonly #asked: ScannedNodes;

  /** `asked` holds the nodes whose shards were scanned into `seals`. */
  constructor(seals: EmbeddedRecordTable, asked: ScannedNodes) {
    this.#seals = seals;
    this.#asked = asked;
  }

  /** Whether every blob may be readable. A node that was not scanned is assumed to have its shards. */
  isReadable({ blobs }: WithBlobs): boolean {
    return blobs.every((blob) => this.#hasEnough(this.#bestCopy(blob)));
  }

  /**
   * Whether every blob is readable from the nodes that the record names, or lacks only shards that belong
   * on `unscanned` nodes.
   */
  isInPlace({ blobs }: WithBlobs, unscanned: readonly NodeId[]): boolean {
    return blobs.every((blob) => {
      const holders = this.#seals.holders(blob.write);
      const absent = countedShards(blob).filter(({ node, index }) => !holders.get(index)?.includes(node));
      if (blob.nodes.length - absent.length >= blob.k) return true;
      return absent.every(({ node, index }) => unscanned.includes(node) || blob.missing?.includes(index));
    });
  }

  /** Like `isReadable`. `gone` means that the scanned nodes have no shard of the record. */
  standing({ blobs }: WithBlobs): 'whole' | 'short' | 'gone' {
    if (this.isReadable({ blobs })) return 'whole';
    return blobs.every((blob) => this.#copies(blob).every((copy) => this.#present(copy).length === 0))
      ? 'gone'
      : 'short';
  }

  /** Whether a shard is absent that a scanned node should have. */
  lacksShard({ blobs }: WithBlobs): boolean {
    const copies = blobs.map((blob) => this.#bestCopy(blob));
    return copies.some((copy) => this.#present(copy).length < countedShards(copy).length);
  }

  isOnNode({ blobs }: WithBlobs, node: NodeId): boolean {
    const copies = blobs.flatMap((blob) => this.#copies(blob));
    return copies.some(({ write }) => [...this.#seals.holders(write).values()].flat().includes(node));
  }

  /** The blobs and their re-encoded copies, with every shard where it was found. */
  allCopies({ blobs }: WithBlobs): readonly BlobRecord[] {
    return blobs.flatMap((blob) => this.#copies(blob)).map((copy) => this.#relocate(copy));
  }

  /** The record with every shard where it was found. */
  relocated<T extends WithBlobs>(record: T): T {
    return { ...record, blobs: record.blobs.map((blob) => this.#relocate(this.#bestCopy(blob))) };
  }

  #copies(blob: BlobRecord): readonly BlobRecord[] {
    return [blob, ...this.#seals.reencodingsOf(originOf(blob)).filter(({ write }) => write !== blob.write)];
  }

  /**
   * Of equally good copies, the given one is kept. A copy of the object in a weaker storage class has the
   * same origin, so a blob that lacks shards is not exchanged for one that tolerates fewer further losses,
   * and one that is gone is exchanged for the strongest.
   */
  #bestCopy(blob: BlobRecord): BlobRecord {
    const spare = (one: BlobRecord): number => one.m - countedShards(one).length + this.#present(one).length;
    const isSeen = (one: BlobRecord): boolean => this.#seals.holders(one.write).size > 0;
    const strongestFirst = this.#copies(blob).toSorted((a, b) => spare(b) - spare(a));
    return strongestFirst.reduce((best, copy) => {
      const isWeaker = isSeen(best) && spare(copy) < spare(best);
      return this.#flaws(copy) < this.#flaws(best) && !isWeaker ? copy : best;
    }, blob);
  }

  /** Being unreadable is worst, then having no shard that was seen, then each missing shard. */
  #flaws(blob: BlobRecord): number {
    const missing = countedShards(blob).length - this.#present(blob).length;
    const isUnseen = this.#seals.holders(blob.write).size === 0;
    return (2 * Number(!this.#hasEnough(blob)) + Number(isUnseen)) * (SHARDS_MAX + 1) + missing;
  }

  #hasEnough(blob: BlobRecord): boolean {
    const counted = countedShards(blob);
    // Empty shards are not stored, but count as available.
    return this.#present(blob).length >= blob.k - (blob.nodes.length - counted.length);
  }

  #present(blob: BlobRecord): readonly PlacedShard[] {
    const holders = this.#seals.holders(blob.write);
    return countedShards(blob).filter(({ node, index }) => holders.has(index) || !this.#asked.has(node));
  }

  #relocate(blob: BlobRecord): BlobRecord {
    const holders = this.#seals.holders(blob.write);
    const nodes = blob.nodes.map((node, index) => {
      const found = holders.get(index) ?? [];
      return found.includes(node) ? node : (found[0] ?? node);
    });
    const { missing = [], ...rest } = blob;
    const still = missing.filter((index) => !holders.has(index));
    return { ...rest, nodes, ...(still.length > 0 && { missing: still }) };
  }
}

interface PlacedShard {
  readonly node: NodeId;
  readonly index: number;
}

/** The shards that are not empty. */
function countedShards(blob: BlobRecord): readonly PlacedShard[] {
  return blob.nodes.map((node, index) => ({ node, index })).filter(({ index }) => hasBytes(blob, index));
}

// The layout of a blob: its erasure code, and the disks that may hold its shards. The functions are pure.

import type { DiskChoice } from '../../base/core/disk-kind.ts';
import type { ShardOnDisks } from '../../base/core/shard-key.ts';
import type { ClassSettings } from '../../contracts/storage-classes.ts';
import type { BlobRecord } from '../../contracts/records.ts';

/** K data shards and M parity shards. The record of a blob is a layout too. */
export type BlobLayout = Pick<BlobRecord, 'k' | 'm' | 'fullCopy' | 'diskKind'>;

/** Drops every other field, so that the result can be stored or compared. */
export function layoutOf({ k, m, fullCopy, diskKind }: BlobLayout): BlobLayout {
  return { k, m, ...(fullCopy && { fullCopy }), ...(diskKind && { diskKind }) };
}

/** Equal layouts have equal keys. */
export function layoutKey({ k, m, fullCopy, diskKind }: BlobLayout): string {
  return `${k}+${m} ${fullCopy} ${diskKind}`;
}

export function isSameLayout(one: BlobLayout, other: BlobLayout): boolean {
  return isSameCode(one, other) && one.fullCopy === other.fullCopy && usesSameDisks(one, other);
}

/** Whether a stored blob needs no move to `wanted`. Full copies need only its parity and its disks. */
export function isOnTarget(stored: BlobLayout, wanted: BlobLayout): boolean {
  const k = stored.fullCopy === true ? 1 : wanted.k;
  return stored.k === k && stored.m === wanted.m && usesSameDisks(stored, wanted);
}

/** Whether a stored blob lacks only data shards, as after a write while nodes were away. */
export function isNarrowed(stored: BlobLayout, wanted: BlobLayout): boolean {
  return (
    stored.fullCopy !== true && stored.k < wanted.k && stored.m === wanted.m && usesSameDisks(stored, wanted)
  );
}

/** Whether a write that asks for `wanted` may result in this blob. */
export function isWrittenAs(stored: BlobLayout, wanted: BlobLayout): boolean {
  return isOnTarget(stored, wanted) || isNarrowed(stored, wanted);
}

/** Whether shards may stay where they are. Between two kinds of disk, all of them have to move. */
export function differsOnlyInKind(stored: BlobLayout, wanted: BlobLayout): boolean {
  const isSameForm = isSameCode(stored, wanted) && stored.fullCopy === wanted.fullCopy;
  return isSameForm && usesAllDisks(stored) !== usesAllDisks(wanted);
}

/**
 * The layout with the same parity and disks, as full copies or not (decision 0034). With K = 1 every parity
 * shard equals the data shard, so a full copy is an ordinary blob to repair, scrubbing and earlier releases.
 */
export function withFullCopies(layout: BlobLayout, isFullCopy: boolean | undefined): BlobLayout {
  return layoutOf(isFullCopy === true ? { ...layout, k: 1, fullCopy: true } : layout);
}

export function usesAllDisks({ diskKind }: DiskChoice): boolean {
  return diskKind === undefined;
}

export function usesSameDisks(one: DiskChoice, other: DiskChoice): boolean {
  return one.diskKind === other.diskKind;
}

export function shardOf({ write, diskKind }: BlobRecord, index: number): ShardOnDisks {
  return { writeId: write, index, diskKind };
}

/** Follows the word "disk" or "disks" in a message. Empty for disks of every kind. */
export function kindPhrase({ diskKind }: DiskChoice): string {
  return diskKind === undefined ? '' : ` of the kind ${diskKind}`;
}

export function codeOf({ dataShards, parityShards }: ClassSettings['erasure']): BlobLayout {
  return { k: dataShards, m: parityShards };
}

export function isSameCode(one: BlobLayout, other: BlobLayout): boolean {
  return one.k === other.k && one.m === other.m;
}

export function codeName({ k, m }: BlobLayout): string {
  return `${k}+${m}`;
}

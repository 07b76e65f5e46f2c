// Decides what the kinds of the disks mean for one node. The kind in the list of disks counts. A detected
// kind is copied there once, so that it does not change under the shards with another kernel or controller.
//
// Invariant: the index of a disk does not record which shards belong to a storage class. While a class names
// its kind, the checks of a whole disk therefore treat all of them as if they did.

import { sumOf } from '../../base/core/amounts.ts';
import { DISK_KINDS, type DiskKind } from '../../base/core/disk-kind.ts';
import type { DisksByKind } from '../../contracts/records.ts';
import type { DiskEntry } from './disk-records.ts';

interface Listed {
  readonly entry: DiskEntry;
}

/** Without a kind, all disks. */
export function ofKind<T extends Listed>(disks: readonly T[], kind: DiskKind | undefined): readonly T[] {
  return kind === undefined ? disks : disks.filter(({ entry }) => entry.kind === kind);
}

/** The kind of disk on which the class shards of this one must stay; undefined if no class names it. */
export function requiredKind(
  { kind }: Pick<DiskEntry, 'kind'>,
  classKinds: readonly DiskKind[],
): DiskKind | undefined {
  return classKinds.find((named) => named === kind);
}

/**
 * A failed disk counts while another of its kind works, because that one takes its shards. Otherwise the kind
 * is left out, so that other nodes take them. Undefined if no kind is left.
 */
export function disksByKind(
  disks: readonly (Listed & { readonly takesShards: boolean })[],
): DisksByKind | undefined {
  const kinds = DISK_KINDS.flatMap((kind) => {
    const own = ofKind(disks, kind);
    const capacityBytes = sumOf(own, ({ entry }) => entry.capacityBytes);
    return own.some(({ takesShards }) => takesShards)
      ? [[kind, { disks: own.length, capacityBytes }] as const]
      : [];
  });
  return kinds.length === 0 ? undefined : Object.fromEntries(kinds);
}

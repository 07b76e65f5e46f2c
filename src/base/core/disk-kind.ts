// The kinds of disk that a storage class can name.

/** The fastest first. The shard protocol and packed records store the position, so new kinds go last. */
export const DISK_KINDS = ['ssd', 'hdd'] as const;

export type DiskKind = (typeof DISK_KINDS)[number];

/** The disks that a shard may use. The layout of a blob and a request for a shard are such values. */
export interface DiskChoice {
  /** Absent: disks of every kind. */
  readonly diskKind?: DiskKind | undefined;
}

/** Hard disks are slow, so their work must not hold up, or count against, the SSDs of the same node. */
export function isForHardDisks(disks: DiskChoice | undefined): boolean {
  return disks?.diskKind === 'hdd';
}

// The kinds of disk that a storage class can name.

/** The fastest first. The shard protocol and packed records store the position, so new kinds go last. */
export const DISK_KINDS = ['ssd', 'hdd'] as const;

export type DiskKind = (typeof DISK_KINDS)[number];

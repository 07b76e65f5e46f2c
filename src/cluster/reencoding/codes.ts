// Names and compares erasure codes.

import type { Config } from '../../contracts/config/config.ts';
import type { DiskKind } from '../../base/core/disk-kind.ts';

/** K data shards and M parity shards. */
export interface Code {
  readonly k: number;
  readonly m: number;
  /** K is 1 because the blob is stored as full copies. */
  readonly fullCopy?: true;
  /** Absent: disks of every kind. */
  readonly diskKind?: DiskKind;
}

export function codeOf({ dataShards, parityShards }: Config['erasure']): Code {
  return { k: dataShards, m: parityShards };
}

export function isSameCode(one: Code, other: Code): boolean {
  return one.k === other.k && one.m === other.m;
}

/** The code that a blob should have where others have `code`. Full copies keep a K of 1. */
export function targetOf(code: Code, isFullCopy: boolean | undefined): Code {
  const { k, m, diskKind } = code;
  const kind = diskKind && { diskKind };
  return isFullCopy === true ? { k: 1, m, fullCopy: true, ...kind } : { k, m, ...kind };
}

export function isOnTarget(stored: Code, code: Code): boolean {
  const k = stored.fullCopy === true ? 1 : code.k;
  return stored.k === k && stored.m === code.m && stored.diskKind === code.diskKind;
}

export function codeName({ k, m }: Code): string {
  return `${k}+${m}`;
}

// Names and compares erasure codes.

import type { Config } from '../../contracts/config/config.ts';

/** K data shards and M parity shards. */
export interface Code {
  readonly k: number;
  readonly m: number;
  /** K is 1 because the blob is stored as full copies. */
  readonly fullCopy?: true;
}

export function codeOf({ dataShards, parityShards }: Config['erasure']): Code {
  return { k: dataShards, m: parityShards };
}

export function isSameCode(one: Code, other: Code): boolean {
  return one.k === other.k && one.m === other.m;
}

/** The code that a blob should have in a cluster with `code`. Full copies take only its parity. */
export function targetOf(code: Code, isFullCopy: boolean | undefined): Code {
  return isFullCopy === true ? { k: 1, m: code.m, fullCopy: true } : code;
}

export function isOnTarget(stored: Code, code: Code): boolean {
  return isSameCode(stored, targetOf(code, stored.fullCopy));
}

export function codeName({ k, m }: Code): string {
  return `${k}+${m}`;
}

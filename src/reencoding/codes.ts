// Names and compares erasure codes.

import type { Config } from '../config/config.ts';

/** K data shards and M parity shards. */
export interface Code {
  readonly k: number;
  readonly m: number;
}

export function codeOf({ dataShards, parityShards }: Config['erasure']): Code {
  return { k: dataShards, m: parityShards };
}

export function isSameCode(one: Code, other: Code): boolean {
  return one.k === other.k && one.m === other.m;
}

export function codeName({ k, m }: Code): string {
  return `${k}+${m}`;
}

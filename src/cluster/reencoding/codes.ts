// Names and compares erasure codes.

import type { Config } from '../../contracts/config/config.ts';
import type { Code } from '../../objects/commit/blob-exchange.ts';

export { isOnTarget, type Code } from '../../objects/commit/blob-exchange.ts';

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

export function codeName({ k, m }: Code): string {
  return `${k}+${m}`;
}

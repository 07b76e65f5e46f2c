// Parses the plain numbers of the command line: counts, weights, ports, node ids and erasure codes.
//
// Like every parser in this folder, each takes the name of the option or argument for its usage errors.

import { NODE_ID_MAX, nodeId, type NodeId } from '../../../base/core/ids.ts';
import { SHARDS_MAX } from '../../../base/core/limits.ts';
import { PORT } from '../../../contracts/config/address.ts';
import { misuse } from '../command.ts';

/** Both ends are allowed. */
export interface Range {
  readonly min: number;
  readonly max?: number;
}

export function isWithin(value: number, { min, max = Number.MAX_SAFE_INTEGER }: Range): boolean {
  return value >= min && value <= max;
}

export function wholeNumberIn(name: string, text: string, range: Range): number {
  if (/^\d+$/.test(text) && isWithin(Number(text), range)) return Number(text);
  throw misuse(`${name} must be a number ${rangeText(range)}, in digits only, not "${text}".`);
}

export function decimalIn(name: string, text: string, range: Range): number {
  if (/^\d*\.?\d+$/.test(text) && isWithin(Number(text), range)) return Number(text);
  throw misuse(`${name} must be a number ${rangeText(range)}, such as 2 or 1.5, not "${text}".`);
}

/** A number of objects or requests. K, M, G, T and P multiply it by powers of 1000. */
export function largeCountIn(name: string, text: string, range: Range): number {
  const [, digits, prefix = ''] = /^(\d+)([KMGTP]?)$/.exec(text.toUpperCase()) ?? [];
  const count = Number(digits) * 1000 ** powerOf(prefix);
  if (isWithin(count, range)) return count;
  throw misuse(`${name} must be a whole number ${rangeText(range)}, such as 5000, not "${text}".`);
}

/** 1 for K, 2 for M and so on, and 0 without a prefix. */
export function powerOf(prefix: string): number {
  return ['', 'K', 'M', 'G', 'T', 'P'].indexOf(prefix.toUpperCase());
}

export function portIn(name: string, text: string | undefined): number | undefined {
  return text === undefined ? undefined : wholeNumberIn(name, text, PORT);
}

export function nodeIdIn(name: string, text: string): NodeId {
  if (/^\d+$/.test(text) && isWithin(Number(text), { min: 1, max: NODE_ID_MAX })) return nodeId(Number(text));
  throw misuse(
    `${name} must be a number from 1 to ${NODE_ID_MAX}, not "${text}". "predastore node list" shows the node IDs.`,
  );
}

/** K data shards and M parity shards. */
export function erasureCodeIn(name: string, text: string, parityMin = 0): { k: number; m: number } {
  const [k = NaN, m = NaN] = /^(\d+) ?\+ ?(\d+)$/.exec(text)?.slice(1).map(Number) ?? [];
  if (k >= 1 && m >= parityMin && k + m <= SHARDS_MAX) return { k, m };
  const parity = parityMin === 0 ? '' : ` and an M of ${parityMin} or more`;
  throw misuse(
    `"${text}" is not an erasure code. ${name} must be K+M with at most ${SHARDS_MAX} shards${parity}, such as 4+2.`,
  );
}

function rangeText({ min, max }: Range): string {
  return max === undefined ? `of ${min} or more` : `from ${min} to ${max}`;
}

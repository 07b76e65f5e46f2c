// Parses the sizes and data rates of the command line.
//
// G and GiB are powers of 1024, and GB is a power of 1000. Replies show sizes in powers of 1024, so the
// parser says on standard error what it has made of a value that the reply would not confirm at a glance.

import { bytesText } from '../../../base/core/amounts.ts';
import { MIB } from '../../../base/core/limits.ts';
import { misuse } from '../command.ts';
import { printMessage } from '../terminal.ts';
import { isWithin, powerOf, type Range } from './numbers.ts';

const SIZE = /^(\d*\.?\d+) ?(?:([KMGTP])(i|iB|B)?|(B|bytes?))?$/i;
const BITS = /[KMGTP]i?b$|(bits?|bps)$/;
const PER_SECOND = /\/s$/;
const UNITS = ['B', 'K', 'M', 'G', 'T', 'P'];

export function sizeIn(name: string, text: string): number {
  const bytes = Math.floor(bytesIn(name, text, text, 1));
  if (!Number.isSafeInteger(bytes)) throw misuse(`${name} must be less than 8 PiB, not "${text}".`);
  if (/^\d+$/.test(text) && bytes > 0 && bytes < MIB)
    printMessage(
      `predastore: warning: ${name} ${text} has no unit, so it means bytes. For more, write ${text}M or ${text}G.`,
    );
  return bytes;
}

/** A number without a unit means bytes per second. */
export function bytesPerSecondIn(name: string, text: string, min: number): number {
  const bytes = Math.floor(bytesIn(name, text, text.replace(PER_SECOND, ''), 1));
  if (isWithin(bytes, { min })) return bytes;
  throw misuse(
    `${name} must be at least ${bytesText(min)} and less than 8 PiB per second, but "${text}" is ${bytesText(bytes)}. Write it like 50M or 1G.`,
  );
}

/** A number without a unit means MiB per second. */
export function mibPerSecondIn(name: string, text: string, range: Required<Range>): number {
  const mib = bytesIn(name, text, text.replace(PER_SECOND, ''), MIB) / MIB;
  if (isWithin(mib, range)) return mib;
  throw misuse(`${name} must be from ${range.min} to ${range.max} MiB per second, not "${text}".`);
}

/** The exact size as the value of an option: `10M`. */
export function sizeText(bytes: number): string {
  const power = bytes === 0 ? 0 : UNITS.findLastIndex((_unit, at) => bytes % 1024 ** at === 0);
  return `${bytes / 1024 ** power}${UNITS[power] ?? ''}`;
}

/** `size` is the part of `text` that holds the size, and `bareUnit` the bytes that 1 without a unit means. */
function bytesIn(name: string, text: string, size: string, bareUnit: number): number {
  if (BITS.test(size))
    throw misuse(`${name} counts bytes, but "${text}" may mean bits. Write it like 500MiB or 500MB.`);
  const [, digits, prefix, suffix = '', bytesWord] = SIZE.exec(size) ?? [];
  const isDecimal = suffix.toUpperCase() === 'B';
  const plainUnit = bytesWord === undefined ? bareUnit : 1;
  const unit = prefix === undefined ? plainUnit : (isDecimal ? 1000 : 1024) ** powerOf(prefix);
  if (digits === undefined || (unit === 1 && digits.includes('.')))
    throw misuse(`${name} takes a size such as 500M, 10GiB or 1.5TB, not "${text}".`);
  if (!isDecimal) return Number(digits) * unit;
  // The product of a decimal fraction may be slightly off: 4.1 * 1e9 is below 4100000000.
  const bytes = Math.round(Number(digits) * unit);
  const letter = (prefix ?? '').toUpperCase();
  printMessage(
    `predastore: ${name} ${text} means ${bytesText(bytes)}, because ${letter}B is a power of 1000. ${letter} and ${letter}iB are powers of 1024.`,
  );
  return bytes;
}

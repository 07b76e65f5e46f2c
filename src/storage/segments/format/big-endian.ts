// Reads and writes the 64-bit fields of the disk formats as JavaScript numbers, which avoids allocating a
// BigInt for each field.

import { PredastoreError } from '../../../base/core/errors.ts';

const WORD = 2 ** 32;

export function writeUint64(bytes: Buffer, value: number, offset: number): void {
  bytes.writeUInt32BE(Math.floor(value / WORD), offset);
  bytes.writeUInt32BE(value % WORD, offset + 4);
}

/** Rejects values of 2^53 or more, which no counter or offset of a store reaches. */
export function readUint64(bytes: Buffer, offset: number): number {
  const value = bytes.readUInt32BE(offset) * WORD + bytes.readUInt32BE(offset + 4);
  if (!Number.isSafeInteger(value))
    throw new PredastoreError('store-damaged', 'a 64-bit number on disk is out of range');
  return value;
}

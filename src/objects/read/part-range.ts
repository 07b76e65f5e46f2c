// Which bytes of an object a part number means. An object that was not uploaded in parts is its own part 1.
//
// Readers number the parts from 1 to their count, whatever numbers the upload gave them: a client learns only
// the count, and asks for each number up to it.

import type { ObjectRecord } from '../../contracts/records.ts';
import type { ByteRange } from '../../core/body.ts';

/** `undefined` when the object has no such part; an empty range when that part is empty. */
export function rangeOfPart(record: ObjectRecord, number: number): ByteRange | undefined {
  if (record.parts === undefined) return number === 1 ? { start: 0, end: record.size } : undefined;
  const part = record.parts[number - 1];
  if (part === undefined) return undefined;
  const start = record.parts.slice(0, number - 1).reduce((sum, { size }) => sum + size, 0);
  return { start, end: start + part.size };
}

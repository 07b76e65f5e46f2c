// Which bytes of an object a part number means. An object that was not uploaded in parts is its own part 1.
//
// A part keeps the number that it was uploaded with. Downloaders know only the count of parts and ask for 1
// to that count, so a number in a gap means the part at that position, provided that such a walk reads each
// part exactly once.

import type { ObjectRecord } from '../../contracts/records.ts';
import type { ByteRange } from '../../core/body.ts';

type Part = NonNullable<ObjectRecord['parts']>[number];

export function partOf({ parts = [] }: ObjectRecord, number: number): Part | undefined {
  const uploaded = parts.find((part) => part.number === number);
  if (uploaded !== undefined) return uploaded;
  const isWalkable = parts.every((part, index) => part.number === index + 1 || part.number > parts.length);
  return isWalkable ? parts[number - 1] : undefined;
}

/** `undefined` when the object has no such part; an empty range when that part is empty. */
export function rangeOfPart(record: ObjectRecord, number: number): ByteRange | undefined {
  if (record.parts === undefined) return number === 1 ? { start: 0, end: record.size } : undefined;
  const wanted = partOf(record, number);
  let start = 0;
  for (const part of record.parts) {
    if (part === wanted) return { start, end: start + part.size };
    start += part.size;
  }
  return undefined;
}

// Resolves the Range header or the part number of a read to a byte range. The header (RFC 9110 section 14.2)
// is parsed as AWS S3 does: anything but one byte range is ignored.

import type { ByteRange } from '../../base/core/body.ts';
import type { ObjectRecord } from '../../contracts/records.ts';

export type RangeOutcome =
  | { readonly kind: 'whole' }
  | { readonly kind: 'part'; readonly range: ByteRange }
  | { readonly kind: 'unsatisfiable' };

const SINGLE_RANGE = /^bytes=(\d*)-(\d*)$/i;

/** Applies the header to an object of `sizeBytes`; ends past the object are clamped. */
export function applyRange(header: string | undefined, sizeBytes: number): RangeOutcome {
  const match = header === undefined ? null : SINGLE_RANGE.exec(header);
  if (match === null) return { kind: 'whole' };
  const [, first = '', last = ''] = match;
  if (first === '' && last === '') return { kind: 'whole' };
  if (first === '') return suffix(Number(last), sizeBytes);
  const start = Number(first);
  const end = last === '' ? sizeBytes : Number(last) + 1;
  if (last !== '' && end <= start) return { kind: 'whole' };
  if (start >= sizeBytes) return { kind: 'unsatisfiable' };
  return { kind: 'part', range: { start, end: Math.min(end, sizeBytes) } };
}

function suffix(lengthBytes: number, sizeBytes: number): RangeOutcome {
  if (lengthBytes === 0) return { kind: 'unsatisfiable' };
  // A suffix range of an empty object is the whole object, which Content-Range cannot express (RFC 9110,
  // 14.1.2).
  if (sizeBytes === 0) return { kind: 'whole' };
  return { kind: 'part', range: { start: Math.max(0, sizeBytes - lengthBytes), end: sizeBytes } };
}

type Part = NonNullable<ObjectRecord['parts']>[number];

/**
 * Which bytes of an object a part number means. An object that was not uploaded in parts is its own part 1.
 *
 * A part keeps the number that it was uploaded with. Downloaders know only the count of parts and ask for 1
 * to that count, so a number in a gap means the part at that position, provided that such a walk reads each
 * part exactly once.
 */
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

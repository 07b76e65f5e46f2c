// In which parts a version travels: those that it was uploaded in, so that its entity tag is the same everywhere; else in pieces that a
// thin line carries within minutes.

import type { ObjectRecord } from '../contracts/records.ts';
import type { DigestAlgorithm } from '../core/body.ts';
import { MULTIPART_PARTS_MAX } from '../core/limits.ts';

const MIB = 1024 * 1024;
const PIECE_BYTES = 8 * MIB;
/** A larger part would have to begin anew too often. */
const KEPT_PART_BYTES_MAX = 64 * MIB;
/** Whose checksum of the whole can be made of those of the parts. */
const COMBINED: ReadonlySet<string> = new Set(['crc32', 'crc32c', 'crc64nvme']);

export interface PlannedPart {
  readonly number: number;
  /** Of the object: `[start, end)`. */
  readonly start: number;
  readonly end: number;
  /** Base64, where it is on record. */
  readonly checksum?: string;
}

export interface PartPlan {
  readonly parts: readonly PlannedPart[];
  /** Which the other site is to keep, and can prove. */
  readonly checksum?: {
    readonly algorithm: DigestAlgorithm;
    readonly type: 'COMPOSITE' | 'FULL_OBJECT';
    /** Of the whole, base64. */
    readonly digest: string;
  };
}

export function travelsInParts({ size, etag }: Pick<ObjectRecord, 'size' | 'etag'>): boolean {
  return size > PIECE_BYTES || etag.includes('-');
}

export function planParts({ size, parts, checksums = {} }: ObjectRecord): PartPlan {
  const isKept = parts?.every((part) => part.size <= KEPT_PART_BYTES_MAX) === true;
  const planned = isKept ? keptParts(parts) : pieces(size);
  const [first] = Object.entries(checksums);
  if (first === undefined) return { parts: planned };
  const [algorithm, digest] = first as [DigestAlgorithm, string];
  const type = digest.includes('-') ? 'COMPOSITE' : 'FULL_OBJECT';
  const isProvable = type === 'COMPOSITE' ? isKept : COMBINED.has(algorithm);
  return isProvable ? { parts: planned, checksum: { algorithm, type, digest } } : { parts: planned };
}

function keptParts(parts: NonNullable<ObjectRecord['parts']>): readonly PlannedPart[] {
  let end = 0;
  return parts.map(({ number, size, checksum }) => {
    const start = end;
    end += size;
    return { number, start, end, ...(checksum !== undefined && { checksum }) };
  });
}

function pieces(size: number): readonly PlannedPart[] {
  const bytes = Math.max(PIECE_BYTES, Math.ceil(size / MULTIPART_PARTS_MAX / MIB) * MIB);
  return Array.from({ length: Math.max(1, Math.ceil(size / bytes)) }, (_, index) => ({
    number: index + 1,
    start: index * bytes,
    end: Math.min(size, (index + 1) * bytes),
  }));
}

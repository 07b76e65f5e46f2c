// Chooses the parts in which a version is sent. The original parts give the same ETag at every store. Without
// them, or if they are too large for a slow link, the version is split into parts of equal size.

import type { ObjectRecord } from '../../contracts/records.ts';
import type { ByteRange, DigestAlgorithm } from '../../base/core/body.ts';
import { MIB, MULTIPART_PARTS_MAX } from '../../base/core/limits.ts';

const PIECE_BYTES = 8 * MIB;
/** An interrupted part is sent again from its start, which would happen too often with larger ones. */
const KEPT_PART_BYTES_MAX = 64 * MIB;
/** Algorithms whose full-object checksum can be computed from those of the parts. */
const COMBINED: ReadonlySet<string> = new Set(['crc32', 'crc32c', 'crc64nvme']);

export interface PlannedPart extends ByteRange {
  readonly number: number;
  /** Base64, if the record has it. */
  readonly checksum?: string;
}

export interface PartPlan {
  readonly parts: readonly PlannedPart[];
  /** The checksum of the object, if the destination can compute it from these parts. */
  readonly checksum?: {
    readonly algorithm: DigestAlgorithm;
    readonly type: 'COMPOSITE' | 'FULL_OBJECT';
    /** Base64. */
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
  const isComputable =
    type === 'COMPOSITE' ? planned.every((part) => part.checksum !== undefined) : COMBINED.has(algorithm);
  return isComputable ? { parts: planned, checksum: { algorithm, type, digest } } : { parts: planned };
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

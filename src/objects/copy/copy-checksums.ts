// The checksums of a copy that shares the blobs of its source.
//
// AWS gives every copy a full-object checksum. For a CRC it follows from the CRCs of the parts. Any other
// algorithm needs all bytes, so the copy keeps a composite checksum unless the request names an algorithm.

import type { ObjectRecord } from '../../contracts/records.ts';
import type { DigestAlgorithm } from '../../core/body.ts';
import { CrcCombination, isCrcAlgorithm } from '../multipart/crc-combine.ts';

type Checksums = ObjectRecord['checksums'];

/** The checksums of a copy that reads nothing of its source. */
export function inheritedChecksums({ checksums, parts }: ObjectRecord): Checksums {
  const algorithm = algorithmOf(checksums);
  if (algorithm === undefined || parts === undefined) return checksums;
  if (!isCrcAlgorithm(algorithm) || hasFullChecksum(checksums, algorithm)) return checksums;
  const whole = new CrcCombination(algorithm);
  for (const { checksum, size } of parts) {
    if (checksum === undefined) return checksums;
    whole.append(Buffer.from(checksum, 'base64'), size);
  }
  return { [algorithm]: whole.finish().toString('base64') };
}

/** A composite checksum ends in a hyphen and the number of parts. */
export function hasFullChecksum(checksums: Checksums, algorithm: DigestAlgorithm): boolean {
  return checksums?.[algorithm]?.includes('-') === false;
}

/** The parts of a copy with `checksums`. A part's checksum is always of the object's algorithm. */
export function partsOfCopy(source: ObjectRecord, checksums: Checksums): ObjectRecord['parts'] {
  if (algorithmOf(checksums) === algorithmOf(source.checksums)) return source.parts;
  return source.parts?.map(({ number, size }) => ({ number, size }));
}

export function algorithmOf(checksums: Checksums): DigestAlgorithm | undefined {
  return (Object.keys(checksums ?? {}) as DigestAlgorithm[])[0];
}

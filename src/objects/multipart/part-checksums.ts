// Computes the checksum of an object from the checksums of its parts.
//
// A COMPOSITE checksum is the digest of the parts' digests, followed by a hyphen and the number of parts. A
// FULL_OBJECT checksum equals the digest of the whole body; only CRCs can be combined in this way.

import { createDigest } from '../../base/platform/digests.ts';
import { CrcCombination, isCrcAlgorithm } from '../../base/core/crc-combine.ts';
import type { PartRecord, UploadRecord } from '../../contracts/records.ts';

export type ChecksumPlan = NonNullable<UploadRecord['checksum']>;

/**
 * Returns Base64, with the suffix `-N` if composite. Undefined if a part lacks its digest or the plan is
 * unsupported.
 */
export async function checksumOfParts(
  plan: ChecksumPlan,
  parts: readonly PartRecord[],
): Promise<string | undefined> {
  const digests: Buffer[] = [];
  for (const part of parts) {
    const digest = part.checksums?.[plan.algorithm];
    if (digest === undefined) return undefined;
    digests.push(Buffer.from(digest, 'base64'));
  }
  if (plan.type === 'COMPOSITE') {
    const composite = await createDigest(plan.algorithm);
    composite.update(Buffer.concat(digests));
    return `${composite.finish().toString('base64')}-${parts.length}`;
  }
  if (!isCrcAlgorithm(plan.algorithm)) return undefined;
  const whole = new CrcCombination(plan.algorithm);
  parts.forEach((part, index) => whole.append(digests[index] ?? Buffer.alloc(0), part.size));
  return whole.finish().toString('base64');
}

/** Clients claim composite checksums with and without the number of parts. */
export function sameChecksum(claimed: string, actual: string): boolean {
  return claimed === actual || claimed === actual.replace(/-\d+$/, '');
}

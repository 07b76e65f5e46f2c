// The checksum members of requests.

import { DIGEST_ALGORITHMS } from '../../../src/base/core/body.ts';
import { createDigest } from '../../../src/base/platform/digests.ts';

export const ALGORITHMS = DIGEST_ALGORITHMS.map((algorithm) => algorithm.toUpperCase());

export async function checksumOf(algorithm, bytes) {
  const digest = await createDigest(algorithm.toLowerCase());
  digest.update(bytes);
  return digest.finish().toString('base64');
}

// Adds a CRC32C to a body, so that its receiver notices bytes that were changed in transit.

import type { DigestClaim, IncomingBody, OutgoingBody } from '../../../base/core/body.ts';
import { createCrc32c } from '../../../base/platform/digests.ts';

const ANNOUNCED = ['crc32c'] as const;

export function crc32cClaimOf(bytes: Uint8Array): DigestClaim {
  const digest = createCrc32c();
  digest.update(bytes);
  return { algorithm: 'crc32c', digest: digest.finish() };
}

/** It is no generator, because `return()` must reach the source also before the first read, or during one. */
export function withCrc32c({ lengthBytes, bytes }: OutgoingBody): IncomingBody {
  const digest = createCrc32c();
  const source = bytes[Symbol.asyncIterator]();
  const iterator: AsyncIterator<Uint8Array> = {
    next: async () => {
      const step = await source.next();
      if (step.done !== true) digest.update(step.value);
      return step;
    },
    return: async () => (await source.return?.()) ?? { done: true, value: undefined },
  };
  return {
    lengthBytes,
    bytes: { [Symbol.asyncIterator]: () => iterator },
    announced: ANNOUNCED,
    claims: () => [{ algorithm: 'crc32c', digest: digest.finish() }],
  };
}

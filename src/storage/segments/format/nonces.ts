// Generates the nonces of format 2. They are random, so their uniqueness does not depend on any state that a
// backup or a snapshot can restore.
//
// Invariant:
//   N1. A nonce is drawn only after its plaintext is final. A process that is resumed twice from a memory
//       snapshot can therefore reuse an already drawn nonce only for the same plaintext.

import type { Clock } from '../../../base/platform/clock.ts';
import type { Random } from '../../../base/platform/random.ts';
import { NONCE_BYTES } from './data-key.ts';

export type NonceSource = () => Buffer;

/**
 * The clock is XORed into each nonce. That does not weaken the random bytes, and it separates two copies of a
 * machine whose generators have the same state because the kernel was not told about the snapshot.
 */
export function randomNonces(random: Random, clock: Pick<Clock, 'monotonicMs' | 'nowMs'>): NonceSource {
  const time = Buffer.alloc(8);
  return () => {
    const nonce = random.bytes(NONCE_BYTES);
    time.writeDoubleBE(clock.monotonicMs());
    nonce.writeInt32BE(nonce.readInt32BE(0) ^ time.readInt32BE(0) ^ clock.nowMs(), 0);
    nonce.writeInt32BE(nonce.readInt32BE(4) ^ time.readInt32BE(4), 4);
    return nonce;
  };
}

// Keeps the buffer pools of two threads in balance while the portions of a body move from one to the other.
//
// New memory costs several times as much as the copy into it. So the receiver keeps the buffer of a portion,
// and sends an idle one back.

import { bodyBuffers } from '../../base/core/buffer-pool.ts';
import type { Channel } from './channel.ts';
import type { PoolMethods } from './protocol.ts';

/** Yields bytes that have come from the pool of `sender`. They stay valid until the reader asks for more. */
export function* borrowPortion(
  bytes: Uint8Array,
  sender: Pick<Channel<PoolMethods>, 'tell'>,
): Generator<Uint8Array> {
  const spare = bodyBuffers.adopt(bytes);
  if (spare !== undefined) sender.tell('refill', { bytes: spare });
  yield bytes;
  bodyBuffers.give(bytes);
}

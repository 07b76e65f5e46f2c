import { expect, test } from '@jest/globals';
import { bodyBuffers } from '../../../../src/base/core/buffer-pool.ts';
import { ReceiveBuffer } from '../../../../src/net/transport/framing/framed-stream.ts';

test('a few remaining bytes are copied, so that their large buffer can be reused', () => {
  const inbox = new ReceiveBuffer();
  for (let count = 0; count < 8; count += 1) inbox.push(Buffer.alloc(4096));
  const arrived = bodyBuffers.take(200_000).fill('a');
  inbox.push(arrived.subarray(0, 5));
  expect(bodyBuffers.take(200_000).fill('b').buffer === arrived.buffer).toBe(true);
  const portions = Array.from({ length: 9 }, () => inbox.shift());
  expect(portions.at(-1).toString()).toBe('aaaaa');
});

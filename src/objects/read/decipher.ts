// Decrypts a range of a blob that is encrypted with SSE-C or SSE-KMS. The native core does that for a long
// range, on another thread.

import {
  BorrowedBufferBody,
  chunksOf,
  releaseBody,
  type ByteRange,
  type Portion,
} from '../../base/core/body.ts';
import { bodyBuffers } from '../../base/core/buffer-pool.ts';
import type { WriteId } from '../../base/core/ids.ts';
import { bulkCoreFor, inBulk } from '../../base/platform/bulk-work.ts';
import type { ObjectCipher } from '../customer-key.ts';
import { SEND_WINDOW_BYTES } from '../transfer-memory.ts';

const NOTHING = Buffer.alloc(0);

/** `bytes` is that range of the blob with the origin `write`. Each chunk is valid until the next. */
export async function* decipher(
  bytes: AsyncIterable<Portion>,
  cipher: ObjectCipher,
  { write, range }: { readonly write: WriteId; readonly range: ByteRange },
  core = bulkCoreFor(range.end - range.start),
): AsyncGenerator<Uint8Array> {
  if (core === null) {
    const stream = cipher.stream(write, range.start);
    for await (const chunk of chunksOf(bytes)) yield stream.update(chunk);
    return;
  }
  const key = cipher.keyOf(write);
  const source = new BorrowedBufferBody(range.end - range.start, bytes);
  try {
    for (let start = range.start; start < range.end; start += SEND_WINDOW_BYTES) {
      const sealed = await source.take(SEND_WINDOW_BYTES);
      const plain = bodyBuffers.take(sealed.length);
      // In CTR mode, decryption is the encoding of one cell without parity.
      await inBulk(() =>
        core.encodeRun(sealed.parts, [plain, NOTHING], 1, plain.length, NOTHING, key, start, 0),
      );
      sealed.release();
      yield plain;
      bodyBuffers.give(plain);
    }
  } finally {
    await releaseBody(source);
  }
}

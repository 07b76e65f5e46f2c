// Cuts a stream into parts, or copies it to a temporary file to learn its length.

import { mkdtemp, open, rm, type FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { KIB, MIB, MULTIPART_PARTS_MAX } from '../../base/core/limits.ts';
import { S3Error } from '../../contracts/s3-errors.ts';

/** It returns the last part. A part is valid until the next one is requested. */
export type Parts = AsyncGenerator<Uint8Array, Uint8Array>;
export type Part = IteratorResult<Uint8Array, Uint8Array>;

const FIRST_BUFFER_BYTES = 64 * KIB;
const LARGEST_PART_BYTES = 1024 * MIB;
/** Parts grow, so that an upload can have the 5 TiB of a single PUT, and a short one needs little memory. */
const PARTS_PER_DOUBLING = 800;

/** @internal */
export function sizeOfPart(index: number, firstBytes: number): number {
  const doubled = firstBytes * 2 ** Math.floor(index / PARTS_PER_DOUBLING);
  return Math.max(firstBytes, Math.min(LARGEST_PART_BYTES, doubled));
}

/** All parts pass through one buffer, which grows to the size of a part. */
export async function* partsOf(source: AsyncIterable<Uint8Array>, firstBytes: number): Parts {
  let buffer = Buffer.allocUnsafe(FIRST_BUFFER_BYTES);
  let [index, filled] = [0, 0];
  for await (let piece of source) {
    while (filled + piece.length > buffer.length) {
      const partBytes = sizeOfPart(index, firstBytes);
      if (buffer.length < partBytes) {
        const larger = Buffer.allocUnsafe(Math.min(partBytes, 16 * buffer.length));
        buffer.copy(larger, 0, 0, filled);
        buffer = larger;
        continue;
      }
      const room = buffer.length - filled;
      buffer.set(piece.subarray(0, room), filled);
      yield buffer;
      [index, filled, piece] = [index + 1, 0, piece.subarray(room)];
      if (index === MULTIPART_PARTS_MAX)
        throw new S3Error('EntityTooLarge', 'The input exceeds 10,000 parts. Split it into several objects.');
    }
    buffer.set(piece, filled);
    filled += piece.length;
  }
  return buffer.subarray(0, filled);
}

/** Joins the parts to a stream again, whose reader may keep each piece. */
export async function* copiesOf(first: Uint8Array, rest: Parts): AsyncGenerator<Uint8Array> {
  for (let part: Part = { value: first }; ; part = await rest.next()) {
    yield Buffer.from(part.value);
    if (part.done === true) return;
  }
}

interface SpooledStream {
  readonly file: FileHandle;
  readonly lengthBytes: number;
}

/** Copies the parts to a file, which the caller must close. Rejects with errors of the system. */
export async function spool(first: Uint8Array, rest: Parts, limitBytes: number): Promise<SpooledStream> {
  const folder = await mkdtemp(join(tmpdir(), 'predastore-put-'));
  // The file is unlinked at once, so that a signal leaves nothing behind.
  const file = await open(join(folder, 'input'), 'wx+', 0o600).finally(() =>
    rm(folder, { recursive: true, force: true }),
  );
  try {
    let lengthBytes = 0;
    for (let part: Part = { value: first }; ; part = await rest.next()) {
      lengthBytes += part.value.length;
      if (lengthBytes > limitBytes)
        throw new S3Error('EntityTooLarge', `The input exceeds ${limitBytes} bytes. Split it.`);
      await file.appendFile(part.value);
      if (part.done === true) return { file, lengthBytes };
    }
  } catch (error) {
    await file.close();
    throw error;
  }
}

/**
 * Reads the file from its start to its end, also if that is not at `expectedBytes`. Unlike a read stream, it
 * leaves the handle open if the reader stops.
 */
export async function* bytesOf(file: FileHandle, expectedBytes: number): AsyncGenerator<Uint8Array> {
  for (let position = 0; ;) {
    const pieceBytes = Math.min(MIB, Math.max(KIB, expectedBytes - position));
    const { buffer, bytesRead } = await file.read({ buffer: Buffer.allocUnsafe(pieceBytes), position });
    if (bytesRead === 0) return;
    position += bytesRead;
    yield buffer.subarray(0, bytesRead);
  }
}

// Reads the end of a log file for use in error messages.

import { open } from 'node:fs/promises';
import { messageOf, systemCodeOf } from '../core/errors.ts';

const TAIL_BYTES = 2_000;

/** The last lines of a file; empty when there is none, and what keeps us from reading it otherwise. */
export async function tailOf(file: string): Promise<string> {
  try {
    const log = await open(file);
    try {
      const { size } = await log.stat();
      const length = Math.min(size, TAIL_BYTES);
      const { buffer, bytesRead } = await log.read(Buffer.alloc(length), 0, length, size - length);
      return buffer.toString('utf8', 0, bytesRead);
    } finally {
      await log.close();
    }
  } catch (error) {
    return systemCodeOf(error) === 'ENOENT' ? '' : messageOf(error);
  }
}

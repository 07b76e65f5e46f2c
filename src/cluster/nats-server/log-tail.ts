// Reads the end of a log file for error messages, and the startup progress of a nats-server from its log.

import { constants, open } from 'node:fs/promises';
import { messageOf, systemCodeOf } from '../../base/core/errors.ts';

const TAIL_BYTES = 2_000;
/** Root may read a log in a directory of the service user, who could put a link or a FIFO there. */
const READ_FLAGS = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
const STREAM = /(Starting restore|Restored .*) for stream '([^']+)'/;
/** Matches the process id, time and level, which the node's own log already has. */
const PREFIX = /^\[\d+\] \S+ \S+ \[\w+\]\s*/;

/**
 * Returns the last lines of a file, an empty string if it is missing, or the reason why it cannot be read.
 */
export async function tailOf(file: string, bytesMax = TAIL_BYTES): Promise<string> {
  try {
    const log = await open(file, READ_FLAGS);
    try {
      const { size } = await log.stat();
      const length = Math.min(size, bytesMax);
      const { buffer, bytesRead } = await log.read(Buffer.alloc(length), 0, length, size - length);
      return buffer.toString('utf8', 0, bytesRead);
    } finally {
      await log.close();
    }
  } catch (error) {
    return systemCodeOf(error) === 'ENOENT' ? '' : messageOf(error);
  }
}

/** The streams that the server has begun to restore and not finished, or else its last log line. */
export function currentActivityIn(log: string): string {
  const lines = log.trimEnd().split('\n');
  const unfinished = new Set<string>();
  for (const line of lines) {
    const [, step = '', stream = ''] = STREAM.exec(line) ?? [];
    if (step.startsWith('Starting')) unfinished.add(stream);
    else unfinished.delete(stream);
  }
  if (unfinished.size > 0) return `reading ${[...unfinished].join(', ')}`;
  return (lines.at(-1) ?? '').replace(PREFIX, '');
}

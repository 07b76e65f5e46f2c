// Keeps a second container from setting up or starting a node on a volume that is in use.
//
// The lock is a Unix socket on the volume: it accepts connections exactly as long as its process lives. It
// does not reach across machines that share a network file system.

import { once } from 'node:events';
import { openSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { messageOf, systemCodeOf } from '../../../base/core/errors.ts';
import { misuse } from '../command.ts';

const LOCK_FILE = '.s3d.lock';

/** Holds the lock until the process ends. Resolves with a notice if the file system has no sockets. */
export async function lockVolume(volume: string): Promise<readonly string[]> {
  // The path of a socket is limited to 107 bytes.
  const path = `/proc/self/fd/${openSync(volume, 'r')}/${LOCK_FILE}`;
  let failure = await listen(path);
  if (isTaken(failure) && (await isAbandoned(path))) {
    await rm(path, { force: true });
    failure = await listen(path);
  }
  if (isTaken(failure))
    throw misuse(`another container is using the volume at ${volume}. Stop it, or give each its own volume.`);
  if (failure === undefined) return [];
  return [`${volume} cannot be locked (${messageOf(failure)}). Never run two containers on this volume`];
}

/** Resolves with the error, if any. */
function listen(path: string): Promise<unknown> {
  const server = createServer((socket) => socket.destroy()).unref();
  return once(server.listen(path), 'listening').then(
    () => undefined,
    (error: unknown) => error,
  );
}

function isTaken(failure: unknown): boolean {
  return systemCodeOf(failure) === 'EADDRINUSE';
}

async function isAbandoned(path: string): Promise<boolean> {
  const socket = connect(path);
  try {
    await once(socket, 'connect');
    return false;
  } catch (error) {
    return ['ECONNREFUSED', 'ENOENT'].includes(systemCodeOf(error) ?? '');
  } finally {
    socket.destroy();
  }
}

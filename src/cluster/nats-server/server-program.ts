// Asks a nats-server program for its version, and words the error for a missing or unusable one.

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { OLDEST_SERVER, serverVersionIn } from '../../net/bus/server-version.ts';
import { PredastoreError } from '../../base/core/errors.ts';

/** Undefined if the program is missing or does not run on this system. */
export async function programVersionOf(binary: string): Promise<string | undefined> {
  try {
    return serverVersionIn((await promisify(execFile)(binary, ['--version'])).stdout);
  } catch {
    return undefined; // the caller tries the next source, or reports this one
  }
}

export function unsuitable(reason: string, cause?: unknown): PredastoreError {
  const advice = `install nats-server ${OLDEST_SERVER} or newer and put it on PATH or name it in NATS_SERVER_BIN`;
  return new PredastoreError('server-unsuitable', `${reason}; ${advice}`, cause);
}

// Asks a nats-server program for its version and whether it accepts a file, and words the error for a missing
// or unusable program.

import { execFile, type ExecFileException } from 'node:child_process';
import { promisify } from 'node:util';
import { OLDEST_SERVER, serverVersionIn } from '../../net/bus/server-version.ts';
import { messageOf, PredastoreError } from '../../base/core/errors.ts';

const CHECK_TIMEOUT_MS = 30_000;
/** The parser quotes the line that it refuses, which may hold the route password. */
const SECRET = /[0-9a-f]{32,}/g;

/** Undefined if the program is missing or does not run on this system. */
export async function programVersionOf(binary: string): Promise<string | undefined> {
  try {
    return serverVersionIn((await promisify(execFile)(binary, ['--version'])).stdout);
  } catch {
    return undefined; // the caller tries the next source, or reports this one
  }
}

/** Throws `server-unsuitable` with the reason of the program if it refuses this nats.conf. */
export async function requireAcceptedFile(
  binary: string,
  file: string,
  env: NodeJS.ProcessEnv | undefined,
): Promise<void> {
  const reason = await promisify(execFile)(binary, ['-t', '-c', file], {
    env,
    timeout: CHECK_TIMEOUT_MS,
  }).then(
    () => undefined,
    (error: unknown) => ((error as ExecFileException).stderr ?? '').trim() || messageOf(error),
  );
  if (reason === undefined) return;
  const shown = reason.replace(SECRET, '***').replace(/\s+/g, ' ');
  throw new PredastoreError('server-unsuitable', `nats-server refuses the new configuration (${shown})`);
}

export function unsuitable(reason: string, cause?: unknown): PredastoreError {
  const advice = `install nats-server ${OLDEST_SERVER} or newer and put it on PATH or name it in NATS_SERVER_BIN`;
  return new PredastoreError('server-unsuitable', `${reason}; ${advice}`, cause);
}

// Asks a nats-server program for its version and whether it accepts a file, and words the error for a missing
// or unusable program.

import { execFile, type ExecFileException } from 'node:child_process';
import { promisify } from 'node:util';
import { serverVersionIn, SUPPLIED_SERVER } from '../../net/bus/server-version.ts';
import { messageOf, PredastoreError } from '../../base/core/errors.ts';

/** Changes of the members, and the node's stop, wait for these runs. A frozen program ignores SIGTERM. */
const LIMIT = { timeout: 30_000, killSignal: 'SIGKILL' } as const;
/** A crash of the Go runtime, as without memory, exits with 2. */
const EXIT_REFUSED = 1;
/** A crash prints pages of text, which begin with the reason. */
const REASON_CHARACTERS_MAX = 400;
/** The parser quotes the line that it refuses, which may hold the route password. */
const SECRET = /[0-9a-f]{32,}/g;

/** Undefined if the program is missing or does not run on this system. */
export async function programVersionOf(binary: string): Promise<string | undefined> {
  try {
    return serverVersionIn((await promisify(execFile)(binary, ['--version'], LIMIT)).stdout);
  } catch {
    return undefined; // the caller tries the next source, or reports this one
  }
}

/** nats-server has read a configuration, and does not accept it. */
export class RefusedConfiguration extends PredastoreError {
  constructor(reason: string) {
    super('server-unsuitable', `nats-server refuses the new configuration (${reason})`);
  }
}

/** Throws `RefusedConfiguration`, or another `server-unsuitable` if the program gives no verdict. */
export async function requireAcceptedFile(
  binary: string,
  file: string,
  env: NodeJS.ProcessEnv | undefined,
): Promise<void> {
  try {
    await promisify(execFile)(binary, ['-t', '-c', file], { env, ...LIMIT });
  } catch (error) {
    const { code, stderr = '' } = error as ExecFileException;
    const reason = (stderr.trim() || messageOf(error)).replace(SECRET, '***').replace(/\s+/g, ' ');
    const shown = reason.trim().slice(0, REASON_CHARACTERS_MAX);
    if (code === EXIT_REFUSED) throw new RefusedConfiguration(shown);
    // The cause is left out, because it holds the unfiltered output.
    throw new PredastoreError(
      'server-unsuitable',
      `nats-server could not check the configuration (${shown})`,
    );
  }
}

export function unsuitable(reason: string, cause?: unknown): PredastoreError {
  const advice = `install nats-server ${SUPPLIED_SERVER} or newer and put it on PATH or name it in NATS_SERVER_BIN`;
  return new PredastoreError('server-unsuitable', `${reason}; ${advice}`, cause);
}

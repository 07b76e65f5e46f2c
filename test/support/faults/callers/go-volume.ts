// Builds and runs volume.go against the Go client of this checkout.

import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const CLIENT = fileURLToPath(new URL('../../../../src/net/client/go', import.meta.url));
const OFFLINE = { ...process.env, GOPROXY: 'off', GOTOOLCHAIN: 'local' };

export interface VolumeCall {
  readonly kind: 'read' | 'write';
  readonly ms: number;
  readonly key: string;
  readonly versionId?: string;
  readonly error?: string;
}

/** Resolves with the program, which it builds in `directory`. Undefined without Go or its modules. */
export async function buildVolume(directory: string): Promise<string | undefined> {
  const listing = spawnSync('go', ['list', '-deps', 'github.com/nats-io/nats.go'], {
    cwd: CLIENT,
    env: OFFLINE,
  });
  if (listing.status !== 0) {
    process.stderr.write('SKIPPED: the Go callers need Go 1.25 and `make test-tools`\n');
    return undefined;
  }
  const module = readFileSync(join(CLIENT, 'go.mod'), 'utf8').replace(/^module .*/, 'module volume');
  const client = `require predastore v0.0.0\nreplace predastore => ${JSON.stringify(CLIENT)}\n`;
  writeFileSync(join(directory, 'go.mod'), module + client);
  copyFileSync(join(CLIENT, 'go.sum'), join(directory, 'go.sum'));
  copyFileSync(new URL('volume.go', import.meta.url), join(directory, 'volume.go'));
  await promisify(execFile)('go', ['build', '-buildvcs=false', '.'], { cwd: directory, env: OFFLINE });
  return join(directory, 'volume');
}

/** Resolves when the program has ended, which it does after `signal` has fired. Rejects if it fails. */
export async function runVolume(
  [program, ...args]: readonly string[],
  env: Record<string, string>,
  { signal, onCall }: { signal: AbortSignal; onCall: (call: VolumeCall) => void },
): Promise<void> {
  const child = spawn(program!, args, { env });
  signal.addEventListener('abort', () => child.stdin.destroy());
  createInterface(child.stdout).on('line', (line) => onCall(JSON.parse(line)));
  const [stderr, [code]] = await Promise.all([text(child.stderr), once(child, 'close')]);
  if (code !== 0) throw new Error(`the Go program exited with ${code}: ${stderr}`);
}

// Builds and runs volume.go against the Go client of this checkout.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { buildGoProgram, canBuildGoPrograms } from '../../../../scripts/test/go-program.ts';

export interface VolumeCall {
  readonly kind: 'read' | 'write';
  readonly ms: number;
  readonly key: string;
  readonly versionId?: string;
  readonly error?: string;
}

/** Resolves with the program, which it builds in `directory`. Undefined without Go or its modules. */
export async function buildVolume(directory: string): Promise<string | undefined> {
  return canBuildGoPrograms() ? buildGoProgram(new URL('volume.go', import.meta.url), directory) : undefined;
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

// Keeps the last bundle, because building one takes as long as a short run.

import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

const MARK = '\n// Built from ';

export interface Built {
  readonly code: string;
  /** The files from which the code was built. */
  readonly inputs: readonly string[];
}

/** Returns the code in `file`, or builds it again if `options` or one of its inputs has changed. */
export async function cachedIn(file: string, options: unknown, build: () => Promise<Built>): Promise<string> {
  const kept = existsSync(file) ? readFileSync(file, 'utf8') : '';
  const at = kept.lastIndexOf(MARK);
  if (at !== -1) {
    const { inputs, digest } = JSON.parse(kept.slice(at + MARK.length));
    if (digest === digestOf(options, inputs)) return kept;
  }
  const startedMs = Date.now();
  const { code, inputs } = await build();
  // The code may lack a change that was saved during the build.
  const isCurrent = inputs.every((path) => !existsSync(path) || statSync(path).ctimeMs < startedMs);
  const note = isCurrent ? MARK + JSON.stringify({ inputs, digest: digestOf(options, inputs) }) : '';
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(`${file}.${process.pid}`, code + note);
  renameSync(`${file}.${process.pid}`, file);
  return code;
}

function digestOf(options: unknown, inputs: readonly string[]): string {
  const times = inputs.map((path) => statSync(path, { throwIfNoEntry: false })?.ctimeMs);
  return createHash('sha256')
    .update(JSON.stringify([options, times]))
    .digest('hex');
}

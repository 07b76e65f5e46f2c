// File and process helpers for the package build.

import { execFileSync } from 'node:child_process';
import { lstatSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { systemCodeOf } from '../../src/base/core/errors.ts';

const OUTPUT_BYTES_MAX = 64 * 1024 * 1024;

/** Runs a program and returns its standard output. */
export function run(program: string, args: readonly string[], cwd = '.'): string {
  const env = { ...process.env, LC_ALL: 'C' };
  try {
    return execFileSync(program, args, {
      cwd,
      env,
      encoding: 'utf8',
      stdio: 'pipe',
      maxBuffer: OUTPUT_BYTES_MAX,
    });
  } catch (error) {
    if (systemCodeOf(error) !== 'ENOENT') throw error;
    throw new Error(`${program} was not found. The build needs npm, cargo, binutils and dpkg.`, {
      cause: error,
    });
  }
}

/** The paths of all regular files below a directory, relative to it and sorted. */
export function filesIn(directory: string): string[] {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  return names.filter((name) => lstatSync(join(directory, name)).isFile()).sort();
}

/** Writes a file and creates its directory. */
export function write(path: string, content: string | Buffer, mode = 0o644): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content, { mode });
}

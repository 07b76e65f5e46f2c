// File and process helpers for the package build and the release.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { lstatSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { messageOf, systemCodeOf } from '../../src/base/core/errors.ts';

export const OUTPUT_BYTES_MAX = 64 * 1024 * 1024;
/** Keeps the pinned programs and packages that a build has downloaded. */
export const INPUTS_DIRECTORY = '.cache/inputs';
/** These variables of the builder would change what the programs write. */
const IGNORED_VARIABLES = ['NODE_OPTIONS', 'TAR_OPTIONS', 'GZIP', 'XZ_OPT', 'XZ_DEFAULTS'];

/** Runs a program and returns its standard output. */
export function run(
  program: string,
  args: readonly string[],
  cwd = '.',
  variables: NodeJS.ProcessEnv = {},
): string {
  const inherited = Object.entries(process.env).filter(([name]) => !IGNORED_VARIABLES.includes(name));
  const env = { ...Object.fromEntries(inherited), LC_ALL: 'C', ...variables };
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
    throw new Error(
      `${program} was not found. docs/internals/releases.md lists the programs that the build needs.`,
      {
        cause: error,
      },
    );
  }
}

/** Runs a script's work with a temporary directory, and reports a failure without a stack trace. */
export async function runScript(name: string, body: (work: string) => void | Promise<void>): Promise<void> {
  // The service user must be able to read every file, whatever the umask of the builder is.
  process.umask(0o022);
  const work = mkdtempSync(join(tmpdir(), `predastore-${name}-`));
  try {
    await body(work);
  } catch (error) {
    console.error(`${name}: ${messageOf(error)}`);
    process.exitCode = 1;
  } finally {
    rmSync(work, { recursive: true, force: true });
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

export function writeJson(path: string, document: object): void {
  write(path, `${JSON.stringify(document, null, 2)}\n`);
}

export function sha256Of(file: string): string {
  return createHash('sha256').update(readFileSync(file)).digest('hex');
}

/** Writes SHA256SUMS into the directory. The names are relative to it. */
export function writeChecksums(directory: string, names: readonly string[]): void {
  const lines = names.map((name) => `${sha256Of(join(directory, name))}  ${name}\n`);
  write(join(directory, 'SHA256SUMS'), lines.join(''));
}

/** The time of every file in an archive, in seconds. A release sets it to that of its commit. */
export function buildTime(): number {
  const text = process.env['SOURCE_DATE_EPOCH'] ?? String(Math.floor(performance.timeOrigin / 1000));
  if (!/^\d{1,11}$/.test(text))
    throw new Error(`SOURCE_DATE_EPOCH is "${text}". Set it to a number of seconds.`);
  return Number(text);
}

/** With these options, the bytes of an archive depend only on the names, modes and contents of its files. */
export function tarOptions(owner = 0): string[] {
  const owners = [`--owner=${owner}`, `--group=${owner}`, '--numeric-owner'];
  return ['--format=gnu', '--sort=name', `--mtime=@${buildTime()}`, ...owners];
}

/** Packs a directory, under its own name, as a .tar.gz. */
export function packDirectory(directory: string, file: string, isFast = false): void {
  const gzip = ['-I', ['gzip', ...gzipOptions(isFast)].join(' ')];
  run('tar', [...tarOptions(), ...gzip, '-cf', file, '-C', dirname(directory), basename(directory)]);
}

export function gzipOptions(isFast: boolean): string[] {
  return ['--no-name', isFast ? '-1' : '-6'];
}

/** Downloads a file as apt does, so through the proxy that the system has set up for apt. */
export function download(url: string, file: string): void {
  const options = ['-o', 'APT::Sandbox::User=', '-o', 'Acquire::Retries=2'];
  try {
    run('/usr/lib/apt/apt-helper', [...options, 'download-file', url, file]);
  } catch (error) {
    const [, reason = messageOf(error)] = /^E: Failed to fetch \S+\s+(.*)$/m.exec(messageOf(error)) ?? [];
    throw new Error(`${url} could not be downloaded (${reason})`, { cause: error });
  }
}

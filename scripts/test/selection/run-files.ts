// Runs test files with Jest, and reads the log of their results that test/support/file-log.js writes.
//
// Invariant: files that only compute never run beside files that wait for real processes, because the
// timeouts of those processes would then depend on the order of the files.

import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { importsBelow, usingRealServers } from './imports.ts';

/** It counts the work of the nodes, which includes their periodic work. */
const ALONE = 'test/cluster/s3/request-budgets.test.ts';

export interface FileResult {
  readonly file: string;
  readonly seconds: number;
  readonly skipped: number;
  readonly hasPassed: boolean;
}

/** Returns whether the program has succeeded. Throws if a signal, such as Ctrl-C, has ended it. */
export function runProgram(command: readonly string[], variables: NodeJS.ProcessEnv = {}): boolean {
  const [program = '', ...args] = command;
  const env = { ...process.env, ...variables };
  const { status, signal, error } = spawnSync(program, args, { env, stdio: 'inherit' });
  if (error !== undefined) throw error;
  if (signal !== null) throw new Error(`${program} was ended by ${signal}`);
  return status === 0;
}

/** Returns whether all files have passed. */
export function runFiles(files: readonly string[], variables: NodeJS.ProcessEnv = {}): boolean {
  const real = usingRealServers(importsBelow('test', 'scripts'));
  // The simulation computes in processes of its own.
  const computes = (file: string): boolean => !real.has(file) || file.startsWith('test/simulation/');
  const groups = [
    files.filter(computes),
    files.filter((file) => !computes(file) && file !== ALONE),
    files.filter((file) => file === ALONE),
  ];
  return groups
    .filter((group) => group.length > 0)
    .map((group) => runProgram(['npm', 'test', '--silent'], { ...variables, TEST_FILES: group.join('\n') }))
    .every(Boolean);
}

export function readLog(path: string): FileResult[] {
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : [];
  return lines.map((line) => {
    const [seconds, skipped, file = '', outcome] = line.split(' ');
    return { file, seconds: Number(seconds), skipped: Number(skipped), hasPassed: outcome === 'passed' };
  });
}

// Runs the programs of a Kubernetes cluster in the namespaces of scripts/test/test-kubernetes.sh. They end
// with those namespaces.

import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { closeSync, mkdirSync, openSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';

/** Empty unless the script runs the tests. */
export const DIRECTORY = process.env['KUBERNETES_DIRECTORY'] ?? '';
export const CHECKOUT = resolve(import.meta.dirname, '../../..');
export const LOGS = join(CHECKOUT, '.cache/kubernetes');
export const WAIT_MS = 300_000;
export const pathOf = (name: string): string => join(DIRECTORY, name);
export const KUBECONFIG = pathOf('kubeconfig');

const OPTIONS = { cwd: DIRECTORY, env: { PATH: process.env['PATH'], HOME: DIRECTORY, KUBECONFIG } };

/** Writes an object as JSON, which is also YAML. Returns the path. */
export function writeFile(name: string, content: string | Buffer | object, mode = 0o600): string {
  const isRaw = typeof content === 'string' || Buffer.isBuffer(content);
  mkdirSync(dirname(pathOf(name)), { recursive: true });
  writeFileSync(pathOf(name), isRaw ? content : JSON.stringify(content), { mode });
  return pathOf(name);
}

export function startProgram(
  program: string,
  flags: Record<string, string | number | boolean>,
): ChildProcess {
  mkdirSync(LOGS, { recursive: true });
  const log = openSync(join(LOGS, `${program}.log`), 'w');
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const child = spawn(program, args, { ...OPTIONS, stdio: ['ignore', log, log] });
  closeSync(log);
  child.unref();
  return child;
}

/** Resolves with the standard output. The error of a failure contains both outputs. */
export async function run(program: string, args: readonly string[], input?: string): Promise<string> {
  const running = promisify(execFile)(program, args, {
    ...OPTIONS,
    timeout: 2 * WAIT_MS,
    maxBuffer: 2 ** 26,
  });
  // Even an empty write fails if a short program has ended already.
  running.child.stdin!.end(input);
  const { stdout } = await running.catch((cause: Error & { stdout?: string }) => {
    throw new Error(`${cause.message}\n${cause.stdout ?? ''}`);
  });
  return stdout;
}

export const shell = (script: string): Promise<string> => run('bash', ['-e', '-o', 'pipefail', '-c', script]);
export const kubectl = (...args: string[]): Promise<string> => run('kubectl', args);

export async function get<T>(...args: string[]): Promise<T> {
  return JSON.parse(await kubectl('get', ...args, '-o', 'json')) as T;
}

export function create(...items: object[]): Promise<string> {
  return run('kubectl', ['create', '-f', '-'], JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
}

// Reads the arguments of the `s3d` that a container runs. The engine starts health checks and `docker exec`
// with the variables of the container, but without its arguments.

import { readdir, readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { ifExists } from '../../../base/platform/if-exists.ts';

/** Node.js runs `s3d.cjs`; an init process such as that of `docker run --init` has `s3d` as an argument. */
const S3D = /(^|\/)s3d(\.cjs)?$/;

/** Empty if the first process is not an `s3d` with flags. */
export async function flagsOfFirstProcess(): Promise<readonly string[]> {
  const args = await s3dArgumentsOf('1');
  return args[0]?.startsWith('-') === true ? args : [];
}

/**
 * The paths that may be the directory of `s3d server DIRECTORY`. Every process is read, because a shell may
 * have started it.
 */
export async function directoriesOfServers(): Promise<readonly string[]> {
  const directories: string[] = [];
  for (const pid of (await ifExists(readdir('/proc'))) ?? []) {
    const args = /^\d+$/.test(pid) ? await s3dArgumentsOf(pid) : [];
    const words = serverArgumentsOf(args)?.filter((word) => !word.startsWith('-')) ?? [];
    directories.push(...words.map((word) => resolve('/', word)));
  }
  return directories;
}

/** What follows `server` or `minio server`; undefined for any other command line. */
export function serverArgumentsOf(args: readonly string[]): readonly string[] | undefined {
  const [word, ...rest] = args[0] === 'minio' ? args.slice(1) : args;
  return word === 'server' ? rest : undefined;
}

async function s3dArgumentsOf(pid: string): Promise<readonly string[]> {
  const line = await ifExists(readFile(`/proc/${pid}/cmdline`, 'utf8'), ['EACCES', 'EPERM', 'ESRCH']);
  const words = line?.split('\0').slice(0, -1) ?? [];
  const at = words.findIndex((word) => S3D.test(word));
  return at < 0 ? [] : words.slice(at + 1);
}

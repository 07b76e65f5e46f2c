// A small git repository with some files of this checkout, for tests of the release scripts.

import { execFileSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join } from 'node:path';

/** Copies files and folders of the working tree into `directory`, and returns that directory. */
export function copyOfCheckout(directory: string, paths: readonly string[]): string {
  for (const path of paths)
    cpSync(new URL(`../../${path}`, import.meta.url), join(directory, path), { recursive: true });
  return directory;
}

export function commitAll(directory: string, tag?: string): void {
  const env = { PATH: process.env['PATH'], GIT_CONFIG_GLOBAL: '/dev/null', GIT_CONFIG_NOSYSTEM: '1' };
  const git = (...args: string[]) => execFileSync('git', args, { cwd: directory, env, stdio: 'pipe' });
  git('init');
  git('add', '.');
  git('-c', 'user.name=Test', '-c', 'user.email=test@localhost', 'commit', '-m', 'test');
  if (tag !== undefined) git('tag', tag);
}

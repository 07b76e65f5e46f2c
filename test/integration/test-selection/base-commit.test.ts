import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { findBase } from '../../../scripts/test/selection/base-commit.ts';

const directory = mkdtempSync(join(tmpdir(), 'predastore-base-'));
afterAll(() => rmSync(directory, { recursive: true }));

const AUTHOR = ['-c', 'user.name=test', '-c', 'user.email=test@example.org', '-c', 'commit.gpgsign=false'];
const git = (...args) =>
  execFileSync('git', [...AUTHOR, ...args], { cwd: directory, encoding: 'utf8' }).trim();

function commit(path) {
  mkdirSync(dirname(join(directory, path)), { recursive: true });
  writeFileSync(join(directory, path), path);
  git('add', path);
  git('commit', '--quiet', '--message', path);
  return git('rev-parse', 'HEAD');
}

test('a second try has the base and the turn of the first, with or without a known base', () => {
  git('init', '--quiet', '--initial-branch', 'main');
  const commits = Array.from({ length: 59 }, (_, at) => commit(`src/${at}.ts`));
  const first = [findBase(commits[56], directory), findBase(undefined, directory)];
  expect(first[0]).toEqual({ commit: commits[56], turn: 57, changed: ['src/57.ts', 'src/58.ts'] });
  expect(first[1]).toMatchObject({ commit: commits[19], turn: 2 });

  commit('test/fix.test.ts');
  const second = first.map((base) => ({ ...base, changed: [...base.changed, 'test/fix.test.ts'] }));
  expect([findBase(commits[56], directory), findBase(undefined, directory)]).toEqual(second);
  // A forced push names a commit that the clone lacks.
  expect(findBase('0'.repeat(40), directory)).toEqual(second[1]);
});

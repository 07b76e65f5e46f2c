// Where the build gets the commit of its sources.

import { execFileSync } from 'node:child_process';
import { appendFileSync, cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';

const SCRIPT = 'scripts/build/record-commit.sh';
const root = mkdtempSync(join(tmpdir(), 'predastore-commit-'));
afterAll(() => rmSync(root, { recursive: true }));

const run = (cwd: string, command: string): string =>
  execFileSync('sh', ['-ec', command], { cwd, env: { PATH: process.env['PATH'] }, encoding: 'utf8' }).trim();

function recordedIn(tree: string, variables = ''): string {
  mkdirSync(join(tree, 'dist/src'), { recursive: true });
  run(tree, `${variables} ${SCRIPT}`);
  return readFileSync(join(tree, 'dist/src/commit.txt'), 'utf8').trim();
}

test('the commit is read from git, an archive or a variable, and never from an enclosing repository', () => {
  const copy = join(root, 'copy');
  for (const tree of [root, copy])
    for (const file of [SCRIPT, '.gitattributes']) cpSync(file, join(tree, file));
  run(root, 'git init -q; git add scripts .gitattributes; git -c user.name=a -c user.email=a@b commit -qm a');
  const commit = run(root, 'git rev-parse HEAD').slice(0, 7);
  expect(recordedIn(root)).toBe(commit);
  run(root, 'git archive --prefix=archive/ HEAD | tar x');
  expect(recordedIn(join(root, 'archive'))).toBe(commit);
  expect([recordedIn(copy), recordedIn(copy, 'PREDASTORE_COMMIT=abc1234')]).toEqual(['', 'abc1234']);
  appendFileSync(join(root, '.gitattributes'), '\n');
  expect(recordedIn(root)).toBe(`${commit}-dirty`);
});

test('a clone on a machine without git builds silently, with an unknown commit', () => {
  const tree = join(root, 'without-git');
  cpSync(SCRIPT, join(tree, SCRIPT));
  run(tree, 'mkdir -p .git bin dist/src; ln -s "$(command -v dirname)" bin/');
  expect(run(tree, `PATH=$PWD/bin ${SCRIPT} 2>&1; cat dist/src/commit.txt`)).toBe('');
});

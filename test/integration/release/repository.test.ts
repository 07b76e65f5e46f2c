// A release takes only a clean commit, builds only its files, and never moves a tag.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { filesIn, run, write } from '../../../scripts/package/tools.ts';
import { candidateIn, createTags, exportCommit } from '../../../scripts/release/repository.ts';

const CHART = 'config/helm/predastore/Chart.yaml';
const FILES = {
  '.gitignore': 'dist\n',
  [CHART]: "version: 1.2.3\nappVersion: '1.2.3'\n",
  'docs/changelog.md': '# Changes\n\n## 1.2.3\n',
  'package.json': '{"version":"1.2.3"}',
};
const TAGS = ['src/net/client/go/v1.2.3', 'v1.2.3'];
const SETTINGS = ['user.name=Test', 'user.email=test@predastore.example', 'commit.gpgsign=false'];
let work: string;
let checkout: string;

const git = (...args: string[]) => run('git', [...SETTINGS.flatMap((one) => ['-c', one]), ...args], checkout);
const tags = () => git('tag').split('\n').filter(Boolean);

function commit(files: Record<string, string>) {
  for (const [path, text] of Object.entries(files)) write(join(checkout, path), text);
  git('add', '.');
  git('commit', '--no-verify', '--message=change');
}

beforeEach(() => {
  work = mkdtempSync(join(tmpdir(), 'predastore-release-test-'));
  checkout = mkdtempSync(join(work, 'checkout-'));
  git('init');
  commit(FILES);
});

afterEach(() => rmSync(work, { recursive: true }));

test('it exports no ignored file, and tags the same commit any number of times', () => {
  write(join(checkout, 'dist/leftover.js'), '');
  const candidate = candidateIn(checkout);
  expect(filesIn(exportCommit(candidate, work))).toEqual(Object.keys(FILES));
  expect(tags()).toEqual([]);
  createTags(candidate);
  createTags(candidateIn(checkout));
  expect(tags()).toEqual(TAGS);
});

test.each(['package.json', 'untracked'])('it refuses a change of %s, also during the build', (path) => {
  const candidate = candidateIn(checkout);
  write(join(checkout, path), 'changed');
  expect(() => candidateIn(checkout)).toThrow(path);
  expect(() => createTags(candidate)).toThrow('has changes');
  commit({ 'package.json': `${FILES['package.json']}\n` });
  expect(() => createTags(candidate)).toThrow('moved to another commit');
  expect(tags()).toEqual([]);
});

test.each(TAGS)('it refuses the tag %s on another commit', (tag) => {
  git('tag', '--no-sign', tag);
  commit({ later: '' });
  expect(() => candidateIn(checkout)).toThrow(`the tag ${tag} names the commit`);
});

test('it creates no tag if git refuses one of them', () => {
  // A tag is a file, which here stands in the way of the directory for the Go module's tag.
  git('tag', '--no-sign', 'src');
  expect(() => createTags(candidateIn(checkout))).toThrow('refs/tags/src');
  expect(tags()).toEqual(['src']);
});

test.each([
  ['docs/changelog.md', '## 1.2.30\n\nAfter 1.2.3.\n', 'no heading "## 1.2.3"'],
  [CHART, "version: 1.2.3\nappVersion: '1.2.2'\n", 'the chart has another version'],
])('it refuses %s without the version', (path, text, message) => {
  commit({ [path]: text });
  expect(() => candidateIn(checkout)).toThrow(message);
});

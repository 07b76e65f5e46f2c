// A release waits until the changes of Spinifex are reviewed, and the guides name its tested release.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { run, write, writeJson } from '../../../scripts/package/tools.ts';
import { acceptUpstream, requireReviewedUpstream } from '../../../scripts/release/upstream.ts';

const SETTINGS = ['user.name=Test', 'user.email=test@predastore.example', 'commit.gpgsign=false'];
let work, origin, clone;

const git = (where, ...args) => run('git', [...SETTINGS.flatMap((one) => ['-c', one]), ...args], where);
const check = () => requireReviewedUpstream(work, work);
const fetch = () => git(clone, 'fetch', '--tags');

function publish(tag, files) {
  for (const [path, text] of Object.entries(files)) write(join(origin, path), text);
  git(origin, 'add', '.');
  git(origin, 'commit', '--no-verify', '--message=change');
  git(origin, 'tag', tag);
}

function nameInGuides(release) {
  for (const page of ['spinifex', 'from-go-predastore'])
    write(join(work, `docs/guide/${page}.md`), `Tested with Spinifex\n${release}.`);
}

beforeEach(() => {
  work = mkdtempSync(join(tmpdir(), 'predastore-upstream-test-'));
  [origin, clone] = [join(work, 'origin'), join(work, 'spinifex')];
  git(work, 'init', origin);
  publish('v1.9.0', { 'iam/types.go': '1', 'health.go': '1', 'other.go': '1' });
  git(work, 'clone', origin, clone);
  const spinifex = { repository: origin, title: 'Spinifex', files: { 'iam/types.go': '', 'health.go': '' } };
  writeJson(join(work, 'scripts/release/upstream-files.json'), { spinifex });
  acceptUpstream(work, work);
  nameInGuides('1.9.0');
});

afterEach(() => rmSync(work, { recursive: true }));

test('a new release fails the check until it is fetched, accepted and named', () => {
  publish('v1.9.0-1-dev', { 'iam/types.go': '2' });
  check();
  publish('v1.10.0', { 'other.go': '2' });
  expect(check).toThrow('lacks the release 1.10.0');
  fetch();
  expect(check).toThrow('diff v1.9.0 v1.10.0 -- FILE\n  changed: iam/types.go\nRead');
  acceptUpstream(work, work);
  expect(check).toThrow('does not name the tested release "Spinifex 1.10.0"');
  nameInGuides('1.10.0');
  check();
});

test('a file that has moved cannot be accepted, and a missing clone is no pass', () => {
  git(origin, 'mv', 'health.go', 'probe.go');
  publish('v1.9.1', {});
  fetch();
  expect(check).toThrow('removed: health.go');
  expect(() => acceptUpstream(work, work)).toThrow('no longer has health.go');
  rmSync(clone, { recursive: true });
  expect(check).toThrow(`git clone ${origin}`);
});

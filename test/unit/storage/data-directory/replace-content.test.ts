// A file that is replaced, alone or with the rest of its directory, is never absent.

import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { PRIVATE_MODE, replaceFile } from '../../../../src/base/platform/atomic-file.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { keepAside, replaceContent } from '../../../../src/storage/data-directory/move-aside.ts';

const clockAt = (ms) => ({ ...systemClock, nowMs: () => ms });
let root, view, made;

const contentOf = (directory) =>
  Object.fromEntries(
    readdirSync(directory).map((name) => [name, readFileSync(join(directory, name), 'utf8')]),
  );

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'replace-'));
  [view, made] = [join(root, 'view'), join(root, 'data')];
  mkdirSync(view);
  writeFileSync(join(view, 'data'), 'old');
  writeFileSync(join(view, 'stamp'), 'stamped');
});
afterEach(() => rmSync(root, { recursive: true }));

test('the directory has only the new file, and all that it had is kept beside it', async () => {
  writeFileSync(made, 'new');
  await replaceContent(view, made, clockAt(0));
  expect(contentOf(view)).toEqual({ data: 'new' });
  expect(contentOf(`${view}.aside-19700101T000000000Z`)).toEqual({ data: 'old', stamp: 'stamped' });
});

test('a replacement that ends before its last step leaves the old file, and can be repeated', async () => {
  await expect(replaceContent(view, made, clockAt(0))).rejects.toMatchObject({ code: 'ENOENT' });
  expect(contentOf(view)).toEqual({ data: 'old' });
  writeFileSync(made, 'new');
  await replaceContent(view, made, clockAt(1));
  expect(contentOf(view)).toEqual({ data: 'new' });
});

test('a file that is kept aside stays in its place until it is replaced', async () => {
  const file = join(view, 'data');
  await keepAside(file, clockAt(0));
  expect(readFileSync(file, 'utf8')).toBe('old');
  await replaceFile(file, 'new', PRIVATE_MODE);
  expect(contentOf(view)).toEqual({ data: 'new', 'data.aside-19700101T000000000Z': 'old', stamp: 'stamped' });
});

import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { journalDirectory } from '../../../../src/tools/cli/store/journal-directory.ts';

let root: string;
let container: Record<string, string>;
const atHome = (name: string) => join(root, 'home/.local/state/predastore', name);

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'predastore-journal-'));
  container = {
    HOME: join(root, 'home'),
    PREDASTORE_AUTO_SETUP: '1',
    PREDASTORE_BASE_PATH: join(root, 'volume'),
  };
  await mkdir(join(root, 'volume/node-1'), { recursive: true });
});

afterEach(() => rm(root, { recursive: true }));

test('a container keeps a new journal on its volume, and finds an earlier one in the home directory', async () => {
  await mkdir(atHome('earlier'), { recursive: true });
  expect(await journalDirectory('earlier', undefined, container)).toBe(atHome('earlier'));
  const directory = await journalDirectory('new', undefined, container);
  expect([directory, existsSync(directory)]).toEqual([join(root, 'volume/.state/predastore/new'), true]);
});

test('an installed node, and a container without a node, use the home directory', async () => {
  expect(await journalDirectory('a', undefined, { ...container, PREDASTORE_AUTO_SETUP: '' })).toBe(
    atHome('a'),
  );
  await rm(join(root, 'volume/node-1'), { recursive: true });
  expect(await journalDirectory('b', undefined, container)).toBe(atHome('b'));
});

test('--state and XDG_STATE_HOME come first', async () => {
  const environment = { ...container, XDG_STATE_HOME: join(root, 'xdg') };
  expect(await journalDirectory('a', undefined, environment)).toBe(join(root, 'xdg/predastore/a'));
  expect(await journalDirectory('a', join(root, 'own'), environment)).toBe(join(root, 'own'));
});

test('a directory that cannot be created is refused with the remedy', async () => {
  await expect(journalDirectory('a', undefined, { HOME: '/dev/null' })).rejects.toThrow('with --state DIR');
});

// Which journal an import continues after the addresses of its cluster have changed.

import { mkdir, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { findJournal, noteDestination } from '../../../../src/tools/cli/store/import/journal-identity.ts';

const SOURCE = new URL('http://127.0.0.1:9000');
const CREATED = '2026-01-01T00:00:00.000Z';
let home;

beforeEach(async () => {
  home = await mkdtemp(join(tmpdir(), 'journals-'));
});
afterEach(() => rm(home, { recursive: true }));

function find(hosts, created = CREATED, endpoint = SOURCE) {
  const servers = hosts.map((host) => `nats://127.0.0.${host}:4222`);
  const destination = { servers, buckets: [{ name: 'photos' }], creationOf: async () => created };
  return findJournal({ endpoint }, destination, { XDG_STATE_HOME: home });
}

test('that of an earlier release is found by the addresses that the cluster still has', async () => {
  const earlier = join(home, 'predastore', 'import-127.0.0.1-23b7ee05');
  await mkdir(earlier, { recursive: true });
  expect(await find([1, 2, 3])).toBe(earlier);
  expect(await find([1, 3])).not.toBe(earlier);
});

test('the buckets identify it at any address, but not for another cluster or source', async () => {
  const directory = await find([1]);
  await noteDestination({ directory }, SOURCE, 'photos', CREATED);
  const golden = await readFile(
    new URL('../../../golden/import/destination-v1.txt', import.meta.url),
    'utf8',
  );
  expect(await readFile(join(directory, 'destinations', 'photos'), 'utf8')).toBe(golden);
  expect(await find([2, 3])).toBe(directory);
  expect(await find([4], '2026-02-02T00:00:00.000Z')).not.toBe(directory);
  expect(await find([5], CREATED, new URL('http://127.0.0.1:9001'))).not.toBe(directory);
});

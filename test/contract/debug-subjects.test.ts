// A watcher of `s3.>` gets no message of a protocol between nodes.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { PROJECT_DIRECTORY } from '../../src/base/platform/version.ts';
import { permissionsConf } from '../../src/cluster/nats-server/nats-permissions.ts';

test('the subjects of every peer endpoint and notice are withheld from the debug key', () => {
  const root = join(PROJECT_DIRECTORY, 'src');
  const families = readdirSync(root, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts'))
    .map((name) => readFileSync(join(root, name), 'utf8'))
    .filter((text) => /new Peer(Endpoint|Notice)/.test(text))
    .flatMap((text) => [...text.matchAll(/'s3\.([\w-]+)/g)].map(([, family]) => family));
  expect(families).toContain('clock');
  const withheld = permissionsConf('debug').split('deny')[1]!;
  expect(families.filter((family) => !withheld.includes(`"s3.${family}.>"`))).toEqual(['events']);
});

// The copies of a KMS key keep every earlier wrapping, which must not make a retired cluster key look needed.

import { mkdtempSync, rmSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { kmsKeyCipher } from '../../../../src/cluster/start-identities.ts';
import { keyFileOf, KeyFiles } from '../../../../src/objects/recovery/key-files.ts';
import { neededKeys } from '../../../../src/tools/cli/maintenance/needed-keys.ts';

test('the second change of the cluster key needs only the key of the first', async () => {
  const path = mkdtempSync(join(tmpdir(), 'needed-keys-'));
  const [first, second, third, masterKey] = [1, 2, 3, 4].map((byte) => Buffer.alloc(32, byte));
  const id = '135777ae-0322-4067-3be5-07d54c7ea461';
  const named = { v: 1, id, account: '000000000000', alias: '', description: '', state: 'enabled' };
  const under = (key, ...secrets) => ({
    ...named,
    created: '2026-01-01T00:00:00.000Z',
    secrets: secrets.map((secret) => kmsKeyCipher(key).encrypt(id, secret, systemRandom)),
  });
  const files = Object.entries({ first, second, third }).map(([name, key]) => ({ path: name, key }));
  const needed = async (clusterKey, previousMasterKey?) => {
    const keys = { masterKey, clusterKey, previousMasterKey };
    const node = { directory: { path }, present: [], skipped: [], keys, files };
    return (await neededKeys(node, { masterKey, clusterKey: third })).map((need) => need.path);
  };
  const copies = new KeyFiles(path, 1, silentLogger);
  try {
    await copies.change(keyFileOf(id), () => [under(first, 'a')]);
    expect(await needed(second)).toEqual(['first']);
    await copies.change(keyFileOf(id), (before) => [...before, under(second, 'a', 'b')]);
    expect(await needed(second)).toEqual(['second']);
    expect(await needed(third, second)).toEqual(['second']);
    await copies.change(keyFileOf(id), (before) => [...before, under(third, 'a', 'b', 'c')]);
    expect(await needed(third, second)).toEqual([]);
    truncateSync(join(copies.directory, keyFileOf(id)), 40);
    await expect(needed(third, second)).rejects.toThrow('it is unknown which keys the node needs');
  } finally {
    rmSync(path, { recursive: true });
  }
});

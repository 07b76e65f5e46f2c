// Which disks keep a sealed copy of the configuration, and which copy a container restores.

import { mkdir, readdir, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { systemFiles } from '../../../../src/base/platform/files.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { readDescription, writeDescription } from '../../../../src/cluster/disks/history/disk-description.ts';
import { SealedCopies } from '../../../../src/cluster/disks/sealed-config/sealed-copies.ts';
import { ConfigSeal, SEALED_FILE } from '../../../../src/cluster/disks/sealed-config/sealed-format.ts';
import { readLayoutCopy } from '../../../../src/cluster/layout/layout-copy.ts';
import { isDrained } from '../../../../src/storage/disks/disk-report.ts';
import { restoreConfig } from '../../../../src/tools/cli/container/surviving-disks.ts';
import { DiskNode } from '../../../support/disk-node.ts';
import { fileOf } from '../../../support/layout-files.ts';
import { until } from '../../../support/until.ts';

jest.setTimeout(120_000);

const secret = '7c1e94b0d2f6a8351e0b47c9d3a5f2688b4d1e07';
const filesWith = (key: string) => [{ name: 'encryption.key', isPublic: false, content: Buffer.from(key) }];

let node: DiskNode;
beforeEach(async () => {
  node = await DiskNode.create();
});
afterEach(() => node.close());

test('a drained disk loses its copy, and the others keep theirs', async () => {
  await node.start(2);
  const copies = new SealedCopies({
    ...{ clock: systemClock, logger: silentLogger, random: systemRandom },
    origin: { device: 'system', read: async () => ({ secret, files: filesWith('key') }) },
    disks: () => node.disks.all,
    isDrained: (disk) => isDrained(disk, node.disks),
  });
  const copiesOn = async (disk: number) =>
    (await readdir(node.path(disk))).filter((name) => name.startsWith(SEALED_FILE));
  const task = copies.start();
  try {
    await until(async () => copies.status.disks.length === 2);
    expect(await copiesOn(2)).toEqual([SEALED_FILE]);
    await writeFile(join(node.path(2), `${SEALED_FILE}.new`), 'left by an interrupted write');
    await node.ask({ action: 'drain', disk: '2' });
    await until(async () => (await copiesOn(2)).length === 0);
    expect([await copiesOn(1), copies.status.disks]).toEqual([[SEALED_FILE], [1]]);
  } finally {
    await task.stop();
  }
});

test('a container restores the newest copy, unless the operator has restored the key of another', async () => {
  const layout = readLayoutCopy({ path: 'test/golden/cluster' }, fileOf([1, 2, 3]));
  const description = { ...(await readDescription('test/golden/disks/described')), layout };
  const seal = new ConfigSeal(secret);
  const writtenAt = { old: 2000, newest: 3000, oldest: 1000 };
  for (const [name, seconds] of Object.entries(writtenAt)) {
    const disk = join(node.base, name);
    await mkdir(disk);
    await writeDescription(systemFiles, disk, description);
    await writeFile(join(disk, SEALED_FILE), await seal.seal(filesWith(name), systemRandom));
    await utimes(join(disk, SEALED_FILE), seconds, seconds);
  }
  const restored: string[] = [];
  const setup = {
    plan: { configDirectory: node.base, dataDirectory: node.base },
    begin: async () => undefined,
    writeConfig: async (_id, files) => void restored.push(String(files.get('encryption.key'))),
  };
  const disks = Object.keys(writtenAt).map((name) => join(node.base, name));
  await restoreConfig(setup, { key: { secret } }, disks);
  await writeFile(join(node.base, 'encryption.key'), 'oldest');
  await restoreConfig(setup, { key: { secret } }, disks);
  expect(restored).toEqual(['newest', 'oldest']);
});

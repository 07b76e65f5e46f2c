// The remedies that concern the release of a node work as they are printed. A checkout has no earlier
// release, so the reports of a real node stand in for those of one, without the fields that it lacks.

import { cp, symlink, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { nativeCore, platformName } from '../../../src/base/native/addon.ts';
import { reachabilityOf } from '../../../src/cluster/health/reachability.ts';
import { shardStateOf } from '../../../src/cluster/health/shard-state.ts';
import { refusalOf } from '../../../src/cluster/reencoding/cluster-checks.ts';
import { clusterAccess } from '../../../src/tools/cli/commands/cluster-access.ts';
import { NodeCalls } from '../../../src/tools/cli/commands/node-calls.ts';
import { Machines, type Machine } from '../../support/machines.ts';
import { ringWith } from '../../support/placement.ts';
import { followRemedy } from '../../support/remedies.ts';

jest.setTimeout(400_000);

const testWithCore = nativeCore === null ? test.skip : test;
let machines: Machines, machine: Machine, calls: NodeCalls;

const access = () => clusterAccess({ flags: { 'config-dir': machine.configDir } });
const statusWith = async (fields: object) => ({ ...(await calls.askAny('AdminStatus', {})), ...fields });

beforeAll(async () => {
  machines = await Machines.create();
  machine = machines.add();
  await machine.init();
  await machine.json('status', '--wait', '--timeout', '2m');
  calls = await NodeCalls.connect(access());
});

afterAll(async () => {
  await calls.close();
  await machines.close();
});

test('a release that does not report its connections', async () => {
  let earlier: object = { unreachable_ports: undefined };
  const report = async () => {
    const nodes = [
      { id: 1, status: await statusWith(earlier) },
      { id: 2, status: await statusWith({}) },
    ];
    return reachabilityOf(nodes, nodes)
      .limits.map(({ text }) => text)
      .join('\n');
  };
  await followRemedy(machine, report, 'because earlier releases do not report them', async ({ run }) => {
    expect(await run('predastore doctor', { append: '--all', code: 'any' })).toMatch(/ok +node 1, ports/);
    earlier = {};
  });
});

test('a release that does not sweep after a change of the ring', async () => {
  const ring = { changed: new Date().toISOString() };
  const report = async () => {
    const { repair } = (await calls.report(1, 'AdminMaintenance'))!;
    const status = await statusWith({ shards_missing: undefined });
    return Object.values(shardStateOf({ id: 1, status, repair }, ring))
      .flat()
      .map(({ text }) => text)
      .join('\n');
  };
  await followRemedy(machine, report, 'no repair sweep has found all of them yet', ({ run }) =>
    run('predastore tasks'),
  );
  expect(await report()).toBe('');
});

test('a release that does not report its disk space', async () => {
  let earlier: object = { capacity_bytes: undefined };
  const ring = ringWith([{ id: 1, weight: 1, state: 'active', since: 1 }]);
  const watermark = { full: 0, nearFull: 0 };
  const report = async () =>
    refusalOf({ ring, watermark, reports: new Map([[1, await statusWith(earlier)]]) }, { k: 1, m: 0 }, 1) ??
    '';
  await followRemedy(machine, report, 'does not report its disk space', async ({ run }) => {
    expect(await run('predastore status')).toMatch(/version \d.*\n +disk 1 .* free of/);
    earlier = {};
  });
  expect(await report()).toBe('');
});

testWithCore('a clone whose native core is damaged', async () => {
  const clone = join(machine.directory, 'clone');
  for (const name of ['package.json', 'bin', 'dist', 'scripts/build', 'src/base/native/core'])
    await cp(name, join(clone, name), { recursive: true });
  for (const name of ['node_modules', '.cache']) await symlink(resolve(name), join(clone, name));
  // The copy of dist/ is current, and the cache has the core of these sources.
  await writeFile(join(clone, 'scripts/build/compile.sh'), '#!/bin/sh\n');
  await writeFile(join(clone, 'dist/native', `${platformName()}.node`), 'damaged');
  await machine.stop();
  machine.release = clone;
  await machine.start();
  await followRemedy(machine, 'status', 'npm run build:native', async ({ message, run }) => {
    await run('npm', { on: { run: (command) => machine.run(['env', '-C', clone, ...command]) } });
    expect(message).toContain('restart the node');
    await machine.stop();
    await machine.start();
  });
  expect((await machine.predastore('status', '--verbose')).stdout).toContain(
    'The native core is loaded on node 1',
  );
});

// The only metadata member gets the layout that it has lost from a node that has no NATS server.

import { randomBytes } from 'node:crypto';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { noMetrics } from '../../../src/base/platform/metrics.ts';
import { ClusterLayout } from '../../../src/cluster/layout/cluster-layout.ts';
import { writeLayoutCopy } from '../../../src/cluster/layout/layout-copy.ts';
import { machineOf, newClusterRecord } from '../../../src/cluster/layout/machines.ts';
import { LocalRole } from '../../../src/cluster/members/local-role.ts';
import { nodeOf } from '../../../src/contracts/config/config.ts';
import { parseConfig } from '../../../src/contracts/config/load-config.ts';
import { RequestGate } from '../../../src/s3/gateway/request-gate.ts';
import { dataDirectoryOf } from '../../../src/storage/data-directory/data-directory.ts';
import { RUNTIME } from '../../support/layout-files.ts';
import { freePort } from '../../support/nats-server.ts';
import { temporaryDirectory } from '../../support/segment-stores.ts';
import { until } from '../../support/until.ts';

const host = '127.0.0.1';
const runtime = { ...RUNTIME, metrics: noMetrics };
const stops = [];

afterAll(async () => {
  for (const stop of stops.reverse()) await stop();
});

function configWith(natsPort) {
  const storage = [1, 2].map((id) => `[[storage]]\nid = ${id}\nhost = "${host}"\nport = ${9000 + id}\n`);
  const server = `[[db]]\nid = 1\nhost = "${host}"\nport = ${natsPort}\n`;
  const text = `version = 1\nregion = "r"\n[rs]\ndata = 1\nparity = 1\n${server}${storage.join('')}`;
  return parseConfig(text, { file: 'cluster.toml', directory: '/', overrides: {}, readSecret: () => '' });
}

async function startRole(id, record, { config, basePath, keys }) {
  const settings = { config, node: nodeOf(config, id), basePath };
  const directory = dataDirectoryOf(basePath, id);
  await mkdir(directory.path, { recursive: true });
  await writeLayoutCopy(directory, record);
  const layout = new ClusterLayout(settings, runtime);
  const gate = new RequestGate(runtime.clock);
  const role = await LocalRole.start(
    { settings, layout, directory, gate, runtime, recoveryVoters: async () => undefined },
    keys,
  );
  stops.push(
    () => layout.stop(),
    () => role.stop(),
  );
  return { layout, role };
}

test('a member that waits with an assumed layout gets the real one from a node that is not waiting', async () => {
  const basePath = await temporaryDirectory();
  stops.push(() => rm(basePath, { recursive: true }));
  const keys = { clusterKey: randomBytes(32), clusterKeyFile: join(basePath, 'cluster.key') };
  await writeFile(keys.clusterKeyFile, keys.clusterKey, { mode: 0o600 });
  const config = configWith(await freePort());
  const machines = config.nodes.map(machineOf);
  const real = newClusterRecord({ machines, erasure: config.erasure }, runtime);
  const assumed = { ...real, epoch: 0, changed: new Date(0).toISOString(), machines: machines.slice(0, 1) };

  // Node 2 finds no member at its start. It never offers its record again, like a node that serves.
  const two = await startRole(2, real, { config, basePath, keys });
  const one = await startRole(1, assumed, { config, basePath, keys });
  const bus = await two.role.connect({
    config: two.layout.config,
    masterKey: keys.clusterKey,
    role: 'node',
    name: 'two',
  });
  stops.push(() => bus.close());
  expect(one.layout.record).toEqual(assumed);

  await one.role.run({ start: () => until(() => one.layout.record.epoch > 0, 30_000) });
  expect([one.layout.record, two.layout.record]).toEqual([real, real]);
}, 90_000);

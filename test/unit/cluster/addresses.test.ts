// Which address a node uses after its machine or its peers have got new ones.

import { copyFile, mkdir, mkdtemp, readFile, rm, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { listenAddressesOf } from '../../../src/cluster/free-addresses.ts';
import { ClusterLayout } from '../../../src/cluster/layout/cluster-layout.ts';
import { writeLayoutCopy } from '../../../src/cluster/layout/layout-copy.ts';
import { machineAddresses } from '../../../src/cluster/layout/machine-address.ts';
import { newClusterRecord, overlay } from '../../../src/cluster/layout/machines.ts';
import { readMovedPeers, writeMovedPeers } from '../../../src/cluster/layout/moved-peers.ts';
import { watchOwnAddress, withOwnAddress } from '../../../src/cluster/layout/own-address.ts';
import { natsUrls } from '../../../src/contracts/config/config.ts';
import {
  nodeConfigText,
  parseNodeConfig,
  sharedSettingsOf,
} from '../../../src/contracts/config/node-config-file.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { fileOf, RUNTIME } from '../../support/layout-files.ts';
import { TestClock } from '../../support/test-clock.ts';

const [OLD, NEAR, FAR, BRIDGE] = ['192.0.2.1', '192.0.2.77', '198.51.100.1', '203.0.113.1'];
const ALL = '0.0.0.0';
const FIRST = newClusterRecord({ machines: [], erasure: fileOf([1], { rs: [1, 0] }).erasure }, RUNTIME);
const OWN_FILE = { rs: [], head: `cluster_id = "${FIRST.id}"` };

function recordOf(hosts, epoch = 1) {
  const nats = { port: 4222, clusterPort: 6222 };
  const machines = hosts.map((host, at) => ({
    id: at + 1,
    host,
    shardPort: 9001,
    ...(at === 0 && { nats }),
  }));
  return { ...FIRST, machines, epoch };
}

/** The addresses on which node 1 listens if eth0, which has the default route, has `has`. */
function listensOn({ has, follow, tail = '', recorded = [OLD], mayTakeNew = true, host = OLD }) {
  const entries = (all) => all.map((address) => ({ address, cidr: `${address}/24`, internal: false }));
  const interfaces = { docker0: entries([BRIDGE]), eth0: entries(has) };
  const addresses = machineAddresses(interfaces, 'eth0 00000000 0 0 0 0 0 00000000');
  const lines = { 1: follow && `follow_address = "${follow}"` };
  const [file, record] = [fileOf([1], { ...OWN_FILE, lines, tail, hosts: { 1: host } }), recordOf(recorded)];
  const config = overlay(withOwnAddress(file, record, { mayTakeNew, addresses }), record, 1);
  return [...new Set(listenAddressesOf({ config, node: config.nodes[0] }).map((place) => place.host))];
}

test('a single machine keeps watching its address after a look has failed', async () => {
  const file = fileOf([1], { ...OWN_FILE, lines: { 1: 'follow_address = "subnet"' }, hosts: { 1: OLD } });
  const clock = new TestClock();
  let looks = 0;
  const layout = {
    get record() {
      looks += 1;
      throw new Error('too many open files');
    },
  };
  const task = watchOwnAddress(file, layout, { clock, logger: silentLogger, processControl: {} });
  await clock.advance(60_000);
  await task.stop();
  expect(looks).toBeGreaterThan(1);
});

test.each([
  ['prefers the address of its file', { has: [NEAR, OLD], follow: 'subnet', recorded: [NEAR] }, [OLD]],
  ['keeps its address by default, as in a file of 0.5.0', { has: [NEAR] }, [OLD]],
  ['takes a new address in its subnet', { has: [FAR, NEAR], follow: 'subnet' }, [NEAR]],
  [
    'keeps the one that it has taken',
    { has: ['192.0.2.5', NEAR], follow: 'subnet', recorded: [NEAR] },
    [NEAR],
  ],
  ['stays out of other subnets', { has: [FAR], follow: 'subnet' }, [OLD]],
  ['follows the default route if it may', { has: [FAR], follow: 'any', recorded: [BRIDGE] }, [ALL, FAR]],
  ['keeps a fixed address', { has: [NEAR], follow: 'never' }, [OLD]],
  ['never leaves the loopback', { has: [NEAR], follow: 'any', host: '127.0.0.2' }, [ALL, '127.0.0.2']],
  ['keeps a name', { has: [NEAR], follow: 'any', host: 'store' }, [ALL, 'store']],
  [
    "keeps the operator's S3 address",
    { has: [NEAR], follow: 'subnet', tail: `[s3]\nhost = "${OLD}"` },
    [OLD, NEAR],
  ],
  [
    'keeps its new address when it has grown',
    { has: [NEAR], follow: 'subnet', recorded: [NEAR, FAR] },
    [NEAR],
  ],
  [
    'takes no address that its peers do not know',
    { has: [NEAR], follow: 'subnet', recorded: [OLD, FAR] },
    [OLD],
  ],
  [
    'is not assumed at an address that it has not announced',
    { has: [NEAR], follow: 'subnet', mayTakeNew: false },
    [OLD],
  ],
])('a node %s', (_what, machine, expected) => {
  expect(listensOn(machine)).toEqual(expected);
});

test.each([
  [{}, [ALL, NEAR]],
  [{ host: OLD }, [OLD, NEAR]],
  [{ host: ALL }, [ALL, ALL]],
])('with [s3] %j, the node of a plain init and one that joins serve S3 on %j', async (s3, expected) => {
  const directory = await mkdtemp(join(tmpdir(), 'predastore-addresses-'));
  const file = join(directory, 'cluster.toml');
  const node = { clusterId: FIRST.id, shardPort: 9991, s3Port: 8443 };
  try {
    const first = nodeConfigText(
      { version: 1, region: 'r', s3 },
      { ...node, id: 1, host: OLD, followAddress: 'any' },
    );
    await writeFile(file, first);
    const { settings, files } = sharedSettingsOf(file, []);
    const joined = nodeConfigText(settings, { ...node, id: 2, host: NEAR });
    expect([first, joined].map((text) => parseNodeConfig(text, file, files).nodes[0].gateway.host)).toEqual(
      expected,
    );
    // 0.5.0 refuses this key, and a machine may join before the upgrade is finalized.
    expect(joined).not.toContain('follow_address');
  } finally {
    await rm(directory, { recursive: true });
  }
});

test('follow_address is refused where it has no effect', () => {
  expect(() => fileOf([1, 2, 3], { lines: { 1: 'follow_address = "any"' } })).toThrow(/follow_address/);
});

describe('a peer that has moved', () => {
  const GOLDEN = 'test/golden/cluster/moved-peers.json';
  const config = fileOf([2], OWN_FILE);
  const withFirstAt = (host, epoch) => recordOf([host, '192.0.2.2'], epoch);
  let basePath, directory, file;
  const start = () => new ClusterLayout({ config, node: config.nodes[0], basePath }, RUNTIME);

  beforeEach(async () => {
    basePath = await mkdtemp(join(tmpdir(), 'predastore-addresses-'));
    directory = { path: join(basePath, 'node-2') };
    file = join(directory.path, 'moved-peers.json');
    await mkdir(directory.path);
    await writeLayoutCopy(directory, withFirstAt(OLD, 1));
    await copyFile(GOLDEN, file);
  });
  afterEach(() => rm(basePath, { recursive: true }));

  test('is expected at the given address until it announces one itself', async () => {
    const layout = start();
    for (const [epoch, announced, expected] of [
      [2, OLD, FAR],
      [3, NEAR, NEAR],
      [4, OLD, OLD],
    ]) {
      layout.adopt(withFirstAt(announced, epoch));
      await layout.saved();
      for (const { config: inForce, record } of [layout, start()]) {
        expect(natsUrls(inForce)).toEqual([`nats://${expected}:4222`]);
        expect(record.machines[0].host).toBe(announced);
      }
    }
  });

  test.each([
    ['is expected at its old address once it has started there again', -1, OLD],
    ['is not recalled by a start before the command', -3, FAR],
    ['is not recalled by a start that a wrong clock has dated ahead', 1, FAR],
  ])('%s', async (_what, startHours, expected) => {
    const after = (hours) => new Date(Date.now() + hours * 3_600_000);
    await utimes(file, after(-2), after(-2));
    const layout = start();
    const before = layout.record;
    const member = { id: 1, host: OLD, startedAt: after(startHours).toISOString() };
    await layout.follow({ list: () => [member], onChange: () => () => undefined });
    await layout.stop();
    for (const { config: inForce } of [layout, start()])
      expect(natsUrls(inForce)).toEqual([`nats://${expected}:4222`]);
    // The NATS server gets new routes only for another record.
    expect(layout.record === before).toBe(expected === FAR);
  });

  test('is stored in version 1, and other content is refused with a remedy', async () => {
    await writeMovedPeers(directory, readMovedPeers(directory));
    expect(await readFile(file)).toEqual(await readFile(GOLDEN));
    await writeFile(file, '{"v":2,"peers":[]}');
    expect(start).toThrow(/moved-peers.json cannot be read: .* Delete it/);
  });
});

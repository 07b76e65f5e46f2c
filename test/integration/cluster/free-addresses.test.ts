// Addresses that cannot be had are named, with the process that holds them, before anything is written.

import { spawn } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterEach, expect, test } from '@jest/globals';
import { parseConfig } from '../../../src/contracts/config/load-config.ts';
import { nodeId } from '../../../src/base/core/ids.ts';
import { dataDirectoryOf } from '../../../src/storage/data-directory/data-directory.ts';
import { explainListenError, requireFreeAddresses } from '../../../src/cluster/free-addresses.ts';
import { LocalCluster } from '../../../src/tools/cli/local/local-cluster.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { PassingCondition } from '../../../src/base/core/passing-condition.ts';

const HOST = '127.9.13.1';
const DIRECTORY = '/nonexistent/predastore';
const ends = [];
afterEach(async () => {
  for (const end of ends.splice(0)) await end();
});

function configAt(host) {
  const at = (port) => `id = 1\nhost = "${host}"\nport = ${port}\n`;
  const text = `version = 1\nregion = "r"\n[rs]\ndata = 1\nparity = 0\n[[db]]\n${at(4222)}[[storage]]\n${at(9991)}`;
  return parseConfig(text, { file: 'c.toml', directory: '/', overrides: {}, readSecret: () => '' });
}

function start() {
  const config = configAt(HOST);
  const [node] = config.nodes;
  return requireFreeAddresses({ config, node }, dataDirectoryOf(DIRECTORY, nodeId(1)));
}

test('a node whose addresses are free may start', async () => {
  await expect(start()).resolves.toBeUndefined();
});

test.each([8443, 4222])('a TCP port that is in use is reported with its owner: %i', async (port) => {
  const server = createServer().listen(port, HOST);
  await once(server, 'listening');
  ends.push(() => server.close());
  const message = new RegExp(`${HOST}:${port} for .* is in use by process ${process.pid}\\. Stop it`);
  await expect(start()).rejects.toThrow(message);
  await expect(start()).rejects.toMatchObject({ code: 'invalid-config' });
  await expect(start()).rejects.toBeInstanceOf(PassingCondition);
});

test('two listeners of one node at the same address are reported', async () => {
  const config = configAt(HOST);
  const [node] = config.nodes;
  const confused = { ...node, gateway: { host: HOST, port: 4222 } };
  await expect(
    requireFreeAddresses({ config, node: confused }, dataDirectoryOf(DIRECTORY, nodeId(1))),
  ).rejects.toThrow(`${HOST}:4222 for NATS is also the address for S3. Give each`);
});

test('a UDP shard port that is in use is reported', async () => {
  const socket = createSocket('udp4');
  socket.bind(9991, HOST);
  await once(socket, 'listening');
  ends.push(() => socket.close());
  await expect(start()).rejects.toThrow(`UDP ${HOST}:9991 for shards is in use by process ${process.pid}.`);
});

test.each([
  ['EADDRNOTAVAIL', '192.0.2.1 for S3 is not an address of this machine', '--node', true],
  ['EACCES', 'port 443 for S3 is a privileged port', 'above 1023', undefined],
  ['ENOTFOUND', 'the name 192.0.2.1 for S3 does not resolve', 'name server', true],
  ['EAI_AGAIN', 'the name 192.0.2.1 for S3 does not resolve', 'name server', true],
  ['EINVAL', '192.0.2.1:443 for S3 cannot be bound (no luck)', 'Correct the address', undefined],
])(
  'an error that prevents listening is reported with its remedy: %s',
  async (code, problem, remedy, mayPass) => {
    // From the block that is kept for documentation.
    const place = { host: '192.0.2.1', port: 443, protocol: 'tcp', what: 'S3' };
    const error = Object.assign(new Error('no luck'), { code });
    expect(await explainListenError(place, error)).toEqual({
      problem,
      mayPass,
      remedy: expect.stringContaining(remedy),
    });
  },
);

test('a cluster that conflicts with a running one is told where that one is, and creates nothing', async () => {
  const other = '/tmp/the-other-cluster';
  const script = `require('node:net').createServer().listen(8443, '${HOST}', () => console.log('up'))`;
  const child = spawn(process.execPath, ['-e', script, '--', '--base-path', other]);
  ends.push(() => child.kill());
  await once(child.stdout, 'data');
  const cluster = new LocalCluster({
    config: configAt(HOST),
    directory: DIRECTORY,
    entry: join(DIRECTORY, 's3d.js'),
    environment: {},
    clock: systemClock,
    random: systemRandom,
  });
  const message = `in use by process ${child.pid}, of the cluster in ${other}. Set PREDA_DIR=${other} if you mean`;
  await expect(cluster.requireSpaceAndAddresses()).rejects.toThrow(message);
  expect(existsSync(DIRECTORY)).toBe(false);
});

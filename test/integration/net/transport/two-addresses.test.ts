// A name has an IPv6 address and then an IPv4 one. Release 0.8.0 listens only at the first.

import * as dns from 'node:dns/promises';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, jest, test } from '@jest/globals';

const NAME = 'localhost';
const ADDRESSES = ['::1', '127.0.0.1'];
jest.unstable_mockModule('node:dns/promises', () => ({
  ...dns,
  lookup: async () => ADDRESSES.map((address) => ({ address })),
}));

const { joinHostPort } = await import('../../../../src/base/core/host-port.ts');
const { nativeCore } = await import('../../../../src/base/native/addon.ts');
const { systemClock: clock } = await import('../../../../src/base/platform/clock.ts');
const { silentLogger: logger } = await import('../../../../src/base/platform/log.ts');
const { probePort } = await import('../../../../src/base/platform/port-probe.ts');
const { systemRandom: random } = await import('../../../../src/base/platform/random.ts');
const { loadConfig } = await import('../../../../src/contracts/config/load-config.ts');
const { AdminPort } = await import('../../../../src/features/spinifex/admin-port/admin-port.ts');
const { NodeStatusPort } = await import('../../../../src/features/spinifex/node-status/node-status-port.ts');
const { ensureCertificates } = await import('../../../../src/net/pki/certificates.ts');
const { openS3Authority, s3AuthorityPem } = await import('../../../../src/net/pki/s3-authority.ts');
const { HttpQuicClient, HttpQuicServer } =
  await import('../../../../src/net/transport/quic/http-over-quic.ts');
const { echo, newTransport } = await import('../../../support/transport-pair.ts');
const { spinifexFile } = await import('../../../support/spinifex-files.ts');

const KEY = Buffer.alloc(32, 7);
const hasIpv6 = Object.values(networkInterfaces()).some((all) =>
  all.some(({ address }) => address === '::1'),
);
const withIpv6 = hasIpv6 ? test : test.skip;
const withCore = nativeCore === null ? test.skip : withIpv6;
const open = [];
let directory;
let tls;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'predastore-two-addresses-'));
  tls = await ensureCertificates({
    directory,
    hosts: [],
    authority: await openS3Authority(KEY),
    clock,
    random,
  });
});
afterEach(async () => {
  for (const close of open.splice(0).reverse()) await close();
});
afterAll(() => rm(directory, { recursive: true }));

async function unusedPort() {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address();
  await once(server.close(), 'close');
  return port;
}

withCore.each(ADDRESSES)(
  'replication reaches a site over QUIC that listens only at %s',
  async (host) => {
    const pair = { cert: await readFile(tls.certFile), key: await readFile(tls.keyFile) };
    const onSocket = (socket) => socket.destroy();
    const server = await HttpQuicServer.open(nativeCore, { ...pair, host, port: 0, clock, logger, onSocket });
    open.push(() => server.close());
    const authorities = await s3AuthorityPem(KEY);
    const client = await HttpQuicClient.open(nativeCore, {
      host: NAME,
      port: server.port,
      authorities,
      clock,
    });
    open.push(() => client.close());
    await client.connect(10_000);
    const socket = await client.openSocket();
    expect(socket.remoteAddress).toBe(host);
    socket.destroy();
  },
  30_000,
);

withIpv6.each([
  [NAME, '::1'],
  [NAME, '127.0.0.1'],
  ['::1', '::1'],
])('with transport = "tls", a node that listens at %s is reached at %s', async (own, dialled) => {
  const [server, client] = [1, 2].map(() => newTransport('tls', () => true));
  open.push(() => Promise.all([client.close(), server.close()]));
  const { port } = await server.listen({ host: own, port: await unusedPort() }, echo);
  const connection = await client.connect({ host: dialled, port }, server.self);
  expect(connection.peer).toBe(server.self);
});

withIpv6("Spinifex's admin port answers at both", async () => {
  const port = await unusedPort();
  const admin = await AdminPort.start({ host: NAME, port }, { clock, logger });
  open.push(() => admin.stop());
  for (const host of ADDRESSES)
    expect((await fetch(`http://${joinHostPort({ host, port })}/healthz`)).status).toBe(200);
});

withCore("Spinifex's status port answers at both", async () => {
  const port = await unusedPort();
  await writeFile(
    join(directory, 'predastore.toml'),
    spinifexFile({ machines: ['127.0.0.1', '127.0.0.2', '127.0.0.3'] }),
  );
  const config = loadConfig(join(directory, 'predastore.toml'));
  const node = { ...config.nodes[0], metaRole: { id: 2, bindHost: NAME, port } };
  const plan = { settings: { config, node, tls }, file: { ...config, nodes: [node] } };
  const { createMetrics } = await import('../../../../src/base/platform/prometheus.ts');
  const status = await NodeStatusPort.start(plan, { clock, logger, metrics: createMetrics() });
  open.push(() => status.stop());
  for (const host of ADDRESSES)
    expect(await probePort({ host, port, protocol: 'udp' }, { clock, random })).toEqual({ kind: 'open' });
});

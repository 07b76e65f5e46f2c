// The NodeStatus port with real packets: its replies, its certificates, its limits, and what it reports when
// it cannot be opened.

import { execFileSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import { nodeOf } from '../../../../src/contracts/config/config.ts';
import { loadConfig } from '../../../../src/contracts/config/load-config.ts';
import { nativeCore } from '../../../../src/base/native/addon.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { createMetrics } from '../../../../src/base/platform/prometheus.ts';
import { NodeStatusPort } from '../../../../src/features/spinifex/node-status/node-status-port.ts';
import { reserveNetwork } from '../../../support/reservations.ts';
import { TestClock } from '../../../support/test-clock.ts';
import {
  GO_CLIENT_HINT,
  hasGoClient,
  probe,
  probeWithGo,
  request,
  STATUS_REQUEST,
  statusClient,
} from '../../../support/node-status.ts';
import { spinifexFile } from '../../../support/spinifex-files.ts';
import { until, untilValue } from '../../../support/until.ts';

const network = reserveNetwork();
const machines = [1, 2, 3].map((id) => `${network}.${id}`);
const [HOST] = machines;
const PORT = 7660;
const withCore = nativeCore === null ? test.skip : test;
const withGo = hasGoClient ? withCore : test.skip;
const folder = mkdtempSync(join(tmpdir(), 'node-status-'));
const at = (name) => join(folder, name);
const ca = (name = 'root') => readFileSync(at(`${name}.pem`));
const open = [];

function issue(name, key, issuer, isAuthority = false) {
  const kind = key === 'rsa' ? ['rsa:2048'] : ['ec', '-pkeyopt', `ec_paramgen_curve:${key}`];
  const signer = issuer === undefined ? [] : ['-CA', `${issuer}.pem`, '-CAkey', `${issuer}.key`];
  const use = [`basicConstraints=critical,CA:${isAuthority}`, `subjectAltName=IP:${HOST}`];
  const files = ['-nodes', '-subj', `/CN=${name}`, '-keyout', `${name}.key`, '-out', `${name}.pem`];
  const args = ['req', '-x509', '-newkey', ...kind, ...signer, ...use.flatMap((one) => ['-addext', one])];
  execFileSync('openssl', [...args, ...files], { cwd: folder, stdio: 'ignore' });
}

beforeAll(() => {
  issue('root', 'P-256', undefined, true);
  issue('other-root', 'P-256', undefined, true);
  issue('intermediate', 'P-384', 'root', true);
  issue('ecdsa', 'P-256', 'root');
  issue('renewed', 'P-256', 'other-root');
  issue('unsupported', 'P-521', 'root');
  issue('rsa-chain', 'rsa', 'intermediate');
  writeFileSync(at('rsa-chain.pem'), Buffer.concat([ca('rsa-chain'), ca('intermediate')]));
  writeFileSync(at('predastore.toml'), spinifexFile({ machines }));
  if (!hasGoClient) process.stderr.write(GO_CLIENT_HINT);
});
afterEach(async () => {
  for (const close of open.splice(0).reverse()) await close();
});
afterAll(() => rmSync(folder, { recursive: true }));

function install(name) {
  for (const ending of ['pem', 'key']) copyFileSync(at(`${name}.${ending}`), at(`server.${ending}`));
}

async function start(certificate = 'ecdsa') {
  if (certificate !== null) install(certificate);
  const config = loadConfig(at('predastore.toml'));
  const tls = certificate === null ? undefined : { certFile: at('server.pem'), keyFile: at('server.key') };
  const clock = new TestClock();
  const plan = { settings: { config, node: nodeOf(config, 1), tls }, file: config, certificate: undefined };
  const port = await NodeStatusPort.start(plan, { clock, logger: silentLogger, metrics: createMetrics() });
  open.push(() => port.stop());
  return { port, clock };
}

function client(alpn?) {
  const endpoint = statusClient(ca(), alpn);
  open.push(() => endpoint.abort());
  return { dial: () => endpoint.dial(HOST, PORT, HOST) };
}

const ledBy = (server) => () => Promise.resolve({ server, commitIndex: '9', appliedIndex: '8' });

withCore('the reply uses the ids of meta nodes, and has a leader only while one is observed', async () => {
  const { port } = await start();
  const status = () => probe(HOST, PORT, ca());
  expect(await status()).toMatchObject({ node_id: '7', state: 'Candidate', leader: '', is_leader: false });
  port.observe(ledBy('predastore-3'));
  expect(await status()).toEqual({
    node_id: '7',
    state: 'Follower',
    leader: 'node-9',
    leader_addr: `${machines[2]}:7660`,
    term: '0',
    commit_index: '9',
    applied_index: '8',
    is_leader: false,
  });
  port.observe(ledBy('predastore-1'));
  expect(await status()).toMatchObject({ state: 'Leader', leader: 'node-7', is_leader: true });
  const end = port.observe(ledBy('external'));
  expect(await status()).toMatchObject({ state: 'Follower', leader: 'external', leader_addr: '' });
  end();
  expect(await status()).toMatchObject({ leader: '' });
});

withGo.each(['ecdsa', 'rsa-chain'])('Go in FIPS mode gets an answer after a retry: %s', async (name) => {
  const { port } = await start(name);
  // On a loaded machine a probe can miss its 2 s.
  const status = () => untilValue(() => probeWithGo(`${HOST}:${PORT}`, at('root.pem')));
  const handshake = { fips: true, group: 'CurveP384', helloRetry: true };
  expect(await status()).toMatchObject({ ...handshake, status: { node_id: '7', leader: '' } });
  port.observe(ledBy('predastore-2'));
  expect(await status()).toMatchObject({ status: { leader: 'node-8', commit_index: '9' } });
});

withCore('a renewed certificate is served, and an unsupported one is reported', async () => {
  const { port, clock } = await start('unsupported');
  expect(port.problem).toMatch(/cannot use tls_cert.*Use a key/);
  for (const [name, root] of Object.entries({ 'rsa-chain': 'root', renewed: 'other-root' })) {
    install(name);
    await until(async () => {
      await clock.advance(10_000);
      return (await probe(HOST, PORT, ca(root))).node_id === '7';
    });
    expect(port.problem).toBeUndefined();
  }
});

withCore('other requests are reset, and the connection still serves the next one', async () => {
  await start();
  const connection = await client().dial();
  const others = ['00001001000000027b7d', '0000100500100000', '00001005000000027b', '0000'];
  for (const hex of others)
    await expect(request(connection, Buffer.from(hex, 'hex'))).rejects.toThrow(/aborted/);
  const header = Buffer.from(JSON.stringify({ later: 'x'.repeat(3_000) }));
  const prefix = Buffer.from(STATUS_REQUEST.subarray(0, 8));
  prefix.writeUInt32BE(header.length, 4);
  expect(await request(connection, Buffer.concat([prefix, header]))).toMatchObject({ node_id: '7' });
  await expect(client('predastore-http/1.1').dial()).rejects.toThrow(/QUIC/);
});

withCore('a connection ends after 16 requests', async () => {
  await start();
  const connection = await client().dial();
  for (let count = 0; count < 16; count += 1) await request(connection);
  await expect(request(connection)).rejects.toThrow(/closed/);
});

withCore('connections above the limit are refused, and all of them end after 5 s', async () => {
  const { clock } = await start();
  const { dial } = client();
  const held = [];
  for (let count = 0; count < 128; count += 1) held.push(await dial());
  await request(held.at(-1));
  await expect(dial()).rejects.toThrow(/refused/);
  await clock.advance(5_000);
  await Promise.all(held.map((connection) => connection.closed()));
  await until(async () => (await request(await dial())).node_id === '7');
});

withCore('a port that is taken is reported, and opened once it is free', async () => {
  const other = createSocket('udp4');
  await new Promise((resolve) => other.bind(PORT, HOST, resolve));
  const { port, clock } = await start();
  expect(port.problem).toMatch(/7660 cannot be opened.*in use.*stop any other program/);
  await new Promise((resolve) => other.close(resolve));
  await clock.advance(5_000);
  expect(port.problem).toBeUndefined();
  expect(await probe(HOST, PORT, ca())).toMatchObject({ node_id: '7' });
});

test('a node without a certificate or without the native core starts and says what it lacks', async () => {
  const { port } = await start(null);
  expect(port.problem).toMatch(nativeCore === null ? /needs the native core: ./ : /Set tls_cert and tls_key/);
});

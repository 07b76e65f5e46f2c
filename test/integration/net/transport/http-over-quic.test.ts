// HTTP over QUIC with real packets: the same requests and the same trust as over HTTPS.

import { createHash, randomBytes } from 'node:crypto';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { Agent, createServer, request } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import { ensureCertificates } from '../../../../src/net/pki/certificates.ts';
import { openS3Authority, s3AuthorityPem } from '../../../../src/net/pki/s3-authority.ts';
import { RemoteSite } from '../../../../src/features/replication/remote-site.ts';
import { nativeCore } from '../../../../src/base/native/addon.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { HttpQuicServer, HttpQuicClient } from '../../../../src/net/transport/quic/http-over-quic.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { SiteLine } from '../../../support/faults/site-line.ts';
import { SeededChance } from '../../../support/seeded-chance.ts';
import { until } from '../../../support/until.ts';

const MIB = 1024 * 1024;
const KEY = Buffer.alloc(32, 7);
const common = { clock: systemClock, logger: silentLogger };
// Only the native core can do it; CI runs this file with it.
const withCore = nativeCore === null ? test.skip : test;
const open = [];
let folder;
let authorities;
let certificate;

async function certify(key) {
  const directory = join(folder, key.toString('hex'));
  const random = { bytes: randomBytes, fraction: Math.random };
  const authority = await openS3Authority(key);
  const files = await ensureCertificates({ directory, hosts: [], authority, clock: systemClock, random });
  return { cert: await readFile(files.certFile), key: await readFile(files.keyFile) };
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'http-over-quic-'));
  authorities = await s3AuthorityPem(KEY);
  certificate = await certify(KEY);
});
afterEach(async () => {
  for (const end of open.splice(0).reverse()) await end();
});
afterAll(() => rm(folder, { recursive: true }));

/** Answers with the digest of what it got, or with as many bytes as the path says. */
async function digestOfBody(message, response) {
  const hash = createHash('sha256');
  for await (const piece of message) hash.update(piece);
  const wanted = Number(message.url.slice(1));
  // Replication takes a reply without a sign of an S3 store for that of a proxy.
  response.setHeader('x-amz-request-id', '1');
  response.end(wanted > 0 ? Buffer.alloc(wanted, 1) : hash.digest('hex'));
}

async function host(handler = digestOfBody, { at = '127.0.0.1', port = 0, shown = certificate } = {}) {
  const server = createServer({ keepAliveTimeout: 60_000 }, handler);
  server.emit('listening');
  const onSocket = (socket) => server.emit('connection', socket);
  const made = await HttpQuicServer.open(nativeCore, { ...common, ...shown, host: at, port, onSocket });
  open.push(() => made.close());
  return made;
}

async function visit({ port }, { trusted = authorities, name = '127.0.0.1', clock = systemClock } = {}) {
  const visitor = await HttpQuicClient.open(nativeCore, {
    host: name,
    port,
    authorities: trusted,
    clock,
  });
  open.push(() => visitor.close());
  const { lost } = await visitor.connect(5_000);
  const agent = new Agent({ keepAlive: true, maxSockets: 8 });
  agent.createConnection = (_options, done) => {
    void visitor.openSocket().then((socket) => done(null, socket), done);
  };
  return { agent, lost, visitor };
}

function send(agent, body = Buffer.alloc(0), path = '/') {
  return new Promise((resolve, reject) => {
    const sent = request({ agent, method: 'PUT', path, headers: { 'content-length': body.length } });
    sent.once('error', reject);
    sent.once('response', async (response) => {
      const pieces = [];
      for await (const piece of response) pieces.push(piece);
      resolve(Buffer.concat(pieces));
    });
    void pipeline([body], sent).catch(reject);
  });
}

withCore('bodies of every size arrive whole, many at once, on connections that are used again', async () => {
  const { agent } = await visit(await host());
  const sizes = [0, 1, 1200, 70_000, 300_000, 9 * MIB, ...Array.from({ length: 200 }, (_, index) => index)];
  await Promise.all(
    sizes.map(async (size) => {
      const body = randomBytes(size);
      expect((await send(agent, body)).toString()).toBe(createHash('sha256').update(body).digest('hex'));
    }),
  );
  expect((await send(agent, undefined, `/${5 * MIB}`)).length).toBe(5 * MIB);
});

withCore('a reply arrives although the host stops reading the request', async () => {
  const refuse = (_message, response) => response.writeHead(503, { connection: 'close' }).end('refused');
  const { agent } = await visit(await host(refuse));
  for (const size of [0, 1000, MIB, 20 * MIB])
    for (let round = 0; round < 3; round += 1)
      expect((await send(agent, Buffer.alloc(size))).toString()).toBe('refused');
});

async function rawHost(onSocket) {
  const options = { ...common, ...certificate, host: '127.0.0.1', port: 0 };
  const made = await HttpQuicServer.open(nativeCore, {
    ...options,
    onSocket: (socket) => onSocket(socket.on('error', () => {})),
  });
  open.push(() => made.close());
  return made;
}

withCore('a stream that is stopped while its last bytes wait frees its slot', async () => {
  const { visitor } = await visit(await rawHost((socket) => socket.destroy()));
  const failures = [];
  for (let count = 0; count < 100; count += 1) {
    const socket = await visitor.openSocket();
    socket.resume().end(Buffer.alloc(200 * 1024));
    failures.push(await new Promise((resolve) => socket.once('error', ({ code }) => resolve(code))));
  }
  expect(failures).toEqual(Array(100).fill('ECONNRESET'));
});

withCore('a writer that does not read learns that the other end has aborted', async () => {
  let closed;
  const flood = (socket) => {
    closed = new Promise((resolve) => socket.once('close', resolve));
    // As over TCP, the write that is under way may still succeed, and the next one fails.
    const writeMore = (error) => error ?? socket.write(Buffer.alloc(MIB), writeMore);
    writeMore();
  };
  const { visitor } = await visit(await rawHost(flood));
  const socket = await visitor.openSocket();
  await new Promise((resolve) => socket.once('readable', resolve).write('x'));
  socket.destroy();
  await expect(closed).resolves.toBeUndefined();
});

withCore('opening a stream fails after a timeout when the host allows no more', async () => {
  const clock = new TestClock();
  const { visitor } = await visit(await rawHost(() => {}), { clock });
  await Promise.all(Array.from({ length: 64 }, () => visitor.openSocket()));
  const refused = expect(visitor.openSocket()).rejects.toThrow('allowed no stream');
  await clock.advance(10_000);
  await refused;
});

withCore('a reader that rests stops the sender', async () => {
  let reading;
  const { agent } = await visit(await host((message) => (reading = message)));
  const sent = request({ agent, method: 'PUT' });
  sent.on('error', () => {});
  let taken = 0;
  const writeMore = () => sent.write(Buffer.alloc(MIB), () => ((taken += 1), taken < 100 && writeMore()));
  writeMore();
  await until(() => Promise.resolve(reading !== undefined));
  let before;
  do {
    before = taken;
    await systemClock.sleep(300);
  } while (taken > before);
  // Two windows and what both ends have at hand.
  expect(taken).toBeLessThan(40);
  reading.resume();
  await until(() => Promise.resolve(taken === 100));
  sent.destroy();
});

withCore('who shows no certificate of the authority with the right name gets no request', async () => {
  const otherKey = Buffer.alloc(32, 8);
  await expect(visit(await host(), { trusted: await s3AuthorityPem(otherKey) })).rejects.toThrow(/cert/i);
  const unnamed = await host(digestOfBody, { at: '127.0.0.2' });
  await expect(visit(unnamed, { name: '127.0.0.2' })).rejects.toThrow(/cert/i);
  const renewed = await host(digestOfBody, { shown: await certify(otherKey) });
  await expect(visit(renewed)).rejects.toThrow(/cert/i);
  renewed.secure(certificate);
  await visit(renewed);
});

withCore('a host that was killed and is back tells at once that it knows no old connection', async () => {
  const line = await SiteLine.open(new SeededChance('http-over-quic'));
  open.push(() => line.close());
  const first = await host();
  line.leadTo(`https://127.0.0.1:${first.port}`);
  const { agent, lost } = await visit({ port: Number(new URL(line.endpoint).port) });
  await send(agent);
  line.cut('silent');
  await first.close();
  await host(digestOfBody, { port: first.port });
  line.mend();
  const failed = send(agent, randomBytes(100_000)).catch((error) => error.code);
  await lost;
  expect(await failed).toBe('ECONNRESET');
});

/** A site that listens for HTTPS only. */
async function httpsSite(handler, clock) {
  const server = createTlsServer(certificate, handler);
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  const stop = () => new Promise((resolve) => server.close(resolve).closeAllConnections());
  const { port } = server.address();
  const caFile = join(folder, 'ca.pem');
  await writeFile(caFile, authorities);
  const keys = { accessKeyId: 'AKIA', secretAccessKey: 's', region: 'r' };
  const config = { name: 'there', endpoint: `https://127.0.0.1:${port}`, caFile, ...keys };
  const site = new RemoteSite(config, clock, silentLogger);
  open.push(stop, () => site.close());
  return { site, port, stop, ask: () => site.bucket('b').send({ method: 'DELETE', key: 'k' }) };
}

withCore(
  'a site is asked over QUIC where it answers, else over HTTPS; after a break QUIC is tried again',
  async () => {
    const { site, port, stop, ask } = await httpsSite(digestOfBody, systemClock);
    expect(await ask()).toMatchObject({ kind: 'done' });
    expect(site.transport).toBe('https');
    await stop();
    await host(digestOfBody, { port });
    await until(async () => {
      await ask().catch(() => undefined);
      return site.transport === 'quic';
    });
  },
);

/** A site whose probes fail at once until `restore` is called. Its clock stands still. */
async function siteWithFailingQuic(handler) {
  const clock = new TestClock();
  const made = await httpsSite(handler, clock);
  const quic = await host(digestOfBody, { port: made.port, shown: await certify(Buffer.alloc(32, 8)) });
  return { ...made, clock, restore: () => quic.secure(certificate) };
}

withCore('a site returns to QUIC soon after a failed probe, although HTTPS never failed', async () => {
  const { site, ask, clock, restore } = await siteWithFailingQuic(digestOfBody);
  await ask();
  restore();
  await clock.advance(5_000);
  // An idle site is not probed, and the request that starts the next probe does not wait for it.
  expect(clock.pending).toBe(0);
  await ask();
  expect(site.transport).toBe('https');
  await until(() => ask().then(() => site.transport === 'quic'));
});

withCore('a slow HTTPS request is aborted once QUIC answers, so that it can be repeated there', async () => {
  let hasArrived = false;
  const { site, ask, clock, restore } = await siteWithFailingQuic(() => (hasArrived = true));
  let failure;
  ask().catch((error) => (failure = error));
  await until(() => Promise.resolve(hasArrived));
  restore();
  await until(() => clock.advance(500).then(() => failure !== undefined));
  expect(failure.code).toBe('peer-unreachable');
  expect(failure.cause.code).toBe('ECONNRESET');
  await ask();
  expect(site.transport).toBe('quic');
});

import { execFileSync } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, jest, test } from '@jest/globals';
import { createUser } from '@nats-io/nkeys';

import type { BusAuth, BusOptions } from '../../../../src/net/bus/connection.ts';
import { connectBus } from '../../../../src/net/bus/connection.ts';
import { connectClient } from '../../../../src/net/client/index.ts';
import { issueNatsCertificate, natsAuthorityPem } from '../../../../src/net/pki/nats-certificates.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { BusFixture, CONTEXT, busOptions } from '../../../support/bus-fixture.ts';
import { freePort, startNats, type TestNats } from '../../../support/nats-server.ts';
import { underLoad } from '../../../support/load.ts';
import { until } from '../../../support/until.ts';

let nats: TestNats | undefined;

afterEach(async () => {
  await nats?.stop();
  nats = undefined;
});

const user = createUser();
const seed = Buffer.from(user.getSeed()).toString();
const AUTH: [string, string, BusAuth, BusAuth][] = [
  [
    'token',
    'authorization { token: "s3cret" }',
    { kind: 'token', token: 's3cret' },
    { kind: 'token', token: 'wrong' },
  ],
  [
    'password',
    'authorization { user: a, password: b }',
    { kind: 'password', user: 'a', password: 'b' },
    { kind: 'password', user: 'a', password: 'c' },
  ],
  [
    'nkey',
    `authorization { users: [{ nkey: ${user.getPublicKey()} }] }`,
    { kind: 'nkey', seed: `${seed}\n` },
    { kind: 'nkey', seed: Buffer.from(createUser().getSeed()).toString() },
  ],
];

describe('connecting', () => {
  test.each(AUTH)(
    'with %s works; with a wrong one fails at once and says why',
    async (_, config, good, bad) => {
      nats = await startNats({ config });
      const bus = await connectBus({ ...busOptions(nats.urls, 'good'), auth: good });
      await bus.close();
      const refused = connectBus({ ...busOptions(nats.urls, 'bad'), auth: bad });
      await expect(refused).rejects.toMatchObject({ code: 'invalid-config' });
      await expect(connectBus(busOptions(nats.urls, 'none'))).rejects.toThrow(/rejected the credentials/);
    },
  );

  test('trusts the CAs of the system when none is configured', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'authority-'));
    const [key, otherKey] = [Buffer.alloc(32, 1), Buffer.alloc(32, 2)];
    const { certPem, keyPem } = await issueNatsCertificate(key, ['127.0.0.1'], systemRandom);
    const files = { 'cert.pem': certPem, 'key.pem': keyPem, 'ca.pem': await natsAuthorityPem(key) };
    for (const [name, pem] of Object.entries(files)) await writeFile(join(folder, name), pem);
    await writeFile(join(folder, 'other.pem'), await natsAuthorityPem(otherKey));
    const config = `tls { cert_file: "${folder}/cert.pem", key_file: "${folder}/key.pem", timeout: 30 }`;
    nats = await startNats({ config });
    const before = process.env['SSL_CERT_FILE'];
    try {
      process.env['SSL_CERT_FILE'] = join(folder, 'other.pem');
      const options = { ...busOptions(nats.urls, 'tls'), connectTimeoutMs: 300 };
      await expect(connectBus(options)).rejects.toMatchObject({ code: 'peer-unreachable' });
      process.env['SSL_CERT_FILE'] = join(folder, 'ca.pem');
      const bus = await connectBus({ ...options, connectTimeoutMs: 10_000 });
      await bus.close();
    } finally {
      if (before === undefined) delete process.env['SSL_CERT_FILE'];
      else process.env['SSL_CERT_FILE'] = before;
      await rm(folder, { recursive: true });
    }
  });

  test('a tls:// address never connects without TLS', async () => {
    nats = await startNats({});
    const urls = nats.urls.map((url) => url.replace('nats://', 'tls://'));
    await expect(connectBus({ ...busOptions(urls, 'tls'), connectTimeoutMs: 300 })).rejects.toThrow(/tls/i);
  });

  test.each([
    ['127.0.0.1', true],
    ['127.0.0.9', false],
  ])('a certificate that names only %s is valid for 127.0.0.1: %s', async (address, isValid) => {
    const folder = await mkdtemp(join(tmpdir(), 'address-'));
    const [caFile, keyFile] = [join(folder, 'cert.pem'), join(folder, 'key.pem')];
    try {
      const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=nats'.split(
        ' ',
      );
      const more = ['-addext', `subjectAltName=IP:${address}`, '-out', caFile, '-keyout', keyFile];
      execFileSync('openssl', [...request, ...more], { stdio: 'ignore' });
      nats = await startNats({
        config: `tls { cert_file: "${caFile}", key_file: "${keyFile}", timeout: 30 }`,
      });
      const connectTimeoutMs = isValid ? 10_000 : 300;
      const connected = connectBus({ ...busOptions(nats.urls, 'tls'), tls: { caFile }, connectTimeoutMs });
      const [outcome] = await Promise.allSettled([connected.then((bus) => bus.close())]);
      expect(outcome.status).toBe(isValid ? 'fulfilled' : 'rejected');
    } finally {
      await rm(folder, { recursive: true });
    }
  });

  test('a client certificate whose key no longer matches is not used, and the earlier pair is', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'client-'));
    const openssl = (words) => execFileSync('openssl', words.split(' '), { cwd: folder, stdio: 'ignore' });
    const [certFile, keyFile] = [join(folder, 'cert.pem'), join(folder, 'key.pem')];
    const connect = async (tls, connectTimeoutMs) =>
      (await connectBus({ ...busOptions(nats.urls, 'tls'), tls, connectTimeoutMs })).close();
    try {
      openssl(
        'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=nats -addext subjectAltName=IP:127.0.0.1 -out cert.pem -keyout key.pem',
      );
      const files = `cert_file: "${certFile}", key_file: "${keyFile}", ca_file: "${certFile}"`;
      nats = await startNats({ config: `tls { ${files}, verify: true, timeout: 30 }` });
      await connect({ caFile: certFile, certFile, keyFile }, 10_000);
      openssl('genpkey -algorithm ed25519 -out key.pem');
      await connect({ caFile: certFile, certFile, keyFile }, 3_000);
      openssl('genpkey -algorithm ed25519 -out other.pem');
      const neverUsable = { caFile: certFile, certFile, keyFile: join(folder, 'other.pem') };
      await expect(connect(neverUsable, 300)).rejects.toThrow(/does not belong to the certificate/);
    } finally {
      await rm(folder, { recursive: true });
    }
  });

  test('a login that timed out on a busy server is retried', async () => {
    const busy = createServer((socket) => {
      socket
        .on('error', () => undefined)
        .write('INFO {"server_id":"N","version":"2.15.1","max_payload":1048576}\r\n');
      socket.end("-ERR 'Authentication Timeout'\r\n");
    });
    await new Promise<void>((resolve) => busy.listen(0, '127.0.0.1', resolve));
    const { port } = busy.address() as AddressInfo;
    const options = { ...busOptions([`nats://127.0.0.1:${port}`], 'late'), connectTimeoutMs: 600 };
    try {
      await expect(connectBus(options)).rejects.toMatchObject({ code: 'peer-unreachable' });
    } finally {
      busy.close();
    }
  });

  test('waits a limited time for a server that starts later', async () => {
    const port = await freePort();
    const options: BusOptions = {
      ...busOptions([`nats://127.0.0.1:${port}`], 'early'),
      connectTimeoutMs: 600,
    };
    const started = performance.now();
    await expect(connectBus(options)).rejects.toMatchObject({ code: 'peer-unreachable' });
    expect(performance.now() - started).toBeLessThan(underLoad(2_000));
    nats = await startNats();
    const { server } = nats;
    await server.kill();
    const late = connectBus({ ...busOptions(nats.urls, 'early'), connectTimeoutMs: 20_000 });
    await systemClock.sleep(300);
    server.start();
    const bus = await late;
    expect(bus.control.connected).toBe(true);
    await bus.close();
  });

  test('a node can later reconnect to a server that did not answer at its start', async () => {
    nats = await startNats();
    const servers = [`nats://127.0.0.1:${await freePort()}`, ...nats.urls];
    const bus = await connectBus({ ...busOptions(servers, 'node'), inOrder: true });
    const known = bus.control.nats.getServers().length;
    await bus.close();
    expect(known).toBe(2);
  });

  test('a client reconnects to a server that was down at its start, when the other one is lost', async () => {
    nats = await startNats();
    const other = await startNats();
    const late = new URL(nats.urls[0]!).host;
    await nats.servers[0]!.kill();
    const options = { ...busOptions([...other.urls, ...nats.urls], 'client'), firstServer: late };
    const bus = await connectBus(options).finally(() => other.stop());
    try {
      await nats.servers[0]!.restart();
      await until(() => bus.control.connected && bus.control.nats.getServer() === late);
      expect(await bus.control.nats.rtt()).toBeGreaterThanOrEqual(0);
    } finally {
      await bus.close();
    }
  });

  test('a program without a bus gets a client in one call', async () => {
    nats = await startNats();
    const fixture = new BusFixture(nats.urls);
    await fixture.node(1);
    const own = await connectClient({ servers: nats.urls, inboxPrefix: '_INBOX_me' });
    const reply = await own.client.call('HeadBucket', { Bucket: 'b' }, { context: CONTEXT });
    expect(reply.result).toEqual({ BucketRegion: 'here' });
    await own.close();
    await fixture.close();
  });
});

describe('permissions', () => {
  test('a client that may publish to s3.> and subscribe to its own inbox can do everything', async () => {
    const config = `authorization { users: [
      { user: node, password: n }
      { user: me, password: m, permissions: { publish: "s3.>", subscribe: "_INBOX_me.>" } }
    ] }`;
    nats = await startNats({ config });
    const fixture = new BusFixture(nats.urls);
    const nodeBus = await fixture.bus('node', { auth: { kind: 'password', user: 'node', password: 'n' } });
    await fixture.node(1, { bus: nodeBus });
    const auth: BusAuth = { kind: 'password', user: 'me', password: 'm' };
    const own = await connectClient({ servers: nats.urls, auth, inboxPrefix: '_INBOX_me' });
    const bytes = Buffer.alloc(3_000_000, 7);
    async function* source(): AsyncGenerator<Uint8Array> {
      yield await Promise.resolve(bytes);
    }
    const body = { lengthBytes: bytes.length, bytes: source(), announced: [], claims: () => [] };
    await own.client.call('PutObject', { Bucket: 'b', Key: 'k' }, { context: CONTEXT, body });
    const got = await own.client.call('GetObject', { Bucket: 'b', Key: 'k' }, { context: CONTEXT });
    let length = 0;
    for await (const piece of got.body!.bytes) length += piece.length;
    expect(length).toBe(bytes.length);
    await own.close();
    await fixture.close();
  });
});

describe('losing the server', () => {
  test('is noticed, calls under way fail, and service resumes by itself', async () => {
    nats = await startNats();
    const { server } = nats;
    const fixture = new BusFixture(nats.urls);
    await fixture.node(1);
    const bus = await fixture.bus('client');
    const client = await fixture.client({ bus });
    let lost = 0;
    bus.control.onLost(() => (lost += 1));
    fixture.store.beforeRead = () => new Promise(() => undefined);
    const body = { lengthBytes: 1, bytes: once(), announced: [], claims: () => [] };
    async function* once(): AsyncGenerator<Uint8Array> {
      yield await Promise.resolve(Buffer.from('x'));
    }
    const hanging = client.call('PutObject', { Bucket: 'b', Key: 'k' }, { context: CONTEXT, body });
    const failed = expect(hanging).rejects.toMatchObject({ code: 'ServiceUnavailable' });
    await until(() => fixture.store.calls.length === 1);
    await server.kill();
    await failed;
    expect(lost).toBeGreaterThan(0);
    expect(bus.control.connected).toBe(false);
    await server.restart();
    await until(() => bus.control.connected);
    await until(() => client.call('HeadBucket', { Bucket: 'b' }, { context: CONTEXT }).then(() => true));
    await fixture.close();
  });

  test('a connection returns although the clock was set back after it was made', async () => {
    nats = await startNats();
    const { now } = Date;
    const ahead = jest.spyOn(Date, 'now').mockImplementation(() => now() + 3_600_000);
    const bus = await connectBus(busOptions(nats.urls, 'set back')).finally(() => ahead.mockRestore());
    try {
      await nats.server.kill();
      await until(() => !bus.control.connected);
      await nats.server.restart();
      await until(() => bus.control.connected);
      expect(await bus.control.nats.rtt()).toBeGreaterThanOrEqual(0);
    } finally {
      await bus.close();
    }
  });

  test('closing ends within seconds although the server is frozen', async () => {
    nats = await startNats();
    const fixture = new BusFixture(nats.urls);
    const bus = await fixture.bus('frozen');
    nats.server.pause();
    const started = performance.now();
    await bus.close();
    expect(performance.now() - started).toBeLessThan(underLoad(5_000));
    nats.server.resume();
    await fixture.close();
  });
});

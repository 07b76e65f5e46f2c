// TLS that ends before the server of the gateway: clients and server must not notice.

import { execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { Agent, request } from 'node:https';
import { connect as connectTcp } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { HandshakeFailures } from '../../../../src/s3/gateway/handshake-failures.ts';
import { Listener } from '../../../../src/s3/gateway/listener.ts';
import { connectionsFor } from '../../../../src/s3/endpoint/listeners.ts';
import { nativeCore } from '../../../../src/base/native/addon.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { createMetrics } from '../../../../src/base/platform/prometheus.ts';
import { openTlsFront } from '../../../../src/base/platform/tls-front.ts';
import { until } from '../../../support/until.ts';

const MIB = 1024 * 1024;
const context = { clock: systemClock, logger: silentLogger };
const certificates = {};
const withCore = nativeCore === null ? test.skip : test;
let folder;

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'front-'));
  const kinds = {
    first: ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1'],
    second: ['-newkey', 'rsa:2048'],
    // Only OpenSSL knows this curve.
    rare: ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:secp521r1'],
  };
  for (const [name, kind] of Object.entries(kinds)) {
    const [key, cert] = [join(folder, `${name}.key`), join(folder, `${name}.pem`)];
    const more = ['-nodes', '-days', '1', '-subj', `/CN=${name}`, '-keyout', key, '-out', cert];
    execFileSync('openssl', ['req', '-x509', ...kind, ...more], { stdio: 'ignore' });
    certificates[name] = { key: readFileSync(key), cert: readFileSync(cert) };
  }
});

afterAll(() => rmSync(folder, { recursive: true }));

async function withServer(handler, options, work) {
  const tls = certificates.first;
  const listener = await Listener.open(handler, context, { host: '127.0.0.1', port: 0, tls, ...options });
  try {
    await work(listener);
  } finally {
    await listener.close(100);
  }
}

/** One request; `slowly` reads a little at a time. */
function ask(port, { body, agent, slowly = false, ...more } = {}) {
  return new Promise((resolve, reject) => {
    const method = body === undefined ? 'GET' : 'PUT';
    const options = { host: '127.0.0.1', port, method, agent, rejectUnauthorized: false, ...more };
    const sent = request(options, (response) => {
      const parts = [];
      response.on('data', (part) => {
        parts.push(part);
        if (!slowly) return;
        response.pause();
        setTimeout(() => response.resume(), 1);
      });
      response.on('end', () => resolve(Buffer.concat(parts)));
      response.on('error', reject);
      response.on('aborted', () => reject(new Error('aborted')));
    });
    sent.on('error', reject);
    sent.end(body);
  });
}

const subjectAt = (port) =>
  new Promise((resolve, reject) => {
    const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false }, () => {
      resolve(socket.getPeerCertificate().subject.CN);
      socket.destroy();
    });
    socket.on('error', reject);
  });

test.each(['TLSv1.2', 'TLSv1.3'])(
  'large bodies arrive whole both ways, many at once, over %s',
  async (version) => {
    const bodies = Array.from({ length: 12 }, (_, at) => randomBytes(MIB * (1 + (at % 5)) + at * 977));
    const echo = (incoming, response) => {
      const parts = [];
      incoming.on('data', (part) => parts.push(part));
      incoming.on('end', () => response.end(Buffer.concat(parts)));
    };
    const tls = { ...certificates.first, minVersion: 'TLSv1.2' };
    await withServer(echo, { tls }, async ({ port }) => {
      const agent = new Agent({ keepAlive: true, maxSockets: 5 });
      const limits = { agent, minVersion: version, maxVersion: version };
      const replies = await Promise.all(bodies.map((body) => ask(port, { body, ...limits })));
      agent.destroy();
      const digest = (body) => createHash('sha256').update(body).digest('hex');
      expect(replies.map(digest)).toEqual(bodies.map(digest));
    });
  },
);

test('a slow reader slows the server without growing its memory', async () => {
  let taken = 0;
  const serve = (_request, response) => {
    const write = () => {
      while (taken < 64 * MIB && !response.destroyed) {
        taken += MIB / 4;
        if (!response.write(Buffer.alloc(MIB / 4))) return void response.once('drain', write);
      }
      response.end();
    };
    write();
  };
  await withServer(serve, {}, async ({ port }) => {
    const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false });
    socket.write('GET / HTTP/1.1\r\nHost: x\r\n\r\n');
    await new Promise((resolve) => socket.once('data', resolve));
    socket.pause();
    let before;
    do {
      before = taken;
      await systemClock.sleep(200);
    } while (taken > before);
    expect(taken).toBeLessThan(32 * MIB);
    socket.resume();
    await until(() => taken >= 64 * MIB);
    socket.destroy();
  });
});

test('closing one side closes the other', async () => {
  let gone;
  const serve = (incoming, response) => {
    response.writeHead(200, { 'Content-Length': MIB });
    response.write(Buffer.alloc(1000));
    if (incoming.url === '/cut') return void setTimeout(() => response.destroy(), 20);
    // A client that closes looks like one that half-closes, until a write is answered with a reset.
    const writing = setInterval(() => response.write('.'), 20);
    gone = once(response, 'close').finally(() => clearInterval(writing));
  };
  await withServer(serve, {}, async ({ port }) => {
    await expect(ask(port, { path: '/cut' })).rejects.toThrow();
    const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false });
    socket.write('GET /gone HTTP/1.1\r\nHost: x\r\n\r\n');
    await new Promise((resolve) => socket.once('data', resolve));
    socket.destroy();
    await gone;
  });
});

test('a new certificate is served to new connections, in any form that Node.js accepts', async () => {
  const serve = (_request, response) => response.end('served');
  await withServer(serve, {}, async (listener) => {
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    await ask(listener.port, { agent });
    expect(await subjectAt(listener.port)).toBe('first');
    listener.secure(certificates.second);
    expect(await subjectAt(listener.port)).toBe('second');
    for (const name of ['rare', 'first']) {
      listener.secure(certificates[name]);
      expect(await subjectAt(listener.port)).toBe(name);
      expect((await ask(listener.port, { agent: false })).toString()).toBe('served');
    }
    expect((await ask(listener.port, { agent })).toString()).toBe('served');
    agent.destroy();
  });
  await withServer(serve, { tls: certificates.rare }, async ({ port }) => {
    expect(await subjectAt(port)).toBe('rare');
    expect((await ask(port)).toString()).toBe('served');
  });
});

test.each([
  { ALPNProtocols: ['http/1.0'] },
  { servername: 'host:8443' },
  { servername: '[::1]' },
  { ecdhCurve: 'secp521r1' },
  { ecdhCurve: 'secp521r1', maxVersion: 'TLSv1.2' },
])('a client with %j is served', async (oddity) => {
  const echo = (incoming, response) => incoming.pipe(response);
  const body = randomBytes(300_000);
  await withServer(echo, { tls: { ...certificates.second, minVersion: 'TLSv1.2' } }, async ({ port }) => {
    expect((await ask(port, { body, agent: false, ...oddity })).equals(body)).toBe(true);
  });
});

async function withFront(options, work) {
  const failures = [];
  const at = { host: '127.0.0.1', port: 0, connectionsMax: 100, refusal: Buffer.from('no') };
  const onRefused = (failure) => failures.push(failure);
  const front = await openTlsFront({
    ...certificates.second,
    ...at,
    ...context,
    onRefused,
    ...options,
  });
  try {
    await work(front, failures);
  } finally {
    front.end('now');
    await front.closed;
  }
}

const dial = (port, options = {}) =>
  connect({ host: '127.0.0.1', port, rejectUnauthorized: false, ...options }).on('error', () => {});

withCore('every failed handshake is reported once with its reason, and a port check is not', async () => {
  const tcp = (port, bytes) =>
    connectTcp(port, '127.0.0.1')
      .on('error', () => {})
      .resume()
      .end(bytes, 'latin1');
  const old = { minVersion: 'TLSv1', maxVersion: 'TLSv1', ciphers: 'DEFAULT@SECLEVEL=0' };
  const cbc = { maxVersion: 'TLSv1.2', ciphers: 'ECDHE-RSA-AES128-SHA256' };
  const clients = [
    ['protocol_version', (port) => dial(port, old)],
    ['cipher', (port) => dial(port, cbc)],
    ['cipher', (port) => dial(port, { ...cbc, servername: 'host:8443' })],
    ['alpn', (port) => dial(port, { ALPNProtocols: ['h2'] })],
    ['not_tls', (port) => tcp(port, 'GET / HTTP/1.1\r\n\r\n')],
    ['closed', (port) => tcp(port, '\x16\x03\x01')],
    ['other', (port) => tcp(port, '\x16\x03\x01\x00\x04\x63\x00\x00\x00')],
  ];
  await withFront({ minVersion: 'TLSv1.2' }, async (front, failures) => {
    await once(tcp(front.port, ''), 'close');
    for (const [at, [, client]] of clients.entries()) {
      client(front.port);
      await until(() => failures.length > at);
    }
    front.secure({ ...certificates.second, minVersion: 'TLSv1.3' });
    dial(front.port, { maxVersion: 'TLSv1.2' });
    await until(async () => failures.length > clients.length);
    const reasons = [...clients.map(([reason]) => reason), 'protocol_version'];
    expect(failures).toMatchObject(reasons.map((reason) => ({ peer: '127.0.0.1', reason })));
  });
});

withCore('a client that reads nothing has little queued, and a reset differs from a half-close', async () => {
  await withFront({}, async (front) => {
    const accept = async () => {
      const tcp = connectTcp(front.port, '127.0.0.1');
      const client = dial(front.port, { socket: tcp });
      const socket = await new Promise((resolve) => (front.onSocket = resolve));
      return { tcp, client, socket: socket.on('error', () => {}).resume() };
    };
    const slow = await accept();
    let taken = 0;
    const write = () =>
      slow.socket.write(Buffer.alloc(MIB / 16), (error) => error ?? ((taken += MIB / 16), write()));
    write();
    for (let before = -1; taken > before; await systemClock.sleep(200)) before = taken;
    // Most of that is in the client's own buffers. Without TCP_NOTSENT_LOWAT the kernel takes megabytes.
    expect(taken).toBeLessThan(MIB);
    slow.client.destroy();

    const reset = await accept();
    reset.tcp.resetAndDestroy();
    await once(reset.socket, 'close');

    const polite = await accept();
    polite.client.end();
    await once(polite.socket, 'end');
    await systemClock.sleep(20);
    polite.socket.end(Buffer.alloc(MIB));
    expect(Buffer.concat(await polite.client.toArray()).length).toBe(MIB);
  });
});

test.each(['first', 'rare'])('no more clients are served than are allowed (%s certificate)', async (name) => {
  const serve = (_request, response) => response.end('served');
  await withServer(serve, { connectionsMax: 2, tls: certificates[name] }, async ({ port }) => {
    const agents = [1, 2].map(() => new Agent({ keepAlive: true }));
    for (const agent of agents) await ask(port, { agent });
    await expect(ask(port, { agent: false })).rejects.toMatchObject({ code: 'ECONNRESET' });
    for (const agent of agents) agent.destroy();
    for (;;) {
      const reply = await ask(port, { agent: false }).catch(() => undefined);
      if (reply !== undefined) break;
    }
  });
});

test.each([true, false])(
  'connections above the limit are counted, and logged once (TLS: %s)',
  async (isSecure) => {
    const warnings: string[] = [];
    const metrics = createMetrics();
    const logger = {
      ...silentLogger,
      warn: (message: string) => warnings.push(message),
      debug: () => undefined,
    };
    const options = {
      host: '127.0.0.1',
      port: 0,
      connectionsMax: 1,
      ...(isSecure && { tls: certificates.first }),
    };
    const handshakeFailures = new HandshakeFailures(metrics, logger);
    const listener = await Listener.open(() => undefined, { ...context, handshakeFailures }, options);
    const sockets = [1, 2, 3].map(() => connectTcp(listener.port, '127.0.0.1').on('error', () => undefined));
    try {
      await until(
        async () => /^predastore_s3_connections_refused_total 2$/m.test(await metrics.render()),
        10_000,
      );
      expect(warnings).toEqual([expect.stringContaining('ulimit -n')]);
    } finally {
      for (const socket of sockets) socket.destroy();
      await listener.close(0);
    }
  },
);

withCore('connections through the front leave half of the descriptors free', async () => {
  const isSocket = (fd: string): boolean =>
    statSync(`/proc/self/fd/${fd}`, { throwIfNoEntry: false })?.isSocket() === true;
  const sockets = (): number => readdirSync('/proc/self/fd').filter(isSocket).length;
  const connectionsMax = connectionsFor([{ certificate: {} }], 60);
  await withServer(
    (_request, response) => response.end(),
    { connectionsMax },
    async ({ port }) => {
      const before = sockets();
      const agents = Array.from({ length: connectionsMax }, () => new Agent({ keepAlive: true }));
      for (const agent of agents) await ask(port, { agent });
      // Each client has a socket in this process, too.
      const taken = sockets() - before - connectionsMax;
      for (const agent of agents) agent.destroy();
      expect(taken).toBeGreaterThan(15);
      expect(taken).toBeLessThanOrEqual(30);
    },
  );
});

test('a server that closes sends what it has begun, and a port in use is named', async () => {
  const body = randomBytes(6 * MIB);
  let hasBegun = false;
  const serve = (_request, response) => {
    hasBegun = true;
    response.end(body);
  };
  const tls = certificates.first;
  const listener = await Listener.open(serve, context, { host: '127.0.0.1', port: 0, tls });
  const second = Listener.open(serve, context, { host: '127.0.0.1', port: listener.port, tls });
  await expect(second).rejects.toMatchObject({ code: 'EADDRINUSE' });
  const reply = ask(listener.port, { slowly: true, agent: new Agent({ keepAlive: true }) });
  await until(async () => hasBegun);
  await listener.close(10_000);
  expect((await reply).equals(body)).toBe(true);
  await expect(ask(listener.port)).rejects.toMatchObject({ code: 'ECONNREFUSED' });
});

test('writes of any size arrive in order, and their memory is free once they are reported done', async () => {
  const sizes = [1, 9_000, 70_000, 3, 262_144, 16_000, 700_001];
  const body = randomBytes(12 * sizes.reduce((sum, size) => sum + size));
  const serve = async (_request, response) => {
    const memory = Buffer.alloc(MIB);
    for (let [at, turn] = [0, 0]; at < body.length; turn += 1) {
      const count = body.copy(memory, 0, at, at + sizes[turn % sizes.length]);
      await new Promise((resolve) => response.write(memory.subarray(0, count), resolve));
      memory.fill(0, 0, count);
      at += count;
    }
    response.end();
  };
  await withServer(serve, {}, async ({ port }) => {
    const replies = await Promise.all([false, true].map((slowly) => ask(port, { slowly })));
    expect(replies.map((reply) => reply.equals(body))).toEqual([true, true]);
  });
});

test.each([1_000, MIB])(
  'a writer of %i bytes at a time learns when a client that does not read has disconnected',
  async (size) => {
    let writes = 0;
    let writing;
    const serve = ({ socket }) => {
      const write = () => new Promise((resolve) => socket.write(Buffer.alloc(size), resolve));
      writing = (async () => {
        while (!(await write())) writes += 1;
      })();
    };
    await withServer(serve, {}, async ({ port }) => {
      const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false });
      socket.write('GET / HTTP/1.1\r\nHost: x\r\n\r\n');
      for (let before = -1; writing === undefined || writes > before; await systemClock.sleep(200))
        before = writes;
      expect(writes * size).toBeLessThan(64 * MIB);
      socket.destroy();
      await writing;
    });
  },
);

test('a small reply is one TLS record, so its headers and body arrive together', async () => {
  const serve = (_request, response) => response.end(Buffer.from('served'));
  await withServer(serve, {}, async ({ port }) => {
    const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false });
    socket.write('GET / HTTP/1.1\r\nHost: x\r\n\r\n');
    const first = await new Promise((resolve) => socket.once('data', resolve));
    socket.destroy();
    expect(first.toString()).toMatch(/served$/);
  });
});

/** Connects a client that reads nothing yet, and passes both ends to `work`. */
async function withPausedClient(clock, work) {
  const options = { ...certificates.first, minVersion: 'TLSv1.2', clock, logger: silentLogger };
  const limits = { host: '127.0.0.1', port: 0, connectionsMax: 1, refusal: Buffer.alloc(0) };
  const front = await openTlsFront({ ...options, ...limits, onRefused: () => undefined });
  const accepted = new Promise((resolve) => (front.onSocket = resolve));
  const client = connect({ host: '127.0.0.1', port: front.port, rejectUnauthorized: false });
  const socket = await accepted;
  try {
    await work(socket, client);
  } finally {
    socket.destroy();
    client.destroy();
    front.end('now');
    await front.closed;
  }
}

withCore('gathered parts arrive in order, and only long, quick writes mark a client as fast', async () => {
  let nowMs = 0;
  await withPausedClient({ monotonicMs: () => nowMs, after: systemClock.after }, async (socket, client) => {
    const [sent, received] = [[], []];
    client.on('data', (part) => received.push(part));
    const isFastAfter = async (lengths, durationMs = 0) => {
      const parts = lengths.map((length) => randomBytes(length));
      sent.push(...parts);
      const writing = new Promise((resolve) => socket.write(socket.gather(parts), resolve));
      nowMs += durationMs;
      await writing;
      return socket.isFast;
    };
    expect(await isFastAfter([MIB / 2, MIB / 2])).toBe(false);
    expect(await isFastAfter([MIB, 1, MIB, 70_000])).toBe(true);
    expect(await isFastAfter([MIB, MIB], 1_000)).toBe(false);
    const all = Buffer.concat(sent);
    await until(() => Buffer.concat(received).length === all.length);
    expect(Buffer.concat(received).equals(all)).toBe(true);
  });
});

withCore('a client that takes a part of a long write does not count as stalled', async () => {
  let nowMs = 0;
  await withPausedClient({ monotonicMs: () => nowMs, after: systemClock.after }, async (socket, client) => {
    socket.isFast = true;
    socket.write(Buffer.alloc(2 * MIB));
    nowMs = 50_000;
    expect(socket.stalledMs).toBe(50_000);
    let [stalledMs, receivedBytes] = [socket.stalledMs, 0];
    client.on('data', ({ length }) => {
      receivedBytes += length;
      stalledMs = Math.min(stalledMs, socket.stalledMs);
      if (stalledMs === 0) return;
      client.pause();
      setTimeout(() => client.resume(), 10);
    });
    await until(() => receivedBytes === 2 * MIB);
    expect(stalledMs).toBe(0);
  });
});

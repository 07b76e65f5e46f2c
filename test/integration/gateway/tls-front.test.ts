// TLS that ends before the server of the gateway: clients and server must not notice.

import { execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { Agent, request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import express from 'express';
import { messageClassesOf } from '../../../src/gateway/express-messages.ts';
import { Listener } from '../../../src/gateway/listener.ts';
import { systemClock } from '../../../src/platform/clock.ts';
import { silentLogger } from '../../../src/platform/log.ts';

const MIB = 1024 * 1024;
const context = { clock: systemClock, logger: silentLogger, messages: messageClassesOf(express()) };
const certificates = {};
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

test('a slow reader slows the server and not its memory', async () => {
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
    while (taken < 64 * MIB) await systemClock.sleep(20);
    socket.destroy();
  });
});

test('the end of one side is the end of the other', async () => {
  let gone;
  const serve = (incoming, response) => {
    response.writeHead(200, { 'Content-Length': MIB });
    response.write(Buffer.alloc(1000));
    if (incoming.url === '/cut') setTimeout(() => response.destroy(), 20);
    else gone = new Promise((resolve) => response.once('close', resolve));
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

test('a new certificate is shown to new connections, and whatever Node.js takes is served', async () => {
  const serve = (_request, response) => response.end('served');
  await withServer(serve, {}, async (listener) => {
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    await ask(listener.port, { agent });
    expect(await subjectAt(listener.port)).toBe('first');
    listener.secure(certificates.second);
    expect(await subjectAt(listener.port)).toBe('second');
    expect((await ask(listener.port, { agent })).toString()).toBe('served');
    agent.destroy();
  });
  await withServer(serve, { tls: certificates.rare }, async ({ port }) => {
    expect(await subjectAt(port)).toBe('rare');
    expect((await ask(port)).toString()).toBe('served');
  });
});

test('no more clients are served than are allowed', async () => {
  const serve = (_request, response) => response.end('served');
  await withServer(serve, { connectionsMax: 2 }, async ({ port }) => {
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

test('a server that closes sends what it has begun, and a port in use is named', async () => {
  const body = randomBytes(6 * MIB);
  const serve = (_request, response) => response.end(body);
  const tls = certificates.first;
  const listener = await Listener.open(serve, context, { host: '127.0.0.1', port: 0, tls });
  const second = Listener.open(serve, context, { host: '127.0.0.1', port: listener.port, tls });
  await expect(second).rejects.toMatchObject({ code: 'EADDRINUSE' });
  const reply = ask(listener.port, { slowly: true, agent: new Agent({ keepAlive: true }) });
  await systemClock.sleep(50);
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
  'who writes %i bytes at a time to a client that does not read hears when it is gone',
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

test('a small reply is one record: who has its headers has its body', async () => {
  const serve = (_request, response) => response.end(Buffer.from('served'));
  await withServer(serve, {}, async ({ port }) => {
    const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false });
    socket.write('GET / HTTP/1.1\r\nHost: x\r\n\r\n');
    const first = await new Promise((resolve) => socket.once('data', resolve));
    socket.destroy();
    expect(first.toString()).toMatch(/served$/);
  });
});

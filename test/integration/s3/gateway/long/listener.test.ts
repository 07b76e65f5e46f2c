// The server around the gateway: TLS, probes, metrics, the watch on slow requests, and the orderly end.

import { execFile, execFileSync } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { request as httpsRequest } from 'node:https';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as tlsConnect } from 'node:tls';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import { ConsolePages } from '../../../../../src/s3/gateway/console-pages.ts';
import type { Readiness } from '../../../../../src/s3/gateway/node-routes.ts';
import { InFlightWatch } from '../../../../../src/s3/gateway/running-requests.ts';
import { systemClock, type Clock } from '../../../../../src/base/platform/clock.ts';
import { silentLogger, type LogFields } from '../../../../../src/base/platform/log.ts';
import { createMetrics } from '../../../../../src/base/platform/prometheus.ts';
import { systemRandom } from '../../../../../src/base/platform/random.ts';
import { RawConnection, startGateway } from '../../../../support/test-gateway.ts';
import { ACCESS_KEY, SECRET_KEY, signedHead } from '../../../../support/test-signer.ts';
import { until } from '../../../../support/until.ts';

let folder: string;
let key: Buffer;
let cert: Buffer;
/** The native core does not take a P-521 key, so Node.js ends TLS. */
let forNode: { key: Buffer; cert: Buffer };

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'gateway-'));
  const [keyFile, certFile] = [join(folder, 'key.pem'), join(folder, 'cert.pem')];
  const certify = (name: string) => {
    const curve = ['-newkey', 'ec', '-pkeyopt', `ec_paramgen_curve:${name}`, '-nodes', '-days', '1'];
    const files = ['-keyout', keyFile, '-out', certFile, '-subj', '/CN=localhost'];
    execFileSync('openssl', ['req', '-x509', ...curve, ...files], { stdio: 'ignore' });
    return { key: readFileSync(keyFile), cert: readFileSync(certFile) };
  };
  ({ key, cert } = certify('prime256v1'));
  forNode = certify('secp521r1');
});

afterAll(() => rmSync(folder, { recursive: true }));

function httpsStatus(port: number, maxVersion: 'TLSv1.2' | 'TLSv1.3'): Promise<number> {
  return new Promise((resolve, reject) => {
    const options = {
      host: '127.0.0.1',
      port,
      path: '/-/healthz',
      ca: cert,
      maxVersion,
      agent: false,
    } as const;
    const request = httpsRequest({ ...options, checkServerIdentity: () => undefined }, (response) => {
      response.resume();
      response.on('end', () => resolve(response.statusCode ?? 0));
    });
    request.on('error', reject);
    request.end();
  });
}

describe.each(['the native core', 'Node.js'])('TLS by %s', (by) => {
  async function observed(more = {}) {
    const [metrics, warnings] = [createMetrics(), [] as string[]];
    const logger = { ...silentLogger, warn: (message: string) => warnings.push(message) };
    const tls = { ...(by === 'Node.js' ? forNode : { key, cert }), ...more };
    const gateway = await startGateway({ metrics, logger }, { tls });
    const shakes = (...flags: string[]) =>
      new Promise((resolve) => {
        const words = ['s_client', '-connect', `127.0.0.1:${gateway.port}`, ...flags];
        execFile('openssl', words, (error) => resolve(error === null)).stdin?.end();
      });
    const counted = (reason: string, count: number) =>
      until(async () => (await metrics.render()).includes(`failures_total{reason="${reason}"} ${count}`));
    return { gateway, warnings, shakes, counted };
  }

  test('accepts 1.2 with modern ciphers by default, and counts refusals by reason', async () => {
    const { gateway, warnings, shakes, counted } = await observed();
    try {
      expect([await shakes('-tls1_2'), await shakes('-tls1_3')]).toEqual([true, true]);
      for (const [reason, ...flags] of [
        ['protocol_version', '-tls1_1', '-cipher', 'ALL:@SECLEVEL=0'],
        ['cipher', '-tls1_2', '-cipher', 'ECDHE-ECDSA-AES128-SHA256'],
        ['certificate', '-verify_return_error'],
        ['alpn', '-alpn', 'h2'],
      ]) {
        expect(await shakes(...flags)).toBe(false);
        await counted(reason, 1);
      }
      expect(warnings).toHaveLength(4);
      expect(warnings.join()).not.toContain('min_tls_version');
    } finally {
      await gateway.close();
    }
  });

  test('names the setting once where it refuses 1.2', async () => {
    const { gateway, warnings, shakes, counted } = await observed({ minVersion: 'TLSv1.3' });
    try {
      expect([await shakes('-tls1_2'), await shakes('-tls1_2')]).toEqual([false, false]);
      await counted('protocol_version', 2);
      expect(warnings).toEqual([expect.stringContaining('min_tls_version = "1.2"')]);
    } finally {
      await gateway.close();
    }
  });
});

describe.each(['plain HTTP', 'the native core', 'TLS by Node.js'])('a connection over %s', (way) => {
  const path = '/photos/k';
  const bodiless = (method: string) => `${signedHead({ method, path }).head}\r\n`;
  const put = (body: string) =>
    `${signedHead({ method: 'PUT', path }).head}Content-Length: ${body.length}\r\n\r\n${body}`;
  // Probes of a half-closed connection come a hundred times sooner.
  const clock = { nowMs: Date.now, monotonicMs: () => performance.now() };
  const hasty = (delayMs, action) => systemClock.after(delayMs <= 2000 ? delayMs / 100 : delayMs, action);
  let gateway, socket, received;
  const statuses = () => [...received.matchAll(/HTTP\/1.1 ([2-5]\d+)/g)].map(([, status]) => Number(status));

  beforeEach(async () => {
    const tls = way === 'the native core' ? { key, cert } : forNode;
    gateway = await startGateway({ clock: { ...clock, after: hasty } }, way === 'plain HTTP' ? {} : { tls });
    gateway.store.addBucket('photos');
    const at = { host: '127.0.0.1', port: gateway.port, allowHalfOpen: true, rejectUnauthorized: false };
    socket = way === 'plain HTTP' ? connect(at) : tlsConnect(at);
    received = '';
    socket.on('data', (bytes: Buffer) => (received += bytes.toString('latin1')));
    socket.on('error', () => undefined);
  });

  afterEach(async () => {
    socket.destroy();
    await gateway.close();
  });

  test('runs pipelined requests in order, and answers them after a half-close', async () => {
    const requests = [put('x'.repeat(300_000)), put('second'), bodiless('GET'), bodiless('DELETE')];
    socket.end([...requests, bodiless('GET')].join(''));
    await once(socket, 'end');
    expect(statuses()).toEqual([200, 200, 200, 204, 404]);
    expect(received).toContain('\r\n\r\nsecondHTTP');
  });

  test('delivers the refusal of a long document to a client that reads only after sending it', async () => {
    const body = '<a>'.repeat(2_000_000);
    const { head } = signedHead({ method: 'POST', path: '/photos', query: 'delete=' });
    socket.pause();
    await new Promise((resolve) =>
      socket.write(`${head}Content-Length: ${body.length}\r\n\r\n${body}`, resolve),
    );
    await once(socket.resume(), 'end');
    expect(received).toMatch(/^HTTP\/1.1 400.*nested too deeply/s);
  });

  test('is not read while requests wait, and serves all of a long pipeline', async () => {
    let release;
    const held = new Promise((resolve) => (release = resolve));
    gateway.store.overrides.set('DeleteObject', () => held.then(() => ({ result: {}, headers: {} })));
    // More than may wait at once: the connection would be cut if they were all read.
    const probes = `GET /-/healthz HTTP/1.1\r\nHost: ${'h'.repeat(300)}\r\n\r\n`.repeat(2200);
    socket.end(bodiless('DELETE') + probes);
    await until(async () => gateway.store.calls.length === 1);
    await systemClock.sleep(100);
    release();
    await once(socket, 'end');
    expect(statuses()).toHaveLength(2201);
  });

  test.each([0, 1, 9])(
    'cancels the request of a disconnected client, and the %i behind it',
    async (count) => {
      gateway.store.overrides.set('GetObject', (_parameters, { signal }) =>
        once(signal, 'abort').then(() => Promise.reject(new Error('gone'))),
      );
      socket.write(bodiless('GET') + bodiless('DELETE').repeat(count));
      await until(async () => gateway.store.calls.length === 1);
      socket.destroy();
      await until(async () => gateway.store.calls[0].options.signal.aborted);
      expect(gateway.store.calls).toHaveLength(1);
    },
  );
});

describe('host names', () => {
  let gateway;
  beforeAll(async () => {
    gateway = await startGateway({
      signatureV2: 'all',
      pathStyleHosts: ['photos.listed.example'],
      isCertified: (name) => name === 'photos.certified.example',
    });
    for (const name of ['photos', 'logs', 'with.dots']) gateway.store.addBucket(name);
    gateway.store.addBucket('store', '999999999999');
  });
  afterAll(() => gateway.close());

  async function send(head: string) {
    const connection = await RawConnection.open(gateway.port);
    connection.send(`${head}Content-Length: 0\r\n\r\n`);
    return connection.reply().finally(() => connection.close());
  }
  const ask = (host: string, line: string) => {
    const [method, path, query] = line.split(/[ ?]/);
    return send(signedHead({ method, path, query, host }).head);
  };

  test.each([
    ['photos.unknown.example', 'PUT /logs/k'],
    ['photos.unknown.example.:8443', 'PUT /empty.txt'],
    ['photos.unknown.example', 'DELETE /logs'],
    ['photos.unknown.example', 'GET /?delimiter=x'],
    ['with.dots.unknown.example', 'GET /logs/k'],
    ['new.unknown.example', 'PUT /'],
    ['store.unknown.example', 'GET /?list-type=2'],
    ['store.unknown.example', 'PUT /empty.txt?x-id=PutObject'],
  ])('at %s, %s is refused with both settings', async (host, line) => {
    const { status, body } = await ask(host, line);
    expect(status).toBe(400);
    expect(body).toMatch(/&quot;unknown.example&quot; to \[s3\] domains.*path_style_hosts/);
    expect([...gateway.store.buckets.keys()]).toEqual(['photos', 'logs', 'with.dots', 'store']);
  });

  test.each([
    ['gate.unknown.example', 'PUT /logs/k'],
    ['store.unknown.example', 'PUT /logs/k'],
    ['photos.unknown.example', 'PUT /photos/k'],
    ['photos.unknown.example', 'GET /'],
    ['photos.listed.example', 'PUT /logs/k'],
    ['photos.certified.example', 'PUT /logs/k'],
    ['photos:8443', 'PUT /logs/k'],
  ])('at %s, %s is path style', async (host, line) => {
    expect((await ask(host, line)).status).toBe(200);
  });

  test('Signature Version 2 reveals the addressing style, and its mismatch error names the domain', async () => {
    const signedFor = (resource: string) => {
      const date = new Date().toUTCString();
      const mac = createHmac('sha1', SECRET_KEY).update(`PUT\n\n\n${date}\n${resource}`).digest('base64');
      const fields = `Host: photos.unknown.example\r\nDate: ${date}\r\nAuthorization: AWS ${ACCESS_KEY}:${mac}`;
      return send(`PUT /logs/k HTTP/1.1\r\n${fields}\r\n`);
    };
    expect((await signedFor('/logs/k')).status).toBe(200);
    expect((await signedFor('/photos/logs/k')).body).toMatch(/SignatureDoesNotMatch.*not in \[s3\] domains/);
  });

  test('paths of the node are keys under the name of a bucket, and probes under other names', async () => {
    for (const key of ['-/healthz', '-/console', '-/admin/AdminStatus']) {
      await ask('photos.s3.test.example', `PUT /${key}`);
      expect(gateway.store.buckets.get('photos').objects.has(key)).toBe(true);
    }
    const probe = (label: string) => send(`GET /-/healthz HTTP/1.1\r\nHost: ${label}.s3.test.example\r\n`);
    expect([(await probe('photos')).status, (await probe('node1')).status]).toEqual([403, 200]);
  });

  test.each([
    ['gate.example', 'gate.example:8443'],
    ['gate.example:443', 'gate.example'],
    ['[::1]', '[::1]:9000'],
  ])('a signature for %s is refused at %s, and the error names the port', async (host, sent) => {
    const moved = (secret: string) =>
      send(signedHead({ method: 'PUT', path: '/logs/k', host, secret }).head.replace(host, sent));
    const { status, body, headers } = await moved(SECRET_KEY);
    expect(status).toBe(403);
    expect(body).toMatch(/SignatureDoesNotMatch.*Only the port differs/);
    expect(headers['x-predastore-signature-hint']).toContain(`"${host}" and arrived with "${sent}"`);
    expect((await moved('wrong')).body).not.toContain('port');
  });
});

test.each(['HTTPS', 'HTTP'])(
  'over %s an upload is read completely while the previous reply is stuck',
  async (way) => {
    const isPlain = way === 'HTTP';
    const gateway = await startGateway({}, isPlain ? {} : { tls: { key, cert } });
    const [path, length] = ['/photos/k', 4 * 1024 * 1024];
    gateway.store.addBucket('photos');
    const at = { host: '127.0.0.1', port: gateway.port };
    const socket = isPlain
      ? connect(at)
      : tlsConnect({ ...at, ca: cert, checkServerIdentity: () => undefined });
    const put = `${signedHead({ method: 'PUT', path }).head}Content-Length: ${length}\r\n\r\n${'x'.repeat(length)}`;
    try {
      let received = '';
      socket.on('data', (bytes: Buffer) => (received += bytes.toString('latin1')));
      const replies = (): readonly string[] => received.match(/HTTP\/1.1 \d+/g) ?? [];
      socket.write(put, 'latin1');
      await until(async () => replies().length === 1);
      // The reply is stuck in front of a client that does not read, and sends.
      socket.pause();
      socket.write(`${signedHead({ method: 'GET', path }).head}\r\n`, 'latin1');
      await systemClock.sleep(200);
      socket.write(put, 'latin1');
      await systemClock.sleep(200);
      socket.resume();
      await until(async () => replies().length === 3 || socket.destroyed);
      expect(replies()).toEqual(['HTTP/1.1 200', 'HTTP/1.1 200', 'HTTP/1.1 200']);
    } finally {
      socket.destroy();
      await gateway.close();
    }
  },
  30_000,
);

test.each(['GET', 'PUT', 'DELETE'])('%s over plain HTTP is told to use https://', async (method) => {
  const gateway = await startGateway({}, { tls: { key, cert } });
  try {
    const connection = await RawConnection.open(gateway.port);
    connection.send(`${signedHead({ method, path: '/photos/k' }).head}\r\n`);
    const reply = await connection.reply();
    expect(reply.status).toBe(400);
    expect(reply.body).toMatch(/<Code>InvalidRequest<.*Write https:\/\/ in the address/);
    await connection.end();
    const impatient = await RawConnection.open(gateway.port);
    impatient.send(`${method} / HTTP/1.1\r\n\r\n`);
    impatient.socket.resetAndDestroy();
    expect(await httpsStatus(gateway.port, 'TLSv1.3')).toBe(200);
  } finally {
    await gateway.close();
  }
});

describe('probes', () => {
  test('health, readiness and metrics answer without a signature', async () => {
    let readiness: Readiness = { ready: false, reason: 'no metadata leader' };
    const metrics = createMetrics();
    const gateway = await startGateway({ metrics, exposeMetrics: true, readiness: () => readiness });
    gateway.store.addBucket('photos');
    try {
      expect((await fetch(`${gateway.endpoint}/-/healthz`)).status).toBe(200);
      const unready = await fetch(`${gateway.endpoint}/-/readyz`);
      expect([unready.status, await unready.text()]).toEqual([503, 'no metadata leader\n']);
      readiness = { ready: true, lacks: 'two shards' };
      const behind = await fetch(`${gateway.endpoint}/-/readyz?caught-up`);
      expect([behind.status, await behind.text()]).toEqual([503, 'two shards\n']);
      expect((await fetch(`${gateway.endpoint}/-/readyz`)).status).toBe(200);
      const connection = await RawConnection.open(gateway.port);
      connection.send(
        `${signedHead({ method: 'PUT', path: '/photos/k' }).head}Content-Length: 5\r\n\r\nhello`,
      );
      await connection.reply();
      connection.send(`${signedHead({ method: 'GET', path: '/photos/k' }).head}\r\n`);
      expect((await connection.reply()).body).toBe('hello');
      connection.close();
      const text = await (await fetch(`${gateway.endpoint}/-/metrics`)).text();
      expect(text).toContain('predastore_s3_requests_total{operation="PutObject",status="200"} 1');
      expect(text).toContain('predastore_s3_received_bytes_total 5');
      expect(text).toContain('predastore_s3_sent_bytes_total 5');
      expect(text).toContain('predastore_s3_request_seconds_count{operation="GetObject"} 1');
    } finally {
      await gateway.close();
    }
  });

  test.each([
    [undefined, 'Bearer undefined', 401],
    ['the-right-token', '', 401],
    ['the-right-token', 'Bearer the-right-token', 200],
  ])('metrics that need the token %s, asked with "%s"', async (metricsToken, authorization, status) => {
    const gateway = await startGateway({
      metrics: createMetrics(),
      exposeMetrics: true,
      metricsNeedToken: true,
      metricsToken,
    });
    try {
      const reply = await fetch(`${gateway.endpoint}/-/metrics`, { headers: { authorization } });
      expect([reply.status, (await reply.text()).includes('predastore_')]).toEqual([status, status === 200]);
    } finally {
      await gateway.close();
    }
  });

  test.each([
    ['no token', 'the-right-token', undefined, [200, false]],
    ['the token', 'the-right-token', 'Bearer the-right-token', [200, true]],
    ['a part of the token', 'the-right-token', 'Bearer the-right', [401, false]],
    ['an empty token', 'the-right-token', 'Bearer', [401, false]],
    ['the login of a proxy', 'the-right-token', 'Basic the-right-token', [200, false]],
    ['a token where none is configured', undefined, 'Bearer undefined', [200, false]],
  ])(
    'metrics that identify tenants, asked with %s',
    async (_what, metricsToken, authorization, [status, shown]) => {
      const metrics = createMetrics();
      metrics.gauge('of_bucket', 'Help', ['bucket']).set(1, { bucket: 'private' });
      metrics.counter('of_account', 'Help', ['unit', 'account']).add(1, { unit: 'x', account: 'private' });
      metrics.histogram('of_key', 'Help', [1], ['access_key_id']).observe(1, { access_key_id: 'private' });
      const gateway = await startGateway({ metrics, exposeMetrics: true, metricsToken });
      try {
        const headers = authorization === undefined ? {} : { authorization };
        const reply = await fetch(`${gateway.endpoint}/-/metrics`, { headers });
        const text = await reply.text();
        expect(reply.status).toBe(status);
        expect(text.includes('predastore_s3_in_flight')).toBe(status === 200);
        expect(text.includes('private')).toBe(shown);
        for (const name of ['of_bucket{', 'of_account{', 'of_key_count{'])
          expect(text.includes(name)).toBe(shown);
      } finally {
        await gateway.close();
      }
    },
  );

  test.each([
    ['POST /-/healthz', 200],
    ['OPTIONS /-/healthz?from=balancer', 200],
    ['GET /-/healthz/', 404],
    ['GET /-/Healthz', 404],
    ['GET /-/health%7A', 404],
    ['GET /-/healthz#top', 404],
    ['GET /-/consoles', 404],
    ['GET /-/console/%zz', 404],
    ['GET /-/console/', 200],
    ['GET /-/console?from=mail', 200],
    ['PUT /-/console', 405],
  ])('%s is answered with %i', async (line, status) => {
    const directory = 'src/tools/console';
    const gateway = await startGateway({
      console: new ConsolePages({ directory, region: '', random: systemRandom }),
    });
    const connection = await RawConnection.open(gateway.port);
    try {
      connection.send(`${line} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n`);
      expect((await connection.reply()).status).toBe(status);
    } finally {
      await gateway.close();
    }
  });

  test('metrics are not served unless they are enabled', async () => {
    const gateway = await startGateway();
    try {
      expect((await fetch(`${gateway.endpoint}/-/metrics`)).status).toBe(404);
    } finally {
      await gateway.close();
    }
  });

  test('a probe that fails does not leave its caller waiting', async () => {
    const gateway = await startGateway({ readiness: () => Promise.reject(new Error('broken')) });
    try {
      await expect(fetch(`${gateway.endpoint}/-/readyz`)).rejects.toThrow();
    } finally {
      await gateway.close();
    }
  });
});

describe('closing', () => {
  test('lets a running request end, and refuses new connections', async () => {
    const gateway = await startGateway();
    gateway.store.addBucket('photos');
    let release: () => void = () => undefined;
    const held = new Promise<void>((resolve) => {
      release = resolve;
    });
    gateway.store.overrides.set('HeadBucket', async () => {
      await held;
      return { result: { BucketRegion: 'x' }, headers: {} };
    });
    const connection = await RawConnection.open(gateway.port);
    connection.send(`${signedHead({ method: 'HEAD', path: '/photos' }).head}\r\n`);
    await until(() => gateway.store.calls.length !== 0);
    const closing = gateway.listener.close(5000);
    await expect(RawConnection.open(gateway.port)).rejects.toMatchObject({ code: 'ECONNREFUSED' });
    release();
    expect((await connection.reply(true)).status).toBe(200);
    await closing;
  });

  test('aborts requests that do not end in time', async () => {
    const gateway = await startGateway();
    gateway.store.addBucket('photos');
    gateway.store.overrides.set(
      'HeadBucket',
      (_parameters, { signal }) =>
        new Promise((_resolve, reject) => {
          signal?.addEventListener('abort', () => reject(new Error('gone')));
        }),
    );
    const connection = await RawConnection.open(gateway.port);
    connection.send(`${signedHead({ method: 'HEAD', path: '/photos' }).head}\r\n`);
    await until(() => gateway.store.calls.length !== 0);
    await gateway.listener.close(50);
    await connection.end();
  });
});

describe('the monitor of running requests', () => {
  test('names a slow one after 5 s and then every 15 s, and is silent once it has ended', () => {
    let nowMs = 0;
    const timers: { atMs: number; action: () => void }[] = [];
    const clock: Clock = {
      ...systemClock,
      nowMs: () => nowMs,
      monotonicMs: () => nowMs,
      sleep: () => Promise.resolve(),
      after: (delayMs, action) => {
        timers.push({ atMs: nowMs + delayMs, action });
        return { cancel: () => undefined };
      },
    };
    const notices: unknown[] = [];
    const logger = {
      ...silentLogger,
      warn: (_message: string, fields?: LogFields) => notices.push(fields?.['elapsedMs']),
    };
    const watch = new InFlightWatch(clock, logger);
    const advance = (untilMs: number): void => {
      while ((timers[0]?.atMs ?? Infinity) <= untilMs) {
        const timer = timers.shift();
        nowMs = timer?.atMs ?? nowMs;
        timer?.action();
      }
      nowMs = untilMs;
    };
    const entry = watch.start('ID', 'GET');
    advance(4_900);
    expect(notices).toEqual([]);
    advance(36_000);
    expect(notices).toEqual([5000, 20_000, 35_000]);
    watch.finish(entry);
    advance(100_000);
    expect(notices).toHaveLength(3);
    expect(timers).toEqual([]);
  });
});

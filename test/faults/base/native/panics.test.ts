// A panic at every place where the native core catches one: it is reported, and the core keeps serving.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:tls';
import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals';
import { nativeCore, PANIC_SITES } from '../../../../src/base/native/addon.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { OffThreadMd5 } from '../../../../src/base/platform/off-thread-md5.ts';
import { reportNativeCore } from '../../../../src/base/platform/native-status.ts';
import { createMetrics } from '../../../../src/base/platform/prometheus.ts';
import { openTlsFront } from '../../../../src/base/platform/tls-front.ts';
import { echo, transportPair } from '../../../support/transport-pair.ts';
import { readAll } from '../../../support/read-all.ts';
import { until } from '../../../support/until.ts';

const HERE = '127.0.0.1';
const metrics = createMetrics();
const logged = [];
const cleanups = [];
let certificate;
let stopReporting;

const inject = (site) => nativeCore.injectPanic(PANIC_SITES.indexOf(site));

async function expectReported(site) {
  await until(async () => logged.length > 0);
  expect(logged.splice(0)).toEqual([{ site, panic: 'injected by a test' }]);
  expect(await metrics.render()).toContain(`predastore_native_core_panics_total{place="${site}"}`);
}

async function echoingFront(connectionsMax) {
  const options = { host: HERE, port: 0, connectionsMax, refusal: Buffer.alloc(0), logger: silentLogger };
  const keys = { key: certificate, cert: certificate };
  const front = await openTlsFront({ ...options, ...keys, clock: systemClock, onRefused() {} });
  front.onSocket = (socket) => socket.on('error', () => {}).pipe(socket);
  cleanups.push(() => (front.end('now'), front.closed));
  return () => connect({ host: HERE, port: front.port, rejectUnauthorized: false }).on('error', () => {});
}

const echoesOverTls = (socket) =>
  new Promise((resolve) => {
    socket.once('data', () => resolve(true)).once('close', () => resolve(false));
    socket.write('x');
  });

async function echoingPair() {
  const pair = await transportPair('quic', echo);
  cleanups.push(() => pair.close());
  return {
    ...pair,
    dial: () => pair.client.connect({ host: HERE, port: pair.listener.port }, pair.server.self),
  };
}

async function echoesOverQuic(connection) {
  try {
    const stream = await connection.openStream();
    await stream.end(Buffer.from('x'));
    return (await readAll(stream)).toString() === 'x';
  } catch {
    return false;
  }
}

(nativeCore === null ? describe.skip : describe)('a panic in the native core', () => {
  beforeAll(() => {
    const kind = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-subj', '/CN=x'];
    certificate = execFileSync('openssl', ['req', '-x509', ...kind, '-keyout', '-'], { stdio: 'pipe' });
    stopReporting = reportNativeCore(
      { ...silentLogger, info() {}, error: (_text, fields) => logged.push(fields) },
      metrics,
    );
  });
  afterEach(() => Promise.all(cleanups.splice(0).map((cleanup) => cleanup())));
  afterAll(() => stopReporting());

  test('fails one call', async () => {
    expect(() => inject('call')).toThrow(expect.objectContaining({ code: 'GenericFailure' }));
    nativeCore.trimMemory();
    await expectReported('call');
  });

  test('rejects one job of the thread pool', async () => {
    inject('thread-pool');
    const [key, shard] = [nativeCore.sealKey(Buffer.alloc(32)), Buffer.alloc(84).fill(2, 53, 54)];
    const job = nativeCore.readFragments(2 ** 30, key, shard, 0, 0, Buffer.alloc(0), 0);
    await expect(job).rejects.toThrow('the native core failed');
    await expectReported('thread-pool');
  });

  test('fails the MD5 that it interrupted, and no later one', async () => {
    const [first, second, body] = [OffThreadMd5.begin(), OffThreadMd5.begin(), Buffer.alloc(100_000, 1)];
    inject('md5');
    await first.update(body);
    await expect(first.finish()).rejects.toThrow('the native core failed');
    await second.update(body);
    expect(await second.finish()).toEqual(createHash('md5').update(body).digest());
    await expectReported('md5');
  });

  test.each([
    ['tls-accept', false],
    ['tls-connection', false],
    ['tls-thread', true],
    ['callback', true],
  ])('at %s costs one TLS connection at most, and frees its slot', async (site, survives) => {
    const dial = await echoingFront(2);
    const bystander = dial();
    expect(await echoesOverTls(bystander)).toBe(true);
    await new Promise((resolve) => setTimeout(resolve, 50));
    inject(site);
    const victim = dial();
    expect(await echoesOverTls(victim)).toBe(survives);
    await expectReported(site);
    if (survives) await once(victim.end(), 'close');
    expect(await echoesOverTls(bystander)).toBe(true);
    await until(() => echoesOverTls(dial()));
  });

  test.each(['quic-accept', 'quic-packet'])('at %s costs one packet', async (site) => {
    const { connection, dial } = await echoingPair();
    inject(site);
    expect(await echoesOverQuic(await dial())).toBe(true);
    expect(await echoesOverQuic(connection)).toBe(true);
    await expectReported(site);
  });

  test.each(['quic-order', 'quic-connection', 'quic-timer'])(
    'at %s costs one QUIC connection',
    async (site) => {
      const { connection, dial } = await echoingPair();
      const connections = [connection, await dial()];
      inject(site);
      await echoesOverQuic(connection);
      await expectReported(site);
      const outcomes = await Promise.all(connections.map(echoesOverQuic));
      expect(outcomes.sort()).toEqual([false, true]);
      expect(await echoesOverQuic(await dial())).toBe(true);
    },
  );

  test('outside of any QUIC connection closes those of its socket, which keeps serving', async () => {
    const { connection, dial } = await echoingPair();
    inject('quic-thread');
    await echoesOverQuic(connection);
    await connection.closed;
    await expectReported('quic-thread');
    expect(await echoesOverQuic(await dial())).toBe(true);
  });
});

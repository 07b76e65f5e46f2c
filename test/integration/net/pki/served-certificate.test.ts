// What a real TLS client is shown while certificates change under a running listener.

import { generateKeyPairSync } from 'node:crypto';
import {
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
  copyFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, type TLSSocket } from 'node:tls';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { ensureCertificates } from '../../../../src/net/pki/certificates.ts';
import type { Runtime } from '../../../../src/base/platform/runtime.ts';
import { openS3Authority, s3AuthorityPem } from '../../../../src/net/pki/s3-authority.ts';
import { ServedCertificate, type CertificateSource } from '../../../../src/net/pki/served-certificate.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { createMetrics } from '../../../../src/base/platform/prometheus.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { startGateway, type TestGateway } from '../../../support/test-gateway.ts';
import { until } from '../../../support/until.ts';

const DAY_MS = 86_400_000;
const CLUSTER_KEY = Buffer.alloc(32, 42);
const ca = await s3AuthorityPem(CLUSTER_KEY);
const authority = await openS3Authority(CLUSTER_KEY);
let folder: string;
let nowMs: number;
let warnings: string[];
let runtime: Runtime;
let served: ServedCertificate;
let gateway: TestGateway;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'served-'));
  nowMs = Date.now();
  warnings = [];
  const logger = { ...silentLogger, warn: (_: string, fields = {}) => warnings.push(JSON.stringify(fields)) };
  const clock = { ...systemClock, nowMs: () => nowMs };
  runtime = { clock, random: systemRandom, logger, metrics: createMetrics() };
});
afterEach(async () => {
  await gateway.close();
  await served.stop();
  rmSync(folder, { recursive: true });
});

async function serve(source: CertificateSource): Promise<void> {
  served = await ServedCertificate.start(source, runtime);
  gateway = await startGateway({}, { tls: served.current });
  served.follow((next) => gateway.listener.secure(next));
}

/** A certificate of its own in `archive/<name>`, as certbot keeps them. */
async function issue(name: string): Promise<string> {
  const directory = join(folder, 'archive', name);
  await ensureCertificates({ directory, hosts: [], authority, ...runtime });
  return directory;
}

function turnLink(target: string, link: string): void {
  symlinkSync(target, `${link}.new`);
  renameSync(`${link}.new`, link);
}

const dial = (): Promise<TLSSocket> =>
  new Promise((resolve, reject) => {
    const socket = connect({ host: '127.0.0.1', port: gateway.port, ca }, () => resolve(socket));
    socket.once('error', reject);
  });

async function shownSerial(): Promise<string> {
  const socket = await dial();
  const { serialNumber } = socket.getPeerCertificate();
  socket.destroy();
  return serialNumber;
}

test('a symlink that is pointed at another certificate is followed, and open connections continue', async () => {
  const live = join(folder, 'live');
  mkdirSync(live);
  const [cert, key] = [join(live, 'fullchain.pem'), join(live, 'privkey.pem')];
  const turnTo = (directory: string): void => {
    turnLink(join(directory, 'server.pem'), cert);
    turnLink(join(directory, 'server.key'), key);
  };
  turnTo(await issue('1'));
  await serve({ locate: async () => ({ certFile: cert, keyFile: key }), intervalMs: 20 });
  const before = await shownSerial();
  const open = await dial();
  turnTo(await issue('2'));
  await until(async () => (await shownSerial()) !== before, 10_000);
  const answered = new Promise((resolve) => open.once('data', (bytes: Buffer) => resolve(bytes.toString())));
  open.write('GET /-/healthz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n');
  expect(await answered).toMatch(/^HTTP\/1.1 200/);
  open.destroy();
});

test('a certificate without its key, a torn file and a missing file keep the old pair, and are each logged once', async () => {
  const [first, second] = [await issue('1'), await issue('2')];
  const [certFile, keyFile] = [join(folder, 'cert.pem'), join(folder, 'key.pem')];
  const copy = (from: string, name: 'server.pem' | 'server.key'): void =>
    copyFileSync(join(from, name), name === 'server.pem' ? certFile : keyFile);
  copy(first, 'server.pem');
  copy(first, 'server.key');
  await serve({ locate: async () => ({ certFile, keyFile }), intervalMs: 60_000 });
  const before = await shownSerial();
  copy(second, 'server.pem');
  for (let looks = 0; looks < 3; looks += 1) await served.look();
  expect(warnings).toEqual([expect.stringMatching(/does not belong to the certificate/)]);
  writeFileSync(certFile, '-----BEGIN CERTIFICATE-----\nMIIB');
  await served.look();
  rmSync(certFile);
  await served.look();
  expect(warnings).toHaveLength(3);
  expect(await shownSerial()).toBe(before);
  copy(second, 'server.pem');
  copy(second, 'server.key');
  await served.look();
  expect(await shownSerial()).not.toBe(before);
  expect(warnings).toHaveLength(3);
});

test.each(['ed25519', 'rsa'])('a key of the kind %s neither replaces the pair nor starts', async (kind) => {
  const directory = await issue('1');
  const files = { certFile: join(directory, 'server.pem'), keyFile: join(directory, 'server.key') };
  const source = { locate: async () => files, intervalMs: 60_000 };
  await serve(source);
  const before = await shownSerial();
  const { privateKey } = generateKeyPairSync(kind, { modulusLength: 2048 });
  writeFileSync(files.keyFile, privateKey.export({ type: 'pkcs8', format: 'pem' }));
  await served.look();
  expect(await shownSerial()).toBe(before);
  await expect(ServedCertificate.start(source, runtime)).rejects.toThrow(
    /does not belong to the certificate/,
  );
});

test('a generated certificate is renewed a month before it expires, and a metric reports the expiry', async () => {
  const directory = join(folder, 'own');
  const locate: CertificateSource['locate'] = () =>
    ensureCertificates({ directory, hosts: [], authority, ...runtime });
  await serve({ locate, intervalMs: 20 });
  const endsInDays = async (): Promise<number> => {
    const [, seconds] = /^predastore_certificate_expires_seconds (\S+)$/m.exec(
      await runtime.metrics.render(),
    )!;
    return Math.round((Number(seconds) * 1000 - nowMs) / DAY_MS);
  };
  const before = await shownSerial();
  expect(await endsInDays()).toBe(396);
  nowMs += 365 * DAY_MS;
  await served.look();
  expect(await shownSerial()).toBe(before);
  nowMs += 2 * DAY_MS;
  await until(async () => (await endsInDays()) === 396, 10_000);
  // The client's clock is not in the future: what it is shown is not valid yet.
  await expect(shownSerial()).rejects.toMatchObject({ code: 'CERT_NOT_YET_VALID' });
});

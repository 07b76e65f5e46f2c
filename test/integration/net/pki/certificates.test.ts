import { cpSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { createServer, type Server } from 'node:https';
import { request } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeAll, beforeEach, expect, test } from '@jest/globals';
import type { CertificateFiles } from '../../../../src/net/pki/certificate-files.ts';
import { ensureCertificates } from '../../../../src/net/pki/certificates.ts';
import { openS3Authority, s3AuthorityPem, type S3Authority } from '../../../../src/net/pki/s3-authority.ts';
import type { Clock } from '../../../../src/base/platform/clock.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';

const DAY_MS = 86_400_000;
const CLUSTER_KEY = Buffer.alloc(32, 42);
/** Made by the version before the common authority, with its own one. */
const OLD_FOLDER = fileURLToPath(new URL('../../../golden/certificates/v1-2026-11', import.meta.url));
let directory: string;
let authority: S3Authority;
let server: Server | undefined;

beforeAll(async () => {
  authority = await openS3Authority(CLUSTER_KEY);
});
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'certs-'));
});
afterEach(async () => {
  await new Promise((resolve) => (server === undefined ? resolve(undefined) : server.close(resolve)));
  server = undefined;
  rmSync(directory, { recursive: true });
});

const later = (days: number): Clock => ({ ...systemClock, nowMs: () => Date.now() + days * DAY_MS });
const ensure = (hosts: string[], clock = systemClock): Promise<CertificateFiles & { renewed: boolean }> =>
  ensureCertificates({ directory, hosts, authority, clock, random: systemRandom });

async function statusFrom(
  files: CertificateFiles,
  host: string,
  ...cas: (string | Buffer)[]
): Promise<number> {
  server ??= createServer(
    { cert: readFileSync(files.certFile), key: readFileSync(files.keyFile) },
    (_req, res) => res.end(),
  );
  if (!server.listening) await new Promise<void>((resolve) => server?.listen(0, host, resolve));
  const { port } = server.address() as AddressInfo;
  return new Promise((resolve, reject) => {
    const ca = cas.length === 0 ? readFileSync(files.caFile) : cas;
    request({ host, port, ca, agent: false, headers: { connection: 'close' } }, (res) =>
      resolve(res.statusCode ?? 0),
    )
      .once('error', reject)
      .end();
  });
}

test('a client that trusts the CA verifies the server at a node address', async () => {
  expect(await statusFrom(await ensure(['127.11.12.3', 's3.example.org']), '127.11.12.3')).toBe(200);
});

test('a client refuses the server at an address that was not named', async () => {
  await expect(statusFrom(await ensure([]), '127.11.12.3')).rejects.toMatchObject({
    code: 'ERR_TLS_CERT_ALTNAME_INVALID',
  });
});

test('the CA belongs to the cluster, and is the same on every node and at any time', async () => {
  const pem = readFileSync(join(OLD_FOLDER, '../cluster-authority.pem'), 'utf8');
  expect(await s3AuthorityPem(CLUSTER_KEY)).toBe(pem);
  expect(readFileSync((await ensure([])).caFile, 'utf8')).toBe(pem);
  expect(await s3AuthorityPem(Buffer.alloc(32, 43))).not.toBe(pem);
});

test('keys are private, certificates are not', async () => {
  const files = await ensure([]);
  const modes = [files.keyFile, files.caFile, files.certFile].map((file) => statSync(file).mode & 0o777);
  expect(modes).toEqual([0o600, 0o644, 0o644]);
});

test('a valid certificate is kept; a new address, near expiry or a wrong clock renews only the server certificate', async () => {
  const { caFile, certFile } = await ensure(['127.0.0.2', '*.s3.example.org']);
  const [ca, first] = [readFileSync(caFile, 'utf8'), readFileSync(certFile, 'utf8')];
  expect(await ensure(['127.0.0.2', '*.s3.example.org'])).toMatchObject({ renewed: false });
  expect(readFileSync(certFile, 'utf8')).toBe(first);
  expect(await ensure(['127.0.0.2', '127.0.0.3'])).toMatchObject({ renewed: true });
  expect(await ensure(['127.0.0.2'], later(380))).toMatchObject({ renewed: true });
  expect(await ensure(['127.0.0.2'])).toMatchObject({ renewed: true });
  expect(readFileSync(caFile, 'utf8')).toBe(ca);
});

test('a folder with its own CA keeps it, and clients may trust that CA or the cluster CA', async () => {
  cpSync(OLD_FOLDER, directory, { recursive: true });
  const installed = readFileSync(join(directory, 'ca.pem'), 'utf8');
  const files = await ensure(['127.23.12.21']);
  expect(files.renewed).toBe(true);
  expect(await ensure(['127.23.12.21'])).toMatchObject({ renewed: false });
  expect(readFileSync(files.caFile, 'utf8')).toBe(installed);
  expect(await statusFrom(files, '127.23.12.21', installed)).toBe(200);
  expect(await statusFrom(files, '127.23.12.21', await s3AuthorityPem(CLUSTER_KEY))).toBe(200);
  const other = await s3AuthorityPem(Buffer.alloc(32, 43));
  await expect(statusFrom(files, '127.23.12.21', other)).rejects.toThrow(/certificate/);
});

test('the cluster CA replaces a local CA that expires, is removed or belongs to another cluster key', async () => {
  const expected = await s3AuthorityPem(CLUSTER_KEY);
  cpSync(OLD_FOLDER, directory, { recursive: true });
  expect(readFileSync((await ensure([], later(3640))).caFile, 'utf8')).toBe(expected);
  cpSync(OLD_FOLDER, directory, { recursive: true });
  for (const name of ['ca.pem', 'ca.key']) rmSync(join(directory, name));
  expect(readFileSync((await ensure([])).caFile, 'utf8')).toBe(expected);
  authority = await openS3Authority(Buffer.alloc(32, 43));
  expect(await ensure([])).toMatchObject({ renewed: true });
  expect(readFileSync(join(directory, 'ca.pem'), 'utf8')).toBe(await s3AuthorityPem(Buffer.alloc(32, 43)));
  authority = await openS3Authority(CLUSTER_KEY);
});

test('a local CA whose key is missing is not silently replaced', async () => {
  cpSync(OLD_FOLDER, directory, { recursive: true });
  rmSync(join(directory, 'ca.key'));
  await expect(ensure([])).rejects.toThrow(/the authority has no key/);
});

test('a local CA with another key neither prevents a start nor replaces the working certificate', async () => {
  cpSync(OLD_FOLDER, directory, { recursive: true });
  const { certFile, keyFile } = await ensure([]);
  const before = readFileSync(certFile, 'utf8');
  cpSync(keyFile, join(directory, 'ca.key'));
  expect(await ensure([])).toMatchObject({ renewed: false });
  await expect(ensure(['127.23.12.21'])).rejects.toThrow(/does not belong to the certificate/);
  expect(readFileSync(certFile, 'utf8')).toBe(before);
});

test('a local CA that only a wrong clock had expired signs again after the correction', async () => {
  cpSync(OLD_FOLDER, directory, { recursive: true });
  await ensure(['127.23.12.21'], later(5000));
  const files = await ensure(['127.23.12.21']);
  expect(await statusFrom(files, '127.23.12.21', readFileSync(join(OLD_FOLDER, 'ca.pem')))).toBe(200);
});

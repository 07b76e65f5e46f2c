// Ordinary mistakes in files of certificates and secrets. Each is refused or reported with its cause.

import { afterAll, describe, expect, test } from '@jest/globals';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readCertificatePair } from '../../../../src/base/platform/certificate-pair.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { readCaFile } from '../../../../src/base/platform/pem.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { checkUnusedParts, refuseUnusedParts } from '../../../../src/cluster/doctor/unused-parts.ts';
import { clientCertificate } from '../../../../src/net/bus/client-certificate.ts';
import { connectClient } from '../../../../src/net/client/connect-client.ts';
import { optionsFrom } from '../../../../src/net/client/environment.ts';
import { checkCaCertificates } from '../../../../src/net/outbound/ca-setting.ts';
import { ensureCertificates } from '../../../../src/net/pki/certificates.ts';
import { openS3Authority } from '../../../../src/net/pki/s3-authority.ts';
import { secretIn } from '../../../../src/tools/cli/commands/secret-input.ts';

const folder = mkdtempSync(join(tmpdir(), 'pem-'));
afterAll(() => rmSync(folder, { recursive: true }));

const authority = await openS3Authority(Buffer.alloc(32, 1));
const runtime = { clock: systemClock, random: systemRandom };
const issued = await ensureCertificates({ directory: join(folder, 'own'), hosts: [], authority, ...runtime });
const [LEAF, CA] = [issued.certFile, issued.caFile].map((file) =>
  String(new X509Certificate(readFileSync(file))),
);
const KEY = readFileSync(issued.keyFile, 'utf8');

function put(name, content) {
  writeFileSync(join(folder, name), content, { mode: 0o600 });
  return join(folder, name);
}
const pairOf = (cert, key = KEY) => ({ certFile: put('cert.pem', cert), keyFile: put('key.pem', key) });
const settingsOf = (more, config = {}) => ({
  config: { nats: {}, s3: {}, sites: [], credentials: [], ...config },
  node: { locations: {} },
  ...more,
});
const countIn = (pem) => String(pem).match(/^-----BEGIN CERTIFICATE-----$/gm).length;

test.each([
  ['comments', `Bag Attributes\n    localKeyID: 01\n${LEAF}\n# Issuer: a-b\nsubject=CN = CA\n${CA}\n\n`],
  ['the form of Windows', `\ufeff${LEAF}${CA}`.replaceAll('\n', '\r\n')],
  ['no last line end', `${LEAF}${CA}`.trim()],
  ['the terminator of a C string', `${LEAF}${CA}\0`],
  ['its key', `${KEY}\n${LEAF}${CA}`],
])('a chain may have %s', async (_what, text) => {
  const tls = pairOf(text);
  expect(await readCertificatePair(tls)).not.toHaveProperty('flaw');
  await refuseUnusedParts(settingsOf({ tls }));
});

describe.each([
  ['no line end between two blocks', LEAF.trim() + CA, /does not stand alone on a line in line 1\b/, 2],
  ['an indented block', LEAF + CA.replace(/^(?=.)/gm, '  '), /does not stand alone/, 2],
  ['a byte-order mark before the second block', `${LEAF}\ufeff${CA}`, /does not stand alone/, 2],
  ['a lost dash', LEAF + CA.slice(1), /BEGIN or END line is missing or damaged/, 1],
  ['a lost first line', LEAF + CA.replace(/.*\n/, ''), /BEGIN or END line is missing/, 1],
  ['a lost end', LEAF + CA.slice(0, 200), /BEGIN or END line is missing/, 1],
  ['a lost line', LEAF + CA.replace(/\n.*/, ''), /damaged certificate in line \d\d/, 1],
  ['a request', LEAF + CA.replaceAll('CERTIFICATE', 'CERTIFICATE REQUEST'), /type CERTIFICATE REQUEST/, 1],
])('%s', (_what, text, cause, readable) => {
  test('is refused in a new CA and by a new node', async () => {
    expect(() => checkCaCertificates(text)).toThrow(cause);
    await expect(readCaFile(put('ca.pem', text))).rejects.toThrow(cause);
    await expect(refuseUnusedParts(settingsOf({ tls: pairOf(text) }))).rejects.toThrow(cause);
  });

  test('is refused by the client in NATS_CA', async () => {
    const options = optionsFrom({ NATS_URL: 'tls://127.0.0.1:1', NATS_CA: put('ca.pem', text) });
    await expect(connectClient({ ...options, connectTimeoutMs: 1 })).rejects.toThrow(cause);
  });

  test('is reported for a node that has run before, which serves what it can read', async () => {
    expect(countIn((await readCertificatePair(pairOf(text))).cert)).toBe(readable);
    const sites = [{ caFile: put('ca.pem', text) }];
    expect(await checkUnusedParts(settingsOf({}, { sites }))).toMatchObject({
      result: 'warning',
      detail: expect.stringMatching(cause),
    });
  });
});

test('a malformed chain does not replace a whole one', async () => {
  await clientCertificate(pairOf(LEAF + CA));
  expect(countIn((await clientCertificate(pairOf(LEAF + CA.slice(1)))).cert)).toBe(2);
});

const ENCRYPTED = { type: 'pkcs8', format: 'pem', cipher: 'aes-128-cbc', passphrase: 'secret' };

test.each([
  [/belongs to certificate 2 of the file/, CA + LEAF, KEY],
  [/certificate file is not a certificate/, KEY, LEAF],
  [/key file has no private key/, LEAF, LEAF],
  [/certificate file is DER/, new X509Certificate(LEAF).raw, KEY],
  [/passphrase/, LEAF, createPrivateKey(KEY).export(ENCRYPTED)],
])('a pair is refused with %s', async (cause, cert, key) => {
  await expect(readCertificatePair(pairOf(cert, key))).rejects.toThrow(cause);
});

test('a second line of a secret is refused or reported, but never shown', async () => {
  const secret = 'hunter2\nrotate in March';
  const file = put('secret', `${secret}\n`);
  await expect(secretIn(file)).rejects.toThrow(`${file} has more than one line`);
  const credentials = [{ accessKeyId: 'scanner', secretAccessKey: secret }];
  const { detail } = await checkUnusedParts(
    settingsOf({}, { credentials, nats: { login: { kind: 'token', file } } }),
  );
  expect(detail).toMatch(/secret has more than one line\. The secret of the key scanner has more/);
  expect(detail).not.toContain('hunter2');
});

// Issues the certificate of an S3 endpoint for which the operator supplied none. The certificate is reissued
// when a name is missing, it is outside its validity or about to expire, or its issuer has changed.
//
// The issuer is the cluster CA (s3-authority.ts). A directory from an earlier version has its own CA, which
// clients have installed. That CA continues to sign, and the served chain includes a cross-certificate from
// the cluster CA, so that clients may trust either one.
//
// Invariants:
//   1. A CA that clients may have installed is not replaced while it is usable. An expired one is kept
//      aside, and returns if the clock was wrong.
//   2. Private keys are written with mode 0600.

import 'reflect-metadata';
import { X509Certificate as NodeCertificate, webcrypto } from 'node:crypto';
import { readFile, rename, stat } from 'node:fs/promises';
import { isIP } from 'node:net';
import { join } from 'node:path';
import * as x509 from '@peculiar/x509';
import { isWildcard } from '../../contracts/config/address.ts';
import { fixedNamesOf, type Config, type NodeConfig } from '../../contracts/config/config.ts';
import { PredastoreError, messageOf, rootCodeOf } from '../../base/core/errors.ts';
import { certificateTimeMs } from '../../base/core/time-text.ts';
import { DAY_MS } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import {
  makePrivateDirectory,
  PRIVATE_MODE,
  PUBLIC_MODE,
  replaceFile,
} from '../../base/platform/atomic-file.ts';
import { readCertificatePair } from '../../base/platform/certificate-pair.ts';
import type { Random } from '../../base/platform/random.ts';
import { certificateFilesIn, type CertificateFiles } from './certificate-files.ts';
import { S3_ALGORITHM, isClusterAuthority, pemOf, type S3Authority } from './s3-authority.ts';
import { ifExists } from '../../base/platform/if-exists.ts';

/** Browsers and Apple's TLS refuse server certificates that last longer. */
const SERVER_DAYS = 397;
const RENEW_BEFORE_MS = 30 * DAY_MS;
/** Clocks of other machines may be behind ours. */
const BACKDATE_MS = DAY_MS;
const SERIAL_BYTES = 16;
const AUTHORITY_KEY = 'ca.key';
const ALWAYS_NAMED = ['localhost', '127.0.0.1', '::1'];

export interface CertificateRequest extends Pick<Runtime, 'clock' | 'random'> {
  readonly directory: string;
  /** Addresses and names clients use, in addition to those of the loopback. */
  readonly hosts: readonly string[];
  readonly authority: S3Authority;
}

/** Addresses and names by which clients call these nodes. */
export function endpointNames(
  { s3, website }: Pick<Config, 's3' | 'website'>,
  nodes: readonly NodeConfig[],
): readonly string[] {
  const hosts = nodes.flatMap(({ host, gateway }) => (gateway === undefined ? [host] : [host, gateway.host]));
  // Buckets are the first label of a domain.
  const ofWebsites = website?.tls === true ? website.domains : [];
  const domains = [...s3.domains, ...ofWebsites].flatMap((domain) => [domain, `*.${domain}`]);
  return [...hosts.filter((host) => !isWildcard(host)), ...domains, ...fixedNamesOf({ s3 })];
}

/** The CA that signs the server certificate. */
interface Issuer extends S3Authority {
  /**
   * The cross-certificate of this directory's own CA, signed by the cluster CA. Absent if the cluster CA is
   * the issuer.
   */
  readonly bridge?: x509.X509Certificate;
}

/**
 * Makes what is missing or out of date in `directory`; `renewed` is true if the server certificate is new.
 */
export async function ensureCertificates(
  request: CertificateRequest,
): Promise<CertificateFiles & { readonly renewed: boolean }> {
  const { directory } = request;
  x509.cryptoProvider.set(webcrypto);
  await makePrivateDirectory(directory);
  const files = certificateFilesIn(directory);
  const names = [...new Set([...ALWAYS_NAMED, ...request.hosts])];
  const issuer = await issuerFor(request, files.caFile);
  const current = await serverIsCurrent(request, { issuer, names, files });
  if (current) return { ...files, renewed: false };
  if (issuer.bridge !== undefined) await requireAuthorityPair(files.caFile, join(directory, AUTHORITY_KEY));
  await issueServer(request, { issuer, names, files });
  return { ...files, renewed: true };
}

async function issuerFor(request: CertificateRequest, caFile: string): Promise<Issuer> {
  const { authority, directory, clock } = request;
  const clusterPem = pemOf(authority.certificate);
  const [keyFile, expiredFile] = [join(directory, AUTHORITY_KEY), join(directory, 'ca.expired.pem')];
  const lasts = (ca: x509.X509Certificate): boolean =>
    ca.notAfter.getTime() - clock.nowMs() > RENEW_BEFORE_MS;
  const expiredPem = (await ifExists(stat(keyFile))) && (await ifExists(readFile(expiredFile, 'utf8')));
  if (expiredPem !== undefined && lasts(openCertificate(expiredPem, expiredFile)))
    await rename(expiredFile, caFile);
  const installedPem = await ifExists(readFile(caFile, 'utf8'));
  if (installedPem === clusterPem) return authority;
  const installed = installedPem === undefined ? undefined : openCertificate(installedPem, caFile);
  // The CA of a previous cluster key cannot sign any more, so it is not kept.
  if (installed !== undefined && !isClusterAuthority(installed)) {
    if (lasts(installed)) {
      const key = await openAuthorityKey(keyFile, caFile);
      return { certificate: installed, key, bridge: await bridgeCertificateFor(installed, request) };
    }
    await rename(caFile, expiredFile);
  }
  await replaceFile(caFile, clusterPem, PUBLIC_MODE);
  return authority;
}

function openCertificate(pem: string, file: string): x509.X509Certificate {
  try {
    return new x509.X509Certificate(pem);
  } catch (error) {
    throw unusable(file, messageOf(error), error);
  }
}

async function openAuthorityKey(keyFile: string, caFile: string): Promise<webcrypto.CryptoKey> {
  const pem = await ifExists(readFile(keyFile, 'utf8'));
  if (pem === undefined) throw unusable(caFile, `the authority has no key (${keyFile})`);
  try {
    const der = x509.PemConverter.decodeFirst(pem);
    return await webcrypto.subtle.importKey('pkcs8', der, S3_ALGORITHM, false, ['sign']);
  } catch (error) {
    throw unusable(keyFile, messageOf(error), error);
  }
}

/** No client could verify what another key signs. Until the CA has to sign, such a key does no harm. */
async function requireAuthorityPair(certFile: string, keyFile: string): Promise<void> {
  await readCertificatePair({ certFile, keyFile }).catch((error: unknown) => {
    throw unusable(keyFile, messageOf(error), error);
  });
}

function unusable(file: string, problem: string, cause?: unknown): PredastoreError {
  const remedy = `Restore the file, or move ca.pem and ca.key aside and let clients trust the cluster CA (predastore ca)`;
  return new PredastoreError('invalid-key-file', `${file}: ${problem}. ${remedy}.`, cause);
}

/** Cross-signs the installed CA with the cluster CA. */
async function bridgeCertificateFor(
  installed: x509.X509Certificate,
  { authority, random }: CertificateRequest,
): Promise<x509.X509Certificate> {
  return x509.X509CertificateGenerator.create({
    serialNumber: newSerial(random),
    subject: installed.subjectName,
    issuer: authority.certificate.subjectName,
    notBefore: installed.notBefore,
    notAfter: installed.notAfter,
    signingAlgorithm: S3_ALGORITHM,
    publicKey: installed.publicKey,
    signingKey: authority.key,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(installed.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(authority.certificate.publicKey),
    ],
  });
}

interface ServerPlan {
  readonly issuer: Issuer;
  readonly names: readonly string[];
  readonly files: CertificateFiles;
}

async function issueServer(
  { clock, random }: CertificateRequest,
  { issuer, names, files }: ServerPlan,
): Promise<void> {
  const keys = await webcrypto.subtle.generateKey(S3_ALGORITHM, true, ['sign', 'verify']);
  const notBeforeMs = clock.nowMs() - BACKDATE_MS;
  const notAfterMs = Math.min(notBeforeMs + SERVER_DAYS * DAY_MS, issuer.certificate.notAfter.getTime());
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: newSerial(random),
    subject: 'CN=Predastore S3 endpoint',
    issuer: issuer.certificate.subjectName,
    notBefore: new Date(notBeforeMs),
    notAfter: new Date(notAfterMs),
    signingAlgorithm: S3_ALGORITHM,
    publicKey: keys.publicKey,
    signingKey: issuer.key,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
      new x509.SubjectAlternativeNameExtension(
        names.map((value) => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value })),
      ),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(issuer.certificate.publicKey),
    ],
  });
  const chain = issuer.bridge === undefined ? [certificate] : [certificate, issuer.bridge];
  await writePrivateKey(files.keyFile, keys.privateKey);
  await replaceFile(files.certFile, chain.map(pemOf).join(''), PUBLIC_MODE);
}

/**
 * Whether the server certificate can be kept: it has the current issuer, covers every name, matches its key,
 * is valid now and does not expire soon.
 */
async function serverIsCurrent(
  { authority, clock }: CertificateRequest,
  { issuer, names, files }: ServerPlan,
): Promise<boolean> {
  try {
    const chainPem = (await readCertificatePair(files)).cert.toString();
    const chain = x509.PemConverter.decode(chainPem).map((der) => new NodeCertificate(Buffer.from(der)));
    const [server, bridge] = chain;
    const nowMs = clock.nowMs();
    return (
      server !== undefined &&
      // A machine without a real-time clock may have issued it decades in the past or the future.
      certificateTimeMs(server.validFrom) <= nowMs &&
      certificateTimeMs(server.validTo) - nowMs > RENEW_BEFORE_MS &&
      isSignedBy(server, issuer) &&
      names.every((name) => isNamed(server, name)) &&
      (issuer.bridge === undefined || (bridge !== undefined && isSignedBy(bridge, authority)))
    );
  } catch (error) {
    // Missing or invalid files are replaced. A read that fails says nothing about them.
    const code = rootCodeOf(error) ?? '';
    if (code !== 'ENOENT' && /^E[A-Z]+$/.test(code)) throw error;
    return false;
  }
}

function isSignedBy(certificate: NodeCertificate, issuer: S3Authority): boolean {
  return certificate.verify(new NodeCertificate(Buffer.from(issuer.certificate.rawData)).publicKey);
}

function isNamed(certificate: NodeCertificate, name: string): boolean {
  const match = isIP(name) === 0 ? certificate.checkHost(name) : certificate.checkIP(name);
  return match !== undefined;
}

/** A positive serial number without leading zero, as X.509 wants it. */
function newSerial(random: Random): string {
  const bytes = random.bytes(SERIAL_BYTES);
  bytes[0] = ((bytes[0] ?? 0) & 0x3f) | 0x40;
  return bytes.toString('hex');
}

async function writePrivateKey(path: string, key: webcrypto.CryptoKey): Promise<void> {
  const der = await webcrypto.subtle.exportKey('pkcs8', key);
  await replaceFile(path, `${x509.PemConverter.encode(der, 'PRIVATE KEY')}\n`, PRIVATE_MODE);
}

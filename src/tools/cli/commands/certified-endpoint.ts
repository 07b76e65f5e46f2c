// Finds the URL and the CA with which clients verify a node that serves the operator's own certificate.

import { X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { systemCodeOf, undefinedOn } from '../../../base/core/errors.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { hostOfUrl } from '../../../contracts/config/address.ts';
import { variable, type ClusterAccess } from './cluster-access.ts';
import { caNote, existingCaFile, type PublicEndpoint } from './public-endpoint.ts';

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
const SET_URL = 'predastore config set s3.public_endpoint URL';

/** `ofNode` has the node's address. Undefined unless the node of this machine has such a certificate. */
export async function findCertifiedEndpoint(
  access: ClusterAccess,
  ofNode: string | undefined,
): Promise<PublicEndpoint | undefined> {
  const { node, config } = access;
  if (node === undefined || config?.s3.tls !== true || ofNode === undefined) return undefined;
  const certFile = variable('tls-cert') ?? variable('tls-cert', node.variables);
  const chain = certificatesIn(await textOf(certFile));
  if (chain[0] === undefined) return undefined;
  const { endpoint, notes } = endpointFor(chain[0], ofNode, config.s3.domains);
  const caFile = await issuerAmong([existingCaFile(access), certFile], chain);
  const trust = `If a private CA has signed the node's certificate, clients need that CA, for example in AWS_CA_BUNDLE.`;
  return { endpoint, ca_file: caFile, notes: [...notes, caFile === undefined ? trust : caNote(caFile)] };
}

function endpointFor(
  certificate: X509Certificate,
  ofNode: string,
  domains: readonly string[],
): Omit<PublicEndpoint, 'ca_file'> {
  const own = hostOfUrl(ofNode);
  const listed = certificate.subjectAltName?.match(/(?<=(?:^|, )DNS:)(?!localhost\b)[\w.-]+/g) ?? [];
  const name = [own, ...domains, hostname(), ...listed].find((host) =>
    isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host),
  );
  if (name === own) return { endpoint: ofNode, notes: [] };
  if (name === undefined) {
    const note = `The node's certificate is not valid for ${own}. Replace it, or name a URL that it is valid for: ${SET_URL}`;
    return { endpoint: ofNode, notes: [note] };
  }
  const note = `The node's certificate is for ${name}, which must resolve to the nodes. If clients need another URL: ${SET_URL}`;
  return { endpoint: Object.assign(new URL(ofNode), { hostname: name }).origin, notes: [note] };
}

/** The first file with the root CA of the chain. Clients get a copy, so it must not hold a key. */
async function issuerAmong(
  files: readonly (string | undefined)[],
  chain: readonly X509Certificate[],
): Promise<string | undefined> {
  const isRoot = (ca: X509Certificate): boolean =>
    ca.subject === ca.issuer && chain.some((certificate) => certificate.verify(ca.publicKey));
  for (const file of files.filter((path) => path !== undefined)) {
    const pem = await textOf(file);
    if (!pem.includes('PRIVATE KEY') && certificatesIn(pem).some(isRoot)) return resolve(file);
  }
  return undefined;
}

async function textOf(file: string | undefined): Promise<string> {
  return file === undefined ? '' : ((await ifExists(readFile(file, 'utf8'), ['EACCES'])) ?? '');
}

/** Leaves out a damaged certificate, which `doctor` reports. */
function certificatesIn(pem: string): readonly X509Certificate[] {
  const isDamaged = (error: unknown): boolean => systemCodeOf(error)?.startsWith('ERR_OSSL') === true;
  return (pem.match(CERTIFICATE) ?? []).flatMap(
    (block) => undefinedOn(isDamaged, () => new X509Certificate(block)) ?? [],
  );
}

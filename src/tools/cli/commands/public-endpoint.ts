// Finds the URL that commands hand out instead of a node's address, and whether its clients need our CA.
//
// The URL does not say whether a load balancer passes TLS through or has a certificate of its own. A client
// with the wrong AWS_CA_BUNDLE cannot connect in either case, so the command makes one request to find out.

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { hostOfUrl } from '../../../contracts/config/address.ts';
import type { Config } from '../../../contracts/config/config.ts';
import { probeEndpoint, READY_PATH } from '../local/endpoint-probe.ts';
import type { ClusterAccess } from './cluster-access.ts';
import type { NodeCalls } from './node-calls.ts';
import { joinHostPort } from '../../../base/core/host-port.ts';

const KEY = 's3.public_endpoint';
/** NAME.NAMESPACE.svc, with or without the domain of the Kubernetes cluster. */
const SERVICE_NAME = /^[^.]+\.[^.]+\.svc(\.|$)/;

export interface PublicEndpoint {
  readonly endpoint: string;
  /** Undefined if it does not verify the endpoint, or if this machine has none. */
  readonly ca_file: string | undefined;
  /** What the person at the terminal must still do or check. */
  readonly notes: readonly string[];
}

/** Undefined if the cluster has none. Without `calls`, only the files of this machine are read. */
export async function findPublicEndpoint(
  access: ClusterAccess,
  calls?: NodeCalls,
): Promise<PublicEndpoint | undefined> {
  // The configuration of an installed node already includes the settings of the cluster.
  const reported = access.node === undefined && calls !== undefined ? await reportedUrl(calls) : undefined;
  const url = reported ?? access.config?.s3.publicEndpoint;
  return url === undefined ? undefined : withCertificateAdvice(access, new URL(url));
}

/** The Kubernetes Service among the domains of the file. It stays reachable while a pod restarts. */
export async function findServiceEndpoint(access: ClusterAccess): Promise<PublicEndpoint | undefined> {
  const { config } = access;
  const name = config?.s3.fileDomains.find((domain) => SERVICE_NAME.test(domain));
  const [port] = s3PortsOf(config);
  if (config === undefined || name === undefined || port === undefined) return undefined;
  const url = new URL(`${config.s3.tls ? 'https' : 'http'}://${joinHostPort({ host: name, port })}`);
  const found = await withCertificateAdvice(access, url);
  const note = `The endpoint is the Kubernetes Service, with the port of the pods. If clients need another URL: predastore config set ${KEY} URL`;
  return { ...found, notes: [note, ...found.notes] };
}

/** What a client of the nodes' own certificate needs. */
export function caNote(caFile: string | undefined): string {
  return caFile === undefined
    ? 'Unless the nodes have public certificates, clients need the CA certificate: predastore ca > ca.pem'
    : `A client on another machine needs a copy of ${caFile}.`;
}

async function reportedUrl(calls: NodeCalls): Promise<string | undefined> {
  // Earlier releases lack the operation or the key. Any other failure shows in the command's own request.
  const reply = await calls.askAny('AdminSettings', { key: KEY }).catch(() => undefined);
  const [setting] = reply?.settings ?? [];
  return setting?.stored ?? setting?.values.find(({ value }) => value !== '')?.value;
}

async function withCertificateAdvice(access: ClusterAccess, url: URL): Promise<PublicEndpoint> {
  const { origin: endpoint } = url;
  if (url.protocol === 'http:') return { endpoint, ca_file: undefined, notes: [] };
  const caFile = existingCaFile(access);
  const ours = { endpoint, ca_file: caFile, notes: [caNote(caFile)] };
  // A Service passes TLS through.
  if (SERVICE_NAME.test(hostOfUrl(endpoint))) return ours;
  const ca = caFile === undefined ? await access.authorities('s3') : [await readFile(caFile)];
  if (ca.length === 0) return ours;
  // Every certificate of ours names localhost. It gets the name of the endpoint only with a restart.
  const outcome = await probeEndpoint({ endpoint, path: READY_PATH, ca, names: ['localhost'] });
  if (outcome.kind === 'answer') return ours;
  const other = `Clients need no CA certificate from Predastore, but must trust the certificate of ${endpoint}.`;
  if (outcome.kind === 'unproven') return { endpoint, ca_file: undefined, notes: [other] };
  const silent = `${endpoint} does not answer from here (${outcome.reason}). Clients need the CA certificate (predastore ca) only if it passes TLS through to the nodes.`;
  const hasNodePort = access.config?.s3.tls === true && s3PortsOf(access.config).includes(Number(url.port));
  return { endpoint, ca_file: hasNodePort ? caFile : undefined, notes: [silent] };
}

/** The CA certificate of the nodes, if this machine has it. */
export function existingCaFile({ caFile, local }: ClusterAccess): string | undefined {
  const file = caFile ?? local?.certificates.caFile;
  return file !== undefined && existsSync(file) ? resolve(file) : undefined;
}

function s3PortsOf(config: Config | undefined): readonly number[] {
  return config?.nodes.flatMap(({ gateway }) => gateway?.port ?? []) ?? [];
}

// Writes the variables of a container into the configuration of its node, at every start. The file is then
// the only source of these settings: for the node, for commands beside it, and for machines that join.
//
// Invariant: only what differs is written, so a start with the same variables needs no free space.

import { readFile } from 'node:fs/promises';
import { isIP, isIPv6 } from 'node:net';
import { join } from 'node:path';
import { isLoopback } from '../../../base/core/ip-range.ts';
import { PassingCondition } from '../../../base/core/passing-condition.ts';
import { PRIVATE_MODE, replaceFile } from '../../../base/platform/atomic-file.ts';
import { resolveHost } from '../../../base/platform/host-addresses.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { NODE_FILES } from '../../../cluster/enrollment/installed-node.ts';
import { FIRST_KEY } from '../../../cluster/enrollment/setup/first-node.ts';
import { findAddressProblem } from '../../../cluster/free-addresses.ts';
import { hasNetwork } from '../../../cluster/layout/machine-address.ts';
import { ConfigDocument } from '../../../contracts/config/config-document.ts';
import { misuse } from '../command.ts';
import { writeMinioDefaults } from './minio-store.ts';
import type { SetupVariables } from './variables.ts';

/** Resolves with a sentence for each change. Throws `invalid-config` before it changes anything. */
export async function applyVariables(
  configDirectory: string,
  variables: SetupVariables,
): Promise<readonly string[]> {
  const { key, region, address } = variables;
  const document = new ConfigDocument(join(configDirectory, NODE_FILES.config));
  requireRegion(String(document.root['region']), region);
  const [own = {}] = [...document.entries('storage'), ...document.entries('gateway')];
  const host = address ?? String(own['host']);
  await requireOwnAddress(host);
  const changed = [
    own['s3'] !== false && (await listenEverywhere(document, host, variables.minioStore === 'new')),
    document.set(own, 'host', address) && `the address of the node is now ${host}`,
    ...applyEndpoint(document, variables),
    key && document.set(firstKeyOf(document), 'access_key_id', key.id) && `the first key is now ${key.id}`,
  ];
  const secretFile = join(configDirectory, FIRST_KEY.secret_access_key_file);
  document.validate(new Map(key && [[secretFile, key.secret]]));
  if (await replaceSecret(secretFile, key?.secret))
    changed.push('the first key has a new secret, and the old one no longer works');
  await document.save();
  return changed.filter((change) => typeof change === 'string');
}

/**
 * The engine forwards published ports to an address of the container that changes between starts. `::`
 * includes IPv4. A volume that has served only IPv4 adds IPv6 only if other nodes need it, because its
 * firewall and policies may not cover IPv6. Resolves with a sentence if the address has changed.
 */
async function listenEverywhere(
  document: ConfigDocument,
  host: string,
  isLikeMinio: boolean,
): Promise<string | false> {
  const s3 = document.table('s3');
  const isOnIpv6 = isIPv6(await resolveHost(host));
  if (isOnIpv6 && s3['host'] === '0.0.0.0') {
    s3['host'] = '::';
    return 'S3 now listens on IPv6 too, because the node has an IPv6 address';
  }
  // An operator who names an IPv4 address has chosen the family.
  const followsNetwork = isIP(host) === 0 || isLoopback(host);
  s3['host'] ??= isOnIpv6 || isLikeMinio || (followsNetwork && hasNetwork('IPv6')) ? '::' : '0.0.0.0';
  if (s3['host'] !== '::' || (await canListenOn('::'))) return false;
  s3['host'] = '0.0.0.0';
  return 'S3 now listens on IPv4 only, because this machine has no IPv6';
}

async function canListenOn(host: string): Promise<boolean> {
  return (await findAddressProblem([{ host, port: 0, protocol: 'tcp', what: 'the node' }])) === undefined;
}

function requireRegion(stored: string, region: SetupVariables['region']): void {
  if (region === undefined || region.text === stored) return;
  const problem = `${region.from} is ${region.text}, but the buckets of this volume are in region ${stored}`;
  throw misuse(`${problem}. Set it to ${stored}, or use a new volume.`);
}

/** Returns a sentence for each change, and false for each setting that stays. */
function applyEndpoint(document: ConfigDocument, variables: SetupVariables): (string | false)[] {
  const { port, tls, domains, corsOrigins, serverUrl, hasConsole } = variables;
  if (variables.minioStore === 'new') writeMinioDefaults(document, variables.region !== undefined);
  const s3 = document.table('s3');
  return [
    document.set(s3, 'port', port) && `the S3 port is now ${String(port)}`,
    document.set(s3, 'tls', tls, true) && `the S3 port now serves ${tls === true ? 'HTTPS' : 'plain HTTP'}`,
    document.set(s3, 'domains', domains) && `the domains are now ${String(domains)}`,
    document.set(s3, 'default_cors_origins', corsOrigins) && `the origins are now ${String(corsOrigins)}`,
    document.set(s3, 'public_endpoint', serverUrl) && `the public endpoint is now ${String(serverUrl)}`,
    document.set(s3, 'console', hasConsole, true) &&
      `the console is now ${hasConsole === true ? 'on' : 'off'}`,
  ];
}

/** Resolves with whether the file was changed. */
async function replaceSecret(file: string, secret: string | undefined): Promise<boolean> {
  if (secret === undefined || (await ifExists(readFile(file, 'utf8')))?.trim() === secret) return false;
  await replaceFile(file, `${secret}\n`, PRIVATE_MODE);
  return true;
}

/** Throws `invalid-config` unless this container can listen on the address. */
export async function requireOwnAddress(host: string): Promise<void> {
  if (await canListenOn(host)) return;
  const remedy = 'Set PREDASTORE_ADDRESS to an address or DNS name that it has, or to 127.0.0.1 for one node';
  throw new PassingCondition(`the node's address, ${host}, is not an address of this container. ${remedy}.`);
}

function firstKeyOf(document: ConfigDocument): Record<string, unknown> {
  const isFirst = (entry: Record<string, unknown>): boolean =>
    entry['secret_access_key_file'] === FIRST_KEY.secret_access_key_file;
  return document.entries('auth').find(isFirst) ?? document.append('auth', { ...FIRST_KEY });
}

// Finds the parts of a node's certificate and secret files that do not have the intended effect.
//
// A new node refuses them. A node that has run before starts with them, because earlier releases accepted
// them, and `predastore doctor` reports them.

import type { Config, NatsLogin } from '../../contracts/config/config.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import { invalidConfig, systemCodeOf } from '../../base/core/errors.ts';
import { certificatesProblem, parsePem, pemText, readSmallFile } from '../../base/platform/pem.ts';
import { ok, warning, type Check } from './check.ts';

export async function checkUnusedParts(settings: NodeSettings): Promise<Check> {
  const parts = await unusedPartsOf(settings);
  if (parts.length === 0) return ok('files', 'No file of certificates or secrets has a malformed part.');
  return { ...warning('files', parts.join(' '), 'Correct the file.'), severity: 'warning' };
}

/** Throws `invalid-config`. */
export async function refuseUnusedParts(settings: NodeSettings): Promise<void> {
  const parts = await unusedPartsOf(settings);
  if (parts.length > 0) throw invalidConfig(`${parts.join(' ')} Correct the file.`);
}

async function unusedPartsOf({ config, node, tls, sharedNats }: NodeSettings): Promise<readonly string[]> {
  const { nats, iam, vault, sites } = config;
  const pairs = [tls, nats.tls, sharedNats?.tls];
  const withCas = [nats.tls, sharedNats?.tls, iam?.nats?.tls, vault, ...sites];
  const certificates = [
    ...pairs.map((pair) => pair?.certFile),
    ...withCas.map((one) => one?.caFile),
    node.locations.tlsCaFile,
  ];
  const secrets = [
    ...[nats.login, sharedNats?.login, iam?.nats?.login].map(secretFileOf),
    vaultFileOf(config),
  ];
  const keys = pairs.map((pair) => pair?.keyFile);
  const ofFiles = await Promise.all([
    problemsOf(certificates, (text) => certificatesProblem(parsePem(text))),
    problemsOf(keys, (text) => (parsePem(text).keys.length > 1 ? 'has several private keys' : undefined)),
    problemsOf(secrets, (text) => (text.trim().includes('\n') ? 'has more than one line' : undefined)),
  ]);
  const ofSecrets = secretsOf(config)
    .filter(([, secret = '']) => secret.includes('\n'))
    .map(([name]) => `The ${name} has more than one line, and all of them count as the secret.`);
  return [...ofFiles.flat(), ...ofSecrets];
}

async function problemsOf(
  paths: readonly (string | undefined)[],
  problemOf: (text: string) => string | undefined,
): Promise<readonly string[]> {
  const problems: string[] = [];
  for (const path of new Set(paths.filter((one) => one !== undefined))) {
    const file = await readSmallFile(path).catch((error: unknown) => {
      // Whatever needs a file reports that it cannot be read at all.
      if (systemCodeOf(error) === undefined) throw error;
    });
    const problem = file && problemOf(pemText(file));
    if (problem !== undefined) problems.push(`${path} ${problem}.`);
  }
  return problems;
}

/** The credentials of a NATS user have several lines. */
function secretFileOf(login: NatsLogin | undefined): string | undefined {
  if (login?.kind === 'password') return login.passwordFile;
  return login?.kind === 'token' ? login.file : undefined;
}

function vaultFileOf({ vault }: Config): string | undefined {
  return vault?.login.kind === 'approle' ? vault.login.secretIdFile : vault?.login.file;
}

/** The secrets that were read with the configuration. */
function secretsOf({ credentials, sites, s3 }: Config): readonly (readonly [string, string | undefined])[] {
  return [
    ...credentials.map((key) => [`secret of the key ${key.accessKeyId}`, key.secretAccessKey] as const),
    ...sites.map((site) => [`secret of the site ${site.name}`, site.secretAccessKey] as const),
    ['metrics token', s3.metricsToken],
  ];
}

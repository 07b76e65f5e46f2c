// Finds the addresses, credentials and CA certificates that a command needs to connect to a running cluster,
// from one of its nodes or from any other machine. Operator commands and object commands both use it.
//
// There are four sources: the directory of `predastore dev`, which contains everything; the
// configuration and key that `s3d` was started with; on machines that should hold neither, the NATS addresses
// and an operator key (`predastore client-key --role operator`); or the node installed on this machine.

import { constants, existsSync } from 'node:fs';
import { access } from 'node:fs/promises';
import { join } from 'node:path';
import { isLoopback } from '../../../base/core/ip-range.ts';
import { natsEncrypted, natsUrls, type Config } from '../../../contracts/config/config.ts';
import { withoutUndefined } from '../../../contracts/config/schema.ts';
import {
  instanceOf,
  PredastoreError,
  messageOf,
  systemCodeOf,
  undefinedOn,
} from '../../../base/core/errors.ts';
import { dataDirectoryOf, isUsed } from '../../../storage/data-directory/data-directory.ts';
import { clusterKeyFileOf, loadClusterKey } from '../../../storage/data-directory/node-keys.ts';
import {
  NODE_FILES,
  NodeAccessError,
  type InstalledNode,
  type Variables,
} from '../../../cluster/enrollment/installed-node.ts';
import type { LocalCluster } from '../local/local-cluster.ts';
import type { OPERATOR } from '../shared-options.ts';
import type { Input } from '../input.ts';
import { namesCluster, shareServer } from '../cluster-selectors.ts';
import { misuse } from '../command.ts';
import {
  chosenDirectory,
  clusterDirectory,
  clusterNamed,
  clusterWithFiles,
  isUsualClusterRunning,
} from './clusters.ts';
import { clusterOfNode, defaultNode } from './default-node.ts';
import { readCaFile } from '../../../base/platform/pem.ts';

const KEY_OPTIONS = ['encryption-key-file', 'cluster-key-file', 'nkey'] as const;
const ACCESS_OPTIONS = [...KEY_OPTIONS, 'nats', 'ca'] as const;
type AccessOption = (typeof ACCESS_OPTIONS)[number];

export type AccessInput = Pick<Input<typeof OPERATOR>, 'flags' | 'cluster'>;
type AccessValues = AccessInput['flags'];

export class ClusterAccess {
  /** Absent if only server addresses are known. The cluster must then list its nodes. */
  readonly local: LocalCluster | undefined;
  /** The node on this machine through which the cluster was found. */
  readonly node: InstalledNode | undefined;
  readonly #given: AccessValues;

  constructor(local: LocalCluster | undefined, given: AccessValues = {}, node?: InstalledNode) {
    this.local = local;
    this.node = node;
    this.#given = given;
  }

  /** Reads the files of the installed node again. While they are unusable, the earlier ones apply. */
  refreshed(): ClusterAccess {
    const { node } = this;
    const local = node && undefinedOn('invalid-config', () => clusterOfNode(node));
    return local === undefined ? this : new ClusterAccess(local, this.#given, node);
  }

  get config(): Config | undefined {
    return this.local?.config;
  }

  /** The key file that the command line names, or else that of the cluster's directory or configuration. */
  get encryptionKeyFile(): string {
    const { local } = this;
    const named = this.#given['encryption-key-file'];
    if (named !== undefined) return named;
    if (local === undefined) {
      const remedy =
        this.#given.nkey === undefined
          ? 'Use --nkey or --encryption-key-file.'
          : 'Use --encryption-key-file.';
      throw refusal('no encryption key is named', remedy);
    }
    const configured = local.nodes.flatMap(({ locations }) => locations.encryptionKeyFile ?? []);
    const found = [local.encryptionKeyFile, ...configured].find((file) => existsSync(file));
    return found ?? local.encryptionKeyFile;
  }

  /** The seed file of an operator's NATS key, which is used instead of the cluster key. */
  get nkeyFile(): string | undefined {
    return this.#given.nkey;
  }

  /** Named with --ca. */
  get caFile(): string | undefined {
    return this.#given.ca;
  }

  get natsUrls(): readonly string[] {
    const { nats } = this.#given;
    if (nats !== undefined) return nats.split(',').map((url) => url.trim());
    return this.config === undefined ? [] : natsUrls(this.config);
  }

  /** Whether the NATS connections use TLS, as far as this machine can tell. */
  get natsEncrypted(): boolean {
    if (this.config !== undefined) return natsEncrypted(this.config);
    // The default of the embedded servers.
    return this.natsUrls.some((url) => url.startsWith('tls://') || !isLoopback(hostOf(url)));
  }

  /** The CA certificates to trust for the cluster, as PEM. */
  async authorities(of: 'nats' | 's3'): Promise<readonly string[]> {
    const { ca, nkey } = this.#given;
    const named = ca === undefined ? [] : [await readAuthority(ca)];
    // The CAs cannot be derived without the cluster key.
    if (nkey !== undefined) return named;
    const pem = await this.withClusterKey(async (key) =>
      of === 'nats'
        ? (await import('../../../net/pki/nats-certificates.ts')).natsAuthorityPem(key)
        : (await import('../../../net/pki/s3-trust-anchor.ts')).s3TrustAnchorPem(key),
    );
    return [pem, ...named];
  }

  /** Calls `use` with the cluster key, from which logins and CAs are derived, and then zeroes the key. */
  async withClusterKey<T>(use: (key: Buffer) => T | Promise<T>): Promise<T> {
    const file = this.clusterKeyFile;
    await requireKeyFile(file);
    const key = await loadClusterKey(this.config ?? {}, file);
    try {
      return await use(key);
    } finally {
      key.fill(0);
    }
  }

  /** Whether a key or a configured login for the NATS servers is available. */
  get hasLogin(): boolean {
    const hasOwnServers = (this.config?.nats.urls.length ?? 0) > 0;
    return hasOwnServers || this.nkeyFile !== undefined || existsSync(this.clusterKeyFile);
  }

  /** Whether a key file is named, or a configuration says where to look for one. */
  get hasKeySource(): boolean {
    const { 'encryption-key-file': encryptionKey, 'cluster-key-file': clusterKey } = this.#given;
    return (this.local ?? encryptionKey ?? clusterKey) !== undefined;
  }

  /** The key file from which the cluster's logins and CAs are derived. */
  get clusterKeyFile(): string {
    const named = this.#given['cluster-key-file'];
    if (named !== undefined) return named;
    const { local, encryptionKeyFile } = this;
    if (local === undefined) return encryptionKeyFile;
    const { config, directory, nodes } = local;
    const [first, ...others] = nodes.flatMap(({ id, locations: { dataDirectory = directory } }) =>
      [directory, dataDirectory].map((base) => dataDirectoryOf(base, id)),
    );
    if (first === undefined) return encryptionKeyFile;
    return clusterKeyFileOf({ config, encryptionKeyFile }, [first, ...others].find(isUsed) ?? first);
  }
}

/** Unlike `s3d`, does not suggest generating a key: a new key cannot authenticate to a running cluster. */
async function requireKeyFile(file: string): Promise<void> {
  try {
    await access(file, constants.R_OK);
  } catch (error) {
    if (systemCodeOf(error) !== 'ENOENT')
      throw refusal(`${file}: ${messageOf(error)}`, 'Run this as the user of the nodes.', error);
    if (file === join(clusterDirectory(), NODE_FILES.encryptionKey) && chosenDirectory() === undefined)
      throw refusal(
        'no node is set up on this machine',
        'Run `predastore init` or `predastore join`, or `predastore dev` for a development cluster. For a cluster elsewhere, set the variables that `predastore client-key` prints there.',
        error,
      );
    const remedy =
      'Name the one that the nodes were started with (--encryption-key-file FILE), or set PREDA_DIR to the folder of `predastore dev`.';
    throw refusal(`there is no key at ${file}`, remedy, error);
  }
}

/** Builds a one-line usage error that ends with a pointer to the help. */
export function refusal(problem: string, remedy: string, cause?: unknown): PredastoreError {
  return misuse(`${problem}. ${remedy} See predastore help connect.`, cause);
}

/** Selects the cluster in the order of `predastore help connect`. */
export function clusterAccess(input: AccessInput, environment: Variables = process.env): ClusterAccess {
  const access = accessIgnoring([], input, environment);
  const { config, node } = access;
  if (config === undefined || input.flags.nats !== undefined || variable('nats', environment) === undefined)
    return access;
  // Other servers with a key of their own are another cluster, which ranks below a named configuration.
  // Without such a key, they are only another way to the named cluster.
  const keys: readonly AccessOption[] = node === undefined ? ['nkey'] : KEY_OPTIONS;
  const hasOwnKey = keys.some(
    (key) => ![undefined, variable(key, node?.variables ?? {})].includes(variable(key, environment)),
  );
  const isOther = hasOwnKey && !shareServer(access.natsUrls, natsUrls(config));
  return isOther ? accessIgnoring(['nats', 'ca', ...keys], input, environment) : access;
}

/** Reads each connection option from the command line, or else from its variable unless that is ignored. */
function accessIgnoring(
  ignored: readonly AccessOption[],
  { flags, cluster: named }: AccessInput,
  environment: Variables,
): ClusterAccess {
  const { 'config-dir': configDir } = flags;
  const cluster = named ?? variable('config', environment);
  const given = ACCESS_OPTIONS.map((option) => [
    option,
    flags[option] ?? (ignored.includes(option) ? undefined : variable(option, environment)),
  ]);
  const known = Object.fromEntries(given.filter(([, value]) => value !== undefined)) as AccessValues;
  if ((cluster ?? configDir) === undefined && known.nats !== undefined)
    return new ClusterAccess(undefined, known);
  const node = defaultNode({ configDir, cluster, environment });
  if (node !== undefined)
    return accessOfNode({ ...node, basePath: variable('base-path', environment) ?? node.basePath }, known);
  const ofUrl = cluster === undefined ? accessOfNatsUrl(known, environment) : undefined;
  const usesDirectory = KEY_OPTIONS.every((key) => known[key] === undefined);
  return ofUrl ?? new ClusterAccess(usesDirectory ? clusterWithFiles(cluster) : clusterNamed(cluster), known);
}

/**
 * For commands that need the configuration or the cluster key, which the variables of an operator key do not
 * supply. Those variables give way to the cluster on this machine if they name one of its servers.
 */
export function accessToFiles(input: AccessInput, environment: Variables = process.env): ClusterAccess {
  const named = clusterAccess(input, environment);
  if (named.hasKeySource || input.flags.nats !== undefined) return named;
  const { PREDASTORE_NATS: _nats, PREDASTORE_NKEY: _nkey, PREDASTORE_CA: _ca, ...others } = environment;
  const own = undefinedOn(instanceOf(NodeAccessError), () => clusterAccess(input, others));
  return own !== undefined && shareServer(own.natsUrls, named.natsUrls) ? own : named;
}

/**
 * NATS_URL is also the variable of clients and of the `nats` program. It gives an operator the servers only
 * beside an operator key, and only if this machine has no cluster.
 */
function accessOfNatsUrl(known: AccessValues, environment: Variables): ClusterAccess | undefined {
  const nats = environment['NATS_URL'] ?? '';
  const hasCluster = chosenDirectory() !== undefined || isUsualClusterRunning();
  if (nats === '' || known.nkey === undefined || hasCluster) return undefined;
  return new ClusterAccess(undefined, { ...known, nats });
}

/** Whether this user has a key for the cluster. A tenant who works on a node has none. */
export function hasClusterLogin(input: AccessInput): boolean {
  return undefinedOn(instanceOf(NodeAccessError), () => clusterAccess(input).hasLogin) ?? false;
}

/** Whether a command that tenants may also run uses the caller's access key and endpoint. */
export function actsAsTenant(input: AccessInput & { readonly flags: { readonly own?: boolean } }): boolean {
  return input.flags.own === true || (!namesCluster(input) && !hasClusterLogin(input));
}

/** The keys and the CA of an installed node are the defaults for the options that are not given. */
export function accessOfNode(node: InstalledNode, given: AccessValues = {}): ClusterAccess {
  const keyFile = variable('encryption-key-file', node.variables);
  const caFile = join(node.directory, NODE_FILES.ca);
  // Another encryption key stands for the cluster key too, as it does without an installed node.
  const hasOwnKey = (given['encryption-key-file'] ?? keyFile) === keyFile;
  const defaults = withoutUndefined({
    'encryption-key-file': keyFile,
    'cluster-key-file': hasOwnKey ? variable('cluster-key-file', node.variables) : undefined,
    ca: existsSync(caFile) ? caFile : undefined,
  });
  return new ClusterAccess(clusterOfNode(node), { ...defaults, ...given }, node);
}

/**
 * Reads the variable for an option as `s3d` does: `PREDASTORE_ENCRYPTION_KEY_FILE` for `encryption-key-file`.
 * An empty one counts as unset.
 */
export function variable(option: string, environment: Variables = process.env): string | undefined {
  const name = option.toUpperCase().replaceAll('-', '_');
  // `s3d` reads the short names of keys as well.
  const names = [`PREDASTORE_${name}`, ...(name.endsWith('_KEY_FILE') ? [name] : [])];
  return names.map((known) => environment[known]).find((value) => value !== undefined && value !== '');
}

function hostOf(url: string): string {
  const withScheme = url.includes('://') ? url : `nats://${url}`;
  try {
    return new URL(withScheme).hostname.replaceAll(/[[\]]/g, '');
  } catch (error) {
    throw misuse(`--nats: ${url} is not a valid URL`, error);
  }
}

async function readAuthority(file: string): Promise<string> {
  try {
    return await readCaFile(file);
  } catch (error) {
    throw misuse(`--ca: ${messageOf(error)}`, error);
  }
}
